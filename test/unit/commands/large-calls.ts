/** Large keys of every type, and for each command the calls that make it work hardest on them. */
import { Buffer } from 'node:buffer';
import type { Revision } from '../../../src/base/brand.js';
import { createPrng } from '../../../src/base/prng.js';
import { Budget, UNLIMITED } from '../../../src/commands/budget.js';
import { isError } from '../../../src/commands/replies.js';
import { callNamed, runCall } from '../../../src/commands/table.js';
import { StagedTransaction } from '../../../src/commands/transaction.js';
import type { Reply } from '../../../src/commands/types.js';
import { KvState } from '../../../src/kv/state.js';
import type { CallRequest, Calls } from '../../../src/kv/types.js';
import { SUPPORTED_LEVEL } from '../../../src/state-machine/supported-level.js';
import { MapBase } from '../kv/support.js';

export const VALUE_BYTES = 8 * 1024 * 1024;
const LAST_BIT = 8 * VALUE_BYTES - 1;
/** The longest strings that LCS accepts. */
const LCS_BYTES = 4090;
const FILLED_AT_ONCE = 20_000;

/** Calls by their first word. `<name>` stands for the arguments that `LargeKeys` generates under that name. */
export const LARGE_CALLS: readonly string[] = `
  get big; mget <keys>; strlen big; getrange big 0 -1; substr big 1 -2; lcs text text2 idx; lcs text text2
  set big <big> get; setex new 100 <big>; psetex new 100 <big>; setnx new <big>; getset big <big>; getdel big
  getex big ex 100; mset <keysAndValues>; msetnx <newPairs>; append half <half>; setrange big 1 <half>
  set big <big> ifeq <big>; delifeq big <big>; delex big ifne <big>; msetex <halfCount> <newPairs> nx ex 100
  incr big!; decr big!; incrby big 1!; decrby big 1!; incrbyfloat digits 1!; incrbyfloat new <digits>!
  setbit big ${LAST_BIT} 1; getbit big ${LAST_BIT}; bitcount big; bitpos zeros 1; bitop xor new big zeros half
  bitop or new <keys>; bitfield big <fieldWrites>; bitfield_ro big <fieldReads>
  del <keys>; unlink <keys>; exists <keys>; touch <keys>; type hash; rename hash new; renamenx zset new
  copy big new; copy hash new; copy zset new; copy list new; copy stream new; object encoding zset
  keys *; keys *1*2*3*; scan 0 count 1000000; randomkey; dbsize; flushdb; flushall
  expire hash 100; pexpire big 100; expireat set 1; pexpireat list 1; persist big; ttl big; pttl big; expiretime big
  pexpiretime big
  hset new <newPairs>; hmset hash <pairs>; hset hash <big> <big>; hsetnx hash new <big>; hdel hash <members>
  hincrby hash new 1; hincrbyfloat hash new 1.5; hget hash <big>; hmget hash <members>; hexists hash new
  hstrlen hash new; hlen hash; hgetall hash; hkeys hash; hvals hash; hrandfield hash -<n> withvalues
  hrandfield hash <most>; hrandfield hash <n>; hrandfield hash <tenth>; hscan hash 0 count <n> match *1*
  hexpire hash 100 fields <n> <members>; hpexpire volatile 0 fields <n> <members>; hexpireat volatile 9999999999 gt fields <n> <members>
  hpexpireat hash 1 fields <n> <members>; hpersist volatile fields <n> <members>; httl volatile fields <n> <members>
  hpttl hash fields <n> <members>; hexpiretime new fields <n> <members>; hpexpiretime volatile fields <n> <members>
  hgetex volatile ex 100 fields <n> <members>; hgetdel volatile fields <n> <members>; hgetall volatile
  hsetex new fnx ex 100 fields <halfCount> <newPairs>; hrandfield volatile <most>; hscan volatile 0 count <n> novalues
  sadd new <members>; sadd set <big>; srem set <members>; smove set set2 m1; spop set <most>; spop set <n>; scard set
  sismember set <big>; smismember set <members>; smismember new <members>; smembers set; srandmember set -<n>
  srandmember set <most>; srandmember tiny -<n>; sscan set 0 count <n>; sinter set set2; sinter <keysAbsent>
  sintercard 2 set set2; sinterstore new set set2; sunion set set2; sunionstore new set set2; sdiff set set2
  sdiffstore new set set2
  pfadd new <members>; pfadd sketch <big>; pfcount <sketches>; pfmerge new <sketches>; pfdebug getreg sketch; pfselftest
  lpush new <members>; lpushx list <members>; rpush list <members>; rpushx list <big>; lpop list <most>
  rpop list <most>; lmpop 1 list left count <most>; lmove list same left right; rpoplpush list list; llen list
  lindex list <tenth>; lset list <tenth> <big>; lrange list 0 -1; ltrim list 1 1; linsert list before absent new
  lrem same 0 a; lrem same -<n> b; lpos same a count 0
  zadd new <scored>; zadd zset <scored>; zadd zset 1 <big>; zadd zset <digits> a!; zincrby zset 1 m1
  zrem zset <mostMembers>; zcard zset; zscore zset <big>; zmscore zset <members>; zmscore new <members>; zrank zset m1
  zrevrank zset m1; zpopmin zset <most>; zpopmax zset <most>; zmpop 1 zset min count <most>
  zrandmember zset -<n> withscores; zrandmember zset <most>; zscan zset 0 count <n>; zrange zset 0 -1 withscores
  zrangestore new zset 0 -1; zrevrange zset 0 -1; zrangebyscore zset -inf inf; zrevrangebyscore zset inf -inf
  zrangebylex zset - +; zrevrangebylex zset + -; zcount zset -inf inf; zlexcount zset - +; zremrangebyrank zset 1 -1
  zremrangebyscore zset 1 inf; zremrangebylex zset - +; zunion 2 zset set2 withscores; zunionstore new 2 zset set2
  zunion <n> <keysAbsent> weights <ones>; zinter 2 zset set; zinterstore new 2 zset set; zdiff 2 zset set2
  zdiffstore new 2 zset set2; zintercard 2 zset set
  geoadd new <placed>; geodist places m1 m2; geopos places <someMembers>; geohash places <members>
  georadius places 0 0 30000 km storedist new; georadiusbymember places m1 30000 km count 10 store new
  georadius_ro places 0 0 1000 km withdist withcoord withhash; georadiusbymember_ro places m1 30000 km desc
  geosearch places fromlonlat 0 0 bybox 30000 30000 km asc; geosearch place bypolygon <quarter> <vertices>
  geosearchstore new places frommember m1 byradius 30000 km
  xadd stream maxlen 1 * a b; xadd stream * <entryFields>; xtrim stream minid <n>; xdel stream <someIds>
  xdel stream <absentIds>; xsetid stream 9999999999999; xlen stream; xrange stream - + count <quarter>
  xrevrange stream + - count <quarter>; xread count <quarter> streams stream 0; xread streams <keysAbsent> <ones>
  xreadgroup group idle reader streams stream >; xreadgroup group busy reader streams stream 0
  xinfo stream stream full count <tenth>; xgroup destroy stream busy; xgroup delconsumer stream busy reader
  xdelex stream acked ids <n> <ids>; xdelex stream delref ids <n> <ids>; xackdel stream busy acked ids <n> <ids>
  xtrim stream maxlen 0 acked; xtrim stream maxlen 0 delref
  xack stream busy <ids>; xpending stream busy - + <quarter>; xpending stream busy idle 999999 - + 1 reader
  xclaim stream busy other 0 <ids> justid; xautoclaim stream busy other 0 0 count <n> justid
  blpop <keysAbsent> 0; brpop list 0; blmove list same left left 0; brpoplpush list same 0
  blmpop 0 1 list right count <most>; bzpopmin <keysAbsent> 0; bzpopmax zset 0; bzmpop 0 1 zset max count <most>
  dump big; dump hash; dump set; dump zset; dump list; dump stream; restore new 0 <dump:big>; restore new 0 <dump:hash>
  restore new 0 <dump:set>; restore new 0 <dump:zset>; restore new 0 <dump:list>; restore new 0 <dump:stream>
  sort list alpha store new; sort set by key:* get # get key:* alpha limit 0 <quarter>; sort same by nosort store new
  sort_ro list alpha limit 0 10; sort_ro zset by nosort; sort_ro tiny alpha <gets>
`
  .split(/[;\n]/)
  .map((line) => line.trim())
  .filter((line) => line !== '');

