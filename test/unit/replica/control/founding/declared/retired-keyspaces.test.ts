import t, { type Test } from 'tap';
import { assert, assertDefined } from '../../../../../../src/base/assert.js';
import { groupId } from '../../../../../../src/base/brand.js';
import { KvorumError } from '../../../../../../src/base/errors/error.js';
import { changeDefaultAlone } from '../../../../../fixtures/one-keyspace.js';
import { submit } from '../../../../../fixtures/replica/scripts.js';
import { VirtualCluster } from '../../../../../fixtures/virtual-cluster.js';
import { add, found, put } from '../../members/support.js';

const GROUP = groupId('late', 0);
const MOVED = 9;
const RAFT = { engine: 'raft' };
const SEMISYNC = { engine: 'semisync', leader: 'n1', promotion: 'auto', writeQuorum: 1 };

/** Starts three replicas with the keyspace `late`. A restart may delete that keyspace from a topology, and move n3. */
async function withLate(t: Test, late: object) {
  const fileOf = (keyspaces: object, portOfThird = 3) => ({
    keyspaces: { default: {}, ...keyspaces },
    replicas: [1, 2, portOfThird].map((port, index) => ({ id: `n${index + 1}`, peer: `127.0.0.1:${port}` })),
    repair: { auto: true },
    timing: { tickMs: 100 },
  });
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: fileOf({ late }) });
  const restart = async (id: string, keyspaces: object, portOfThird?: number): Promise<void> => {
    await cluster.restart(id, { topology: fileOf(keyspaces, portOfThird) });
    await cluster.sleep(8000);
  };
  const retire = async (): Promise<void> => {
    for (const id of ['n1', 'n3', 'n2']) await restart(id, {});
    await cluster.until('the retirement', () => cluster.running.every(({ replica }) => !replica.members.has(GROUP)));
  };
  const leader = (): string => cluster.node('n3').router.keyspace('late')?.leader()?.id ?? 'n3';
  const read = async (key: string): Promise<string | undefined> => {
    const keyspace = assertDefined(cluster.node(leader()).router.keyspace('late'), 'the keyspace is open');
    const outcome = await submit(keyspace, { operations: [{ op: 'get', key }] });
    return outcome instanceof Error ? outcome.code : outcome?.operations[0]?.status;
  };
  const refusal = () =>
    cluster
      .node('n3')
      .router.links()
      .find(({ peer }) => peer === 'n2')?.lastError;
  const isFollowed = (): boolean =>
    cluster
      .node('n3')
      .router.links()
      .every(({ connected }) => connected);
  await cluster.sleep(5000);
  return { cluster, isFollowed, leader, read, refusal, restart, retire };
}

for (const late of [RAFT, SEMISYNC]) {
  t.test(`a copy from before a ${late.engine} keyspace's retirement is not followed to a new address`, async (t) => {
    const { cluster, isFollowed, leader, read, refusal, restart, retire } = await withLate(t, late);
    await cluster.stop('n2');
    const outdated = cluster.diskOf('n3').clone();
    await cluster.sleep(5000);
    t.equal(await put(cluster, leader(), 'late', 'k'), 'ok');
    await retire();
    await cluster.stop('n3');
    const latest = cluster.diskOf('n3');
    cluster.disks.set('n3', outdated);
    await restart('n3', {}, MOVED);
    t.matchStrict(refusal(), /its data directory predates the deletion of keyspace late/);

    await cluster.stop('n3');
    cluster.disks.set('n3', latest);
    await restart('n1', { other: {} });
    await restart('n3', {}, MOVED);
    t.equal(isFollowed(), true, 'the latest directory is, although it has missed a later declaration');
    await cluster.stop('n1');
    await restart('n2', { late });
    await restart('n3', { late }, MOVED);
    t.equal(await read('k'), 'found');
  });

  t.test(`the rebuild of a ${late.engine} member resumes when its retired keyspace returns`, async (t) => {
    const { cluster, leader, read, restart } = await withLate(t, late);
    for (const id of ['n1', 'n2']) await restart(id, {});
    await cluster.stop('n2');
    await cluster.sleep(5000);
    t.equal(await put(cluster, leader(), 'late', 'k'), 'ok');
    const { repair } = cluster.node('n3').replica;
    repair.onDamaged(GROUP, new KvorumError('checkpoint_corrupt', 'a wrong checksum'));
    await cluster.until('the rebuild', () => repair.isRebuilding(GROUP));
    await restart('n3', {});
    t.equal(cluster.node('n1').replica.members.has(GROUP), false, 'the keyspace is retired');
    await cluster.stop('n1');
    for (const id of ['n2', 'n3', 'n1']) await restart(id, { late });
    t.equal(await read('k'), 'found');
    t.equal(cluster.node('n3').replica.repair.isRebuilding(GROUP), false);
  });
}

