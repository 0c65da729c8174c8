import t from 'tap';
import { logIndex, replicaId, term } from '../../src/base/brand.js';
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
  t.strictSame([drained.exit, drained.stdout], [2, '']);
  for (const name of ENGINES) t.matchStrict(drained.stderr, new RegExp(`partitions 0, 1 of ${name}, of which`));
});

t.test('an export names the writes that lie between an outdated checkpoint and the log', async (t) => {
  const cluster = await VirtualCluster.start(t, { dir: testDirectory(t), topology: { replicas: 1 } });
  t.equal(await put(cluster, 'n1', 'default', 'early'), 'ok');
  await cluster.node('n1').member.checkpointNow();
  await cluster.stopAll();
  t.notMatch((await run(['export', cluster.dirOf('n1')])).stderr, /left out/);

  // The log now begins after a checkpoint whose files are missing.
  const { storage, member } = await cluster.start('n1');
  await cluster.ready();
  const record = { kind: 'checkpoint', group: member.group, index: logIndex(100), term: term(9) } as const;
  await new Promise<void>((resolve) => storage.log.append([record], true, resolve));
  await cluster.stopAll();
  const { exit, stderr, stdout } = await run(['export', cluster.dirOf('n1')]);
  t.strictSame([exit, stdout.match(/"key":"\w+"/g)], [2, ['"key":"early"']]);
  t.matchStrict(
    stderr,
    /^left out: the writes to default\/0 after entry \d+, since its checkpoint ends before its log/m,
  );
});
