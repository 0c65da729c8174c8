/** This build opens the busy cluster of a release (pinned/busy-cluster.ts), or restores its backup, and finishes the interrupted work. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { run } from '../cli/program.js';
import { TestCluster } from '../cluster/test-cluster.js';
import { converged } from '../fixtures/merging-cluster.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { PATIENCE_MS, retryUntil } from '../fixtures/until.js';
import { RELEASES } from './build.js';
import { unpackArchive } from './pinned/archive.js';
import {
  BUSY_SETTINGS,
  fillCache,
  keysOf,
  mergedAt,
  MERGING,
  MOVED_KEYS,
  send,
  type BusyFacts,
} from './pinned/busy-cluster.js';
import { FAR_MS } from './pinned/content.js';

t.setTimeout(240_000);
t.jobs = 2; // Each test waits for the sweep of unfinished moves.

async function finishesImport(t: Test, cluster: TestCluster, { nearMs }: BusyFacts, exit: number): Promise<void> {
  t.strictSame(await send(cluster, 'default', 'GET near'), ['$1 1'], 'a held key has not expired');
  t.hasStrict(await run(['import', '--finish', '--node', cluster.url('n1')]), { exit });
  const [near, ...others] = await send(
    cluster,
    'default',
    'PEXPIRETIME near; PEXPIRETIME far; HPEXPIRETIME h FIELDS 1 f; GET streamed',
  );
  t.equal(near, Date.now() < nearMs ? `:${nearMs}` : ':-2');
  t.strictSame(others, [`:${FAR_MS}`, `*1 :${FAR_MS}`, '$1 4']);
  t.strictSame(await keysOf(cluster, 'default', 'kvorum:'), []);
}

async function merges(t: Test, cluster: TestCluster, { merged }: BusyFacts): Promise<void> {
  await converged(cluster);
  for (const id of cluster.ids) t.strictSame(await mergedAt(cluster, id), merged, `the merged keys at ${id}`);
  const writes =
    'INCR count:ttl; HINCRBY hash:ttl n 1; SREM set:ttl m5; ZINCRBY zset:ttl 1 sum; PFADD sketch:ttl new; PERSIST text:ttl; DEL geo:ttl';
  const reads =
    'GET count:ttl; HGET hash:ttl n; SMEMBERS set:ttl; ZSCORE zset:ttl sum; PFCOUNT sketch:ttl; TTL text:ttl; EXISTS geo:ttl; PEXPIRETIME count:ttl';
  const expected = ['$2 45', '$2 15', '*1 $2 m4', '$2 12', ':7', ':-1', ':0', `:${FAR_MS + 51}`];
  for (const keyspace of MERGING) {
    await Promise.all(cluster.ids.map((id) => send(cluster, keyspace, writes, id)));
    await converged(cluster);
    t.strictSame(await send(cluster, keyspace, reads), expected, `${keyspace} merges new writes with the old ones`);
  }
}

async function evicts(t: Test, cluster: TestCluster, { pages }: BusyFacts): Promise<void> {
  t.strictSame(await keysOf(cluster, 'pages', 'old'), pages, 'the cache has its keys');
  t.strictSame([...new Set(await fillCache(cluster, 'new'))], ['+OK']);
  await retryUntil(
    'the eviction of old keys',
    async () => (await keysOf(cluster, 'pages', 'old')).length < pages.length / 2,
  );
}

async function keepsLocks(t: Test, cluster: TestCluster, { locks }: BusyFacts): Promise<void> {
  for (const { key, keyspace, token } of locks) {
    const client = cluster.client('n1', { keyspace });
    t.equal(await client.tryLock('held'), null, `the lock in ${keyspace} is held`);
    await client.delete(key);
    const next = await client.lock('held');
    t.ok(next.token > token, 'the next holder has a higher fencing token');
    await next.release();
  }
}

async function finishesMoves(t: Test, cluster: TestCluster): Promise<void> {
  const sides = ['left', 'right'] as const;
  const inBoth = async (prefix: string): Promise<string[]> =>
    (await Promise.all(sides.map((side) => keysOf(cluster, side, prefix)))).flat();
  await retryUntil(
    'the end of all moves',
    async () => {
      return (await inBoth('kvorum:')).length === 0 && (await inBoth('moved')).length >= MOVED_KEYS.length;
    },
    { timeoutMs: 2 * PATIENCE_MS },
  );
  const reads = MOVED_KEYS.map((key) => `LRANGE ${key} 0 -1`).join(';');
  const lists = (await Promise.all(sides.map((side) => send(cluster, side, reads)))).flat();
  t.strictSame(
    lists.filter((list) => list !== '*0').sort(),
    MOVED_KEYS.map((key) => `*1 $${key.length} ${key}`).sort(),
    'each key is in one keyspace',
  );
}

for (const release of RELEASES.slice(RELEASES.indexOf('8d7ca481'))) {
  for (const isRestored of [false, true]) {
    t.test(`${release}: ${isRestored ? 'the backup' : 'the data directories'} of a busy cluster`, async (t) => {
      const unpacked = testDirectory(t);
      unpackArchive(release, unpacked);
      const folder = join(unpacked, 'busy');
      const facts = JSON.parse(readFileSync(join(folder, 'facts.json'), 'utf8')) as BusyFacts;
      const cluster = await TestCluster.create(isRestored ? join(folder, 'empty') : folder, {
        hosts: 'this thread',
        settings: BUSY_SETTINGS,
      });
      t.teardown(() => cluster.close());
      await cluster.startAll();
      if (isRestored)
        t.hasStrict(await run(['restore', 'full.backup', '--node', cluster.url('n1')], { cwd: folder }), { exit: 0 });
      // After a restore, exit code 2 says that a transaction may be partial.
      await finishesImport(t, cluster, facts, isRestored ? 2 : 0);
      await merges(t, cluster, facts);
      await evicts(t, cluster, facts);
      await keepsLocks(t, cluster, facts);
      await finishesMoves(t, cluster);
    });
  }
}
