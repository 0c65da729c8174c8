import { Cluster, Redis } from 'ioredis';
import { createCluster as createClusterClient } from 'redis';
import t, { type Test } from 'tap';
import { loadTopology } from '../../../src/config/load.js';
import { createCluster } from '../../../src/host/cluster.js';
import { portsBelowEphemeral } from '../../cluster/ports.js';
import { CALM, untilReady } from '../../fixtures/calm.js';
import { exactly } from '../../fixtures/patterns.js';
import { testDirectory } from '../../fixtures/test-directory.js';
import { retryUntil } from '../../fixtures/until.js';

const KEYS = Array.from({ length: 40 }, (_, at) => `k${at}`).sort();
const TIMING = { ...CALM, heartbeatMs: 100 };

/** Three replicas, with a standalone client at each. */
async function start(t: Test, keyspaces: object, api: object) {
  const ports = await portsBelowEphemeral(6);
  const replicas = [0, 1, 2].map((at) => ({
    id: `n${at + 1}`,
    peer: `127.0.0.1:${ports[at]}`,
    redis: `127.0.0.1:${ports[3 + at]}`,
  }));
  const text = JSON.stringify({
    cluster: 'slots',
    dataDir: testDirectory(t),
    replicas,
    keyspaces,
    api,
    timing: TIMING,
  });
  const cluster = await createCluster({ topology: loadTopology({ text }).topology });
  const clients = ports.slice(3).map((port) => new Redis(port).on('error', () => undefined));
  t.teardown(async () => {
    for (const client of clients) client.disconnect();
    await cluster[Symbol.asyncDispose]();
  });
  await untilReady(cluster.nodes);
  for (const client of clients) await retryUntil('readiness', async () => (await client.dbsize()) === 0);
  return { cluster, clients, port: ports[3] as number };
}

/** The masters by CLUSTER NODES, SLOTS and SHARDS, as sorted ports. */
async function mastersOf(client: Redis): Promise<readonly (readonly number[])[]> {
  const lines = String(await client.call('CLUSTER', 'NODES'))
    .trim()
    .split('\n');
  const slots = (await client.call('CLUSTER', 'SLOTS')) as [number, number, [string, number]][];
  const shards = JSON.stringify(await client.call('CLUSTER', 'SHARDS'));
  return [
    lines.filter((line) => line.includes('master')).map((line) => Number(/:(\d+)@/.exec(line)?.[1])),
    [...new Set(slots.map(([, , [, port]]) => port))],
    [...shards.matchAll(/"port"[,:](\d+),[^\]}]*"role"[,:]"master"/g)].map(([, port]) => Number(port)),
  ].map((ports) => ports.sort((one, other) => one - other));
}

t.test(
  'without api.redisStandalone a standalone client sees all keys, and a keyspace of one group has one master',
  async (t) => {
    const { clients } = await start(
      t,
      { default: { engine: 'raft' }, many: { engine: 'raft', partitions: 4 } },
      { redisStandalone: false },
    );
    for (const client of clients) {
      const [byNodes, ...others] = await mastersOf(client);
      t.equal(byNodes?.length, 1);
      t.strictSame(others, [byNodes, byNodes]);
      t.matchStrict(await client.info(), /redis_mode:standalone[^]*role:master[^]*cluster_enabled:0/);
      await client.select(1);
      for (const key of KEYS) await retryUntil('a write', () => client.set(key, 'v'));
      t.strictSame([await client.keys('*'), await client.dbsize()], [KEYS, KEYS.length]);
    }
  },
);

