/** The Redis protocol in merging keyspaces. The conformance tests compare the replies of the data commands. */
import t from 'tap';
import { KvorumError } from '../../../src/base/errors/error.js';
import type { Keyspace } from '../../../src/replica/router.js';
import { TestCluster } from '../../cluster/test-cluster.js';
import { effort, IS_LONG } from '../../fixtures/effort.js';
import { isolate, LEADERLESS_ENGINES, MERGING, startMerging } from '../../fixtures/merging-api.js';
import { talkTo, type Talk } from '../../fixtures/redis-connections.js';
import { retryUntil } from '../../fixtures/until.js';

const NEED_ORDER =
  `SET k v NX, SET k v NX PX 100, SET k v XX, SET k v GET, SET k v IFEQ w, SETNX k v, MSETNX k v, MSETEX 1 k v NX,
  DELIFEQ k v, GETSET k v, GETDEL k, APPEND k v, SETBIT k 1 1, RENAMENX k l, HSETNX k f v, HGETDEL k FIELDS 1 f,
  HEXPIRE k 9 FIELDS 1 f, SPOP k, ZPOPMIN k, BZPOPMIN k 0, LPUSH k v, BLPOP k 0, XADD k * f v, SORT k STORE l`.split(
    /,\s+/,
  );
const MERGEABLE = [
  'INCR k',
  'MSET k 1 l 2',
  'HSET k f v',
  'SMEMBERS k',
  'EXPIRE k 9',
  'SET k v KEEPTTL',
  'EVAL return 0',
];
const TO_RAFT = /^-ERR unsupported_by_engine .*\braft\b/;

const CALL = 'return(redis.call(unpack(ARGV)))';
const COUNT = "return(redis.call('INCR',KEYS[1]))";
/** Larger than a library that travels with its calls to a leader. */
const LIBRARY = `#!lua name=likes
redis.register_function('like', function(keys) return redis.call('INCR', keys[1]) end) --${'x'.repeat(5000)}`;

function keysOf(count: number, tag = ''): string {
  return Array.from({ length: count }, (_, at) => `${tag}key${at} v`).join(' ');
}

function shows(talk: Talk, command: string, reply: string): Promise<true> {
  return retryUntil(`${command}: ${reply}`, async () => (await talk(command))[0] === reply);
}

