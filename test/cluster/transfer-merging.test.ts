import { join } from 'node:path';
import t from 'tap';
import { run, type Outcome, type RunOptions } from '../cli/program.js';
import { talkTo } from '../fixtures/redis-connections.js';
import { TestCluster } from './test-cluster.js';

t.setTimeout(300_000);

const merging = { engine: 'lww', conflicts: 'merge' };
const keyspaces = { default: {}, spread: { ...merging, partitions: 4 }, imported: merging };
const cluster = await TestCluster.start(t, { replicas: 1, hosts: 'this thread', settings: { keyspaces } });
const READS = [
  'DBSIZE',
  'MGET old count',
  'HLEN hash',
  'HGET hash 7',
  'SCARD set',
  'ZRANGE zset -1 -1 WITHSCORES',
  'PFCOUNT sketch',
  'PEXPIRETIME set',
];
const REPLIES = [':6', '*2 plain 15', ':3000', '8', ':3000', '*2 2999 2999', ':3', ':4102444800000'];

function kvorum(words: string, options: RunOptions = {}): Promise<Outcome> {
  return run([...words.split(' '), '--node', cluster.url('n1')], { cwd: cluster.folder, ...options });
}

async function repliesIn(keyspace: string, commands = READS): Promise<readonly string[]> {
  return await (
    await talkTo(t, cluster, 'n1', `SELECT ${keyspace}`)
  )(...commands);
}

t.test('a keyspace is switched from the command line', async (t) => {
  t.hasStrict(await kvorum('keyspace create carts --engine causal --conflicts siblings'), { exit: 0 });
  await repliesIn('carts', ['SET old sibling', 'SET count 10', 'SET gone v']);
  await cluster.ask('n1', 'PUT', '/keyspaces/carts/kv/old', { value: 'plain' });
  t.hasStrict(await kvorum('keyspace alter carts --conflicts merge --yes'), { exit: 0 });
  const pairs = Array.from({ length: 3000 }, (_, at) => `${at} ${at}`).join(' ');
  await repliesIn('carts', [
    'INCRBY count 5',
    'DEL gone',
    `HSET hash ${pairs}`,
    'HINCRBY hash 7 1',
    `SADD set ${pairs}`,
    `ZADD zset ${pairs}`,
    'PFADD sketch a b c',
    'PEXPIREAT set 4102444800000',
  ]);
  t.strictSame(await repliesIn('carts'), REPLIES);
});

t.test('a backup and an increment are restored into a new, a partitioned and a raft keyspace', async (t) => {
  await repliesIn('carts', ['SADD deleted-later m']);
  t.hasStrict(await kvorum('backup full --keyspace carts'), { exit: 0 });
  await repliesIn('carts', ['DEL deleted-later']);
  t.hasStrict(await kvorum('backup next --since full --keyspace carts'), { exit: 0 });
  await repliesIn('spread', ['SADD set replaced', 'INCR hash', 'INCR count']);
  for (const into of ['made', 'spread', 'default']) {
    t.matchStrict(await kvorum(`restore full next --into ${into} --overwrite`), {
      exit: 0,
      stdout: /6 keys restored/,
      ...(into !== 'default' && { stderr: /older siblings of 1 keys/ }),
    });
    t.strictSame(await repliesIn(into), REPLIES, into);
    t.strictSame(await repliesIn(into, ['INCR count', 'PFADD sketch d', 'PFCOUNT sketch']), [':16', ':1', ':4']);
  }
});

t.test('lists, streams and expiring fields are named', async (t) => {
  await repliesIn('default', ['RPUSH list a']);
  await kvorum('backup ordered --keyspace default');
  t.matchStrict(await kvorum('restore ordered --into imported'), {
    exit: 2,
    stderr: /holds no lists.*Nothing\s+was\s+restored/s,
  });
  await repliesIn('default', ['XADD stream * f v', 'HPEXPIREAT hash 4102444800000 FIELDS 1 2999']);
  const input = Buffer.from((await kvorum('export --format rdb-redis-7.4 --keyspace default')).stdout, 'latin1');
  const { exit, stderr } = await kvorum('import - --keyspace imported', { input });
  t.equal(exit, 2);
  for (const named of [/of type list \(list\)/, /of type stream \(stream\)/, /with expiring fields \(hash\)/])
    t.matchStrict(stderr, named);
  t.strictSame(await repliesIn('imported', ['DBSIZE', 'EXISTS hash']), [':5', ':0']);
});

t.test('an export is imported, and equals that of the stopped replica', async (t) => {
  const { stdout } = await kvorum('export --keyspace carts');
  t.matchStrict(await kvorum('import - --keyspace imported', { input: Buffer.from(stdout, 'latin1') }), {
    exit: 2,
    stderr: /left out: the older siblings of 1 keys/,
  });
  t.strictSame(await repliesIn('imported'), REPLIES);
  await cluster.kill('n1');
  const dir = join(cluster.dataDir, 'n1');
  t.matchStrict((await run(['wal', 'dump', dir])).stdout, /increment "hash" hash "7" by 1/);
  t.ok((await run(['export', dir, '--keyspace', 'carts'])).stdout === stdout);
  t.matchStrict(
    await run(['export', dir, '--keyspace', 'imported']),
    { exit: 0, stderr: /: 6 keys\n/ },
    'from the log alone',
  );
});
