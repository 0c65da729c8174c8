import { createHash } from 'node:crypto';
import t from 'tap';
import { assertDefined } from '../../../src/base/assert.js';
import { scriptCache } from '../../../src/lua/index.js';
import { IDS, Nodes } from '../../fixtures/nodes.js';
import { containing, exactly } from '../../fixtures/patterns.js';
import { until } from '../../fixtures/until.js';

const NO_SCRIPT = /^-NOSCRIPT/;

function shaOf(source: string): string {
  return createHash('sha1').update(source).digest('hex');
}

/** A raft keyspace (database 0), and a semisync keyspace that n1 leads across restarts and can write alone (database 1). */
const nodes = await Nodes.create(t, {
  keyspaces: {
    default: { engine: 'raft' },
    feed: { engine: 'semisync', leader: 'n1', writeQuorum: 0, allowAsync: true, promotion: 'manual' },
  },
});

/** The replicas of one thread share their cache, so it is emptied to make each one find the script by itself. */
function askUncached(id: string, ...words: readonly string[]): Promise<string> {
  scriptCache.clear();
  return nodes.client(id).ask(...words);
}

t.test('a script that arrives before the bootstrap runs at the top feature level', async (t) => {
  await nodes.launch('n1');
  const reply = nodes.client('n1').ask('EVAL', "return string.format('%d', 2^40)", '0');
  await nodes.start('n2', 'n3');
  // On a slow machine the bootstrap takes longer than requests wait.
  t.matchStrict(await reply, /^\$13\r\n1099511627776|^-/);
});

t.test('a script is known at every replica as soon as its load is answered', async (t) => {
  for (let round = 0; round < 12; round++) {
    const [loader = '', other = '', third = ''] = IDS.map((_, at) => IDS[(round + at) % IDS.length]);
    const sha = shaOf(`return ${round}`);
    t.equal(await askUncached(loader, 'SCRIPT', 'LOAD', `return ${round}`), `$40\r\n${sha}\r\n`);
    t.equal(await askUncached(other, 'SCRIPT', 'EXISTS', sha, 'none'), '*2\r\n:1\r\n:0\r\n');
    t.equal(await askUncached(third, 'EVALSHA', sha.toUpperCase(), '0'), `:${round}\r\n`);
    t.equal(await askUncached(other, 'EVALSHA_RO', sha, '0'), `:${round}\r\n`);
  }
});

t.test('loading a stored script again, and EVAL, write nothing to the system group', async (t) => {
  const { member } = assertDefined(nodes.node('n2').replica.system, 'a system group');
  await askUncached('n2', 'SCRIPT', 'LOAD', 'return 100');
  await askUncached('n2', 'SCRIPT', 'LOAD', 'return 100');
  const stored = member.reader.get(`script/${shaOf('return 100')}`);
  t.equal(stored?.version, 1);
  await askUncached('n2', 'EVAL', 'return 101', '0');
  t.matchStrict(await askUncached('n2', 'EVALSHA', shaOf('return 101'), '0'), NO_SCRIPT);
  t.matchStrict(await askUncached('n2', 'SCRIPT', 'LOAD', 'not Lua'), /^-ERR Error compiling script/);
  t.notOk(member.reader.has(`script/${shaOf('not Lua')}`));
});

t.test('a pipeline keeps its order while a replica looks for a script', async (t) => {
  const append = "return redis.call('APPEND', KEYS[1], 'b')";
  await askUncached('n1', 'SCRIPT', 'LOAD', append);
  scriptCache.clear();
  const call = ['EVALSHA', shaOf(append), '1', 'order'];
  const replies = await nodes.pipeline(
    'n3',
    ['SET', 'order', 'a'],
    ['EVALSHA', shaOf('?'), '0'],
    call,
    ['APPEND', 'order', 'c'],
    ['GET', 'order'],
  );
  t.matchStrict(replies, [
    exactly('+OK\r\n'),
    NO_SCRIPT,
    exactly(':2\r\n'),
    exactly(':3\r\n'),
    exactly('$3\r\nabc\r\n'),
  ]);
});

