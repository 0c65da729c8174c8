import t from 'tap';
import { TestCluster } from '../../cluster/test-cluster.js';
import { converse } from '../../compat/pinned/content.js';
import { retryUntil } from '../../fixtures/until.js';

t.setTimeout(120_000);

const [SHORT, LONG] = ['$3\r\n0.1\r\n', '$19\r\n0.10000000000000001\r\n'];
const WRITE = "redis.call('SET', KEYS[1], 0.1) return redis.call('GET', KEYS[1])";
const READ = "return redis.call('ECHO', 0.1)";
const LIBRARY = `#!lua name=numbers
  redis.register_function('write', function(KEYS) ${WRITE} end)
  redis.register_function{function_name='read', callback=function() ${READ} end, flags={'no-writes'}}`;
const EVAL = ['EVAL', WRITE, '1', 'k'];
const FCALL = ['FCALL', 'write', '1', 'k'];
const CALLS = [EVAL, FCALL, ['EVAL_RO', READ, '1', 'k'], ['FCALL_RO', 'read', '1', 'k']];
const keyspaces = {
  default: { engine: 'raft' },
  likes: { engine: 'lww', conflicts: 'merge' },
  carts: { engine: 'causal', conflicts: 'merge' },
  feed: { engine: 'semisync', leader: 'n1', writeQuorum: 1 },
  placed: { engine: 'raft', partitions: 2, replicationFactor: 1 },
};
const cluster = await TestCluster.start(t, { hosts: 'this thread', settings: { keyspaces } });

/** The reply of the first run of the script that succeeds. */
function firstWrite(id: string, database = 0): Promise<string> {
  return retryUntil(`a script at ${id}`, async () => {
    const [, reply = ''] = await converse(cluster, id, [['SELECT', String(database)], EVAL]);
    if (reply.startsWith('-')) throw new Error(reply);
    return reply;
  });
}

async function setFormat(id: string, format: string): Promise<string | undefined> {
  return (await converse(cluster, id, [['CONFIG', 'SET', 'lua-number-format', format]]))[0];
}

t.test('lua-number-format applies to every kind of script, in every engine and at every replica', async (t) => {
  await converse(cluster, 'n1', [['FUNCTION', 'LOAD', LIBRARY]]);
  t.matchStrict(await setFormat('n2', '16-digits'), /^-ERR .*shortest, 17-digits/);
  t.equal(await firstWrite('n1'), SHORT, 'the default');
  t.equal(await setFormat('n2', '17-DIGITS'), '+OK\r\n');
  for (const [database, name] of Object.keys(keyspaces).entries()) {
    for (const id of name === 'feed' ? ['n1'] : cluster.ids) {
      await firstWrite(id, database);
      const replies = await converse(cluster, id, [
        ['SELECT', String(database)],
        ...CALLS,
        ['MULTI'],
        EVAL,
        FCALL,
        ['EXEC'],
      ]);
      t.strictSame(
        replies.filter((reply) => !reply.startsWith('+')),
        [...CALLS.map(() => LONG), `*2\r\n${LONG}${LONG}`],
        `${name} at ${id}`,
      );
    }
  }
});

t.test(
  'the format holds after a failover, and from the first script of a replica that missed its change',
  async (t) => {
    const leader = await cluster.agreedLeader();
    const other = leader === 'n1' ? 'n2' : 'n1';
    await cluster.kill(leader);
    t.equal(await firstWrite(other), LONG);
    await setFormat(other, 'shortest');
    await cluster.start(leader);
    t.equal(await firstWrite(leader), SHORT);
  },
);

t.test('the format holds after a crash of all replicas, also at one that is alone', async (t) => {
  await cluster.ready();
  await setFormat('n1', '17-digits');
  t.equal(await firstWrite('n2', 1), LONG);
  await cluster.stopAll('kill');
  await cluster.start('n2');
  t.equal(await firstWrite('n2', 1), LONG, 'in a merging keyspace');
  await Promise.all([cluster.start('n1'), cluster.start('n3')]);
  t.strictSame(await Promise.all(cluster.ids.map((id) => firstWrite(id))), [LONG, LONG, LONG]);
});
