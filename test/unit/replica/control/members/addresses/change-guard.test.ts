import t from 'tap';
import { replicaId } from '../../../../../../src/base/brand.js';
import { createPrng } from '../../../../../../src/base/prng.js';
import { AddressChangeGuard } from '../../../../../../src/replica/control/members/addresses/change-guard.js';
import { Leadership } from '../../../../../../src/replica/control/leaders/leadership.js';
import type { VirtualCluster } from '../../../../../fixtures/virtual-cluster.js';
import { controlOf, found, OF_0_5, put } from '../support.js';

const MOVER = replicaId('n3');
const FEED = { engine: 'semisync', leader: 'n1', promotion: 'manual', writeQuorum: 1 };

/** A guard that judges by the groups of one replica, and asks no peer. */
function guardAt(cluster: VirtualCluster, id: string, monotonicMs = (): number => 0) {
  const { members, self, transport } = controlOf(cluster, id).replica;
  const alone = {
    voters: () => [self, MOVER],
    records: () => [],
    isUndeclared: () => false,
    mayLackLog: () => false,
    droppedGroup: () => undefined,
    retiredSince: () => undefined,
    unjoinedGroup: () => undefined,
    send() {},
  };
  const parts = { members, self, transport, clock: { monotonicMs } };
  const leadership = new Leadership({ ...parts, avoided: () => [] });
  const guard = new AddressChangeGuard({ ...alone, ...parts, leadership, prng: createPrng(1) });
  return { guard, obstacle: () => guard.obstacleTo(MOVER, 1, 'db6:7101') };
}

/** Drops the messages of the keyspace `feed` to n2, until the result is called. */
function starveSecond(cluster: VirtualCluster): () => void {
  const { transport } = controlOf(cluster, 'n1').replica;
  const send = transport.send.bind(transport);
  transport.send = (to, envelopes) => {
    const passing = envelopes.filter(({ group }) => to !== 'n2' || !group.startsWith('feed'));
    return passing.length === 0 || send(to, passing);
  };
  return () => void (transport.send = send);
}

t.test('a leader objects until its followers have the entries that the claimant has acknowledged', async (t) => {
  const cluster = await found(t, { feed: FEED });
  const heal = starveSecond(cluster);
  t.equal(await put(cluster, 'n1', 'feed', 'k'), 'ok');
  cluster.isolate('n3');
  await cluster.sleep(4000);
  let nowMs = 0;
  const { guard, obstacle } = guardAt(cluster, 'n1', () => nowMs);
  t.matchStrict(obstacle(), /^n2 has caught up with no other leader of feed/);
  t.strictSame(guard.refused, []);
  nowMs += 5000;
  obstacle();
  t.strictSame(guard.refused, [['n3', 'db6:7101']], 'a lasting refusal is reported');
  nowMs += 5000;
  t.strictSame(guard.refused, [], 'until the claimant stops dialling');
  heal();
  await cluster.until('the end of the objection', () => obstacle() === null);
});

t.test('a holder whose log is still empty objects', async (t) => {
  const cluster = await found(t);
  starveSecond(cluster);
  await controlOf(cluster, 'n1').system.create('feed', FEED);
  t.equal(await put(cluster, 'n1', 'feed', 'k'), 'ok');
  cluster.isolate('n3');
  await cluster.sleep(4000);
  t.matchStrict(guardAt(cluster, 'n2').obstacle(), /^n2 has caught up with no other leader of feed/);
});

/** The verdict of the real guard of n2, once its peers have answered. */
async function verdictOfSecond(cluster: VirtualCluster): Promise<string | null | undefined> {
  const ask = () => cluster.node('n2').replica.moveGuard?.obstacleTo(MOVER, 1, 'db6:7101');
  await cluster.sleep(4000);
  ask();
  await cluster.sleep(100);
  return ask();
}

for (const late of [{ engine: 'raft' }, FEED, { ...FEED, leader: 'n2' }, { ...FEED, leader: 'n3' }]) {
  t.test(`during an upgrade, ${JSON.stringify(late)} in one topology is no obstacle`, async (t) => {
    const cluster = await found(t, {}, OF_0_5, true);
    await cluster.restart('n2', { topology: { keyspaces: { default: {}, late } } });
    await cluster.stop('n3');
    t.equal(await verdictOfSecond(cluster), null);
  });
}

t.test('an empty member of an undeclared keyspace objects while a peer stores an unopened log', async (t) => {
  const cluster = await found(t, {}, OF_0_5, true);
  const topology = { keyspaces: { default: {}, late: {} } };
  await cluster.restart('n1', { topology });
  await cluster.restart('n3', { ...OF_0_5, topology });
  await cluster.sleep(4000);
  t.equal(await put(cluster, 'n1', 'late', 'k'), 'ok');
  await cluster.stop('n3');
  await cluster.restart('n1', { topology: { keyspaces: { default: {} } } });
  t.equal(await verdictOfSecond(cluster), 'n1 stores late/0, which its topology does not list');
  await cluster.restart('n2', { topology });
  t.equal(await verdictOfSecond(cluster), 'n2 has caught up with no other leader of late/0');
});

for (const id of ['n1', 'n2']) {
  t.test(`an empty member of an undeclared keyspace objects if ${id} has lost a disk`, async (t) => {
    const cluster = await found(t, {}, OF_0_5, true);
    await cluster.restart('n2', { topology: { keyspaces: { default: {}, late: {} } } });
    await cluster.stop('n3');
    t.intercept(cluster.node(id).replica.repair, 'isReplacement', { value: true });
    t.equal(await verdictOfSecond(cluster), 'n2 has caught up with no other leader of late/0');
  });
}

t.test('the answer of a witness ends with its link', async (t) => {
  const cluster = await found(t);
  await cluster.stop('n3');
  t.equal(await verdictOfSecond(cluster), null);
  const { moveGuard } = cluster.node('n2').replica;
  moveGuard?.onLinkChanged(replicaId('n1'));
  t.equal(moveGuard?.obstacleTo(MOVER, 1, 'db6:7101'), 'n1 has not answered yet');
});
