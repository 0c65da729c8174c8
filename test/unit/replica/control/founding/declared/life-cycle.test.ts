import t, { type Test } from 'tap';
import { groupId, type GroupId } from '../../../../../../src/base/brand.js';
import type { SemisyncMember } from '../../../../../../src/replica/groups/semisync/member.js';
import { VirtualCluster } from '../../../../../fixtures/virtual-cluster.js';
import { add, remove } from '../../members/support.js';
import { changed, grow, holds, put, start, THREE, voters } from './support.js';

const ORDERED = { orders: { engine: 'raft' }, feed: { engine: 'semisync', writeQuorum: 1, promotion: 'auto' } };
const ALL = { ...ORDERED, carts: { engine: 'lww' } };

void t.test('a host joins with a topology that lacks keyspaces, and has another', async (t) => {
  const first = { default: { engine: 'lww' } };
  const cluster = await grow(t, { ...first, ...ALL });
  for (const name of Object.keys(ALL)) await put(cluster, THREE, name);
  await start(cluster, 'n4', { ...first, extra: {} });
  await changed(cluster, 'n2', add('n4', 'n1'));
  for (const name of Object.keys(ALL)) await holds(cluster, 'n4', name);
  await cluster.until('the new voters', () =>
    [...Object.keys(ALL), 'extra'].every((name) => voters(cluster, 'n2', name) === 'n2,n3,n4'),
  );
  t.equal(await put(cluster, ['n3'], 'extra'), 'n2,n3,n4');
  const [own, other] = ['n4', 'n2'].map((id) => cluster.node(id).router.databases.map((each) => each?.name));
  t.strictSame([own, own?.filter(Boolean).length], [other, 5], 'the database numbers agree');
});

void t.test('a keyspace closes once it has left all topologies, and returns with its data', async (t) => {
  const cluster = await grow(t, ALL);
  await put(cluster, THREE, 'orders');
  for (const id of ['n1', 'n2']) await start(cluster, id);
  t.equal(await put(cluster, ['n1'], 'orders'), 'n1,n2,n3', 'it serves while a topology lists it');
  await start(cluster, 'n3');
  await cluster.until('that the keyspaces close', () =>
    THREE.every((id) => cluster.node(id).router.keyspaces.length === 1),
  );
  t.equal(cluster.node('n1').replica.members.size, 2);
  await cluster.wipe('n3');
  await start(cluster, 'n3');
  await cluster.until('the rebuild', () => cluster.node('n3').replica.repair.status().rebuilt === 2);
  await start(cluster, 'n4');
  await changed(cluster, 'n1', add('n4'));
  await start(cluster, 'n1', ALL);
  await cluster.until(
    'the need of a restart',
    () => cluster.node('n2').replica.declared?.needRestart.includes('orders') === true,
  );
  for (const id of ['n2', 'n3']) await start(cluster, id, ALL);
  for (const id of ['n3', 'n4']) await holds(cluster, id, 'orders');
});

void t.test('a keyspace whose founders were removed before it ran begins with the present voters', async (t) => {
  const cluster = await grow(t, {});
  await changed(cluster, 'n2', remove('n1'));
  await cluster.stop('n1');
  for (const id of ['n2', 'n3']) await start(cluster, id, ORDERED);
  for (const name of Object.keys(ORDERED)) t.equal(await put(cluster, ['n2', 'n3'], name), 'n2,n3');
});

void t.test('a topology that contradicts the record is named, and its group stays silent', async (t) => {
  const cluster = await grow(t);
  await cluster.stop('n3');
  await start(cluster, 'n1', ORDERED);
  t.equal(await put(cluster, ['n1'], 'orders'), 'n1,n2,n3', 'a majority suffices');
  await start(cluster, 'n3', { orders: { partitions: 2 } });
  const reason = (): string => cluster.node('n3').replica.declared?.waitsBecause(groupId('orders', 0)) ?? '';
  await cluster.until('the reason', () => reason().includes('correct the topology of n3'));
  t.equal(voters(cluster, 'n3', 'orders'), '');
});

