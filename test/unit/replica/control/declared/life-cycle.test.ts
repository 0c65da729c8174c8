import t, { type Test } from 'tap';
import { groupId, replicaId } from '../../../../../src/base/brand.js';
import { DECLARATIONS_LEVEL } from '../../../../../src/kv/feature-level.js';
import { add, remove } from '../members/cluster.js';
import { GrownCluster, THREE } from './cluster.js';
import type { SemisyncMember } from '../../../../../src/replica/groups/semisync/member.js';

const ORDERED = { orders: { engine: 'raft' }, feed: { engine: 'semisync', writeQuorum: 1, promotion: 'auto' } };
const ALL = { ...ORDERED, carts: { engine: 'lww' } };

void t.test('a host joins with a topology that lacks keyspaces, and has another', async (t) => {
  const first = { default: { engine: 'lww' } };
  const cluster = await GrownCluster.grow(t, { ...first, ...ALL });
  for (const name of Object.keys(ALL)) await cluster.put(THREE, name);
  await cluster.start('n4', { ...first, extra: {} });
  await cluster.change('n2', add('n4', 'n1'));
  for (const name of Object.keys(ALL)) await cluster.holds('n4', name);
  await cluster.until(() => [...Object.keys(ALL), 'extra'].every((name) => cluster.voters('n2', name) === 'n2,n3,n4'));
  t.equal(await cluster.put(['n3'], 'extra'), 'n2,n3,n4');
  const [own, other] = ['n4', 'n2'].map((id) => cluster.keyspaces(id).table.databases.map((each) => each?.name));
  t.strictSame([own, own?.filter(Boolean).length], [other, 5], 'the database numbers agree');
});

void t.test('a keyspace closes once it has left all topologies, and returns with its data', async (t) => {
  const cluster = await GrownCluster.grow(t, ALL);
  await cluster.put(THREE, 'orders');
  for (const id of ['n1', 'n2']) await cluster.start(id);
  t.equal(await cluster.put(['n1'], 'orders'), 'n1,n2,n3', 'it serves while a topology lists it');
  await cluster.start('n3');
  await cluster.until(() => THREE.every((id) => cluster.keyspaces(id).table.all.length === 1));
  t.equal(cluster.at('n1').members.size, 2);
  await cluster.wipe('n3');
  await cluster.start('n3');
  await cluster.until(() => cluster.at('n3').repair.status().rebuilt === 2);
  await cluster.start('n4');
  await cluster.change('n1', add('n4'));
  await cluster.start('n1', ALL);
  await cluster.until(() => cluster.at('n2').declared?.needRestart.includes('orders') === true);
  for (const id of ['n2', 'n3']) await cluster.start(id, ALL);
  for (const id of ['n3', 'n4']) await cluster.holds(id, 'orders');
});

void t.test('a keyspace whose founders were removed before it ran begins after the upgrade', async (t) => {
  const cluster = await GrownCluster.grow(t, {}, DECLARATIONS_LEVEL - 1);
  await cluster.change('n2', remove('n1'));
  await cluster.stop('n1');
  for (const id of ['n2', 'n3']) await cluster.start(id, ORDERED);
  await cluster.sleep(3000);
  cluster.level = DECLARATIONS_LEVEL;
  for (const id of ['n2', 'n3']) await cluster.start(id, ORDERED);
  for (const name of Object.keys(ORDERED)) t.equal(await cluster.put(['n2', 'n3'], name), 'n2,n3');
});

void t.test('a topology that contradicts the record is named, and its group stays silent', async (t) => {
  const cluster = await GrownCluster.grow(t);
  await cluster.stop('n3');
  await cluster.start('n1', ORDERED);
  t.equal(await cluster.put(['n1'], 'orders'), 'n1,n2,n3', 'a majority suffices');
  await cluster.start('n3', { orders: { partitions: 2 } });
  const reason = (): string => cluster.at('n3').declared?.waitsBecause(groupId('orders', 0)) ?? '';
  await cluster.until(() => reason().includes('correct the topology of n3'));
  t.equal(cluster.voters('n3', 'orders'), '');
});

void t.test('a copy that was lost while its keyspace was retired is rebuilt before it votes', async (t) => {
  const orders = { orders: {} };
  const cluster = await GrownCluster.grow(t);
  await cluster.stop('n3');
  await cluster.start('n1', orders);
  await cluster.put(['n1'], 'orders');
  await cluster.start('n1');
  await cluster.until(() => cluster.at('n2').members.size === 2);
  await cluster.start('n3');
  await cluster.wipe('n2');
  await cluster.start('n2');
  await cluster.until(() => cluster.at('n2').repair.status().rebuilt === 2);
  await cluster.stop('n1');
  for (const id of ['n2', 'n3']) await cluster.start(id, orders);
  await cluster.sleep(8000);
  t.equal(cluster.at('n3').raftMember(groupId('orders', 0)).raft.leader, null, 'only n1 has the write');
  await cluster.start('n1', orders);
  for (const id of THREE) await cluster.holds(id, 'orders');
});

/** Three founders below the feature level, of which n4 has replaced n3. */
async function withReplacedFounder(t: Test): Promise<GrownCluster> {
  const cluster = await GrownCluster.grow(t, {}, DECLARATIONS_LEVEL - 1, 3);
  await cluster.start('n4');
  await cluster.change('n1', add('n4'));
  await cluster.change('n1', remove('n3'));
  await cluster.stop('n3');
  return cluster;
}

for (const upgrades of ['before', 'after']) {
  void t.test(`an unused keyspace outlasts two of three founders, with the upgrade ${upgrades} the loss`, async (t) => {
    const cluster = await withReplacedFounder(t);
    cluster.level = DECLARATIONS_LEVEL;
    await cluster.start('n2', ORDERED);
    await cluster.start('n4');
    await cluster.sleep(4000);
    t.equal(cluster.voters('n2', 'orders'), 'n1,n2,n3', 'it begins with the founders');
    if (upgrades === 'before') {
      await cluster.start('n1');
      await cluster.until(() => cluster.at('n4').members.has(groupId('orders', 0)));
    }
    await cluster.stop('n1');
    await cluster.sleep(4000);
    t.equal(await cluster.change('n2', remove('n1')).catch(String), undefined, 'the removal ends');
    for (const name of Object.keys(ORDERED)) t.equal(await cluster.put(['n2', 'n4'], name), 'n2,n4');
  });
}

void t.test('below the feature level an unused keyspace begins when its lost founder returns', async (t) => {
  const cluster = await withReplacedFounder(t);
  await cluster.stop('n1');
  for (const id of ['n2', 'n4']) await cluster.start(id, ALL);
  await cluster.sleep(5000);
  // The leaderless keyspace makes the removal wait for n1.
  const members = cluster.keyspaces('n2').system?.members;
  await members?.change(remove('n1'), null);
  await cluster.sleep(1000);
  await members?.cancel(replicaId('n1'));
  await cluster.start('n1', ALL);
  await cluster.put(['n1', 'n2'], 'orders');
  await t.resolves(cluster.holds('n4', 'orders'));
});

void t.test('a new initial membership answers a pending promotion', async (t) => {
  const cluster = await withReplacedFounder(t);
  await cluster.start('n2', { feed: { engine: 'semisync', writeQuorum: 1, promotion: 'manual' } });
  const member = cluster.at('n2').member(groupId('feed', 0)) as SemisyncMember;
  const promotion = member.operators.promote(false);
  member.form(member.founders);
  await t.rejects(promotion, { code: /^starting$/, message: /first members have changed/ });
});
