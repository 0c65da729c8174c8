import t from 'tap';
import { DiscoveredCluster } from '../../../fixtures/discovering-clients.js';

const PLACED = { engine: 'raft', partitions: 4, replicationFactor: 3 };
const KEYSPACES = {
  'placed raft': PLACED,
  'partitioned semisync': { engine: 'semisync', writeQuorum: 1, partitions: 2 },
  lww: { engine: 'lww' },
};

for (const [name, keyspace] of Object.entries(KEYSPACES)) {
  for (const fault of ['dies', 'is cut off']) {
    t.test(`${name}: a client that only listens leaves a replica that ${fault}`, async (t) => {
      const world = await DiscoveredCluster.start(t, { keyspaces: { default: keyspace } });
      const { cluster } = world;
      const [pool, ioredis] = [await world.listen(['n3', 'n2', 'n1']), await world.listen(['n2'], 'ioredis')];
      await cluster.sleep(500);
      t.strictSame(pool, { master: 'n1', events: 0, named: new Set() });
      if (fault === 'dies') await cluster.stop('n1');
      else cluster.isolate('n1');
      await cluster.until('a switch', () => pool.master !== 'n1', { timeoutMs: 2000 });
      await cluster.sleep(5000);
      t.not(pool.master, 'n1');
      t.equal(await world.ask(pool.master ?? '', 'SET k v'), '+OK');
      t.equal(ioredis.events, 0, 'ioredis would give up at an event during its reconnect');
    });
  }
}

for (const [name, keyspace] of Object.entries(KEYSPACES)) {
  for (const [home, stopped, wanted] of [
    ['n2', 'n3', 'n2'],
    ['n3', 'n1', 'n3'],
    ['n3', 'n3', 'n1'],
  ] as const) {
    t.test(
      `${name}: a Jedis pool at ${home} is only ever sent to ${wanted} when ${stopped} leaves and returns`,
      async (t) => {
        const world = await DiscoveredCluster.start(t, { keyspaces: { default: keyspace } });
        const { cluster } = world;
        const connectPool = (id: string): Promise<string> =>
          world.ask(world.connect(id), 'CLIENT SETINFO LIB-NAME jedis');
        const pool = await world.listen([...cluster.ids.filter((id) => id !== home), home]);
        await connectPool(home);
        await cluster.sleep(500);
        pool.named.clear();
        cluster.node(stopped).router.leaving = true;
        await cluster.sleep(500);
        await cluster.stop(stopped);
        await connectPool(wanted);
        await cluster.sleep(5000);
        t.strictSame([...pool.named], [wanted]);
        await cluster.restart(stopped);
        await cluster.sleep(3000);
        t.equal((await world.listen([stopped])).master, wanted);
      },
    );
  }
}

t.test('ioredis hears once of a replica that hangs', async (t) => {
  const options = { linkTimings: { silenceTimeoutMs: 1000, pingIntervalMs: 200 } };
  const world = await DiscoveredCluster.start(t, { keyspaces: { default: KEYSPACES.lww } }, options);
  const { cluster } = world;
  const [pool, ioredis] = [await world.listen(['n2', 'n1']), await world.listen(['n2'], 'ioredis')];
  await cluster.sleep(500);
  for (const id of ['n2', 'n3']) {
    cluster.network.drop('n1', id);
    cluster.network.drop(id, 'n1');
  }
  await cluster.sleep(8000);
  t.strictSame([pool.master, ioredis.events], ['n2', 1]);
});

t.test('Jedis hears of a new leader before other clients', async (t) => {
  const world = await DiscoveredCluster.start(t, {});
  await world.cluster.lead('n1');
  const [pool, other] = [await world.listen(['n3']), await world.listen(['n3'], 'other')];
  await world.cluster.lead('n2');
  await world.cluster.sleep(200);
  t.strictSame([pool.master, other.master], ['n2', 'n1']);
  await world.cluster.sleep(1000);
  t.strictSame([pool.events, other.master], [1, 'n2']);
});

