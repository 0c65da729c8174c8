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
  const unchosen = await kvorum('restore', full, later, '--missing');
  t.matchStrict(unchosen, { exit: 2, stdout: /^$/, stderr: /of 5 keyspaces\. .* add --keyspace default feed / });
  const all = ['--missing', '--keyspace', ...Object.keys(KEYSPACES)];
  const differing = Object.keys(KEYSPACES).flatMap((keyspace) =>
    ['newer', ...(WITH_SETS.has(keyspace) ? ['set:newer'] : [])].map((key) => ({ keyspace, key, difference: 'value' })),
  );
  const planned = Object.keys(KEYSPACES).map((keyspace) => {
    const [keys, kept] = WITH_SETS.has(keyspace) ? [2, 3] : [1, 2];
    return { keyspace, created: false, keys, replaced: 0, kept };
  });
  const plan = { differing, dry_run: true, keyspaces: planned, users: [], tokens: 0, libraries: [], warnings: [] };
  t.strictSame(await restore(...all, '--dry-run'), plan);
  const restored = (await restore(...all)) as { readonly differing: unknown };
  t.hasStrict(restored, { keys: 8, kept: 13 }, 'the dry run has written nothing');
  t.strictSame(restored.differing, differing);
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

t.test('--missing lists just the kept keys that differ, and --dry-run creates nothing', async (t) => {
  const file = join(testDirectory(t), 'backup');
  const cluster = await startCalmCluster(KEYSPACES);
  t.teardown(() => cluster.close());
  const [node] = cluster.nodes;
  const kvorum = (...words: string[]): Promise<Outcome> => run([...words, '--node', node?.endpoints.http ?? '']);
  const [redis, likes] = [await redisClientOf(t, node), await redisClientOf(t, node, 'likes')];
  const commands = [
    ['RPUSH', 'list', ...MEMBERS],
    ['HSET', 'hash', 'kept', '1', 'expiring', '2'],
    ['HEXPIRE', 'hash', '9999', 'FIELDS', '1', 'expiring'],
    ['ZADD', 'scores', '1.5', 'ann'],
    ['XADD', 'stream', '*', 'a', '1'],
    ['XGROUP', 'CREATE', 'stream', 'workers', '0'],
    ['XREADGROUP', 'GROUP', 'workers', 'first', 'STREAMS', 'stream', '>'],
    ['SET', 'session', 'a', 'EX', '9999'],
    ['SET', '\xff', 'binary'],
  ];
  for (const words of commands) await redis.ask(...words);
  await likes.ask('INCRBY', 'counter', '7');
  await likes.ask('HINCRBY', 'hash', 'field', '7');
  await likes.ask('SET', 'session', 'a', 'EX', '9999');
  await kvorum('backup', file);
  const missing = ['restore', file, '--missing', '--keyspace', 'default', 'likes'];
  t.matchStrict(await kvorum(...missing), { exit: 0, stdout: /^0 keys restored.*\n9 keys existed and were kept/ });
  for (const client of [redis, likes]) await client.ask('FLUSHDB');
  t.matchStrict(await kvorum(...missing), { exit: 0, stdout: /^9 keys restored/ });
  t.matchStrict(await kvorum(...missing), { exit: 0, stdout: /^0 keys restored/ }, 'a restored key is equal');

  await redis.ask('LSET', 'list', '2999', 'other');
  await redis.ask('HEXPIRE', 'hash', '99999', 'FIELDS', '1', 'expiring');
  await redis.ask('SET', 'scores', 'a string');
  await redis.ask('PERSIST', 'session');
  await redis.ask('SET', '\xff', 'other');
  await likes.ask('INCR', 'counter');
  const listed = await kvorum(...missing);
  t.matchStrict(listed, { exit: 2, stderr: /6 keys were kept although they differ/ });
  t.strictSame(listed.stdout.split('\n').slice(0, 6), [
    'differs in default (another value): base64 /w==',
    'differs in default (another value): hash',
    'differs in default (another value): list',
    'differs in default (another type): scores',
    'differs in default (another expiry): session',
    'differs in likes (another value): counter',
  ]);

  const planOf = async (...words: string[]): Promise<string> =>
    (await kvorum('restore', file, '--dry-run', '--keyspace', 'default', ...words)).stdout;
  const end = '\ndry run: nothing was written\n';
  t.equal(await planOf('--overwrite'), `default: exists, 6 keys to write, 5 of them over other content${end}`);
  t.equal(await planOf('--into', 'copy', '--prefix', 's'), `copy: to create, 3 keys to write${end}`);
  t.equal(await planOf('--into', '9'), `default.9: to create, 6 keys to write${end}`);
  t.notMatch((await kvorum('keyspace', 'list')).stdout, /copy|default\.9/);
  t.hasStrict(await kvorum('restore', file, '--dry-run'), { exit: 6 }, 'it is refused like the restore');
});
