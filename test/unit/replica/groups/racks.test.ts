/** Write quorums where replicas share racks. */
import type { Test } from 'tap';
import t from 'tap';
import { assertDefined } from '../../../../src/base/assert.js';
import { groupId, replicaId } from '../../../../src/base/brand.js';
import { shortageOf } from '../../../../src/api/http/views/semisync.js';
import { rackWarnings } from '../../../../src/host/partition-warnings.js';
import { loweredQuorum } from '../../../../src/replica/control/placement/lowered-quorums.js';
import { quorumRemedy } from '../../../../src/replica/groups/semisync/refusals.js';
import { adminOf } from '../../../../src/replica/routing/keyspace-admin.js';
import { VirtualCluster } from '../../../fixtures/virtual-cluster.js';
import { change, controlOf, put, remove, settle } from '../control/members/support.js';

/** Starts a replica for each letter of `racks`, with the keyspace `orders`. */
function start(t: Test, racks: string, orders: object, others: object = { default: {} }): Promise<VirtualCluster> {
  const replicas = Array.from(racks, (rack) => ({ rack }));
  return VirtualCluster.start(t, { hasDisks: true, topology: { replicas, keyspaces: { ...others, orders } } });
}

function orders(cluster: VirtualCluster, id = 'n1') {
  return assertDefined(cluster.node(id).router.keyspace('orders'), 'the keyspace exists');
}

function control(cluster: VirtualCluster) {
  return assertDefined(adminOf(orders(cluster)).semisync, 'it is semisync');
}

async function stop(cluster: VirtualCluster, ...ids: readonly string[]): Promise<void> {
  for (const id of ids) await cluster.stop(id);
}

t.test("a follower in the leader's rack does not fill the write quorum", async (t) => {
  const cluster = await start(t, 'aabbcc', { engine: 'semisync', leader: 'n1' });
  await stop(cluster, 'n3', 'n4', 'n5');
  t.equal(await put(cluster, 'n1', 'orders', 'k'), 'ok');
  cluster.network.pause('n6', true);
  t.equal(await put(cluster, 'n1', 'orders', 'k'), 'outcome_unknown');
  await stop(cluster, 'n6');
  await cluster.sleep(100);
  t.equal(await put(cluster, 'n1', 'orders', 'k'), 'not_enough_replicas');
  t.strictSame(shortageOf(cluster.node('n1').router, orders(cluster)), {
    reachable: 0,
    writeQuorum: 1,
    lacksRacks: true,
  });
  await cluster.start('n3');
  await cluster.until('a write', async () => (await put(cluster, 'n1', 'orders', 'k')) === 'ok');
});

t.test('two followers in one rack count once, and the quorum can be lowered without the lost rack', async (t) => {
  const cluster = await start(t, 'aabbcc', { engine: 'semisync', leader: 'n1', writeQuorum: 2 });
  t.equal(await put(cluster, 'n1', 'orders', 'k'), 'ok');
  await stop(cluster, 'n5', 'n6');
  await cluster.sleep(15_000);
  t.equal(await put(cluster, 'n1', 'orders', 'k'), 'not_enough_replicas');
  const shortage = assertDefined(shortageOf(cluster.node('n1').router, orders(cluster)), 'a rack is missing');
  t.matchStrict(
    quorumRemedy(shortage, replicaId('n1'), 'orders'),
    /racks back, or: kvorum quorum 1 --keyspace orders$/,
  );
  await control(cluster).setWriteQuorum(1);
  t.equal(await put(cluster, 'n1', 'orders', 'k'), 'ok');
});

t.test('a write quorum above the number of other racks needs all of these', async (t) => {
  const cluster = await start(t, 'aabb', { engine: 'semisync', leader: 'n1', writeQuorum: 2 });
  await stop(cluster, 'n4');
  t.equal(await put(cluster, 'n1', 'orders', 'k'), 'ok');
});