t.test('the last replica of a leaderless keyspace calls the clients over', async (t) => {
  const world = await DiscoveredCluster.start(t, { keyspaces: { default: KEYSPACES.lww } });
  const pool = await world.listen(['n3', 'n2', 'n1']);
  await world.cluster.sleep(500);
  await Promise.all([world.cluster.stop('n1'), world.cluster.stop('n2')]);
  await world.cluster.sleep(3000);
  t.equal(pool.master, 'n3');
});

t.test('a replica that cannot serve all partitions names a peer that can, until it has recovered', async (t) => {
  const world = await DiscoveredCluster.start(t, { keyspaces: { default: PLACED } });
  const { cluster } = world;
  const pool = await world.listen(['n3', 'n2', 'n1']);
  const [client, subscriber] = [world.connect('n1'), world.connect('n1')];
  await world.ask(subscriber, 'SUBSCRIBE news');
  const failing = new Set(['n1', 'n2']);
  for (const { id, replica } of cluster.running) {
    const { service } = replica.health;
    replica.health.service = service && { ...service, serves: (name) => !failing.has(id) && service.serves(name) };
  }
  await cluster.sleep(800);
  t.equal(await world.masterAt('n1'), 'n1', 'an election moves no client');
  await cluster.until('the release', () => client.isClosed, { timeoutMs: 3000 });
  t.strictSame(
    [pool.master, await world.masterAt('n1'), await world.masterAt('n2'), subscriber.isClosed],
    ['n3', 'n3', 'n3', false],
  );
  failing.clear();
  await cluster.sleep(1000);
  t.equal(await world.masterAt('n1'), 'n3');
  await cluster.sleep(2000);
  t.equal(await world.masterAt('n1'), 'n1');
  for (const id of cluster.ids) failing.add(id);
  await cluster.sleep(3000);
  t.equal(await world.masterAt('n1'), 'n1', 'some partitions are better than none');
});

t.test('a replica that lacks the holder of a partition is not named', async (t) => {
  const keyspaces = { default: { engine: 'lww', partitions: 4, replicationFactor: 1 } };
  const world = await DiscoveredCluster.start(t, { keyspaces });
  const { cluster } = world;
  cluster.isolate('n1', true, ['n3']);
  await cluster.sleep(3000);
  const master = await world.masterAt('n1');
  for (const key of ['a', 'b', 'c', 'd']) t.equal(await world.ask(master ?? '', `SET ${key} v`), '+OK');
});

t.test('StackExchange.Redis finds a sentinel at the port of a server', async (t) => {
  const world = await DiscoveredCluster.start(t, { replicas: 1 });
  const modeAfter = async (...handshake: string[]): Promise<string | undefined> => {
    const socket = world.connect('n1');
    for (const command of handshake) await world.ask(socket, command);
    return /redis_mode:(\w+)/.exec(await world.ask(socket, 'INFO server'))?.[1];
  };
  t.equal(await modeAfter('SENTINEL MASTERS', 'INFO replication'), 'sentinel');
  t.equal(await modeAfter('HELLO 3 SETNAME web', 'SENTINEL MASTERS', 'INFO replication'), 'sentinel');
  t.equal(await modeAfter('CLIENT SETNAME web', 'SENTINEL MASTERS', 'INFO replication'), 'standalone');
  t.equal(await modeAfter('CONFIG GET databases', 'SENTINEL MASTERS', 'INFO replication'), 'standalone');
  t.equal(await modeAfter('SENTINEL get-master-addr-by-name mymaster'), 'standalone');
  t.equal(await modeAfter(), 'standalone');
  t.equal(await world.ask('n1', 'MODULE list'), '*0');
  t.matchStrict(await world.ask('n1', 'MODULE LOAD x'), /^-ERR MODULE is not offered/);
});

t.test("Lettuce's subscription to all channels hears of a lost replica", async (t) => {
  const world = await DiscoveredCluster.start(t, { keyspaces: { default: KEYSPACES.lww } });
  await world.ask('n1', 'SENTINEL master mymaster');
  const socket = world.connect('n2');
  await world.ask(socket, 'PSUBSCRIBE *');
  await world.cluster.stop('n1');
  await world.cluster.sleep(1000);
  t.ok(socket.take().includes('*4 pmessage * +switch-master mymaster 127.0.0.1 6101 127.0.0.1 6102'));
});
