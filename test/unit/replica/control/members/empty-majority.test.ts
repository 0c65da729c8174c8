import t, { type Test } from 'tap';
import { History } from '../../../../../src/replica/control/admission/history.js';
import { VirtualCluster } from '../../../../fixtures/virtual-cluster.js';
import { connectTo } from '../../../../fixtures/virtual-redis.js';
import { controlOf } from './support.js';

async function ask(cluster: VirtualCluster, id: string, ...commands: string[]): Promise<readonly string[]> {
  const client = connectTo(cluster.node(id));
  for (const command of commands) client.send(command);
  await cluster.sleep(1000);
  return client.take();
}

/** Each step starts `empty` without data in a topology of `replicas`, while all other replicas are down. */
const STEPS = [
  { name: 'grown-to-3', replicas: 3, empty: ['n2', 'n3'] },
  { name: 'two-disks-lost', replicas: 3, empty: ['n2', 'n3'] },
  { name: 'grown-to-7', replicas: 7, empty: ['n4', 'n5', 'n6', 'n7'] },
] as const;

for (const keyspace of [{ engine: 'lww' }, { engine: 'causal' }, { engine: 'causal', conflicts: 'merge' }]) {
  t.test(
    `${Object.values(keyspace).join(', ')}: returning replicas take the writes of an empty majority`,
    async (t) => {
      const topology = { replicas: 1, keyspaces: { default: keyspace } };
      const cluster = await VirtualCluster.start(t, { hasDisks: true, topology });
      for (const { empty, name, replicas } of STEPS) {
        await ask(cluster, 'n1', `SET kept ${name}`, 'SET overwritten old', 'SET deleted old', 'DEL deleted');
        await cluster.sleep(15_000);
        for (const member of cluster.node('n1').replica.leaderlessMembers) {
          t.equal(member.kv.collectedTo, member.kv.counter, 'n1 has collected its whole history');
          await member.checkpointNow();
        }
        const returning = cluster.running.map(({ id }) => id).filter((id) => !empty.some((each) => each === id));
        await cluster.stopAll();
        await cluster.wipe(...empty);
        for (const id of empty) await cluster.start(id, { topology: { replicas } });
        await cluster.sleep(10_000);
        t.strictSame(await ask(cluster, empty[0], 'SET overwritten new', 'SET deleted new'), ['+OK', '+OK']);
        for (const id of returning) await cluster.start(id, { topology: { replicas } });
        await cluster.sleep(10_000);
        for (const { id } of cluster.running) {
          const values = await ask(cluster, id, 'GET kept', 'GET overwritten', 'GET deleted');
          t.strictSame(values, [name, 'new', 'new'], `${name}: ${id}`);
        }
      }
    },
  );
}

/** Starts a cluster whose directories get no history id, like those of 0.7 and older without a system group: their histories merge. */
async function startWithoutIds(t: Test, topology: Readonly<Record<string, unknown>>): Promise<VirtualCluster> {
  t.capture(History.prototype, 'check');
  return await VirtualCluster.start(t, { hasDisks: true, topology });
}

for (const engine of ['lww', 'causal']) {
  for (const isCollected of [false, true]) {
    t.test(
      `${engine}: an old disk returns to a new history, ${isCollected ? 'after' : 'before'} its collection`,
      async (t) => {
        const cluster = await startWithoutIds(t, { keyspaces: { default: { engine } } });
        await ask(cluster, 'n1', 'SET deleted old', ...Array.from({ length: 9 }, () => 'SET old 1'));
        await cluster.sleep(15_000);
        for (const member of cluster.node('n1').replica.leaderlessMembers) await member.checkpointNow();
        const oldDisk = cluster.diskOf('n1');
        await cluster.wipe('n1', 'n2', 'n3');
        await cluster.startAll();
        await cluster.sleep(5000);
        if (!isCollected) await cluster.stop('n1');
        await ask(cluster, 'n2', 'SET new 1', 'SET deleted new', 'DEL deleted');
        await cluster.sleep(15_000);
        await cluster.wipe('n1');
        cluster.disks.set('n1', oldDisk);
        await cluster.start('n1');
        await cluster.sleep(30_000);
        await ask(cluster, 'n2', 'SET later 1');
        for (const { id } of cluster.running) {
          const values = await ask(cluster, id, 'GET old', 'GET new', 'GET later', 'EXISTS deleted');
          t.strictSame(values, ['1', '1', '1', isCollected ? ':1' : ':0'], id);
        }
      },
    );
  }
}

t.test(
  'a key that one history has deleted and the other has written is reported until it is written again',
  async (t) => {
    const topology = { keyspaces: { default: { engine: 'lww' } } };
    const cluster = await startWithoutIds(t, topology);
    const members = () => cluster.running.flatMap(({ replica }) => replica.leaderlessMembers);
    await ask(cluster, 'n1', 'SET k 1', 'SET k 2', 'DEL k');
    await cluster.sleep(15_000);
    for (const member of members()) await member.checkpointNow();
    const oldDisk = cluster.diskOf('n1');
    await cluster.wipe('n1', 'n2', 'n3');
    await cluster.startAll();
    await cluster.sleep(5000);
    await cluster.wipe('n1');
    await ask(cluster, 'n2', 'SET k new');
    for (const member of members()) await member.checkpointNow();
    cluster.disks.set('n1', oldDisk);
    const { replica } = await cluster.start('n1');
    await cluster.sleep(3000);
    for (let second = 0; second < 20; second++) await ask(cluster, 'n2', `SET other ${second}`);
    t.strictSame(replica.repair.status().differing, [{ group: 'default/0', peers: ['n2', 'n3'] }]);
    const mismatches = () => members().reduce((sum, { core }) => sum + core.status().counters.mismatches, 0);
    const before = mismatches();
    await cluster.sleep(60_000);
    const rounds = 60_000 / cluster.topology.timing.gossipMs;
    t.ok(mismatches() - before < rounds / 5, 'the scrubs are paced');
    await ask(cluster, 'n2', 'SET k again');
    await cluster.sleep(10_000);
    t.strictSame(replica.repair.status().differing, []);
  },
);

t.test('a split, which pushes a late batch again and again, does not postpone the full sync', async (t) => {
  const keyspaces = { default: { engine: 'lww' } };
  const cluster = await startWithoutIds(t, { keyspaces });
  await ask(cluster, 'n1', ...Array.from({ length: 9 }, () => 'SET old 1'));
  await cluster.sleep(15_000);
  for (const member of cluster.node('n1').replica.leaderlessMembers) await member.checkpointNow();
  const oldDisk = cluster.diskOf('n1');
  await cluster.wipe('n1', 'n2', 'n3');
  await cluster.startAll();
  await cluster.sleep(5000);
  await cluster.wipe('n1');
  await ask(cluster, 'n2', 'SET new 1', 'SET deleted 1', 'DEL deleted');
  cluster.disks.set('n1', oldDisk);
  // A split needs the system group, which comes with a Raft keyspace.
  const topology = { keyspaces: { ...keyspaces, ordered: {} } };
  for (const id of ['n2', 'n3', 'n1']) await cluster.restart(id, { topology });
  const { replica, system } = controlOf(cluster, 'n2');
  await cluster.until('the system group', () => replica.system?.member.caughtUp === true);
  await system.split('default');
  for (const { id } of cluster.running)
    t.strictSame(await ask(cluster, id, 'GET old', 'GET new', 'EXISTS deleted'), ['1', '1', ':0'], id);
});
