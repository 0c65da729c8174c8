/** The requests that fill a recorded cluster, and the reads that describe its content. */
import { assert } from '../../../src/base/assert.js';
import type { TestCluster } from '../../cluster/test-cluster.js';
import { encodeRequest, RawClient } from '../../fixtures/resp-wire.js';
import type { Words } from '../../fixtures/call-commands.js';
import { callsOf } from './calls.js';

/** Every engine, in a form that one replica can run too. Checkpoints come often, and the log stays whole. */
export const SETTINGS = {
  keyspaces: {
    default: { engine: 'raft' },
    feed: { engine: 'semisync', leader: 'n1', writeQuorum: 0, allowAsync: true },
    likes: { engine: 'lww' },
    notes: { engine: 'causal', conflicts: 'siblings' },
  },
  storage: { checkpointBytes: 65_536, segmentBytes: 131_072 },
};

/** In the year 2200, so that the content does not depend on the day of a test. */
export const FAR_MS = 7_258_118_400_000;
/** The undeclared database that the requests create. */
const DATABASE = 9;
const LIBRARY = "#!lua name=lib\nredis.register_function('bump', function(k) return redis.call('INCRBY', k[1], 5) end)";
const SCRIPT = `
  redis.call('SET', 'scripted', ARGV[1], 'PXAT', ARGV[2]) redis.call('APPEND', 'raw', ARGV[1])
  redis.call('HINCRBY', 'hash', 'count', 3) redis.call('RPUSH', 'list', ARGV[1]) redis.call('DEL', 'gone')
  redis.call('PUBLISH', 'news', ARGV[1]) return redis.call('HGETALL', 'hash')`;

function times<T>(length: number, make: (at: number) => T): T[] {
  return Array.from({ length }, (_, at) => make(at));
}

/** Keys with and without an expiry, whose versions and creation revisions differ. */
function puts(round: number): Words[] {
  const put = (at: number): Words => [
    'SET',
    `k${at}`,
    `v${round}`,
    ...(at % 2 === 0 ? [] : ['PX', `${FAR_MS / 2 + at}`]),
  ];
  return times(4 + round, put);
}

/** Enough bytes for a checkpoint, after which a leader of 0.4 adds lookup hints to puts. */
function filler(round: number): Words[] {
  return times(3, (at) => ['SET', `filler${at}`, `${round} ${at} `.repeat(8000)]);
}

function collections(round: number): Words[] {
  const at = FAR_MS + round;
  return [
    ...callsOf(`
      SET gone 1; HSET hash a ${round} b two c three; HPEXPIREAT hash ${at} FIELDS 1 b; SADD set m${round} 7
      ZADD zset ${round}.5 m${round}; GEOADD places 13.${round} 52.5 p${round}; PFADD hll e${round}; SETBIT bits ${round} 1
      XADD stream ${round + 1}-7 field ${round}; XREADGROUP GROUP workers ann COUNT 1 STREAMS stream >; PEXPIREAT zset ${at}
      MULTI; INCRBY counter 11; LPUSH list front; SMOVE set other 7; HSET large f3 changed${round}; HDEL large f${round}; EXEC
      FCALL bump 1 counter; MULTI; TIME; PUBLISH news queued; INCR counter; EXEC
    `),
    ['EVAL', SCRIPT, '0', `round ${round}`, String(at)],
    [
      'EVAL',
      "for at = 1, 40 do redis.call('HINCRBY', 'large', 'n', at) redis.call('RPOPLPUSH', 'long', 'long') end",
      '0',
    ],
  ];
}

const SETUP: readonly Words[] = [
  ['FUNCTION', 'LOAD', LIBRARY],
  ['CONFIG', 'SET', 'slowlog-max-len', '77'],
  ['XGROUP', 'CREATE', 'stream', 'workers', '0', 'MKSTREAM'],
  ['HSET', 'large', ...times(300, (at) => [`f${at}`, `value number ${at}`]).flat()],
  ['RPUSH', 'long', ...times(400, (at) => `element number ${at}`)],
];

/** Sends the commands one by one, so that each has its own entry. */
export async function converse(cluster: TestCluster, id: string, commands: readonly Words[]): Promise<string[]> {
  const client = await RawClient.open(cluster.replica(id).redisPort);
  const replies: string[] = [];
  for (const words of commands) {
    client.send(encodeRequest(...words));
    replies.push(await client.reply());
  }
  client.close();
  return replies;
}

/** Writes to the default keyspace through the replica `id`, and to the others through the leader of `feed`. */
export async function writeRound(cluster: TestCluster, id: string, round: number): Promise<void> {
  const others = [1, 2, 3, DATABASE].flatMap((database) =>
    callsOf(`SELECT ${database}; SET r${round} ${database}; SET both ${round} PXAT ${FAR_MS}; DEL r${round - 2}`),
  );
  const fillers = [0, 1, 2, 3].flatMap((database) => [['SELECT', String(database)], ...filler(round)]);
  const inFeed = [['SELECT', '1'], ...puts(round), ['EVAL', SCRIPT, '0', `round ${round}`, String(FAR_MS)]];
  const replies = [
    ...(await converse(cluster, 'n1', [...(round % 2 === 1 ? fillers : []), ...others, ...inFeed])),
    ...(await converse(cluster, id, [...(round === 0 ? SETUP : []), ...puts(round), ...collections(round)])),
  ];
  const refusal = replies.find((reply) => reply.startsWith('-'));
  assert(refusal === undefined, `every request succeeds, unlike ${refusal}`);
}

const READS = callsOf(`
  HGETALL hash; HPEXPIRETIME hash FIELDS 3 a b c; HGETALL large; LRANGE list 0 -1; LRANGE long 0 -1; SORT_RO set ALPHA
  ZRANGE zset 0 -1 WITHSCORES; ZRANGE places 0 -1 WITHSCORES; PFCOUNT hll; XRANGE stream - +; XPENDING stream workers
  XINFO GROUPS stream; FUNCTION LIST WITHCODE; CONFIG GET slowlog-max-len; SELECT ${DATABASE}; GET both
`);

export interface Content {
  readonly replies: readonly string[];
  /** The fields of each key that a restore keeps. */
  readonly keys: readonly unknown[];
  readonly revisions: readonly unknown[];
}

export async function contentOf(cluster: TestCluster): Promise<Content> {
  const items: Record<string, unknown>[] = [];
  for (const keyspace of [...Object.keys(SETTINGS.keyspaces), `default.${DATABASE}`]) {
    const { body, text } = await cluster.ask('n1', 'GET', `/keyspaces/${keyspace}/kv?limit=1000`);
    assert(Array.isArray(body['items']), text);
    items.push(...(body['items'] as typeof items).map((item) => ({ ...item, keyspace })));
  }
  const fields = (...names: string[]): unknown[] => items.map((item) => names.map((name) => item[name] ?? null));
  return {
    replies: await converse(cluster, 'n1', READS),
    keys: fields('keyspace', 'key', 'type', 'value', 'value_base64', 'length', 'expires_at_ms'),
    revisions: fields('key', 'revision', 'create_revision', 'version'),
  };
}
