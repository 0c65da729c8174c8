import t from 'tap';
import { replicaId } from '../../../../../../src/base/brand.js';
import { createPrng } from '../../../../../../src/base/prng.js';
import { DeclaredGroups } from '../../../../../../src/replica/control/founding/declared/declared-groups.js';
import { AddressChangeGuard } from '../../../../../../src/replica/control/members/addresses/change-guard.js';
import { Leadership } from '../../../../../../src/replica/control/leaders/leadership.js';
import type { VirtualCluster } from '../../../../../fixtures/virtual-cluster.js';
import { controlOf, found, put } from '../support.js';

const MOVER = replicaId('n3');
const FEED = { engine: 'semisync', leader: 'n1', promotion: 'manual', writeQuorum: 1 };

/** A guard that judges by the groups of one replica, and asks no peer. */
function guardAt(cluster: VirtualCluster, id: string, monotonicMs = (): number => 0) {
  const { members, self, transport } = controlOf(cluster, id).replica;
  const alone = {
    voters: () => [self, MOVER],
    records: () => [],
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

for (const late of [{ engine: 'raft' }, FEED, { ...FEED, leader: 'n2' }]) {
  t.test(`${JSON.stringify(late)} in one topology is no obstacle`, async (t) => {
    const cluster = await found(t, {}, {}, true);
    await cluster.restart('n2', { topology: { keyspaces: { default: {}, late } } });
    await cluster.stop('n3');
    t.equal(await verdictOfSecond(cluster), null);
  });
}

t.test('a keyspace in one topology that the claimant is to lead is an obstacle until a peer leads it', async (t) => {
  const cluster = await found(t, {}, {}, true);
  await cluster.restart('n2', { topology: { keyspaces: { default: {}, late: { ...FEED, leader: 'n3' } } } });
  await cluster.stop('n3');
  t.matchStrict(await verdictOfSecond(cluster), /^n[12] has caught up with no other leader of late\/0$/);
  const { moveGuard } = cluster.node('n2').replica;
  await cluster.until('the takeover', () => moveGuard?.obstacleTo(MOVER, 1, 'db6:7101') === null);
});

t.test('before its first report of declared keyspaces, a peer objects for an unopened log', async (t) => {
  t.capture(DeclaredGroups.prototype, 'check', () => false); // Like a cluster that has just left 0.5.
  const cluster = await found(t, { late: {} }, {}, true);
  t.equal(await put(cluster, 'n1', 'late', 'k'), 'ok');
  await cluster.stop('n3');
  await cluster.restart('n1', { topology: { keyspaces: { default: {} } } });
  t.equal(await verdictOfSecond(cluster), 'n2 has caught up with no other leader of late/0');
  await cluster.restart('n2', { topology: { keyspaces: { default: {} } } });
  t.equal(await verdictOfSecond(cluster), 'n2 stores late/0, which its topology does not list');
});

t.test('the answer of a witness ends with its link', async (t) => {
  const cluster = await found(t);
  await cluster.stop('n3');
  t.equal(await verdictOfSecond(cluster), null);
  const { moveGuard } = cluster.node('n2').replica;
  moveGuard?.onLinkChanged(replicaId('n1'));
  t.equal(moveGuard?.obstacleTo(MOVER, 1, 'db6:7101'), 'n1 has not answered yet');
});