t.test('one replica with only leaderless keyspaces', async (t) => {
  const cluster = await startMerging(t, { ...MERGING, default: { engine: 'lww' } });

  for (const engine of LEADERLESS_ENGINES.slice(0, effort(1, 2))) {
    const talk = await talkTo(t, cluster, 'n1', `SELECT ${engine}`);

    await t.test(`${engine}: what needs one order is refused alone, in MULTI and in scripts`, async (t) => {
      for (const command of NEED_ORDER) {
        t.matchStrict(
          await talk(command, 'MULTI', 'INCR before', command, 'INCR after', 'EXEC', `EVAL ${CALL} 0 ${command}`),
          [TO_RAFT, /^\+OK/, /^\+QUEUED/, TO_RAFT, /^\+QUEUED/, /^-EXECABORT .*\braft\b/, TO_RAFT],
          command,
        );
      }
      for (const command of ['LLEN k', 'XREAD BLOCK 0 STREAMS k $', 'MOVE k 0', 'COPY k l DB 0']) {
        t.matchStrict(await talk(command), [TO_RAFT], command);
      }
      const caught = "EVAL redis.call('INCR','k');pcall(redis.pcall,'RPUSH','l','v');redis.call('INCR','k') 0";
      t.matchStrict(await talk(caught), [TO_RAFT], 'a script cannot catch the refusal');
      t.matchStrict((await talk('MULTI', 'INCR before', caught, 'INCR after', 'EXEC'))[4], TO_RAFT);
      t.strictSame(await talk('SORT k BY store DESC', 'DBSIZE'), ['*0', ':0']);
    });

    await t.test(`${engine}: the transaction behind a refused WATCH does not run`, async (t) => {
      t.matchStrict(await talk('WATCH k', 'MULTI', 'INCR k', 'EXEC'), [TO_RAFT, /^\+OK/, /^\+QUEUED/, /^-EXECABORT /]);
      t.strictSame(await talk('MULTI', 'INCR k', 'PING', 'EXEC'), ['+OK', '+QUEUED', '+QUEUED', '*2 :1 +PONG']);
    });

    await t.test(`${engine}: scripts are loaded without a system group, which functions need`, async (t) => {
      const [sha] = await talk(`SCRIPT LOAD ${COUNT}`);
      t.strictSame(await talk(`EVALSHA ${sha} 1 n`, `EVAL_RO ${CALL} 0 GET n`, 'SCRIPT FLUSH'), [':1', '1', '+OK']);
      t.matchStrict(await talk(`EVALSHA ${sha} 1 n`, 'SCRIPT LOAD ('), [/^-NOSCRIPT /, /^-ERR Error compiling/]);
      t.equal((await talk('MULTI', `SCRIPT LOAD ${COUNT}`, `EVALSHA ${sha} 1 n`, 'EXEC'))[3], `*2 ${sha} :2`);
      t.matchStrict(await talk.client.ask('FUNCTION', 'LOAD', LIBRARY), /^-ERR .*needs the system group/);
      const subscriber = await talkTo(t, cluster, 'n1');
      await subscriber('SUBSCRIBE news');
      await talk(`EVAL ${CALL} 0 PUBLISH news hello`);
      t.equal(await subscriber.next(), '*3 message news hello');
    });

    await t.test(`${engine}: COPY takes the selected database, and FLUSHDB any number of keys`, async (t) => {
      const copy = `COPY s t DB ${engine}`;
      t.strictSame(await talk('SADD s m', `${copy} REPLACE`, `${copy} REPLACE`), [':1', ':1', ':1']);
      t.matchStrict((await talk(copy))[0], /^-ERR unsupported_by_engine COPY without REPLACE /);
      t.strictSame(await talk('SCAN 0 TYPE set'), ['*2 0 *2 s t']);
      const replies = await talk(`MSET ${keysOf(1100)}`, 'FLUSHDB', 'INCR k', 'KEYS *', 'FLUSHDB x');
      t.strictSame(replies, ['+OK', '+OK', ':1', '*1 k', '-ERR syntax error']);
    });
  }

  const talk = await talkTo(t, cluster, 'n1');
  await t.test('a plain keyspace names conflicts: merge where that would help', async (t) => {
    for (const command of [...MERGEABLE, ...NEED_ORDER, 'WATCH k', 'LLEN k']) {
      const [reply = ''] = await talk(command);
      t.matchStrict(reply, /^-ERR unsupported_by_engine /, command);
      t.equal(reply.includes('conflicts: merge'), MERGEABLE.includes(command), reply);
    }
    t.matchStrict(await talk('MULTI', 'SET k v', 'DISCARD'), [
      /^\+OK/,
      /^-ERR unsupported_by_engine .*conflicts: merge/,
      /^\+OK/,
    ]);
  });

  await t.test('FLUSHDB splits a page that is too large, and reports a failure after the first deletes', async (t) => {
    const flushing = await talkTo(t, cluster, 'n1', 'SELECT lww', `MSET ${keysOf(9)}`);
    const keyspace = cluster.node('n1').router.keyspace('lww') as Keyspace;
    const submit = keyspace.submit.bind(keyspace);
    t.teardown(() => void (keyspace.submit = submit));
    keyspace.submit = (command, waiter, token) => {
      if (command.operations.every(({ key }) => key !== 'key8')) submit(command, waiter, token);
      else waiter.onError(token, new KvorumError('request_too_large'));
    };
    t.matchStrict(await flushing('FLUSHDB', 'KEYS *', 'FLUSHDB'), [/^-UNKNOWN 9 keys /, /^\*1 key8$/, /^-ERR /]);
  });

  await t.test('FLUSHALL empties the merging keyspaces', async (t) => {
    const replies = await talk('FLUSHALL', 'SELECT lww', 'DBSIZE', 'SELECT causal', 'DBSIZE');
    t.strictSame(replies, ['+OK', '+OK', ':0', '+OK', ':0']);
  });
});

