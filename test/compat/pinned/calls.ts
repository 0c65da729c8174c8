/** The calls of the recorded scenarios, one per line or between semicolons. A new command adds its calls here. */
import type { Words } from '../../fixtures/call-commands.js';

/** `LONG` stands for an element that is too long to be stored inline, or in a packed collection. */
export function callsOf(text: string): readonly Words[] {
  const lines = text.split(/[;\n]/).filter((line) => line.trim() !== '');
  return lines.map((line) =>
    line
      .trim()
      .split(' ')
      .map((word) => word.replace('LONG', 'long'.repeat(1100))),
  );
}

export const STRING_CALLS = callsOf(`
  SET a 1; SET b text EX 100; SET b other KEEPTTL GET; SETEX c 100 1; PSETEX d 20 1; SETNX e 1; GETSET e 2; GETDEL e
  GETEX a PX 5000; GETEX a PERSIST; MSET f ohmytext g mynewtext; MSETNX h 1 i 2; APPEND f LONG; SETRANGE g 100 end
  INCR a; DECR a; INCRBY a 10; DECRBY a 3; INCRBYFLOAT a 0.1; INCRBYFLOAT a 1e300; SETBIT j 1000 1; BITOP XOR k f g j
  BITFIELD j SET u8 0 200 INCRBY i5 9 100; GET f; MGET a b none; STRLEN f; GETRANGE f 2 900; SUBSTR f 0 3; LCS f g IDX
  GETBIT j 1000; BITCOUNT k; BITPOS j 1 3; BITFIELD_RO j GET u8 0; EXISTS a none; TOUCH a; TYPE a; OBJECT REFCOUNT a
  KEYS *; SCAN 0 COUNT 2; SCAN 0 MATCH f* TYPE string; RANDOMKEY; DBSIZE; EXPIRE a 100; PEXPIRE f 100000 NX
  EXPIREAT g 1900000000; PEXPIREAT h 1900000000000; TTL a; PTTL a; EXPIRETIME g; PEXPIRETIME h; PERSIST a; DUMP f
  RENAME a l; RENAMENX l m; COPY f n; SORT_RO none; SORT none STORE n; DEL b none; UNLINK c; FLUSHDB; SET a 1; FLUSHALL
`);