/** True for a call that is marked with `!`, because its large input is invalid. */
export function isRefused(line: string): boolean {
  return line.endsWith('!');
}

export function callsOf(list: readonly CallRequest[]): Calls {
  return { list, keyBytes: 1024, valueBytes: VALUE_BYTES, level: SUPPORTED_LEVEL };
}

type Word = string | Uint8Array;

function positionOf(n: number): string[] {
  return [String((n % 1000) / 10 - 50), String((n % 997) / 10 - 50)];
}

/** A state in memory whose collections have `length` elements each, in an order that `seed` decides. */
export class LargeKeys {
  readonly state = new KvState(new MapBase(), { revision: 0 as Revision, size: 0, timeMs: 1_800_000_000_000 });
  readonly #length: number;
  /** The numbers below `#length`, shuffled. */
  readonly #order: number[];
  readonly #filled = new Set<string>();

  constructor(length: number, seed: number) {
    const random = createPrng(seed);
    this.#length = length;
    this.#order = [];
    for (let next = 0; next < length; next++) {
      const at = random.between(0, next);
      this.#order.push(this.#order[at] ?? next);
      this.#order[at] = next;
    }
  }

  /** Builds the call of a line, and creates the keys that it names. */
  callOf(line: string): CallRequest {
    const [name = '', ...words] = line.replace(/!$/, '').split(' ');
    for (const word of words) this.#fill(word.replace(/^<dump:(.*)>$/, '$1'));
    if (['keys', 'scan', 'randomkey', 'flushdb', 'flushall'].includes(name)) this.#fill('<keys>');
    return { name, args: words.flatMap((word) => this.#expand(word)).map(bytesOf) };
  }

  #run(name: string, ...words: readonly (Word | readonly Word[])[]): Reply {
    const budget = new Budget(UNLIMITED);
    const tx = new StagedTransaction(this.state, { level: SUPPORTED_LEVEL, valueBytes: VALUE_BYTES, budget });
    this.state.begin(this.state.timeMs);
    const reply = runCall(tx, callNamed(name), words.flat().map(bytesOf));
    if (isError(reply)) throw new Error(`${name}: ${reply.error}`);
    if (tx.hasChanges) this.state.commit(tx);
    this.state.end();
    return reply;
  }

  #addAll(name: string, key: readonly string[], wordsOf: (n: number) => string | readonly string[]): void {
    for (let from = 0; from < this.#length; from += FILLED_AT_ONCE) {
      this.#run(name, key, this.#order.slice(from, from + FILLED_AT_ONCE).flatMap(wordsOf));
    }
  }

