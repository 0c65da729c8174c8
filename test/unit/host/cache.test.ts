import t from 'tap';
import { TestCluster } from '../../cluster/test-cluster.js';
import { talkTo, type Talk } from '../../fixtures/redis-connections.js';
import { retryUntil } from '../../fixtures/until.js';

const VALUE = 'v'.repeat(1000);
const cluster = await TestCluster.start(t, {
  hosts: 'this thread',
  settings: {
    storage: { fsync: false },
    redis: { notifyKeyspaceEvents: 'Ee' },
    keyspaces: {
      default: { maxBytes: 400_000, eviction: 'allkeys-lru' },
      queue: { database: 1, eviction: 'noeviction' },
      quota: { database: 2, maxBytes: 5000, eviction: 'noeviction' },
      loose: { database: 3, engine: 'lww' },
    },
  },
});

async function fill(talk: Talk, prefix: string, count: number): Promise<string[]> {
  return [...new Set(await talk(...Array.from({ length: count }, (_, at) => `SET ${prefix}${at} ${VALUE}`)))];
}

function untilWithin(talk: Talk, database: number, bytes: number): Promise<true> {
  return retryUntil(`database ${database} is within its bound`, async () => {
    const [info = ''] = await talk('INFO memory');
    return Number(new RegExp(`cache_db${database}:stored_bytes=(\\d+)\\S*counting=0`).exec(info)?.[1]) <= bytes;
  });
}

t.test('a cache evicts, and keeps a key that only a follower reads', async (t) => {
  const { id } = await cluster.leader();
  const other = cluster.ids.find((each) => each !== id) ?? '';
  const [writer, reader, listener] = [
    await talkTo(t, cluster, id),
    await talkTo(t, cluster, other),
    await talkTo(t, cluster, other),
  ];
  await listener('SUBSCRIBE __keyevent@0__:evicted');
  for (const talk of [writer, reader]) await untilWithin(talk, 0, 0);
  const lock = await cluster.client(id).lock('idle', { ttlMs: 600_000 });
  await writer('SET hot 1', 'SET cold 1');
  const replies = new Set<string>();
  for (let round = 0; round < 400; round++)
    for (const reply of [...(await fill(writer, `${round}:`, 4)), ...(await reader('GET hot'))]) replies.add(reply);
  t.strictSame([...replies], ['+OK', '1']);
  t.strictSame(await reader('EXISTS cold', `EXISTS ${lock.key}`), [':0', ':1'], 'a lock is never evicted');
  await lock.release();
  await untilWithin(reader, 0, 400_000);
  t.matchStrict(await listener.next(), /^\*3 message __keyevent@0__:evicted /);
  const [size = '', stats = ''] = await reader('DBSIZE', 'INFO stats');
  const evicted = 1602 - Number(size.slice(1));
  t.matchStrict(stats, new RegExp(`evicted_keys:${evicted} `));
  const metrics = await (await fetch(`${cluster.url(other)}/metrics`)).text();
  t.matchStrict(metrics, new RegExp(`kvorum_evicted_keys_total{keyspace="default".*} ${evicted}\n`));
  t.matchStrict(metrics, /kvorum_cache_max_bytes{keyspace="default".*} 400000\n/);
});

t.test('a bound without eviction refuses what adds data, until keys are deleted', async (t) => {
  const talk = await talkTo(t, cluster, 'n1', 'SELECT 2');
  await untilWithin(talk, 2, 0);
  await fill(talk, 'k', 5);
  for (const reply of await talk('SET a 1', 'HSET h f v', 'SETRANGE k0 0 x'))
    t.matchStrict(reply, /^-OOM .*bound of 5000 bytes/);
  t.strictSame([...(await talk('DEL k0')), ...(await talk('SET a 1'))], [':1', '+OK']);
});

t.test('under noeviction, maxmemory counts stored bytes and not garbage, and deletes nothing', async (t) => {
  const talk = await talkTo(t, cluster, 'n1', 'SELECT 5', 'CONFIG SET maxmemory 1mb');
  const warnings = async (): Promise<string> => JSON.stringify((await cluster.client('n1').status()).warnings);
  for (let round = 0; round < 20; round++) t.strictSame(await fill(talk, 'k', 100), ['+OK']);
  t.strictSame(await talk(`SET large ${VALUE.repeat(600)}`), ['+OK']);
  await retryUntil('a write is refused', async () => (await talk('SET k0 v'))[0]?.startsWith('-OOM'));
  t.hasStrict(
    await cluster.ask('n1', 'PUT', '/keyspaces/default.5/kv/k0', { value: 'v' }),
    { status: 200 },
    'HTTP writes are exempt',
  );
  t.strictSame(await talk('SELECT 0', 'SET own-bound v', 'SELECT 5'), ['+OK', '+OK', '+OK'], 'a cache is exempt');
  t.matchStrict(await warnings(), /keyspace_full[^}]*exceeds maxmemory \(1048576 bytes\)/);
  t.strictSame(await talk('DBSIZE', 'DEL large'), [':101', ':1'], 'the bound of database 0 is not inherited');
  await retryUntil('a write is taken', async () => (await talk('SET k0 v'))[0] === '+OK');
  t.notMatch(await warnings(), /maxmemory/);
});

t.test('CONFIG SET makes a cache of each database without a policy of its own, also after a restart', async (t) => {
  const queue = await talkTo(t, cluster, 'n2', 'SELECT 1', 'CONFIG SET maxmemory 20000 maxmemory-policy allkeys-lfu');
  t.strictSame(await fill(queue, 'job', 100), ['+OK']);
  await untilWithin(queue, 5, 20_000);
  await cluster.stopAll('kill');
  await cluster.startAll();
  await cluster.ready();
  const talk = await talkTo(t, cluster, 'n3', 'SELECT 5');
  await untilWithin(talk, 5, 20_000);
  t.strictSame(await fill(talk, 'more', 100), ['+OK']);
  await untilWithin(talk, 5, 20_000);
  t.strictSame(await talk('SELECT 1', 'DBSIZE'), ['+OK', ':100']);
});

t.test('a policy is refused where it cannot work', async (t) => {
  const talk = await talkTo(t, cluster, 'n1', 'SELECT 3');
  t.matchStrict(await talk('CONFIG SET maxmemory-policy allkeys-lru', 'CONFIG SET maxmemory-policy lru'), [
    /the engine lww cannot evict keys/,
    /must be one of the following: volatile-lru, /,
  ]);
  for (const [options, error] of [
    [{ engine: 'causal', maxBytes: 1, eviction: 'allkeys-lru' }, /no leader decides/],
    [{ maxBytes: 1 }, /needs a policy/],
    [{ eviction: 'allkeys-lru' }, /needs maxBytes/],
  ] as const) {
    t.matchStrict(JSON.stringify(await cluster.ask('n1', 'POST', '/admin/keyspaces', { name: 'x', options })), error);
  }
});

t.test('the partitions of a split cache of the topology share its bound', async (t) => {
  await cluster.client('n1').splitKeyspace('default');
  const talk = await talkTo(t, cluster, 'n1');
  t.strictSame(await fill(talk, 'split', 300), ['+OK']);
  await untilWithin(talk, 0, 400_000);
  t.matchStrict(await talk('INFO memory'), [/cache_db0:\S*max_bytes=400000,policy=allkeys-lru/]);
});
