// A row for each data command. inputs.ts explains the placeholders, and fixtures.ts the keys.

import { CALLS } from '../../../src/commands/index.js';

export interface Operation {
  /** The name of the first command by default. It begins with the name of the command that the row is for. */
  readonly id?: string;
  /** One operation. A second command keeps the data at its size, and is timed with the first. */
  readonly call: string;
  /** The equivalent of a command that Valkey lacks. */
  readonly inValkey?: string;
  /** Runs untimed before each operation, which then runs alone. */
  readonly refill?: string;
  /** Runs untimed before each slice. */
  readonly reset?: string;
  /** Runs after the row. */
  readonly cleanUp?: string;
  /** The fixture whose DUMP is `<payload>`, or that the row needs without naming it. */
  readonly needs?: string;
  /** The operations must not interleave, so they share one connection. */
  readonly isOrdered?: true;
  /** The row deletes all fixtures. Its `refill` runs once for each element. */
  readonly isFlush?: true;
}

export interface CommandRow extends Operation {
  readonly id: string;
  /** Redis documents a constant or logarithmic cost, and request and reply are equally long at both sizes. */
  readonly isFlat: boolean;
}

type Definition = Operation | string;

/** `template` for each of the commands, in place of its `%`. */
const each = (names: string, template: string): string[] => names.split(' ').map((name) => template.replace('%', name));
const ordered = (call: string): Operation => ({ call, isOrdered: true });
const ten = (words: string): string => Array.from({ length: 10 }, () => words).join(' ');
const ADD_TO_LOG = 'XADD log <serial>-1 field <value>';
const ADD_TO_FEED = 'XADD feed MAXLEN <size> * field <value>';
const READ_LOG = `${ADD_TO_LOG}; XREADGROUP GROUP group me STREAMS log >`;

