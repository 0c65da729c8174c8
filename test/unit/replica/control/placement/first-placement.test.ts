import t from 'tap';
import { replicaId } from '../../../../../src/base/brand.js';
import { firstPlacement } from '../../../../../src/replica/control/placement/first-placement.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { controlOf, holders, put, settle } from '../members/support.js';

function failedChecks(cluster: VirtualCluster): string[] {
  return cluster.running.flatMap(({ router }) => router.readiness().flatMap(({ detail, ok }) => (ok ? [] : detail)));
}

for (const engine of ['raft', 'semisync', 'lww', 'causal']) {
  t.test(`new ${engine} keyspaces begin while a replica is down, and the others stay ready`, async (t) => {
    const cluster = await VirtualCluster.start(t, { hasDisks: true });
    await cluster.stop('n1');
    await cluster.sleep(4000);
    const failed = new Set<string>();
    const stop = cluster.time.scheduler.every(20, () => {
      for (const detail of failedChecks(cluster)) failed.add(detail);
    });
    t.teardown(stop);
    for (const copies of [2, 3, 0]) {
      const name = `copies${copies}`;
      await controlOf(cluster, 'n2').system.create(name, {
        engine,
        partitions: 4,
        ...(copies > 0 && { replicationFactor: copies }),
        ...(engine === 'semisync' && { promotion: 'manual' }),
      });
      if (copies === 2) t.equal(holders(cluster, 'n2'), 'n2,n3');
      const outcomes = await Promise.all(Array.from('abcdefgh', (key) => put(cluster, 'n2', name, key)));
      t.strictSame([...new Set(outcomes)], ['ok'], name);
    }
    t.strictSame([...failed], []);
  });
}

t.test(
  'with too few replicas, as after a recovery, a database begins on those, and a keyspace is refused',
  async (t) => {
    const cluster = await VirtualCluster.start(t, {
      hasDisks: true,
      topology: { keyspaces: { default: { replicationFactor: 3 } } },
    });
    const [config] = cluster.topology.keyspaces;
    const survivors = [{ id: replicaId('n3'), region: null, rack: null }];
    const placed = (name: string) => firstPlacement({ ...config!, name }, survivors, () => true, true).assignment;
    t.doesNotThrow(() => t.strictSame(placed('default.9'), [['n3']]));
    t.throws(() => placed('orders'), { message: /^Each partition needs 3 replicas, and the cluster has 1$/ });
  },
);

t.test('a keyspace that cannot begin fails only the probe that names it, also after a restart', async (t) => {
  const cluster = await VirtualCluster.start(t, {
    hasDisks: true,
    topology: { replicas: [{ region: 'eu' }, { region: 'us' }, { region: 'us' }, { region: 'eu' }, { region: 'eu' }] },
  });
  for (const id of ['n2', 'n3']) await cluster.stop(id);
  await cluster.sleep(4000);
  await controlOf(cluster, 'n1').system.create('half', { partitions: 4, replicasPerRegion: 1 });
  t.strictSame(failedChecks(cluster), []);
  const { router } = await cluster.restart('n1');
  await cluster.ready();
  t.hasStrict(
    router.readiness(['half']).find(({ ok }) => !ok),
    { name: 'keyspace half' },
  );
});

t.test('a keyspace that begins while a rack is down has no majority in another rack', async (t) => {
  const replicas = ['a', 'a', 'b', 'b', 'c', 'c'].map((rack) => ({ rack }));
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { replicas } });
  for (const id of ['n5', 'n6']) await cluster.stop(id);
  await cluster.sleep(4000);
  await controlOf(cluster, 'n1').system.create('triples', { partitions: 2, replicationFactor: 3 });
  t.equal(await put(cluster, 'n1', 'triples', 'k'), 'ok');
  const { assignment = [] } = controlOf(cluster, 'n1').records[0] ?? {};
  const { racks } = cluster.node('n1').replica;
  t.strictSame(
    assignment.map((ids) =>
      ids
        .map((id) => racks.of(id) ?? '')
        .toSorted()
        .join(''),
    ),
    ['abc', 'abc'],
  );
});

t.test('copies that began in one region spread when the other region returns', async (t) => {
  const replicas = [{ region: 'a' }, { region: 'a' }, { region: 'b' }];
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { replicas } });
  await cluster.stop('n3');
  await cluster.sleep(4000);
  await controlOf(cluster, 'n1').system.create('pairs', { partitions: 2, replicationFactor: 2 });
  t.equal(await put(cluster, 'n1', 'pairs', 'k'), 'ok');
  await cluster.start('n3');
  await settle(cluster, 'n1');
  const { assignment = [] } = controlOf(cluster, 'n1').records[0] ?? {};
  t.strictSame(assignment.map((ids) => ids.toSorted().join()).toSorted(), ['n1,n3', 'n2,n3']);
});