/** The calls for each type. They find the keys `a` and `b`, with elements that are named `m0`, `m1` and so on. */
export const COLLECTION_CALLS = {
  hash: callsOf(`
    HGET a m1; HMGET a m1 none; HEXISTS a m2; HSTRLEN a m2; HLEN a; HGETALL a; HKEYS a; HVALS a; HRANDFIELD a 3 WITHVALUES
    HRANDFIELD a -5; HSCAN a 0 MATCH m1* COUNT 20; HSET a m1 new f 1; HMSET a g 2 h 3; HSETNX a i 4; HSETNX a i 5
    HDEL a m2 m3 none; HINCRBY a f 5; HINCRBYFLOAT a g 0.25; HINCRBY a m1 1; HSET b LONG 1 f LONG; HGET b LONG; HDEL b LONG
  `),
  set: callsOf(`
    SCARD a; SISMEMBER a m1; SMISMEMBER a m1 none; SMEMBERS a; SRANDMEMBER a 3; SRANDMEMBER a -4; SSCAN a 0 COUNT 20
    SINTER a b; SINTERCARD 2 a b LIMIT 3; SUNION a b; SDIFF a b; SADD a new m1; SREM a m2 none; SMOVE a b m3; SPOP a; SPOP a 3
    SINTERSTORE c a b; SUNIONSTORE c a b; SDIFFSTORE c a b; SORT a ALPHA LIMIT 1 5 STORE d; SADD b LONG; SREM b LONG
    SADD numbers 3 -1 70000 2; SMEMBERS numbers; SPOP numbers; SADD numbers text; SPOP c 100000
  `),
  list: callsOf(`
    LLEN a; LINDEX a -3; LRANGE a 0 -1; LPOS a m5 RANK -1 COUNT 0; LPUSH a x y; LPUSHX a z; RPUSH a x y; RPUSHX a z; LPOP a
    RPOP a 2; LMPOP 2 none a LEFT COUNT 2; LMOVE a b LEFT RIGHT; RPOPLPUSH a a; LSET a 4 set; LINSERT a BEFORE m7 x
    LREM a -2 x; BLPOP none a 0; BRPOP a 0; BLMOVE b a RIGHT LEFT 0; BRPOPLPUSH b a 0; BLMPOP 0 1 b RIGHT COUNT 2
    MSET w_m5 2 w_m6 1; SORT_RO a BY w_* GET # GET w_*; SORT a ALPHA DESC STORE c; LTRIM a 2 -3; RPUSH b LONG; LSET b 1 LONG
    LPOP b 100000
  `),
  zset: callsOf(`
    ZCARD a; ZSCORE a m1; ZMSCORE a m1 none; ZRANK a m5; ZREVRANK a m5; ZRANDMEMBER a 3 WITHSCORES; ZSCAN a 0 COUNT 20
    ZRANGE a 0 -1 WITHSCORES; ZREVRANGE a 1 5; ZRANGEBYSCORE a (1 5 LIMIT 1 9; ZREVRANGEBYSCORE a inf 2; ZCOUNT a 1 3
    ZUNION 2 a b WITHSCORES; ZINTER 2 a b; ZDIFF 2 a b; ZINTERCARD 2 a b; ZADD a 0.5 new -inf m1; ZADD a GT CH 100 m2 0 m3
    ZADD a INCR 1e-3 m4; ZINCRBY a 2.5 m5; ZREM a m6 none; ZPOPMIN a; ZPOPMAX a 2; ZMPOP 2 none a MIN COUNT 2; BZPOPMIN a 0
    BZPOPMAX a 0; BZMPOP 0 1 b MAX COUNT 2; ZRANGESTORE c a 1 -2; ZUNIONSTORE c 2 a b WEIGHTS 2 0.1
    ZINTERSTORE c 2 a b AGGREGATE MAX; ZDIFFSTORE c 2 a b; ZUNIONSTORE lex 1 b WEIGHTS 0; ZRANGEBYLEX lex [m1 (m5
    ZREVRANGEBYLEX lex + -; ZLEXCOUNT lex [m2 +; ZREMRANGEBYLEX lex [m1 (m4; ZREMRANGEBYRANK a 1 3; ZREMRANGEBYSCORE b 2 4
    SORT a ALPHA STORE d; ZADD b 1 LONG; ZREM b LONG
  `),
  stream: callsOf(`
    XLEN a; XRANGE a - +; XREVRANGE a + 3 COUNT 4; XREAD COUNT 3 STREAMS a b 2 0; XADD a * f 1; XADD a MAXLEN ~ 300 * f 1 g 2
    XGROUP CREATE a g 0; XGROUP CREATE c g $ MKSTREAM; XGROUP CREATECONSUMER a g idle; XREADGROUP GROUP g one COUNT 5 STREAMS a >
    XREADGROUP GROUP g two STREAMS a >; XREADGROUP GROUP g one STREAMS a 0; XPENDING a g; XPENDING a g - + 10 two
    XACK a g 1-1 500-1 599-1; XCLAIM a g idle 0 2-1 598-1 RETRYCOUNT 4; XDEL a 3-1 597-1; XAUTOCLAIM a g one 0 0 COUNT 7
    XINFO STREAM a FULL; XINFO GROUPS a; XINFO CONSUMERS a g; XGROUP SETID a g 4-1 ENTRIESREAD 4; XGROUP DELCONSUMER a g two
    XTRIM b MINID 4; XTRIM b MAXLEN ~ 100 LIMIT 200; XTRIM b MAXLEN 5; XSETID b 9000-0; XADD b 9000-* f LONG; XGROUP DESTROY c g
  `),
} as const;