const FLAT: readonly Definition[] = [
  // Strings
  'GET <key>',
  `MGET <key> ${ten('<anyKey>')}`,
  ...each('SET GETSET', '% <key> <value>'),
  ...each('SETEX PSETEX', '% <key> <ttl> <value>'),
  { id: 'setnx', call: 'DEL <key>; SETNX <key> <value>' },
  { id: 'msetnx', call: 'DEL <key>; MSETNX <key> <value>' },
  ...each('GETDEL DEL UNLINK', '% <key>; SET <key> <value>'),
  { id: 'delifeq', call: 'SET lock:<serial> <member>; DELIFEQ lock:<serial> <member>', needs: '<key>' },
  {
    id: 'delex',
    call: 'SET lock:<serial> <member>; DELEX lock:<serial> IFEQ <member>',
    inValkey: 'SET lock:<serial> <member>; DELIFEQ lock:<serial> <member>',
    needs: '<key>',
  },
  'GETEX <key> EX <ttl>',
  `MSET <key> <value> ${ten('<anyKey> <value>')}`,
  'MSETEX 2 <key> <value> <anyKey> <value> EX <ttl>',
  ...each('INCR DECR', '% counter:<index>'),
  ...each('INCRBY DECRBY', '% counter:<index> 7'),
  'INCRBYFLOAT float:<index> 0.5',
  'STRLEN text',
  ...each('GETRANGE SUBSTR', '% text <offset> <offsetEnd>'),
  { call: 'APPEND growing <flag>', reset: 'SET growing <text>' },
  'SETRANGE text <offset> <value>',
  'SETBIT text <bit> <flag>',
  'GETBIT text <bit>',
  'BITFIELD text INCRBY u8 <bit> 1',
  'BITFIELD_RO text GET u8 <bit>',
  // Keys
  ...each('EXISTS TOUCH TYPE TTL PTTL EXPIRETIME PEXPIRETIME', '% expiring'),
  ...each('EXPIRE PEXPIRE', '% expiring <ttl>'),
  'EXPIREAT expiring <at>',
  'PEXPIREAT expiring <atMs>',
  'PERSIST expiring; EXPIRE expiring <ttl>',
  ordered('RENAME hash moved; RENAME moved hash'),
  ordered('RENAMENX text moved; RENAMENX moved text'),
  { id: 'unlink-hash', call: 'UNLINK doomed', refill: 'COPY hash doomed' },
  ...each('ENCODING REFCOUNT IDLETIME', 'OBJECT % hash'),
  { id: 'memory-usage', call: 'MEMORY USAGE hash' },
  ...['RANDOMKEY', 'DBSIZE', 'SCAN 0 COUNT 100'].map((call) => ({ call, needs: '<key>' })),
  // Hashes
  ...each('HSET HMSET', '% hash <member> <value>'),
  { id: 'hsetnx', call: 'HDEL hash <member>; HSETNX hash <member> <value>' },
  'HDEL hash <member>; HSET hash <member> <value>',
  'HINCRBY numbers <member> 7',
  'HINCRBYFLOAT numbers <member> 2',
  ...each('HGET HEXISTS HSTRLEN', '% hash <member>'),
  `HMGET hash ${ten('<any>')}`,
  'HLEN hash',
  'HRANDFIELD hash 5',
  'HSCAN hash 0 COUNT 100',
  ...each('HEXPIRE HPEXPIRE', '% sessions <ttl> FIELDS 1 <member>'),
  'HEXPIREAT sessions <at> FIELDS 1 <member>',
  'HPEXPIREAT sessions <atMs> FIELDS 1 <member>',
  ...each('HTTL HPTTL HEXPIRETIME HPEXPIRETIME', '% sessions FIELDS 1 <member>'),
  'HPERSIST sessions FIELDS 1 <member>; HEXPIRE sessions <ttl> FIELDS 1 <member>',
  'HGETEX sessions EX <ttl> FIELDS 1 <member>',
  'HSETEX sessions EX <ttl> FIELDS 1 <member> <value>',
  'HGETDEL hash FIELDS 1 <member>; HSET hash <member> <value>',
  // Sets and sketches
  'SADD set new:<serial>; SREM set new:<serial>',
  'SREM set <member>; SADD set <member>',
  ordered('SMOVE set aside <member>; SMOVE aside set <member>'),
  'SPOP pool; SADD pool new:<serial>',
  'SCARD set',
  'SISMEMBER set <member>',
  `SMISMEMBER set ${ten('<any>')}`,
  'SRANDMEMBER set',
  'SSCAN set 0 COUNT 100',
  'PFADD sketch <member>',
  'PFCOUNT sketch',
  { id: 'pfcount-two', call: 'PFCOUNT sketch sketch2' },
  'PFMERGE merged sketch sketch2',
  'PFDEBUG ENCODING sketch',
  'PFSELFTEST',
  // Lists
  ...each('LPUSH LPUSHX', '% queue <member>; RPOP queue'),
  ...each('RPUSH RPUSHX', '% queue <member>; LPOP queue'),
  ...['LPOP queue', 'BLPOP queue 1', 'LMPOP 1 queue LEFT', 'BLMPOP 1 1 queue LEFT', 'LTRIM queue 1 -1'].map(
    (pop) => `${pop}; RPUSH queue <member>`,
  ),
  ...['RPOP queue', 'BRPOP queue 1'].map((pop) => `${pop}; LPUSH queue <member>`),
  'LMOVE queue queue LEFT RIGHT',
  'BLMOVE queue queue LEFT RIGHT 1',
  'RPOPLPUSH queue queue',
  'BRPOPLPUSH queue queue 1',
  'LLEN list',
  'LRANGE list 0 9',
  // Sorted sets
  'ZADD ranking <bit> <member>',
  'ZINCRBY ranking 7 <member>',
  ...['ZREM zset <member>', 'ZREMRANGEBYSCORE zset <index> <index>'].map(
    (call) => `${call}; ZADD zset <index> <member>`,
  ),
  'ZREMRANGEBYLEX names [<member> [<member>; ZADD names 0 <member>',
  ...[
    ...each('ZPOPMIN ZPOPMAX', '% heap'),
    ...each('BZPOPMIN BZPOPMAX', '% heap 1'),
    'ZMPOP 1 heap MIN',
    'BZMPOP 1 1 heap MIN',
    'ZREMRANGEBYRANK heap 40 40',
  ].map((pop) => `${pop}; ZADD heap <bit> new:<serial>`),
  'ZCARD zset',
  ...each('ZSCORE ZRANK ZREVRANK', '% zset <member>'),
  `ZMSCORE zset ${ten('<any>')}`,
  'ZRANDMEMBER zset 5',
  'ZSCAN zset 0 COUNT 100',
  ...each('ZRANGE ZREVRANGE ZRANGEBYSCORE', '% zset <index> <pageEnd> WITHSCORES'),
  'ZREVRANGEBYSCORE zset <pageEnd> <index>',
  'ZRANGEBYLEX names [<member> + LIMIT 0 10',
  'ZREVRANGEBYLEX names [<member> - LIMIT 0 10',
  'ZCOUNT zset <index> +inf',
  'ZLEXCOUNT names [<member> +',
  // Places
  { id: 'geoadd', call: 'ZREM places <member>; GEOADD places <longitude> <latitude> <member>' },
  'GEODIST places <member> <any>',
  ...each('GEOHASH GEOPOS', '% places <member>'),
  'GEORADIUS places <longitude> <latitude> 2 km STORE out',
  'GEORADIUS_RO places <longitude> <latitude> 2 km',
  'GEORADIUSBYMEMBER places <member> 2 km STORE out',
  'GEORADIUSBYMEMBER_RO places <member> 2 km',
  'GEOSEARCH places FROMMEMBER <member> BYBOX 4 4 km ASC',
  'GEOSEARCHSTORE out places FROMMEMBER <member> BYRADIUS 2 km',
  // Streams
  ADD_TO_FEED,
  { id: 'xtrim', call: 'XADD feed * field <value>; XTRIM feed MAXLEN <size>' },
  { id: 'xdel', ...ordered(`${ADD_TO_LOG}; XDEL log <serial>-1`) },
  {
    id: 'xdelex',
    ...ordered(`${ADD_TO_LOG}; XDELEX log IDS 1 <serial>-1`),
    inValkey: `${ADD_TO_LOG}; XDEL log <serial>-1`,
  },
  {
    id: 'xackdel',
    ...ordered(`${READ_LOG}; XACKDEL log group IDS 1 <serial>-1`),
    inValkey: `${READ_LOG}; XACK log group <serial>-1; XDEL log <serial>-1`,
  },
  ordered('XSETID log <serial>-1'),
  'XLEN stream',
  'XRANGE stream <id> + COUNT 10',
  'XREVRANGE stream <id> - COUNT 10',
  'XREAD COUNT 10 STREAMS stream <id>',
  {
    id: 'xreadgroup',
    call: `${ADD_TO_FEED}; XREADGROUP GROUP group me COUNT 1 NOACK STREAMS feed >`,
    reset: 'XGROUP SETID feed group $',
  },
  ...each('STREAM GROUPS', 'XINFO % pending'),
  'XINFO CONSUMERS pending group',
  'XGROUP CREATE stream new:<serial> $; XGROUP DESTROY stream new:<serial>',
  'XGROUP SETID feed group $',
  'XGROUP CREATECONSUMER pending group new:<serial>; XGROUP DELCONSUMER pending group new:<serial>',
  'XACK pending group <id>; XCLAIM pending group me 0 <id> FORCE JUSTID',
  'XPENDING pending group',
  { id: 'xpending-range', call: 'XPENDING pending group <id> + 10' },
  'XCLAIM pending group me 0 <id>',
  'XAUTOCLAIM pending group me 0 <id> COUNT 10',
];