  #fill(word: string): void {
    const key = ['<keysAndValues>', 'key:*'].includes(word) ? '<keys>' : word === '<sketches>' ? 'sketch' : word;
    if (this.#filled.has(key)) return;
    this.#filled.add(key);
    if (key === '<keys>') this.#addAll('mset', [], (n) => [`key:m${n}`, String(n)]);
    else if (key === 'hash') this.#addAll('hset', [key], (n) => [`m${n}`, `value ${n}`]);
    else if (key === 'volatile') this.#fillVolatile();
    else if (key === 'set') this.#addAll('sadd', [key], (n) => `m${n}`);
    else if (key === 'set2') this.#addAll('sadd', [key], (n) => `m${2 * n}`);
    else if (key === 'zset') this.#addAll('zadd', [key], (n) => [String(n / 7), `m${n}`]);
    else if (key === 'places') this.#addAll('geoadd', [key], (n) => [...positionOf(n), `m${n}`]);
    else if (key === 'place') this.#run('geoadd', key, '1', '1', 'a', '2', '2', 'b');
    else if (key === 'list') this.#addAll('rpush', [key], (n) => `m${n}`);
    else if (key === 'same') this.#addAll('rpush', [key], (n) => (n % 2 === 0 ? 'a' : 'b'));
    else if (key === 'sketch') this.#addAll('pfadd', [key], String);
    else if (key === 'tiny') this.#run('sadd', key, 'a');
    else if (key === 'stream') this.#fillStream();
    else if (['big', 'half', 'zeros', 'digits', 'text', 'text2'].includes(key)) {
      this.#run('set', key, this.#expand(`<${key}>`));
    }
  }

