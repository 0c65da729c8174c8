import t from 'tap';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { loadTopology } from '../../../src/config/load.js';
import type { Topology } from '../../../src/config/topology.js';
import { createCluster } from '../../../src/host/cluster.js';
import type { ReplicaNode } from '../../../src/host/node.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { until } from '../../fixtures/until.js';

const KEYS = Array.from({ length: 60 }, (_, at) => `k${at}`);

async function topologyOf(dataDir: string, keyspaces: object): Promise<Topology> {
  const ports = await portsBelowEphemeral(6);
  const replicas = [0, 1, 2].map((at) => ({
    id: `n${at + 1}`,
    peer: `127.0.0.1:${ports[2 * at]}`,
    http: `127.0.0.1:${ports[2 * at + 1]}`,
  }));
  return loadTopology({ text: JSON.stringify({ cluster: 'split', dataDir, replicas, keyspaces }) }).topology;
}

function clientOf({ endpoints }: ReplicaNode): KvorumClient {
  return connect({ node: endpoints.http ?? '' });
}

for (const engine of ['raft', 'semisync'])
  t.test(`a ${engine} keyspace of one partition is split while clients use it`, async (t) => {
    const topology = await topologyOf(testDirectory(t), {
      default: { engine, ...(engine === 'semisync' && { leader: 'n1', writeQuorum: 1 }) },
    });
    const cluster = await createCluster({ topology });
    const [first, second, third] = cluster.nodes as [ReplicaNode, ReplicaNode, ReplicaNode];
    await until(
      'the first write',
      async () =>
        (await clientOf(first)
          .put('first', '')
          .catch(() => null)) !== null,
    );
    for (const key of KEYS) await clientOf(first).put(key, `${key} 0`);
    const before = await clientOf(first).get('k1');

    const stop = new AbortController();
    const counts = new Map<string, number>();
    const write = async (node: ReplicaNode, key: string): Promise<void> => {
      const client = clientOf(node);
      for (let count = 1; !stop.signal.aborted; count++) {
        await client.put(key, `${key} ${count}`);
        counts.set(key, count);
        t.equal((await client.get(key))?.value, `${key} ${count}`, 'a read shows the write before it');
      }
    };
    const writers = ['w1', 'w2', 'w3', 'w4'].map((key, at) => write(cluster.nodes[at % 3] as ReplicaNode, key));
    t.matchStrict(await clientOf(second).splitKeyspace('default'), { partitions: 2 });
    t.matchStrict(await clientOf(second).splitKeyspace('default'), { partitions: 4 });
    stop.abort();
    await Promise.all(writers);

    for (const node of cluster.nodes) {
      t.strictSame((await clientOf(node).mget(KEYS)).map((item) => item?.value), KEYS.map((key) => `${key} 0`)); // prettier-ignore
    }
    t.strictSame(await clientOf(third).get('k1'), before, 'with its revisions');
    await clientOf(third).put('k1', 'again', { ifRevision: before?.revision ?? 0 });
    await cluster.close();

    await using again = await createCluster({ topology });
    const client = clientOf(again.nodes[0] as ReplicaNode);
    for (const [key, count] of counts) t.equal((await client.get(key))?.value, `${key} ${count}`);
    t.equal((await client.get('k1'))?.value, 'again');
    t.matchStrict((await client.status()).keyspaces[0], { partitions: 4 });
  });

t.test('a keyspace whose partitions are on some of the replicas is split, and moves on', async (t) => {
  const settings = { engine: 'raft', partitions: 2, replicationFactor: 2 };
  const topology = await topologyOf(testDirectory(t), { default: { engine: 'raft' }, wide: settings });
  await using cluster = await createCluster({ topology });
  const [first, second] = cluster.nodes as [ReplicaNode, ReplicaNode, ReplicaNode];
  const client = connect({ node: first.endpoints.http ?? '', keyspace: 'wide' });
  await until('readiness', async () => (await client.health()).ready);
  for (const key of KEYS) await client.put(key, key);
  t.matchStrict(await clientOf(second).splitKeyspace('wide'), { partitions: 4 });
  const values = async (): Promise<readonly unknown[]> => (await client.mget(KEYS)).map((item) => item?.value);
  t.strictSame(await values(), KEYS);
  t.hasStrict(await client.rebalance({ drain: [first.id] }), { drained: [first.id] });
  await until('the end of the moves', async () => (await client.rebalanceProgress()).done);
  t.strictSame(await values(), KEYS);
  const held = [...first.replica.members.keys()].filter((group) => group.startsWith('wide~'));
  t.strictSame(held, []);
});

for (const engine of ['lww', 'causal']) {
  t.test(`a ${engine} keyspace is split while clients write at every replica`, async (t) => {
    const topology = await topologyOf(testDirectory(t), { default: { engine }, votes: { engine: 'raft' } });
    const cluster = await createCluster({ topology });
    const [first, second] = cluster.nodes as [ReplicaNode, ReplicaNode, ReplicaNode];
    await until('readiness', async () => (await clientOf(first).health()).ready);
    for (const key of KEYS) await clientOf(first).put(key, `${key} 0`);
    for (const key of KEYS.slice(50)) await clientOf(first).delete(key);
    const stop = new AbortController();
    const counts = new Map<string, number>();
    const write = async (node: ReplicaNode, key: string): Promise<void> => {
      for (let count = 1; !stop.signal.aborted; count++) {
        await clientOf(node).put(key, `${key} ${count}`);
        counts.set(key, count);
      }
    };
    const writers = ['w1', 'w2', 'w3', 'w4'].map((key, at) => write(cluster.nodes[at % 3] as ReplicaNode, key));
    t.matchStrict(await clientOf(second).splitKeyspace('default'), { partitions: 2 });
    t.matchStrict(await clientOf(second).splitKeyspace('default'), { partitions: 4 });
    stop.abort();
    await Promise.all(writers);
    const check = async (nodes: readonly ReplicaNode[]): Promise<void> => {
      const expected = new Map(KEYS.slice(0, 50).map((key) => [key, `${key} 0`]));
      for (const [key, count] of counts) expected.set(key, `${key} ${count}`);
      for (const node of nodes) {
        const found = async (): Promise<ReadonlyMap<unknown, unknown>> => {
          const { items } = await clientOf(node).scan({ limit: 100 });
          return new Map(items.map(({ key, value }) => [key, value]));
        };
        const isThere = async (): Promise<boolean> => {
          const items = await found().catch(() => new Map());
          return items.size === expected.size && [...expected].every(([key, value]) => items.get(key) === value);
        };
        await until('the key', () => isThere());
      }
    };
    await check(cluster.nodes);
    t.strictSame(await cluster.nodes[0]?.replica.leaderlessMembers[0]?.scrub(), []);
    await cluster.close();
    await using again = await createCluster({ topology });
    await check(again.nodes);
  });
}
