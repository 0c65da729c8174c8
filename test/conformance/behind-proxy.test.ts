/** Clients and monitors that reach three replicas through a round-robin proxy. CI takes the first kind of keyspace. */
import { spawn } from 'node:child_process';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import t, { type Test } from 'tap';
import { openNodeRedis, openRueidis, type OpenReader } from '../cluster/caching/readers.js';
import { portsBelowEphemeral } from '../cluster/ports.js';
import { IS_LONG } from '../fixtures/effort.js';
import { checkIoredisSession } from '../fixtures/ioredis-session.js';
import { IDS, Nodes } from '../fixtures/nodes.js';
import { startReferenceRedis } from '../fixtures/redis-server.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { startRoundRobin } from '../fixtures/round-robin.js';
import { retryUntil, until } from '../fixtures/until.js';
import { hasRedisExporter, hasRueidis } from '../runner/programs.js';

t.setTimeout(600_000);

const PLACED = { partitions: 4, replicationFactor: 1 };
const KEYSPACES = [
  { engine: 'raft', ...PLACED },
  { engine: 'raft' },
  { engine: 'semisync', writeQuorum: 1, ...PLACED, replicationFactor: 2 },
  { engine: 'lww', ...PLACED },
  { engine: 'lww', conflicts: 'merge' },
  { engine: 'causal' },
];
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];

/** The fields of Redis 7.4 that the sources of redis_exporter, Datadog's check and Telegraf do not name. */
const UNREAD = `redis_git_\\w+ monotonic_clock multiplexing_api atomicvar_api gcc_version process_supervised executable config_file
  listener0 \\w+_human mem_allocator current_(cow|fork|save)_\\w+ aof_rewrites\\w* instantaneous_\\w+_repl_kbps total_forks
  \\w+_active_defrag_time master_failover_state master_replid2`;
/** Newer versions of redis_exporter read these, but nothing here can estimate them. */
const UNMEASURED = '\\w*eventloop_\\w+ \\w+_eviction_exceeded_time total_blocking_keys_on_nokey';
const OMITTED = new RegExp(`^(${`${UNREAD} ${UNMEASURED}`.split(/\s+/).join('|')})$`);

async function connect(t: Test, port: number): Promise<RawClient> {
  const client = await RawClient.open(port);
  t.teardown(() => client.close());
  await client.ask('PING');
  return client;
}

async function fill(client: RawClient, value: string): Promise<void> {
  for (const [at, key] of KEYS.entries())
    await until(
      `a write of ${key}`,
      async () => (await client.ask('SET', key, value, ...(at < 2 ? ['EX', '999'] : []))) === '+OK\r\n',
    );
}

/** Each field with its section and the type of its value, since Telegraf and InfluxDB fix the type of a series. */
function fieldsOf(info: string): string[] {
  return info.split('# ').flatMap((section) =>
    [...section.matchAll(/^(\w+):(.*)/gm)].flatMap(([, name = '', value = '']) => {
      const type = /^-?\d+$/.test(value) ? 'integer' : /^-?\d+\.\d+%?$/.test(value) ? 'float' : 'text';
      return OMITTED.test(name) ? [] : `${section.split('\r')[0]} ${name} ${name === 'redis_build_id' ? '' : type}`;
    }),
  );
}

async function checkInfo(t: Test, port: number, reference: number): Promise<void> {
  const theirs = await connect(t, reference);
  const wanted = fieldsOf(await theirs.ask('INFO')).filter((field) => !field.startsWith('Errorstats'));
  const namesOf = async (client: RawClient): Promise<string[]> =>
    (await client.ask('CLIENT', 'INFO')).match(/[\w-]+=/g) ?? [];
  for (const _ of IDS) {
    const ours = await connect(t, port);
    const info = await ours.ask('INFO');
    const found = new Set(fieldsOf(info));
    t.strictSame(
      wanted.filter((field) => !found.has(field)),
      [],
    );
    t.matchStrict(info, /^db0:keys=6,expires=2,avg_ttl=\d{6}\r$/m);
    t.strictSame(await namesOf(ours), [...(await namesOf(theirs)), 'tot-net-in=', 'tot-net-out=', 'tot-cmds=']);
  }
}

async function checkExporter(t: Test, port: number, reference: number): Promise<void> {
  const address = `127.0.0.1:${(await portsBelowEphemeral(1))[0]}`;
  const child = spawn('prometheus-redis-exporter', ['-web.listen-address', address, '-redis.addr='], {
    stdio: 'ignore',
  });
  t.teardown(() => void child.kill('SIGKILL'));
  const scrape = (target: number): Promise<string> =>
    retryUntil('a scrape', async () => (await fetch(`http://${address}/scrape?target=127.0.0.1:${target}`)).text());
  // The exporter misreads `subexpiry` of Redis as cached keys.
  const wanted = new Set((await scrape(reference)).match(/^redis_(?!errors_total|db_keys_cached)\w+/gm));
  t.ok(wanted.size > 100);
  for (const _ of IDS) {
    const metrics = await scrape(port);
    const found = new Set(metrics.match(/^\w+/gm));
    t.strictSame(
      [...wanted].filter((name) => !found.has(name)),
      [],
    );
    t.matchStrict(metrics, /^redis_db_keys\{db="db0"\} 6$.*^redis_db_keys_expiring\{db="db0"\} 2$.*^redis_up 1$/ms);
  }
}

