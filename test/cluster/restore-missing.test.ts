import { join } from 'node:path';
import t from 'tap';
import { run, type Outcome } from '../cli/program.js';
import { testDirectory } from '../fixtures/test-directory.js';
import { redisClientOf, startCalmCluster } from './calm-cluster.js';

t.setTimeout(300_000);

/** Enough for several chunks, in several requests. */
const MEMBERS = Array.from({ length: 3000 }, (_, at) => String(at).padEnd(250, '.'));
const KEYSPACES = {
  default: { engine: 'raft', partitions: 2 },
  feed: { engine: 'semisync' },
  likes: { engine: 'lww', writes: 'all', conflicts: 'merge' },
  plain: { engine: 'lww', writes: 'all' },
  carts: { engine: 'causal', writes: 'all', conflicts: 'siblings' },
};
const WITH_SETS = new Set(['default', 'feed', 'likes']);
/** The Redis client of the tests sends one byte per character. */
const ACCENTED = Buffer.from('é:1').toString('latin1');

t.test('--missing undoes a flush and keeps newer writes, and --prefix selects keys', async (t) => {
  const folder = testDirectory(t);
  const [full, later] = [join(folder, 'full'), join(folder, 'later')];
  const cluster = await startCalmCluster(KEYSPACES);
  t.teardown(() => cluster.close());
  const [node] = cluster.nodes;
  const kvorum = (...words: string[]): Promise<Outcome> => run([...words, '--node', node?.endpoints.http ?? '']);
  const restore = async (...words: string[]): Promise<unknown> =>
    JSON.parse((await kvorum('restore', full, later, '-o', 'json', ...words)).stdout);
  const clients = await Promise.all(
    Object.keys(KEYSPACES).map(async (name) => [name, await redisClientOf(t, node, name)] as const),
  );
  for (const [name, redis] of clients) {
    for (const key of ['lost', 'newer']) {
      await redis.ask('SET', key, 'old');
      if (WITH_SETS.has(name)) await redis.ask('SADD', `set:${key}`, ...MEMBERS);
    }
  }
  await kvorum('backup', full);
  for (const [, redis] of clients) await redis.ask('SET', ACCENTED, 'old', 'EX', '9999');
  await kvorum('backup', later, '--since', full);
  for (const [name, redis] of clients) {
    for (const key of ['lost', ACCENTED, 'set:lost', 'set:newer']) await redis.ask('DEL', key);
    await redis.ask('SET', 'newer', 'new');
    if (WITH_SETS.has(name)) await redis.ask('SADD', 'set:newer', 'new');
  }

  t.hasStrict(await restore('--prefix', 'é:'), { keys: 5 }, 'keys of other prefixes are not in the way');
  t.matchStrict(await kvorum('restore', full, later, '--prefix', 'é:'), { exit: 6, stderr: /with this prefix/ });
  t.matchStrict(
    (await kvorum('restore', full)).stderr,
    /already\. --missing .*--overwrite\n[^]*help +--missing .*--overwrite also reverts/,
  );
  t.hasStrict(await restore('--missing'), { keys: 8, kept: 13 });
  for (const [name, redis] of clients) {
    t.strictSame([await redis.ask('GET', 'lost'), await redis.ask('GET', 'newer')], ['$3\r\nold\r\n', '$3\r\nnew\r\n']);
    if (!WITH_SETS.has(name)) continue;
    t.strictSame(
      [await redis.ask('SCARD', 'set:lost'), await redis.ask('SCARD', 'set:newer')],
      [':3000\r\n', ':1\r\n'],
    );
  }
  t.hasStrict(await kvorum('restore', full, '--missing', '--overwrite'), { exit: 2 });

  for (const sources of [[], [full, later]]) {
    const { stderr, stdout } = await kvorum('export', ...sources, '--keyspace', 'default', '--prefix', 'é');
    t.strictSame([stdout.split('\n').length - 1, stderr], [1, 'default: 1 keys\n']);
  }
});