  /** A hash whose fields expire at several times in the future, but for one. */
  #fillVolatile(): void {
    for (let from = 0; from < this.#length; from += FILLED_AT_ONCE) {
      const pairs = this.#order.slice(from, from + FILLED_AT_ONCE).flatMap((n) => [`m${n}`, `value ${n}`]);
      this.#run('hsetex', 'volatile', 'px', String(1000 + from), 'fields', String(pairs.length / 2), pairs);
    }
    this.#run('hset', 'volatile', 'persistent', 'value');
  }

  /** The group `idle` has read nothing, and `busy` has every entry pending. */
  #fillStream(): void {
    const tx = new StagedTransaction(this.state, { valueBytes: VALUE_BYTES, budget: new Budget(UNLIMITED) });
    for (let n = 1; n <= this.#length; n++) runCall(tx, callNamed('xadd'), ['stream', `${n}`, 'a', 'b'].map(bytesOf));
    this.state.commit(tx);
    for (const group of ['idle', 'busy']) this.#run('xgroup', 'create', 'stream', group, '0');
    for (let read = 0; read < this.#length; read += FILLED_AT_ONCE) {
      this.#run('xreadgroup', `group busy reader count ${FILLED_AT_ONCE} streams stream >`.split(' '));
    }
  }

  #expand(word: string): readonly Word[] {
    const [, sign = '', name] = /^(-?)<(.*)>$/.exec(word) ?? [];
    if (name === undefined) return [word];
    if (name.startsWith('dump:')) return [this.#run('dump', name.slice('dump:'.length)) as Uint8Array];
    const length = this.#length;
    const count = {
      n: length,
      most: length - 1,
      halfCount: length >> 1,
      quarter: length >> 2,
      tenth: Math.floor(length / 10),
    }[name];
    return count === undefined ? this.#generate(name) : [`${sign}${count}`];
  }

  #generate(name: string): readonly Word[] {
    const order = this.#order;
    const first = (share: number): number[] => order.slice(0, Math.floor(share * order.length));
    const text = (step: number): string =>
      Array.from({ length: LCS_BYTES }, (_, at) => (order[(step * at) % order.length] as number) % 4).join('');
    const generators: Readonly<Record<string, () => readonly Word[]>> = {
      big: () => [Buffer.alloc(VALUE_BYTES, 'large value ')],
      half: () => [Buffer.alloc(VALUE_BYTES / 2, 'half')],
      zeros: () => [Buffer.alloc(VALUE_BYTES)],
      digits: () => [Buffer.alloc(VALUE_BYTES, '1')],
      text: () => [text(1)],
      text2: () => [text(3)],
      keys: () => order.map((n) => `key:m${n}`),
      keysAbsent: () => order.map((n) => `absent:${n}`),
      keysAndValues: () => first(1 / 2).flatMap((n) => [`key:m${n}`, 'new']),
      members: () => order.map((n) => `m${n}`),
      mostMembers: () => order.slice(1).map((n) => `m${n}`),
      pairs: () => first(1 / 2).flatMap((n) => [`m${n}`, 'new']),
      newPairs: () => first(1 / 2).flatMap((n) => [`new:${n}`, 'new']),
      scored: () => first(1 / 2).flatMap((n, at) => [String((n * at) % 1000), `m${n}`]),
      placed: () => first(1 / 3).flatMap((n) => [...positionOf(n), `m${n}`]),
      vertices: () => order.slice(0, order.length >> 2).flatMap(positionOf),
      someMembers: () => first(1 / 10).map((n) => `m${n}`),
      ones: () => order.map(() => '1'),
      ids: () => order.map((n) => `${n + 1}-0`),
      someIds: () => first(1 / 10).map((n) => `${n + 1}-0`),
      absentIds: () => order.map((n) => `${n + 1}-1`),
      entryFields: () => order.slice(0, 100_000).flatMap((n) => [`m${n}`, 'value']),
      fieldReads: () => first(1 / 3).flatMap((n) => ['get', 'i64', String(n)]),
      fieldWrites: () => first(1 / 4).flatMap((n) => ['incrby', 'i64', `#${n}`, '1']),
      ranks: () => order.flatMap(() => ['rank', '1', 'count', '1', 'maxlen', '1']),
      gets: () => first(1 / 2).flatMap((n) => ['get', `*:${n}`]),
      sketches: () => first(1 / 500).map(() => 'sketch'),
    };
    const generate = generators[name];
    if (generate === undefined) throw new Error(`no arguments are named ${name}`);
    return generate();
  }
}

function bytesOf(word: Word): Uint8Array {
  return typeof word === 'string' ? Buffer.from(word, 'latin1') : word;
}
