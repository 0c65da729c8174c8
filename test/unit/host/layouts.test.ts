import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { Cluster, Redis } from 'ioredis';
import t from 'tap';
import { FRAME, FrameDecoder } from '../../../src/transfer/backup/format/frames.js';
import { partitionOf } from '../../../src/base/hash-slot.js';
import { connect, type KvorumClient } from '../../../src/client/client.js';
import { loadTopology } from '../../../src/config/load.js';
import type { Topology } from '../../../src/config/topology.js';
import { createCluster } from '../../../src/host/cluster.js';
import type { ReplicaNode } from '../../../src/host/node.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { exactly } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';

const KEYS = Array.from({ length: 40 }, (_, at) => `k${at}`);

/** The same replicas, with the options of their keyspace. */
async function topologies(dataDir: string, count: number): Promise<(options: object) => Topology> {
  const ports = await portsBelowEphemeral(3 * count);
  const replicas = Array.from({ length: count }, (_, at) => {
    const [peer, http, redis] = ports.slice(3 * at).map((port) => `127.0.0.1:${port}`);
    return { id: `n${at + 1}`, peer, http, redis };
  });
  const common = { cluster: 'layouts', dataDir, replicas, api: { redirect: true } };
  return (options) => loadTopology({ text: JSON.stringify({ ...common, keyspaces: { default: options } }) }).topology;
}

function clientOf(node: ReplicaNode | undefined, keyspace = 'default'): KvorumClient {
  return connect({ node: node?.endpoints.http ?? '', keyspace });
}

async function valuesAt(client: KvorumClient): Promise<unknown[]> {
  return (await client.mget(KEYS)).map((item) => item?.value);
}

t.test('a replica does not start with another layout than that of its data, and loses nothing', async (t) => {
  const dataDir = testDirectory(t);
  const topologyOf = await topologies(dataDir, 1);
  const first = await createCluster({ topology: topologyOf({ partitions: 2 }) });
  for (const key of KEYS) await clientOf(first.nodes[0]).put(key, key);
  await first.close();
  const refusesOthers = async (): Promise<void> => {
    for (const options of [{ partitions: 4 }, {}, { partitions: 2, hashSeed: 7 }]) {
      await t.rejects(createCluster({ topology: topologyOf(options) }), {
        code: exactly('data_dir_mismatch'),
        message: /keyspace default, which began with `partitions: 2` and no `hashSeed`; the topology has/,
      });
    }
  };
  await refusesOthers();
  for (const engine of ['lww', 'causal']) {
    await t.rejects(createCluster({ topology: topologyOf({ engine, partitions: 2 }) }), {
      message: /written by the engine raft/,
    });
  }
  const path = join(dataDir, 'n1', 'IDENTITY');
  const { checksum: _, layouts, ...older } = JSON.parse(readFileSync(path, 'utf8')) as Record<string, unknown>;
  t.strictSame(layouts, [{ name: 'default', engine: 'raft', partitions: 2 }]);
  writeFileSync(path, JSON.stringify({ ...older, layouts: [{ name: 'default' }] }));
  await t.rejects(createCluster({ topology: topologyOf({ partitions: 2 }) }), { message: /invalid keyspace layouts/ });
  writeFileSync(path, JSON.stringify(older));
  await refusesOthers();
  await using again = await createCluster({ topology: topologyOf({ partitions: 2 }) });
  t.strictSame(await valuesAt(clientOf(again.nodes[0])), KEYS);
});

t.test(
  'with a seed, keys are in the partitions of their XXH64: for every client, after a split and a restart',
  async (t) => {
    const topologyOf = await topologies(testDirectory(t), 3);
    const options = { partitions: 4, hashSeed: 7, replicationFactor: 2 };
    const cluster = await createCluster({ topology: topologyOf(options) });
    const [first, second] = cluster.nodes;
    const port = Number(topologyOf(options).replicas[0]?.redis?.advertise.port);
    const plain = new Redis(port, '127.0.0.1');
    const aware = new Cluster([{ host: '127.0.0.1', port }]);
    for (const [at, key] of KEYS.entries()) await (at % 2 === 0 ? plain : aware).set(key, key);
    t.hasStrict(await plain.cluster('SLOTS'), [[0, 16_383, ['127.0.0.1', port]]]);
    const other = KEYS.find(
      (key) => partitionOf(key, 4, 7) !== partitionOf('k0', 4, 7) && partitionOf(key, 4) === partitionOf('k0', 4),
    );
    await t.rejects(plain.msetnx('k0', '1', other ?? '', '2'), /CROSSSLOT/);
    t.equal(await plain.msetnx('{k0}a', '1', '{k0}b', '2'), 1);
    plain.disconnect();
    aware.disconnect();
    t.matchStrict(await clientOf(first).placement('default'), [{ hash_seed: 7 }]);
    t.matchStrict(await clientOf(second).splitKeyspace('default'), { partitions: 8 });
    await clientOf(first).createKeyspace('later', { partitions: 2, hashSeed: 9 });
    t.matchStrict(await clientOf(second).placement('later'), [{ hash_seed: 9 }]);
    await cluster.close();

    await t.rejects(createCluster({ topology: topologyOf({ ...options, hashSeed: 8 }) }), {
      code: exactly('data_dir_mismatch'),
    });
    await using again = await createCluster({ topology: topologyOf(options) });
    for (const node of again.nodes) t.strictSame(await valuesAt(clientOf(node)), KEYS);
  },
);

t.test('a keyspace with one partition shows its seed, and has it in a backup', async (t) => {
  const topologyOf = await topologies(testDirectory(t), 1);
  await using cluster = await createCluster({ topology: topologyOf({ hashSeed: 7 }) });
  const client = clientOf(cluster.nodes[0]);
  t.matchStrict(await client.placement('default'), [{ hash_seed: 7 }]);
  const frames = [...new FrameDecoder().read(await buffer(await client.openBackup('default')))];
  const head = frames.find(({ kind }) => kind === FRAME.part);
  t.matchStrict(JSON.parse(String(head?.body)), { partitions: 1, hash_seed: 7 });
});