void t.test('a copy that was lost while its keyspace was retired is rebuilt before it votes', async (t) => {
  const orders = { orders: {} };
  const cluster = await grow(t);
  await cluster.stop('n3');
  await start(cluster, 'n1', orders);
  await put(cluster, ['n1'], 'orders');
  await start(cluster, 'n1');
  await cluster.until('that the keyspace closes', () => cluster.node('n2').replica.members.size === 2);
  await start(cluster, 'n3');
  await cluster.wipe('n2');
  await start(cluster, 'n2');
  await cluster.until('the rebuild', () => cluster.node('n2').replica.repair.status().rebuilt === 2);
  await cluster.stop('n1');
  for (const id of ['n2', 'n3']) await start(cluster, id, orders);
  await cluster.sleep(8000);
  t.equal(cluster.node('n3').replica.raftMember(groupId('orders', 0)).raft.leader, null, 'only n1 has the write');
  await start(cluster, 'n1', orders);
  for (const id of THREE) await holds(cluster, id, 'orders');
});

/** Three founders, of which n4 has replaced n3. */
async function withReplacedFounder(t: Test): Promise<VirtualCluster> {
  const cluster = await grow(t, {}, 3);
  await start(cluster, 'n4', {});
  await changed(cluster, 'n1', add('n4'));
  await changed(cluster, 'n1', remove('n3'));
  await cluster.stop('n3');
  return cluster;
}

/** Waits for the initial membership of a keyspace's group. A new member opens without one, until its declaration is durable. */
async function begun(cluster: VirtualCluster, id: string, name: string): Promise<GroupId> {
  const group = groupId(name, 0);
  const { declared, members } = cluster.node(id).replica;
  await cluster.until(
    `the founders of ${name} at ${id}`,
    () => members.has(group) && declared?.isWaiting(group) === false,
  );
  return group;
}

void t.test('a new keyspace outlasts two of three founders', async (t) => {
  const cluster = await withReplacedFounder(t);
  await start(cluster, 'n2', ORDERED);
  await cluster.until('the group at n4', () => cluster.node('n4').replica.members.has(groupId('orders', 0)));
  await cluster.stop('n1');
  await cluster.sleep(4000);
  t.equal(await changed(cluster, 'n2', remove('n1')).catch(String), undefined, 'the removal ends');
  for (const name of Object.keys(ORDERED)) t.equal(await put(cluster, ['n2', 'n4'], name), 'n2,n4');
});

void t.test('a keyspace that has seen no term gives up its founders once one is gone', async (t) => {
  const replicas = THREE.map(() => ({}));
  const cluster = new VirtualCluster(t, {
    topology: { replicas },
    hasDisks: true,
    setup: (id) => (id === 'n4' ? { topology: { replicas: [...replicas, { joining: true }] } } : {}),
  });
  for (const id of THREE) await start(cluster, id, id === 'n3' ? ORDERED : {});
  // n3 begins its keyspaces with the founders, and is cut off before it can report them.
  await cluster.until('the bootstrap', () => cluster.running.every(({ replica }) => replica.admission.open));
  for (const id of ['n1', 'n2', 'n4']) cluster.network.cut('n3', id);
  await start(cluster, 'n4');
  await changed(cluster, 'n2', add('n4'));
  await changed(cluster, 'n2', remove('n1'));
  await cluster.stop('n1');
  for (const id of ['n2', 'n4']) cluster.network.heal('n3', id);
  for (const id of ['n4', 'n2', 'n3']) {
    const group = await begun(cluster, id, 'orders');
    t.strictSame(cluster.node(id).replica.raftMember(group).founders.voters, ['n2', 'n3', 'n4'], id);
  }
  t.equal(await put(cluster, ['n2', 'n4'], 'orders'), 'n2,n3,n4');
});

void t.test('a new initial membership answers a pending promotion', async (t) => {
  const cluster = await withReplacedFounder(t);
  await start(cluster, 'n2', { feed: { engine: 'semisync', writeQuorum: 1, promotion: 'manual' } });
  const member = cluster.node('n2').replica.member(await begun(cluster, 'n2', 'feed')) as SemisyncMember;
  const promotion = member.operators.promote(false);
  member.form(member.founders);
  await t.rejects(promotion, { code: /^starting$/, message: /first members have changed/ });
});