/** Calls on the hash `a`, from feature level 3 on. Each entry passes 7 ms, so fields expire between them. */
export const FIELD_EXPIRY_CALLS = callsOf(`
  HEXPIRE a 100 FIELDS 2 m1 none; HPEXPIRE a 20 NX FIELDS 3 m1 m2 m3; HEXPIREAT a 1900000000 GT FIELDS 2 m1 m4
  HPEXPIREAT a 1 FIELDS 1 m5; HTTL a FIELDS 3 m1 m2 m4; HPTTL a FIELDS 1 m1; HEXPIRETIME a FIELDS 1 m1; HPEXPIRETIME a FIELDS 1 m1
  HLEN a; HGETALL a; HRANDFIELD a -5; HSCAN a 0 COUNT 20 NOVALUES; HINCRBY a m1 1; COPY a c; HSET a m2 new; HPERSIST a FIELDS 2 m1 m4
  HGETEX a PX 10 FIELDS 2 m6 m7; HGETEX a PERSIST FIELDS 1 m6; HSETEX a FNX EX 100 FIELDS 2 LONG 1 f LONG; HDEL a LONG
  HSETEX a FXX KEEPTTL FIELDS 1 f 2; HGETDEL a FIELDS 2 m8 none; OBJECT ENCODING a; HSETEX d PX 5 FIELDS 1 f 1; RPUSH d x
  HSETEX e PX 5 FIELDS 1 f 1; EXISTS e; ZADD z 1 m; ZSCAN z 0 NOSCORES; HPEXPIRE a 5 FIELDS 3 m9 m10 m11
`);

export const GEO_CALLS = callsOf(`
  GEOADD a 13.361389 38.115556 m1 15.087269 37.502669 m2 -74.0059 40.7128 m3 180 85.05112878 m4; GEOADD a XX CH 13.5 38 m1
  GEOPOS a m1 none; GEOHASH a m2; GEODIST a m1 m3 MI; GEORADIUS a 15 37 200 KM STOREDIST b; GEORADIUSBYMEMBER a m1 1e5 KM STORE b
  GEORADIUS_RO a 15 37 200 KM WITHDIST; GEORADIUSBYMEMBER_RO a m1 1 M; GEOSEARCH a FROMMEMBER m2 BYBOX 400 400 KM DESC WITHHASH
  GEOSEARCHSTORE b a FROMLONLAT 0 0 BYRADIUS 9000 KM COUNT 2 STOREDIST; GEOSEARCHSTORE b a BYPOLYGON 3 10 30 20 30 14 45 STOREDIST
`);

/** The commands and options that Redis and Valkey have added to strings, sorted sets and streams since 7.0. */
export const LATER_CALLS = callsOf(`
  SET a 1; SET a 2 IFEQ 0; SET a 2 IFEQ 1 EX 100; SET a 3 IFNE 2 GET; SET b 1 IFNE 1; DELIFEQ a 1; DELIFEQ a 2; DELEX b IFNE 1
  DELEX b IFEQ 1; ZADD z 0.1 m; ZRANK z m WITHSCORE; DELEX z; XADD s 1-1 f 1; XREAD STREAMS s +
  MSETEX 2 a 1 b 2 EX 100; MSETEX 2 b 3 c 4 NX; MSETEX 2 a 5 b 6 XX KEEPTTL; MSETEX 1 a 7 PXAT 1
`);

/** Removals from a stream of several segments with two consumer groups. */
export const STREAM_REFERENCE_CALLS = callsOf(`
  XADD s 1 f v; XADD s 2 f v; XADD s 3 f v; XADD s 4 f LONG; XADD s 5 f v; XADD s 6 f v; XADD s KEEPREF 7 f v
  XGROUP CREATE s g 0; XGROUP CREATE s h 2; XREADGROUP GROUP g c STREAMS s >; XREADGROUP GROUP h c COUNT 4 STREAMS s >
  XACKDEL s g ACKED IDS 4 2 4 4 9; XACK s h 4; XTRIM s MAXLEN 0 ACKED; XDELEX s ACKED IDS 2 1 2; XDELEX s IDS 1 1
  XDELEX s DELREF IDS 1 1; XACKDEL s h DELREF IDS 1 5; XADD s DELREF MINID ~ 7 8 f v; XINFO STREAM s FULL
`);

/** Calls that take a collection of any type in the key `a`. */
export const WHOLE_KEY_CALLS = callsOf(`
  TYPE a; OBJECT ENCODING a; GET a; COPY a copy; RENAME copy b; PEXPIRE b 10; SCAN 0; DBSIZE; COPY a copy; SET copy text
`);

export const HYPERLOGLOG_CALLS = callsOf(`
  PFADD a x y z; PFADD b z LONG; PFCOUNT a; PFCOUNT a b; PFMERGE c a b; PFDEBUG DECODE c; PFDEBUG TODENSE c; PFADD c w
  PFMERGE a c; PFCOUNT a; PFDEBUG GETREG b
`);