t.test('the member of a lost rack can be removed after a forced promotion has ended its last write', async (t) => {
  const cluster = await start(t, 'aab', { engine: 'semisync', leader: 'n1' });
  t.equal(await put(cluster, 'n1', 'orders', 'k'), 'ok');
  cluster.network.pause('n3', true);
  t.equal(await put(cluster, 'n1', 'orders', 'k'), 'outcome_unknown');
  await stop(cluster, 'n3');
  t.equal((await control(cluster).promote(true, 1)).lossPossible, false);
  t.equal(await put(cluster, 'n1', 'orders', 'k'), 'not_enough_replicas');
  t.equal(await change(cluster, 'n1', remove('n3')), 'ok');
  t.equal(await put(cluster, 'n1', 'orders', 'k'), 'ok');
});

for (const engine of ['lww', 'causal']) {
  t.test(`a quorum write of ${engine} needs a second rack`, async (t) => {
    const cluster = await start(t, 'aab', { engine, writes: 'quorum' });
    await stop(cluster, 'n2');
    t.equal(await put(cluster, 'n1', 'orders', 'k'), 'ok');
    await cluster.start('n2');
    await cluster.ready();
    await stop(cluster, 'n3');
    await cluster.sleep(100);
    t.equal(await put(cluster, 'n1', 'orders', 'k'), 'not_enough_replicas');
  });
}

t.test('a drain that leaves a raft majority in one rack says so in its plan, and afterwards', async (t) => {
  const cluster = await start(t, 'aabbcc', { partitions: 2, replicationFactor: 3 });
  const { placement } = controlOf(cluster, 'n1').system;
  const drain = async (ids: readonly string[], dryRun: boolean) =>
    (await placement.rebalance({ drain: ids.map(replicaId), undrain: [], dryRun })).keyspaces.map(
      ({ lowered }) => lowered,
    );
  const warnings = () => cluster.running.flatMap(({ replica }) => rackWarnings(replica)).map(({ detail }) => detail);
  t.strictSame([await drain(['n5'], true), warnings()], [[null], []]);
  t.strictSame(await drain(['n5', 'n6'], true), [
    'the write quorum falls: an acknowledged write may be held by only 1 rack, instead of 2',
  ]);
  await drain(['n5', 'n6'], false);
  await settle(cluster, 'n1');
  t.matchStrict(warnings(), [/^one rack has a majority of orders\/0.* orders\/1, /]);
});

t.test('a removal lowers a quorum if it leaves a write in fewer racks', async (t) => {
  const racks = { of: (id: string) => id[0] ?? null };
  const lowered = (before: string, after: string, writeQuorum: number | null) =>
    loweredQuorum(before.split(' ').map(replicaId), after.split(' ').map(replicaId), writeQuorum, racks)?.split(
      ' only ',
    )[1];
  t.equal(lowered('a1 a2 b1 b2 c1 c2', 'a1 a2 b1 b2', 1), undefined);
  t.equal(lowered('a1 a2 b1 b2 c1 c2', 'a1 a2 b1 b2', 2), '2 racks, instead of 3');
  t.equal(lowered('a1 a2 b1', 'a1 a2', 1), '1 rack, instead of 2');
  t.equal(lowered('a1 a2 b1 b2', 'a1 a2 b1', null), '1 rack, instead of 2');
  t.equal(lowered('a1 b1 c1 d1 e1', 'a1 b1 c1', null), undefined);
});

t.test('a new database has the current write quorum, also if its first replica holds no partition', async (t) => {
  const cluster = await VirtualCluster.start(t, {
    hasDisks: true,
    topology: { replicas: 4, keyspaces: { default: { engine: 'semisync', replicationFactor: 3 } } },
  });
  const [holders = []] = controlOf(cluster, 'n1').records[0]?.assignment ?? [];
  const outsider = assertDefined(
    cluster.ids.find((id) => !holders.includes(id)),
    'one replica holds nothing',
  );
  const leader = await cluster.leader(groupId('default~0', 0));
  const [partition] = leader.keyspace.partitions?.groups ?? [];
  await partition?.admin?.semisync?.setWriteQuorum(2);
  await cluster.sleep(1000);
  await controlOf(cluster, outsider).system.databases.create(5);
  t.hasStrict(controlOf(cluster, outsider).records.find(({ config }) => config.name === 'default.5')?.config, {
    writeQuorum: 2,
  });
});