const DELIVER_ALL = 'XGROUP CREATE stream doomed 0; XREADGROUP GROUP doomed me STREAMS stream >';

const GROWING: readonly Definition[] = [
  { id: 'get-text', call: 'GET text' },
  { id: 'set-text', call: 'SET text2 <text>' },
  'LCS prose prose2',
  'BITCOUNT text',
  'BITPOS zeros 1',
  'BITOP AND out text text2',
  { id: 'del-hash', call: 'DEL doomed', refill: 'COPY hash doomed' },
  'COPY hash out REPLACE',
  ...['text', 'list', 'zset', 'stream'].map((key) => ({ id: `copy-${key}`, call: `COPY ${key} out REPLACE` })),
  { call: 'KEYS *zz', needs: '<key>' },
  { id: 'scan-match', call: 'SCAN 0 MATCH *zz COUNT <size>', needs: '<key>' },
  'DUMP hash',
  { call: 'RESTORE out 0 <payload> REPLACE', needs: 'hash' },
  'SORT list ALPHA STORE out',
  'SORT_RO set ALPHA LIMIT 0 10',
  ...each('HGETALL HKEYS HVALS', '% hash'),
  'SMEMBERS set',
  ...each('SINTER SUNION SDIFF', '% set set2'),
  ...each('SINTERSTORE SUNIONSTORE SDIFFSTORE', '% out set set2'),
  'SINTERCARD 2 set set2',
  'LINDEX list <index>',
  'LSET queue <index> <member>',
  { id: 'lrange-all', call: 'LRANGE list 0 -1' },
  'LINSERT list BEFORE <member> new:<serial>; LREM list 1 new:<serial>',
  ordered('LREM list 1 <member>; RPUSH list <member>'),
  'LPOS list <member>',
  { id: 'zrange-all', call: 'ZRANGE zset 0 -1 WITHSCORES' },
  'ZRANGESTORE out zset 0 -1',
  ...each('ZUNION ZINTER ZDIFF ZINTERCARD', '% 2 zset zset2'),
  ...each('ZUNIONSTORE ZINTERSTORE ZDIFFSTORE', '% out 2 zset zset2'),
  { id: 'xrange-all', call: 'XRANGE stream - +' },
  { call: 'XGROUP DESTROY stream doomed', refill: DELIVER_ALL },
  {
    call: 'XGROUP DELCONSUMER stream doomed me',
    refill: `XGROUP DESTROY stream doomed; ${DELIVER_ALL}`,
    cleanUp: 'XGROUP DESTROY stream doomed',
  },
  ...['FLUSHDB', 'FLUSHALL'].map((call): Operation => ({ call, refill: 'SET <member> <value>', isFlush: true })),
];

/** The name of a command in the ids of rows, such as `get` or `xinfo-stream`. */
export function nameOf(command: string): string {
  const [name = '', subcommand] = command.toLowerCase().split(' ');
  return CALLS.get(name)?.shown?.subcommands === undefined ? name : `${name}-${subcommand}`;
}

function rowOf(definition: Definition, isFlat: boolean): CommandRow {
  const operation = typeof definition === 'string' ? { call: definition } : definition;
  return { id: nameOf(operation.call.split('; ')[0] ?? ''), isFlat, ...operation };
}

export const COMMAND_ROWS: readonly CommandRow[] = [
  ...FLAT.map((definition) => rowOf(definition, true)),
  ...GROWING.map((definition) => rowOf(definition, false)),
];
