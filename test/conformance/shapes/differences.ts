/** The permitted differences from Valkey. The list in docs/redis-differences.md is generated from this table. */
import type { Words } from '../../fixtures/call-commands.js';
import { encoded, shapeOf, sorted, type Tree } from '../../fixtures/compare-types.js';
import { EXPIRY_STEP_S } from './commands.js';
import type { Trait } from './shapes.js';

/** Valkey 9, or Redis 8 for the commands that Valkey lacks. */
export type Reference = 'valkey' | 'redis';

export interface Difference {
  /** The commands of the row, between spaces. Without any, the row is about all commands. */
  readonly commands?: string;
  /** The row holds only in shapes with this trait. */
  readonly where?: Trait;
  /** The manual's sentences. A row without any has no difference that Valkey's manual rules out. */
  readonly text?: string;
  /** The error of a whole request, which must have changed nothing. */
  readonly refusal?: RegExp;
  /** Whether two replies that are not equal count as the same. */
  readonly same?: (ours: Tree, theirs: Tree, words: Words) => boolean;
  /** The calls that sessions leave out, because they would leave the two servers with different data. */
  readonly omits?: (words: Words, reference: Reference) => boolean;
  /** Like `omits`, for a call between the WATCH and the transaction of another connection. */
  readonly omitsWatched?: (words: Words, reference: Reference) => boolean;
  /** Whether the replies of a waiter show that the servers now have different data, which ends the comparison. */
  readonly diverges?: (ours: Tree, theirs: Tree) => boolean;
  /** The error with which the reference may end a wait that goes on here, which also ends the comparison. */
  readonly waitsThrough?: RegExp;
  /** Rewrites the events of a key, of either server. */
  readonly events?: (names: string) => string;
}

const after = (change: (reply: Tree) => Tree) => (ours: Tree, theirs: Tree) => encoded(change(ours)) === encoded(change(theirs)); // prettier-ignore
const inner = (width: number) => after(({ head, items }) => ({ head, items: items.map((item) => sorted(item, width)) })); // prettier-ignore
const ofOneKind = (ours: Tree, theirs: Tree): boolean => ours.head[0] === theirs.head[0];

function areNear(ours: Tree, theirs: Tree, words: Words): boolean {
  const [one, other] = [ours, theirs].map(({ head }) => Number(head.slice(1))) as [number, number];
  if (!ours.head.startsWith(':') || one < 0)
    return ours.head === theirs.head && ours.items.every((item, at) => areNear(item, theirs.items[at] as Tree, words));
  return other > 0 && Math.abs(one - other) < (EXPIRY_STEP_S / 2) * (/^h?p/.test(words[0] ?? '') ? 1000 : 1);
}

const TIME_FIELD = /\n(idle|inactive|seen-time|active-time)\r/;

/** Blanks the times of consumers and pending entries, apart from the -1 of a consumer that was never active. */
function withoutTimes({ head, items }: Tree): Tree {
  // A pending entry begins with its id, and ends with its time and its number of deliveries.
  const isPendingEntry = /\n\d+-\d+\r/.test(items[0]?.head ?? '') && items.length >= 3;
  const isTime = (at: number): boolean =>
    isPendingEntry ? at === items.length - 2 : TIME_FIELD.test(items[at - 1]?.head ?? '');
  const blank = (item: Tree): Tree => ({ ...item, head: item.head.replace(/^:\d+/, ':0') });
  return { head, items: items.map((item, at) => (isTime(at) ? blank(item) : withoutTimes(item))) };
}

/** Gives our reply each `lag` that Valkey has derived from `entries-read`, or does not know for a stream that may be empty. */
function withTheirLags(ours: Tree, theirs: Tree | undefined): Tree {
  const items = ours.items.map((item, at) => {
    const other = theirs?.items[at];
    if (other === undefined || ours.items[at - 1]?.head !== '$3\r\nlag\r\n') return withTheirLags(item, other);
    const isDerived = /^:\d/.test(item.head) && ours.items[at - 2]?.head.startsWith(':') === true;
    return (other.head.startsWith(':') ? isDerived : item.head === ':0\r\n') ? other : item;
  });
  return { head: ours.head, items };
}

const has = (words: Words, options: string): boolean => words.some((word) => options.split(' ').includes(word));
const failsWith =
  (error: RegExp) =>
  (ours: Tree): boolean =>
    error.test(ours.head);