t.test('a copy from between two retirements is not followed, but an empty directory is', async (t) => {
  const { cluster, isFollowed, refusal, restart, retire } = await withLate(t, RAFT);
  await retire();
  const outdated = cluster.diskOf('n3').clone();
  for (const id of ['n1', 'n2', 'n3']) await restart(id, { late: RAFT });
  await retire();
  await cluster.stop('n3');
  cluster.disks.set('n3', outdated);
  await restart('n3', {}, MOVED);
  t.matchStrict(refusal(), /predates the deletion of keyspace late/);
  await cluster.stop('n3');
  cluster.disks.delete('n3');
  await restart('n3', {}, MOVED);
  t.equal(isFollowed(), true);
});

t.test('nobody is followed while a keyspace that was declared again is still closed at a peer', async (t) => {
  const { cluster, isFollowed, refusal, restart } = await withLate(t, RAFT);
  for (const id of ['n1', 'n2', 'n3']) await restart(id, {});
  await restart('n3', { late: RAFT });
  await restart('n3', { late: RAFT }, MOVED);
  t.matchStrict(refusal(), /n2 has yet to join late\/0, which was declared again/);
  for (const id of ['n1', 'n2']) await restart(id, {});
  await cluster.until('the move', isFollowed);
});

t.test('a replica that was added to another keyspace only does not wait to join the returned one', async (t) => {
  const cluster = await found(t, { late: RAFT }, {}, true);
  await cluster.sleep(2000);
  for (const keyspaces of [{ default: {} }, { default: {}, late: RAFT }]) {
    for (const id of ['n1', 'n2', 'n3']) await cluster.restart(id, { topology: { keyspaces } });
    await cluster.sleep(4000);
  }
  await cluster.start('n4');
  const { replica } = cluster.node('n1');
  const request = add('n4');
  assert(request.op === 'add', 'an addition');
  await changeDefaultAlone(replica, { op: 'add', member: request.member });
  await changeDefaultAlone(replica, { op: 'promote', replica: request.id, untilCaughtUp: true });
  await cluster.sleep(2000);
  const { declared, members } = cluster.node('n4').replica;
  t.strictSame([members.has(GROUP), declared?.unjoinedGroup], [true, undefined]);
});

t.test('a keyspace that has lost its quorum while it was retired is reported, and can be deleted again', async (t) => {
  const { cluster, restart, retire } = await withLate(t, RAFT);
  await retire();
  for (const id of ['n2', 'n3']) {
    await cluster.wipe(id);
    await restart(id, {});
  }
  for (const id of ['n1', 'n2', 'n3']) await restart(id, { late: RAFT });
  t.strictSame(cluster.node('n2').replica.declared?.depleted, ['late']);
  await retire();
  t.strictSame(
    cluster.running.flatMap(({ router }) => router.readiness().filter(({ ok }) => !ok)),
    [],
  );
});

t.test('a missed retirement of a leaderless keyspace, which has no elections, is no obstacle', async (t) => {
  const { cluster, isFollowed, restart } = await withLate(t, RAFT);
  for (const id of ['n2', 'n3']) await restart(id, {});
  await restart('n1', { gossiped: { engine: 'lww' } });
  await cluster.stop('n3');
  await restart('n1', {});
  await restart('n3', {}, MOVED);
  t.equal(isFollowed(), true);
});
