import t from 'tap';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';

const LWW = { engine: 'lww' };
const BEFORE = { default: LWW, carts: LWW, sessions: LWW };
const INSERTED = { default: LWW, banners: LWW, carts: LWW, sessions: LWW };
const KEPT = '0 default, 1 carts, 2 sessions, 16 banners';

function numbersAt(cluster: VirtualCluster, id: string): string {
  const { databases } = cluster.node(id).router;
  return databases
    .flatMap((keyspace, number) => (keyspace === undefined ? [] : `${number} ${keyspace.name}`))
    .join(', ');
}

async function restart(cluster: VirtualCluster, id: string, keyspaces: object): Promise<void> {
  await cluster.stop(id);
  await cluster.start(id, { topology: { keyspaces } });
  await cluster.sleep(2000);
}

t.test('without a system group, no edit of the topology and no empty directory renumbers a database', async (t) => {
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { keyspaces: BEFORE } });
  for (const id of ['n1', 'n2']) await restart(cluster, id, INSERTED);
  t.equal(numbersAt(cluster, 'n1'), KEPT);
  await cluster.stop('n3');
  await cluster.wipe('n3');
  await cluster.start('n3', { topology: { keyspaces: INSERTED } });
  await cluster.sleep(2000);
  t.strictSame(
    cluster.ids.map((id) => numbersAt(cluster, id)),
    [KEPT, KEPT, KEPT],
  );
  await restart(cluster, 'n3', { default: LWW, sessions: LWW, banners: LWW });
  t.equal(numbersAt(cluster, 'n3'), '0 default, 2 sessions, 16 banners');
});

t.test('a system group that is founded later claims the kept numbers', async (t) => {
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { keyspaces: BEFORE } });
  for (const id of cluster.ids) await restart(cluster, id, { ...INSERTED, banners: { engine: 'raft' } });
  await cluster.until('the claims', () => cluster.running.every(({ replica }) => replica.system?.claims.areFixed));
  t.strictSame(
    cluster.ids.map((id) => numbersAt(cluster, id)),
    [KEPT, KEPT, KEPT],
  );
});

t.test('a directory without claims keeps the numbers of its last topology', async (t) => {
  const cluster = await VirtualCluster.start(t, { hasDisks: true, topology: { replicas: 1, keyspaces: BEFORE } });
  await cluster.sleep(2000);
  cluster.node('n1').storage.recordNumberClaims([]);
  await restart(cluster, 'n1', INSERTED);
  t.equal(numbersAt(cluster, 'n1'), KEPT);
});