export const DIFFERENCES: readonly Difference[] = [
  // These differ only by the rows about all commands.
  {
    commands: `ping echo select quit reset readonly readwrite get mget strlen getrange substr lcs setex psetex setnx getset
      getdel delifeq mset msetnx append setrange incr decr incrby decrby incrbyfloat setbit getbit
      bitcount bitpos bitop bitfield bitfield_ro del unlink exists touch type rename renamenx expire pexpire expireat
      pexpireat persist hset hmset hsetnx hdel hincrby hincrbyfloat hget hmget hexists hstrlen hlen hexpire hpexpire
      hexpireat hpexpireat hpersist hgetex hgetdel hsetex sadd srem smove scard sismember smismember sintercard
      sinterstore sunionstore sdiffstore pfadd pfmerge pfdebug pfselftest lpushx lpop rpushx rpop lmpop
      lmove rpoplpush llen lindex lset lrange ltrim linsert lrem lpos zincrby zrem zcard zscore zmscore zrank
      zrevrank zpopmin zpopmax zmpop zrange zrangestore zrevrange zrangebyscore zrevrangebyscore zrangebylex
      zrevrangebylex zcount zlexcount zremrangebyrank zremrangebyscore zremrangebylex zunion zunionstore zinter
      zinterstore zdiff zdiffstore zintercard geoadd geodist geohash geopos georadius georadius_ro georadiusbymember
      georadiusbymember_ro geosearch geosearchstore xdel xsetid xlen xrange xrevrange xread xreadgroup xgroup
      xack xclaim xautoclaim blpop brpop blmove brpoplpush blmpop bzpopmin bzpopmax bzmpop restore
      subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe publish spublish multi exec discard
      unwatch eval_ro evalsha_ro function fcall_ro monitor`,
  },
  // Valkey leaves these replies open, or they depend on its clock.
  { commands: 'keys smembers sunion sinter sdiff spop hkeys hvals pubsub', same: after(sorted) },
  { commands: 'hgetall', same: after((reply) => sorted(reply, 2)) },
  { commands: 'scan sscan', same: inner(1) },
  {
    commands: 'hscan zscan',
    same: (ours, theirs, words) => inner(has(words, 'NOVALUES NOSCORES') ? 1 : 2)(ours, theirs),
  },
  { commands: 'randomkey srandmember hrandfield zrandmember time', same: after(shapeOf) },
  { commands: 'ttl pttl expiretime pexpiretime httl hpttl hexpiretime hpexpiretime', same: areNear },
  { commands: 'xinfo xpending', same: after(withoutTimes) },
  { commands: 'sort sort_ro', omits: (words) => has(words, 'BY') && has(words, 'ALPHA') },
  // Redis 8 differs from Valkey in these.
  {
    omits: (words, reference) =>
      reference === 'redis' && has(words, 'auth delifeq hsetex msetex xinfo readonly readwrite BYPOLYGON NOSCORES'),
  },

  {
    text: 'An error has the wording of Redis 7.4, and `HELP` has its own text.',
    same: (ours, theirs, words) =>
      words[1] === 'help'
        ? ofOneKind(ours, theirs)
        : ours.head.startsWith('-') && ours.head.split(' ')[0] === theirs.head.split(' ')[0],
  },
  {
    text: 'An expiry in the past publishes `del` or `hdel`, as in Redis, and not `expired` or `hexpired`.',
    events: (names) => names.replaceAll('expired', 'del'),
  },
  {
    commands: 'info role lolwut hello client config slowlog latency memory command debug acl',
    text: 'The reply describes Kvorum.',
    same: ofOneKind,
  },
  {
    commands: 'wait waitaof',
    text: 'The reply counts the replicas that have fsynced the writes. With `raft` you need neither. With `semisync`, only the leader of all partitions offers them.',
    same: (ours, theirs) => ofOneKind(ours, theirs) || ours.head.includes('cannot be used with replica instances'),
  },
  {
    commands: 'cluster asking',
    text: '`ASKING` does nothing, and `CLUSTER` needs the option `api.redisCluster`.',
    same: () => true,
  },
  {
    commands: 'object',
    text: '`ENCODING` names what Redis would use for the value, and may forget how a string was built.',
    same: ofOneKind,
  },
  {
    commands: 'dump',
    text: 'The payload has other bytes. Redis and Valkey restore it, but Valkey refuses one with expiring hash fields.',
    same: ofOneKind,
  },
  {
    commands: 'delex xdelex xackdel hotkeys',
    text: 'These commands of Redis 8 are offered too.',
    omits: (_words, reference) => reference === 'valkey',
  },
  {
    commands: 'set xadd xtrim',
    text: 'The options `IFNE`, `KEEPREF`, `DELREF` and `ACKED` of Redis 8 are offered too.',
    omits: (words, reference) => reference === 'valkey' && has(words, 'IFNE KEEPREF DELREF ACKED'),
  },
  {
    commands: 'pfcount',
    text: 'It is a read, so a read-only script may call it, and it aborts no `WATCH`.',
    same: (_, theirs) => theirs.head.includes('read-only scripts'),
  },
  {
    commands: 'object memory client hotkeys',
    text: '`OBJECT IDLETIME` fails in transactions and scripts. `MEMORY USAGE`, and a subcommand for all replicas such as `CLIENT LIST`, fail in transactions. The other commands there run.',
    same: failsWith(/^-ERR .*(Idle times are not known in|not (offered|allowed) inside a) transaction/),
  },
  {
    commands: 'lpush rpush zadd xadd',
    text: 'Pipelined pushes to one key may all run before a client at another replica is served, as if it had blocked a moment later.',
  },
  {
    commands: 'blpop brpop blmove brpoplpush blmpop bzpopmin bzpopmax bzmpop xread xreadgroup',
    text: 'A command that is pipelined behind a push may use another key of a client at another replica before that client is served, as if it had blocked a moment later.',
  },
  {
    commands: 'sort zrangestore zunionstore zinterstore zdiffstore georadius georadiusbymember geosearchstore',
    text: 'A result that is stored over a key of another type serves the clients that are blocked on the key. Valkey and Redis leave them waiting.',
  },
  {
    commands: 'xinfo',
    text: 'The `lag` of a group that is behind all entries of a stream is the length of the stream, whatever `entries-read` says, as in Redis 7.4.',
    same: (ours, theirs) => after(withoutTimes)(withTheirLags(ours, theirs), theirs),
  },
  {
    commands: 'blpop brpop blmpop bzpopmin bzpopmax bzmpop',
    text: 'A client whose earlier key has changed its type may wait on without `WRONGTYPE` if the next client takes the whole push.',
    waitsThrough: /^-WRONGTYPE/,
  },
  {
    commands: 'getex',
    text: 'A missing key gives nil even with an invalid expiry, as in Redis 7.4.',
    same: (ours, theirs) => /^(\$-1|_)/.test(ours.head) && /^-ERR (invalid expire|value is not)/.test(theirs.head),
  },
  {
    commands: 'msetex',
    text: 'With an expiry in the past, it deletes its keys at once, and publishes only that.',
    omits: (words) => /\b[EP]XAT 1\b/.test(words.join(' ')),
  },
  {
    commands: 'eval evalsha fcall',
    text: 'After a push to a key outside `KEYS`, the next command may run before a blocked client is served.',
  },
  {
    commands: 'watch',
    text: 'Reads, claims and acknowledgements of a consumer group are writes, so they abort a `WATCH` of the stream.',
    omits: ([, key = '']) => /stream|hyperloglog/.test(key),
  },
  {
    commands: 'ltrim',
    text: 'It aborts a `WATCH` even if it removes nothing, as in Redis.',
    omitsWatched: (_words, reference) => reference === 'valkey',
  },
  {
    commands: 'auth acl script',
    text: 'A transaction with a command that waits for other replicas, such as `AUTH`, `ACL USERS` or `SCRIPT EXISTS`, is refused.',
    refusal: /^-ERR Command not allowed inside a transaction/,
  },
  {
    commands: 'move copy',
    text: 'A transaction or script with `MOVE`, or with `COPY … DB`, is refused.',
    refusal: /^-ERR Command not allowed inside a transaction|is for one keyspace|^-ERR COPY works within one keyspace/,
  },
  {
    where: 'partitions',
    text: 'A transaction, a script, `MSET`, and a command on several collections or with a condition need their keys in one partition, and a script must declare a key with their `{tag}`. Otherwise they are refused, apart from a transaction that is one `MGET`.',
    refusal: /^-CROSSSLOT .*keys|non local key|SORT denied in Cluster mode/,
  },
  {
    where: 'partitions',
    commands: 'keys scan dbsize randomkey flushdb flushall',
    text: 'A transaction or script with one of these is refused. Only a flush alone in a transaction, and `EVAL_RO` or `FCALL_RO` without keys, cover all partitions.',
    refusal: /is about all (\d+ )?partitions/,
  },
  {
    where: 'partitions',
    text: 'A client that is blocked on keys of several partitions is served even if another of them has changed its type.',
    diverges: (ours, theirs) => ours.items.length > 0 && theirs.head.startsWith('-WRONGTYPE'),
  },
  {
    where: 'merging',
    text: 'A request with a command that needs one order of all writes is refused, and so is the transaction behind a `WATCH`.',
    refusal: /unsupported_by_engine|a WATCH before it has failed/,
  },
  {
    where: 'merging',
    commands: 'flushdb flushall',
    text: 'Outside a transaction or script, a flush publishes `del` for each key.',
    events: (names) => names.replaceAll(/\bdel (?=new |$)/g, ''),
  },
  {
    where: 'semisync',
    refusal: /^-(EXECABORT .*: )?(READONLY|NOTLEADER) /,
    text: 'A follower refuses [what the leader must do](#keyspaces-with-a-write-quorum).',
  },
];