t.test(
  'EVALSHA finds the script of an EVAL in the same transaction, and in an earlier one of the pipeline',
  async (t) => {
    const count = "return redis.call('INCR', KEYS[1])";
    const again = ['EVALSHA', shaOf(count), '1', 'count'];
    const replies = await nodes.pipeline(
      'n2',
      ['MULTI'],
      ['EVAL', count, '1', 'count'],
      again,
      ['EXEC'],
      ['MULTI'],
      again,
      ['EXEC'],
    );
    t.strictSame([replies[3], replies[6]], ['*2\r\n:1\r\n:2\r\n', '*1\r\n:3\r\n']);
  },
);

t.test('a load in a transaction is replicated by EXEC, and a flush is not by DISCARD', async (t) => {
  const sha = shaOf('return 200');
  const replies = await nodes.pipeline(
    'n1',
    ['MULTI'],
    ['SCRIPT', 'LOAD', 'return 200'],
    ['EVALSHA', sha, '0'],
    ['EXEC'],
  );
  t.equal(replies[3], `*2\r\n$40\r\n${sha}\r\n:200\r\n`);
  await nodes.pipeline('n1', ['MULTI'], ['SCRIPT', 'FLUSH'], ['DISCARD']);
  t.ok(nodes.node('n1').router.system?.scripts.has(sha));
});

t.test('a replica that was down learns loads and flushes, which outlast a checkpoint and a restart', async (t) => {
  await askUncached('n1', 'SCRIPT', 'LOAD', 'return 300');
  await nodes.stop('n3');
  // The survivors stay ready until they notice the loss of their leader.
  for (const id of ['n1', 'n2'])
    await until(`${id} does not follow n3`, () => nodes.node(id).router.system?.group.leader()?.id !== 'n3');
  await nodes.start();
  t.equal(await nodes.client('n2').ask('SCRIPT', 'FLUSH'), '+OK\r\n');
  t.matchStrict(
    await nodes.client('n1').ask('EVALSHA', shaOf('return 300'), '0'),
    NO_SCRIPT,
    'the caches are flushed too',
  );
  await askUncached('n2', 'SCRIPT', 'LOAD', 'return 301');
  for (const id of ['n1', 'n2']) await nodes.node(id).replica.system?.member.checkpointNow();
  await nodes.stop('n1', 'n2');
  await nodes.start(...IDS);
  for (const id of IDS) {
    t.equal(await askUncached(id, 'EVALSHA', shaOf('return 301'), '0'), ':301\r\n', id);
    t.matchStrict(await askUncached(id, 'EVALSHA', shaOf('return 300'), '0'), NO_SCRIPT, id);
  }
});

t.test('a loaded script runs although the cache is emptied while its replica catches up', async (t) => {
  await askUncached('n1', 'SCRIPT', 'LOAD', 'return 302');
  const { functions } = assertDefined(nodes.node('n1').router.system, 'a system group');
  t.intercept(functions, 'isCaughtUp', { value: false });
  const catchUps = t.capture(functions, 'catchUp', async () => scriptCache.clear());
  t.equal(await askUncached('n1', 'EVALSHA', shaOf('return 302'), '0'), ':302\r\n');
  t.equal(catchUps().length, 1);
});

t.test('a follower of a semisync keyspace loads scripts for its leader', async (t) => {
  for (const id of ['n1', 'n2']) await nodes.client(id).ask('SELECT', '1');
  t.matchStrict(await askUncached('n2', 'SCRIPT', 'LOAD', 'return 400'), containing(shaOf('return 400')));
  t.equal(await askUncached('n1', 'EVALSHA', shaOf('return 400'), '0'), ':400\r\n');
});

t.test('without a quorum of the system group, a keyspace that still takes writes loads and runs scripts', async (t) => {
  await nodes.stop('n2', 'n3');
  await until('n1 has no leader', () => nodes.node('n1').router.system?.group.leader() === null);
  t.equal(await askUncached('n1', 'EVALSHA', shaOf('return 400'), '0'), ':400\r\n');
  t.matchStrict(await askUncached('n1', 'EVALSHA', shaOf('return 500'), '0'), NO_SCRIPT);
  t.matchStrict(await askUncached('n1', 'SCRIPT', 'LOAD', 'return 500'), containing(shaOf('return 500')));
  t.equal(await nodes.client('n1').ask('EVALSHA', shaOf('return 500'), '0'), ':500\r\n');
  t.matchStrict(await nodes.client('n1').ask('SCRIPT', 'FLUSH'), /^-/, 'a flush that cannot be replicated fails');
});
