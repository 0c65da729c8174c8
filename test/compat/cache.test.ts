/** A cluster of release c9509517 with a stored `maxmemory` is upgraded replica by replica, and a keyspace becomes a cache. */
import t from 'tap';
import { TestCluster } from '../cluster/test-cluster.js';
import { untilReplies } from '../fixtures/merging-cluster.js';
import { talkTo } from '../fixtures/redis-connections.js';
import { retryUntil } from '../fixtures/until.js';
import { CURRENT_CLI, releasedCli, requireReleased } from './build.js';
import { PATIENCE_MS, SETTINGS } from './hosts.js';

t.setTimeout(900_000);

const KEYS = 100;
const before = { default: {}, pages: {} };
const keyspaces = { ...before, pages: { maxBytes: 50_000, eviction: 'allkeys-lru' } };
const cluster = await TestCluster.of(t, { settings: { ...SETTINGS, keyspaces: before } });

async function upgrade(id: string): Promise<void> {
  await cluster.drain(id);
  await cluster.start(id, { cli: CURRENT_CLI, settings: { keyspaces } });
  await cluster.ready();
}

await cluster.startAll({ cli: releasedCli(requireReleased('c9509517')) });
for (const database of [0, 1]) {
  const talk = await talkTo(t, cluster, 'n1', `SELECT ${database}`);
  await untilReplies(talk, { 'HSET k0 f v': ':0' });
  await talk(...Array.from({ length: KEYS }, (_, at) => `HSET k${at} f ${'v'.repeat(5000)}`));
}
await untilReplies(await talkTo(t, cluster, 'n1', 'CONFIG SET maxmemory 1000'), { 'CONFIG REWRITE': '+OK' });

t.test('while an older replica runs, nothing is evicted and no policy can be set', async (t) => {
  for (const id of ['n1', 'n2']) await upgrade(id);
  const talk = await talkTo(t, cluster, 'n1', 'SELECT 1');
  await untilReplies(talk, { DBSIZE: `:${KEYS}` });
  t.matchStrict(await talk('CONFIG SET maxmemory-policy allkeys-lru'), [/^-.*feature level 4/]);
  await t.rejects(cluster.client('n1').createKeyspace('made', keyspaces.pages), { message: /feature level 4.*n3/ });
  await untilReplies(await talkTo(t, cluster, 'n3', 'SELECT 1'), { DBSIZE: `:${KEYS}` });
});

t.test('then the cache counts and evicts its old keys, and the stored maxmemory deletes none', async (t) => {
  await upgrade('n3');
  const talk = await talkTo(t, cluster, 'n3', 'SELECT 1');
  await retryUntil('the eviction', async () => (await talk('DBSIZE'))[0] === ':9', { timeoutMs: PATIENCE_MS });
  t.strictSame(await talk('SELECT 0', 'DBSIZE', 'CONFIG GET maxmemory'), ['+OK', `:${KEYS}`, '*2 maxmemory 1000']);
});
