import { Cluster, Redis } from 'ioredis';
import t from 'tap';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { loadTopology } from '../../../src/config/load.js';
import type { Topology } from '../../../src/config/topology.js';
import { createCluster } from '../../../src/host/cluster.js';
import type { ReplicaNode } from '../../../src/host/node.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { until } from '../../fixtures/until.js';

const REGIONS = ['us', 'us', 'eu', 'eu', 'ap', 'ap'];
const KEYS = Array.from({ length: 40 }, (_, at) => `k${at}`);

async function topologyOf(dataDir: string, keyspaces: object, more: object = {}): Promise<Topology> {
  const ports = await portsBelowEphemeral(3 * REGIONS.length);
  const replicas = REGIONS.map((region, at) => ({
    id: `${region}${(at % 2) + 1}`,
    region,
    peer: `127.0.0.1:${ports[3 * at]}`,
    http: `127.0.0.1:${ports[3 * at + 1]}`,
    redis: `127.0.0.1:${ports[3 * at + 2]}`,
  }));
  return loadTopology({ text: JSON.stringify({ cluster: 'placed', dataDir, replicas, keyspaces, ...more }) }).topology;
}

function clientOf({ endpoints }: ReplicaNode, keyspace = 'default'): KvorumClient {
  return connect({ node: endpoints.http ?? '', keyspace });
}

const KEYSPACES = {
  default: { engine: 'lww', partitions: 16, replicasPerRegion: 1 },
  orders: { engine: 'raft', partitions: 8, replicationFactor: 3, leaderRegion: 'eu' },
};

t.test('every replica answers for every key, and holds its share', async (t) => {
  const topology = await topologyOf(testDirectory(t), KEYSPACES);
  await using cluster = await createCluster({ topology });
  for (const [name, { partitions }] of Object.entries(KEYSPACES)) {
    for (const [at, key] of KEYS.entries()) {
      const node = cluster.nodes[at % cluster.nodes.length] as ReplicaNode;
      await until(
        'a write',
        async () =>
          (await clientOf(node, name)
            .put(key, `v${at}`)
            .catch(() => null)) !== null,
      );
    }
    for (const node of cluster.nodes) {
      const values = (): Promise<readonly (string | null | undefined)[]> =>
        clientOf(node, name)
          .mget(KEYS)
          .then((items) => items.map((item) => item?.value));
      // What another replica has may be on its way in a leaderless keyspace.
      await until('the values', async () => (await values()).every((value, at) => value === `v${at}`));
      const { items } = await clientOf(node, name).scan({ limit: 100 });
      t.strictSame(items.map(({ key }) => key), [...KEYS].sort(), `${node.id} lists all keys of ${name}`); // prettier-ignore
    }
    const held = cluster.nodes.map(({ replica }) => {
      return [...replica.members.keys()].filter((group) => group.startsWith(`${name}~0/`)).length;
    });
    t.equal(held.reduce((sum, count) => sum + count, 0), 3 * partitions); // prettier-ignore
    t.ok(Math.max(...held) - Math.min(...held) <= 1, `${name}: ${held.join(' ')}`);
  }
});

t.test(
  'one connection to any replica is enough where partitions have leaders that followers do not forward to',
  async (t) => {
    const feed = { engine: 'semisync', partitions: 8, replicasPerRegion: 1 };
    const topology = await topologyOf(testDirectory(t), { default: feed });
    await using cluster = await createCluster({ topology });
    for (const node of cluster.nodes) {
      const redis = new Redis(Number(node.endpoints.redis?.split(':')[1]));
      t.teardown(() => redis.disconnect());
      const pairs = KEYS.map((key) => [key, `${key} of ${node.id}`] as const);
      for (const [key, value] of pairs)
        await until('a write', async () => (await redis.set(key, value).catch(() => null)) === 'OK');
      t.strictSame(await redis.mget(KEYS), pairs.map(([, value]) => value)); // prettier-ignore
      for (const key of KEYS) t.equal(await redis.set(key, node.id), 'OK');
      for (const key of KEYS) t.equal(await redis.get(key), node.id);
      const items = await clientOf(node).mget(KEYS);
      t.ok(items.every((item) => item?.value === node.id));
    }
  },
);

