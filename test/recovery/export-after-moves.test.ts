import t from 'tap';
import { replicaId } from '../../src/base/brand.js';
import { run } from '../cli/program.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { VirtualCluster } from '../fixtures/virtual-cluster.js';
import { controlOf, put, settle } from '../unit/replica/control/members/support.js';

const ENGINES = ['raft', 'semisync', 'lww'];
const KEYS = Array.from({ length: 12 }, (_, at) => `k${at}`);

t.test('the exports of data directories skip the partitions that have moved away', async (t) => {
  const placed = ENGINES.map((engine) => [engine, { engine, partitions: 2, replicationFactor: 2 }]);
  const topology = { keyspaces: { default: {}, ...Object.fromEntries(placed) } };
  const cluster = await VirtualCluster.start(t, { dir: testDirectory(t), topology });
  await cluster.sleep(3000);
  for (const name of ENGINES) for (const key of KEYS) t.equal(await put(cluster, 'n3', name, key), 'ok');
  const drain = async (id: string, ...undrain: string[]): Promise<void> => {
    const request = { drain: [replicaId(id)], undrain: undrain.map(replicaId), dryRun: false };
    await controlOf(cluster, 'n3').system.placement.rebalance(request);
    await settle(cluster, 'n3');
    await cluster.sleep(1000);
  };
  await drain('n1');
  await drain('n2', 'n1');
  await cluster.stopAll();

  const returned = await run(['export', cluster.dirOf('n1')]);
  t.equal(returned.exit, 0, 'a replica that has left and returned');
  t.strictSame(
    [...returned.stdout.matchAll(/"keyspace":"(\w+)","key":"(\w+)"/g)].map(([, name, key]) => `${name} ${key}`).sort(),
    ENGINES.flatMap((name) => KEYS.map((key) => `${name} ${key}`)).sort(),
  );
  const drained = await run(['export', cluster.dirOf('n2')]);
  t.strictSame([drained.exit, drained.stdout], [0, '']);
  for (const name of ENGINES) t.matchStrict(drained.stderr, new RegExp(`partitions 0, 1 of ${name}, of which`));
});