async function checkIds(t: Test, port: number): Promise<void> {
  const listener = await connect(t, port);
  const id = (await listener.ask('CLIENT', 'ID')).slice(1, -2);
  for (const _ of IDS.slice(1)) {
    const elsewhere = await connect(t, port);
    t.matchStrict(await elsewhere.ask('CLIENT', 'TRACKING', 'ON', 'REDIRECT', id), /^-ERR The client ID .* not exist/);
    t.equal((await elsewhere.ask('CLIENT', 'LIST', 'ID', id)).match(/\bid=\d+/g)?.join(), `id=${id}`);
  }
  const beside = await connect(t, port);
  await listener.ask('SUBSCRIBE', '__redis__:invalidate');
  t.equal(await beside.ask('CLIENT', 'TRACKING', 'ON', 'REDIRECT', id), '+OK\r\n');
  await beside.ask('GET', 'f');
  await beside.ask('SET', 'f', 'new');
  t.matchStrict(await listener.reply(), /\r\nf\r\n$/);
  t.equal(await beside.ask('CLIENT', 'KILL', 'ID', id), ':1\r\n');
}

async function checkOwnWrites(t: Test, port: number): Promise<void> {
  for (const value of IDS) {
    const client = await createClient({ url: `redis://127.0.0.1:${port}`, RESP: 3, clientSideCache: {} }).connect();
    t.teardown(() => client.destroy());
    const read: unknown[] = [];
    for (const key of KEYS) {
      await client.get(key);
      await client.set(key, value);
      read.push(await client.get(key));
    }
    t.strictSame(
      read,
      KEYS.map(() => value),
    );
  }
}

async function checkCaches(t: Test, port: number, open: OpenReader): Promise<void> {
  const writer = await connect(t, port);
  const readers = await Promise.all(IDS.map(() => open(t, port)));
  for (const current of ['first', 'second']) {
    await fill(writer, current);
    const hits = readers.map((reader) =>
      until(`hits of ${current}`, async () =>
        (await reader(KEYS)).every(({ isHit, value }) => isHit && value === current),
      ),
    );
    await t.resolves(Promise.all(hits), current);
  }
}

for (const keyspace of IS_LONG ? KEYSPACES : KEYSPACES.slice(0, 1)) {
  t.test(JSON.stringify(keyspace), { timeout: 180_000 }, async (t) => {
    const redis = await startReferenceRedis(['--appendonly', 'yes']);
    if (redis !== null) t.teardown(() => redis.stop());
    if (redis?.version.startsWith('7.4.') !== true) return t.plan(0, 'there is no redis-server 7.4 on this machine');
    const nodes = await Nodes.create(t, { keyspaces: { default: keyspace }, api: { redisStandalone: true } });
    await nodes.start(...IDS);
    const port = await startRoundRobin(
      t,
      IDS.map((id) => Number(nodes.node(id).endpoints.redis?.split(':')[1])),
    );
    for (const each of [port, redis.port]) await fill(await connect(t, each), 'old');
    // A read would tell the replicas the sizes of the partitions that they lack.
    await until('all copies', () => {
      const copies = IDS.flatMap((id) => nodes.node(id).router.groups.map(({ admin }) => admin?.status().keys ?? 0));
      return (
        copies.reduce((sum, keys) => sum + keys) ===
        KEYS.length * ('replicationFactor' in keyspace ? keyspace.replicationFactor : IDS.length)
      );
    });

    await t.test('the first INFO has the fields of Redis', (t) => checkInfo(t, port, redis.port));
    await t.test('an id names one connection', (t) => checkIds(t, port));
    if (IS_LONG) {
      await t.test('redis_exporter', { skip: !hasRedisExporter() }, (t) => checkExporter(t, port, redis.port));
      await t.test('rueidis caches', { skip: !hasRueidis() }, (t) => checkCaches(t, port, openRueidis));
    }
    await t.test('node-redis caches', (t) => checkCaches(t, port, openNodeRedis));
    await t.test('node-redis reads its own writes', (t) => checkOwnWrites(t, port));
    for (const protocol of ['raft', 'semisync'].includes(keyspace.engine) ? ([2, 3] as const) : []) {
      await t.test(`ioredis speaks RESP${protocol}`, async (t) => {
        const client = new Redis({ host: '127.0.0.1', port, protocol, connectionName: 'tests' });
        t.teardown(() => client.disconnect());
        await client.flushdb();
        await checkIoredisSession(t, client);
      });
    }
  });
}