t.test('leaders gather in the region that is to have them', async (t) => {
  const { orders } = KEYSPACES;
  const topology = await topologyOf(testDirectory(t), { default: orders });
  await using cluster = await createCluster({ topology });
  const led = (): number =>
    cluster.nodes
      .filter(({ id }) => id.startsWith('eu'))
      .flatMap(({ replica }) => replica.raftMembers)
      .filter(({ raft }) => raft.role === 'leader').length;
  await until('a leader of each partition', () => led() === orders.partitions);
  t.pass();
});

t.test('a region is lost: the others serve what they hold, and everything is there when it comes back', async (t) => {
  const topology = await topologyOf(testDirectory(t), KEYSPACES);
  const cluster = await createCluster({ topology });
  const [first, second] = cluster.nodes as [ReplicaNode, ReplicaNode];
  for (const name of Object.keys(KEYSPACES)) {
    for (const key of KEYS)
      await until(
        'a write',
        async () =>
          (await clientOf(first, name)
            .put(key, 'before')
            .catch(() => null)) !== null,
      );
  }
  for (const node of cluster.nodes.slice(4)) await node.close();
  for (const name of Object.keys(KEYSPACES)) {
    for (const key of KEYS)
      await until(
        'a write',
        async () =>
          (await clientOf(second, name)
            .put(key, 'after')
            .catch(() => null)) !== null,
      );
  }
  const everywhere = await fetch(`${second.endpoints.http}/kv/k0?consistency=each_quorum`, {
    method: 'PUT',
    body: 'x',
  });
  t.hasStrict(await everywhere.json(), { code: 'not_enough_replicas' }, 'nothing was written');
  await cluster.close();

  await using again = await createCluster({ topology });
  const last = again.nodes.at(-1) as ReplicaNode;
  for (const name of Object.keys(KEYSPACES)) {
    const client = clientOf(last, name);
    await until('the new values', async () => {
      const items = await client.mget(KEYS).catch(() => []);
      return items.length > 0 && items.every((item) => item?.value === 'after');
    });
  }
  t.pass('nothing that was acknowledged is missing');
});

t.test('clients that know Redis Cluster find the replicas that hold their keys', async (t) => {
  const topology = await topologyOf(testDirectory(t), KEYSPACES, { api: { redirect: true } });
  await using cluster = await createCluster({ topology });
  const [first] = cluster.nodes as [ReplicaNode];
  await until(
    'a write',
    async () =>
      (await clientOf(first)
        .put('ready', '1')
        .catch(() => null)) !== null,
  );
  const port = Number(first.endpoints.redis?.split(':')[1]);
  const client = new Cluster([{ host: '127.0.0.1', port }]);
  t.teardown(() => client.disconnect());
  for (const key of KEYS) t.equal(await client.set(key, `v${key}`), 'OK');
  for (const key of KEYS) t.equal(await client.get(key), `v${key}`);
  t.ok(client.nodes('master').length > 1, 'requests go to several replicas');

  const single = new Redis(port);
  t.teardown(() => single.disconnect());
  const answers = await Promise.allSettled(KEYS.map((key) => single.get(key)));
  const moved = answers.flatMap((answer) => (answer.status === 'rejected' ? [String(answer.reason)] : []));
  t.ok(moved.length > 0 && moved.length < KEYS.length, `${moved.length} of ${KEYS.length} keys are elsewhere`);
  for (const reason of moved) t.matchStrict(reason, /MOVED \d+ 127\.0\.0\.1:\d+/);
  t.equal(await single.call('CLUSTER', 'KEYSLOT', 'foo'), 12_182);
  t.matchStrict(await single.call('CLUSTER', 'INFO'), /cluster_state:ok\r\ncluster_slots_assigned:16384/);
  const nodes = String(await single.call('CLUSTER', 'NODES'))
    .trim()
    .split('\n');
  t.equal(nodes.length, REGIONS.length);
  t.equal(nodes.filter((line) => line.includes('myself')).length, 1);
  const shards = (await single.call('CLUSTER', 'SHARDS')) as readonly unknown[];
  t.equal(shards.length, nodes.filter((line) => line.includes('master')).length);
});
