import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { StoppedDirectory } from '../../../../../src/replica/control/offline/directory.js';
import { planRecovery, recoverAlone } from '../../../../../src/replica/control/offline/recover.js';
import { testDirectory } from '../../../../fixtures/test-directory.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { add, change, controlOf, put, REPLICAS, settle } from '../members/support.js';

t.test('a database does not begin with fewer copies because replicas are drained', async (t) => {
  const keyspaces = { default: { replicationFactor: 3 }, single: { replicationFactor: 1 } };
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { keyspaces } });
  await cluster.ready();
  const { router, system } = controlOf(cluster, 'n1');
  const drain = [replicaId('n2'), replicaId('n3')];
  await system.placement.rebalance({ keyspace: router.keyspace('single')!, drain, undrain: [], dryRun: false });
  await settle(cluster, 'n1');
  await t.rejects(system.databases.create(9), { message: /^Each partition needs 3 replicas, and the cluster has 1$/ });
});

t.test('semisync databases take writes while a recovered cluster grows, and then get all copies', async (t) => {
  const keyspaces = { default: { engine: 'semisync', replicationFactor: 3 }, other: {} };
  const cluster = await VirtualCluster.start(t, { dir: testDirectory(t), topology: { replicas: REPLICAS, keyspaces } });
  await cluster.ready();
  t.equal(await put(cluster, 'n1', 'default', 'k'), 'ok');
  await cluster.stopAll();
  const stopped = await StoppedDirectory.open(cluster.dirOf('n1'));
  await recoverAlone(stopped, planRecovery(stopped), 'ab'.repeat(16));
  await stopped.close();
  await cluster.start('n1');
  await cluster.sleep(3000);
  for (const [database, next] of [
    [8, 'n4'],
    [9, 'n5'],
  ] as const) {
    await controlOf(cluster, 'n1').system.databases.create(database);
    t.equal(await put(cluster, 'n1', `default.${database}`, 'k'), 'ok', `before ${next} joins`);
    await cluster.start(next);
    t.equal(await change(cluster, 'n1', add(next)), 'ok');
  }
  await settle(cluster, 'n1');
  const copies = controlOf(cluster, 'n1').records.flatMap(({ assignment = [] }) => assignment);
  t.strictSame(
    copies.map((ids) => ids.toSorted().join()),
    ['n1,n4,n5', 'n1,n4,n5', 'n1,n4,n5'],
  );
});