t.test('three replicas', async (t) => {
  const keyspaces = {
    default: MERGING.lww,
    quorum: { ...MERGING.causal, reads: 'quorum', writes: 'quorum' },
    partitioned: { ...MERGING.causal, partitions: 2 },
    placed: { ...MERGING.lww, partitions: 4, replicationFactor: 1 },
  };
  const cluster = await startMerging(t, keyspaces, 3);
  const first = await talkTo(t, cluster, 'n1');
  t.equal(await first.client.ask('FUNCTION', 'LOAD', LIBRARY), '$5\r\nlikes\r\n');
  const [sha] = await first(`SCRIPT LOAD ${COUNT}`);

  for (const name of IS_LONG ? Object.keys(keyspaces) : ['quorum', 'placed']) {
    await t.test(`${name}: a pipeline keeps its order in every partition`, async (t) => {
      const talk = await talkTo(t, cluster, 'n2', `SELECT ${name}`);
      // The three tags are in three partitions.
      for (const key of ['{a}', '{b}', '{c}']) {
        const steps = [
          [`INCR ${key}`, ':1'],
          [`SET ${key} 10`, '+OK'],
          [`GET ${key}`, '10'],
          [`EVALSHA ${sha} 1 ${key}`, ':11'],
          [`FCALL like 1 ${key}`, ':12'],
          [`GET ${key}`, '12'],
          [`DEL ${key}`, ':1'],
          ['MULTI', '+OK'],
          [`HINCRBY ${key} f 2`, '+QUEUED'],
          [`ZINCRBY ${key}z 1.5 m`, '+QUEUED'],
          ['EXEC', '*2 :2 1.5'],
          [`HGETALL ${key}`, '*2 f 2'],
          [`ZRANGE ${key}z 0 -1 WITHSCORES`, '*2 m 1.5'],
          [`EVAL_RO ${CALL} 1 ${key} HLEN ${key}`, ':1'],
          [`HSET ${key} g 1`, ':1'],
        ] as const;
        t.strictSame(
          await talk(...steps.map(([command]) => command)),
          steps.map(([, reply]) => reply),
        );
      }
      t.strictSame(await talk('SCAN 0 COUNT 100 TYPE hash'), ['*2 0 *3 {a} {b} {c}']);
      const isSpread = name === 'partitioned' || name === 'placed';
      const [batch, values] = await talk('MSET a 1 b 2 c 3', 'MGET a b c');
      t.matchStrict(batch, isSpread ? /^-CROSSSLOT / : /^\+OK$/);
      t.equal(values, isSpread ? '*3 $-1 $-1 $-1' : '*3 1 2 3');
      const replies = await talk('SET a 4', 'SET b 5', 'SET c 6', 'MGET a b c', 'DEL a b c d');
      t.strictSame(replies, ['+OK', '+OK', '+OK', '*3 4 5 6', ':3']);
      t.matchStrict((await talk('MULTI', 'INCR a', 'INCR b', 'EXEC'))[3], isSpread ? /^-CROSSSLOT / : /^\*2 :1 :1$/);
      const fills = ['{a}', '{b}', '{c}'].map((tag) => `MSET ${keysOf(effort(7, 1000), tag)}`);
      t.strictSame(await talk(...fills, 'FLUSHDB', 'KEYS *'), ['+OK', '+OK', '+OK', '+OK', '*0']);
    });
  }

  await t.test('an undeclared database merges like the default keyspace', async (t) => {
    const talk = await talkTo(t, cluster, 'n1', 'SELECT 9');
    t.strictSame(await talk('FLUSHDB', 'HGETALL h', 'HDEL h f', 'HINCRBY h f 2'), ['+OK', '*0', ':0', ':2']);
  });

  await t.test('a forwarded increment whose answer is lost is not sent again', async (t) => {
    const holds = (id: string): boolean => {
      const partitions = cluster.node(id).router.keyspace('placed')?.partitions;
      return partitions?.isHere(partitions.of('once')) === true;
    };
    const [holder = '', other = ''] = [cluster.ids.find(holds), cluster.ids.find((id) => !holds(id))];
    const [there, here] = [
      await talkTo(t, cluster, holder, 'SELECT placed'),
      await talkTo(t, cluster, other, 'SELECT placed'),
    ];
    cluster.network.cut(holder, other);
    const reply = here('INCR once');
    await shows(there, 'GET once', '1');
    t.matchStrict(await reply, [/^-UNKNOWN /]);
    await cluster.network.heal();
    await shows(here, 'GET once', '1');
    t.strictSame(await here('INCR once'), [':2']);
  });

  await t.test('a replica that is cut off runs transactions, scripts and functions', async (t) => {
    const talks = [first, await talkTo(t, cluster, 'n2')];
    isolate(cluster, 'n2');
    const { system } = cluster.node('n2').router;
    await retryUntil('no leader', () => system?.group.leader() === null);
    for (const talk of talks) {
      const replies = await talk('FCALL like 1 likes', `EVALSHA ${sha} 1 likes`, 'MULTI', 'INCR likes', 'EXEC');
      t.strictSame(replies, [':1', ':2', '+OK', '+QUEUED', '*1 :3']);
    }
    t.equal(system?.functions.isCutOff, false, 'no call has waited for the system group');
    await cluster.network.heal();
    for (const talk of talks) await shows(talk, 'GET likes', '6');
  });
});

t.test('a keyspace merges at a replica that has met no peer, and takes writes once a majority runs', async (t) => {
  const settings = { storage: { fsync: false }, keyspaces: { default: MERGING.lww } };
  const cluster = await TestCluster.of(t, { hosts: 'this thread', settings });
  await cluster.start('n1');
  const talk = await talkTo(t, cluster, 'n1');
  t.strictSame(await talk('MULTI', 'INCR k', 'EXPIRE k 100', 'DISCARD'), ['+OK', '+QUEUED', '+QUEUED', '+OK']);
  // A new data directory writes only after a peer's digest (src/engines/leaderless/DESIGN.md).
  t.matchStrict(await talk('INCR k'), [/^-LOADING The replica is catching up /]);
  await cluster.start('n2');
  await retryUntil('a write', async () => (await talk('SET other v'))[0] === '+OK');
  t.strictSame(await talk('INCR k', 'EXPIRE k 100'), [':1', ':1'], 'n3 has never run');
});
