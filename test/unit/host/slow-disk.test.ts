import t from 'tap';
import { DiscoveredCluster } from '../../fixtures/discovering-clients.js';

const KEYSPACES = {
  raft: { engine: 'raft' },
  'placed raft': { engine: 'raft', partitions: 4, replicationFactor: 3 },
  semisync: { engine: 'semisync', writeQuorum: 1 },
  'partitioned semisync': { engine: 'semisync', writeQuorum: 1, partitions: 2 },
  lww: { engine: 'lww' },
};

function failedChecks({ cluster }: DiscoveredCluster): string[] {
  return cluster.running.flatMap(({ id, router }) =>
    router.readiness().flatMap(({ name, ok }) => (ok ? [] : `${id} ${name}`)),
  );
}

/** Writes at a replica until `isDone` holds, for at most `withinMs`. */
async function writeUntil(world: DiscoveredCluster, at: string, isDone: () => boolean, withinMs = 8000): Promise<void> {
  const { cluster } = world;
  const socket = world.connect(at);
  for (const endMs = cluster.nowMs + withinMs; !isDone() && cluster.nowMs < endMs; await cluster.sleep(200))
    if (!socket.isClosed) socket.send('SET k v');
}

for (const [name, keyspace] of Object.entries(KEYSPACES)) {
  t.test(
    `${name}: a replica with a slow disk gives away its clients and leaderships until it has recovered`,
    async (t) => {
      const world = await DiscoveredCluster.start(t, { keyspaces: { default: keyspace } });
      const { cluster } = world;
      if (name === 'placed raft') await cluster.until('spread leaders', () => world.leaders.includes('n1'));
      else if (name !== 'lww') await cluster.lead('n1');
      const pool = await world.listen(['n3', 'n2', 'n1']);
      const client = world.connect('n1');
      t.strictSame([pool.master, await world.ask(client, 'SET k v')], ['n1', '+OK']);

      world.syncMs.set('n1', 400); // Too fast for a leader to step down by itself.
      await writeUntil(world, 'n1', () => client.isClosed);
      t.ok(client.isClosed);
      await cluster.sleep(6000); // The placement wishes its leaders back every five seconds.
      t.strictSame(failedChecks(world), ['n1 disk']);
      t.ok(
        cluster
          .node('n1')
          .router.liveness()
          .every(({ ok }) => ok),
      );
      t.matchStrict(
        cluster.node('n1').replica.disk.trouble,
        /^the disk takes (39\d|400) ms for a sync \(n2: [01] ms, n3: [01] ms\)\. .* replace the disk$/,
      );
      t.notOk(world.leaders.includes('n1'));
      for (const master of [pool.master, ...(await Promise.all(cluster.ids.map((id) => world.masterAt(id))))]) {
        const beganMs = cluster.nowMs;
        t.strictSame([await world.ask(master ?? '', 'SET k v'), cluster.nowMs - beganMs < 100], ['+OK', true]);
      }

      world.syncMs.delete('n1'); // No client writes any more, so only probes can show the recovery.
      await cluster.sleep(9000);
      t.strictSame(failedChecks(world), ['n1 disk']);
      await cluster.sleep(11_000);
      t.strictSame([failedChecks(world), cluster.node('n1').replica.disk.trouble], [[], null]);
      if (name === 'placed raft') t.strictSame(world.leaders, ['n1', 'n2', 'n3']);
      if (name === 'lww') t.equal(await world.masterAt('n1'), 'n1');
      await cluster.restart('n1'); // The log with the records of the probes opens.
      await cluster.ready();
    },
  );
}

t.test(
  'a deposed leader with a very slow disk answers the waiting write before it closes, and before a timeout',
  async (t) => {
    const world = await DiscoveredCluster.start(t, {});
    const { cluster } = world;
    await cluster.lead('n1');
    t.equal(await world.masterAt('n1'), 'n1');
    const client = world.connect('n1');
    world.syncMs.set('n1', 3000);
    const beganMs = cluster.nowMs;
    let reply = '+OK';
    for (; reply === '+OK'; await cluster.sleep(20)) reply = await world.ask(client, 'SET k v');
    t.matchStrict(reply, /^-UNKNOWN The disk of n1 is too slow/);
    t.ok(cluster.nowMs - beganMs < 4500);
    await cluster.until('the close', () => client.isClosed);
    await cluster.sleep(10_000); // The late result finds its slot answered.
    t.equal(cluster.running.length, 3);
  },
);

t.test('a slow replica yields its hash slots', async (t) => {
  const world = await DiscoveredCluster.start(t, {
    api: { redisCluster: true },
    keyspaces: { default: { engine: 'lww', partitions: 4 } },
  });
  const { cluster } = world;
  t.equal(await world.ask('n1', 'SET b v'), '+OK');
  world.syncMs.set('n1', 2000);
  t.equal(await world.ask('n1', 'SET b v'), '+OK');
  for (const id of cluster.ids) t.notMatch(await world.ask(id, 'CLUSTER SLOTS'), /6101/);
  await world.ask('n1', 'GET b');
  await cluster.sleep(1000);
  t.matchStrict(await world.ask('n1', 'SET b v'), /^-MOVED \d+ 127.0.0.1:6102$/);
  t.equal(await world.ask('n2', 'SET b v'), '+OK');
});

t.test('when all disks are slow, all replicas keep their clients, and the advice is about timeouts', async (t) => {
  const world = await DiscoveredCluster.start(t, { keyspaces: { default: KEYSPACES.lww } });
  const { cluster } = world;
  for (const id of cluster.ids) world.syncMs.set(id, 400);
  await writeUntil(world, 'n1', () => failedChecks(world).length > 0);
  t.strictSame(failedChecks(world), []);
  t.matchStrict(cluster.node('n1').replica.disk.trouble, /set timing\.electionTimeoutMs to \[2000, 4000\]/);
});

t.test('a slow replica stays ready while no peer is, and a manually promoted leader stays', async (t) => {
  const world = await DiscoveredCluster.start(t, {
    keyspaces: { default: { ...KEYSPACES.semisync, promotion: 'manual' } },
  });
  const { cluster } = world;
  await cluster.lead('n1');
  world.syncMs.set('n1', 400);
  await writeUntil(world, 'n1', () => failedChecks(world).length > 0);
  await cluster.sleep(2000);
  t.strictSame([failedChecks(world), world.leaders, await world.masterAt('n1')], [['n1 disk'], ['n1'], 'n1']);
  for (const id of ['n2', 'n3']) cluster.node(id).router.leaving = true;
  await cluster.sleep(1500);
  t.strictSame(failedChecks(world), ['n2 draining', 'n3 draining']);
});