t.test('with api.redisCluster the masters list each key once', async (t) => {
  const keyspaces = { default: { engine: 'raft', partitions: 4 }, one: { engine: 'raft' } };
  const { clients, cluster, port } = await start(t, keyspaces, { redisCluster: true });
  const [first, second] = clients as [Redis, Redis];
  await retryUntil('three masters', async () =>
    (await Promise.all(clients.map(mastersOf))).flat().every(({ length }) => length === 3),
  );
  const client = new Cluster([{ host: '127.0.0.1', port }]).on('error', () => undefined);
  t.teardown(() => client.disconnect());
  for (const key of KEYS) await client.set(key, 'v');
  const listed = async (masters: readonly Redis[]): Promise<readonly (readonly string[])[]> => {
    const shares = [];
    for (const master of masters) {
      const keys = await master.keys('*');
      t.strictSame((await master.scanStream({ count: 3 }).toArray()).flat(), keys);
      t.equal(await master.dbsize(), keys.length);
      t.ok(keys.includes((await master.randomkey()) ?? ''));
      t.matchStrict(
        await master.info(),
        new RegExp(`redis_mode:cluster[^]*role:master[^]*cluster_enabled:1[^]*db0:keys=${keys.length},`),
      );
      shares.push(keys);
    }
    t.strictSame(shares.flat().sort(), KEYS);
    return shares;
  };
  await listed(client.nodes('master'));
  const [own = [], [elsewhere = ''] = []] = await listed(clients);
  const message = new RegExp(`^MOVED \\d+ 127.0.0.1:${second.options.port}$`);
  await t.rejects(first.get(elsewhere), { message });
  await t.rejects(first.incr(elsewhere), { message }, 'a light call is redirected too');

  const other = await createClusterClient({ rootNodes: [{ url: `redis://127.0.0.1:${port}` }] }).connect();
  const sizes = await Promise.all(other.masters.map(async (master) => (await other.nodeClient(master)).dbSize()));
  t.strictSame([await other.get(elsewhere), sizes.reduce((sum, size) => sum + size)], ['v', KEYS.length]);
  other.destroy();

  await t.test('a keyspace of one group has one master and two slaves', async (t) => {
    const roles: string[] = [];
    for (const each of clients) {
      await each.select(1);
      await each.dbsize();
      roles.push(String((await each.role())[0]));
      await each.select(0);
    }
    t.strictSame(roles.sort(), ['master', 'slave', 'slave']);
  });

  await first.flushdb();
  t.equal((await client.exists(own[0] ?? '')) + (await client.exists(elsewhere)), 1, 'FLUSHDB empties one shard');
  for (const key of own) await client.set(key, 'v');

  await cluster.nodes[2]?.close();
  for (const each of [first, second]) {
    await retryUntil(
      'the masters and the keys',
      async () => (await mastersOf(each))[0]?.length === 2 && (await each.dbsize()) > 0,
    );
  }
  await listed([first, second]);
  t.matchStrict(JSON.stringify(await first.call('CLUSTER', 'SHARDS')), /"health"[,:]"fail"/);
  t.matchStrict(await first.call('CLUSTER', 'NODES'), / slave,fail \w{40} 0 0 1 disconnected\n/);
});

t.test('by default no reply describes a cluster or a slave that another reply denies', async (t) => {
  const semisync = { engine: 'semisync', leader: 'n1', writeQuorum: 1 };
  const keyspaces = {
    default: { engine: 'raft' },
    many: { engine: 'raft', partitions: 2 },
    likes: { engine: 'lww' },
    feed: semisync,
    copies: { ...semisync, reads: 'follower' },
  };
  const { clients } = await start(t, keyspaces, {});
  const [first] = clients as [Redis];
  for (const subcommand of ['SLOTS', 'SHARDS', 'NODES', 'INFO', 'MYID']) {
    await t.rejects(first.call('CLUSTER', subcommand), {
      message: exactly('ERR This instance has cluster support disabled'),
    });
  }
  const at = (port: unknown): Redis => clients.find(({ options }) => options.port === Number(port)) as Redis;
  const counts: Record<string, readonly number[]> = {};
  for (const [database, name] of Object.keys(keyspaces).entries()) {
    for (const client of clients) await client.select(database);
    const [, port] = (await first.call('SENTINEL', 'GET-PRIMARY-ADDR-BY-NAME', name)) as string[];
    await retryUntil('a write', async () => (await at(port).set('k', 'v')) === 'OK');
    const slaves = (await first.call('SENTINEL', 'SLAVES', name)) as string[][];
    const bySentinel = slaves.map((fields) => fields[fields.indexOf('port') + 1]);
    const byInfo = [...(await at(port).info('replication')).matchAll(/,port=(\d+)/g)].map((found) => found[1]);
    for (const slave of [...bySentinel, ...byInfo]) t.equal((await at(slave).role())[0], 'slave', name);
    for (const slave of bySentinel) await t.resolves(at(slave).get('k'), name);
    t.equal((await at(port).role())[0], 'master', name);
    counts[name] = [bySentinel.length, byInfo.length];
  }
  t.strictSame(counts, { default: [0, 0], many: [0, 0], likes: [0, 0], feed: [0, 2], copies: [2, 2] });
});

t.test('api.redisCluster enables CLUSTER in a topology that `kvorum init` has written', async (t) => {
  const { clients } = await start(t, { default: { engine: 'raft' } }, { redisCluster: true });
  t.equal((await mastersOf(clients[0] as Redis))[0]?.length, 1);
});
