/** Draws single commands: a data command from its declared arguments, any other from a list of calls. */
import { COMMANDS } from '../../../src/api/resp/commands/registry.js';
import type { Prng } from '../../../src/base/prng.js';
import type { Description } from '../../../src/commands/facts.js';
import type { Argument } from '../../../src/commands/syntax.js';
import { CALLS } from '../../../src/commands/table.js';
import { pick, type Words } from '../../fixtures/call-commands.js';

/** With two or more partitions, these tags are in different ones. */
export const TAGS = ['a', 'b'] as const;
const KEY_GROUPS = ['string', 'bitmap', 'hash', 'set', 'list', 'sorted-set', 'geo', 'stream', 'hyperloglog'];
export const KEYS = TAGS.flatMap((tag) =>
  [...KEY_GROUPS, 'lexical'].flatMap((group) => [`{${tag}}${group}1`, `{${tag}}${group}2`]),
);
/** The target of MOVE and COPY. */
export const OTHER_DATABASE = '1';

const NAMES = ['a', 'b', 'c', 'd', '1', '7'];
const VALUES = [...NAMES, '', '2.5', 'some text', '\xff\x00', 'v'.repeat(200)];
/** DUMP of the string 12, and of a hash, by Redis 7.0. */
const PAYLOADS = [
  '\x00\xc0\x0c\n\x00<*\xf8Q\\\x04\xbc\xd5',
  '\x10\x12\x12\x00\x00\x00\x04\x00\x81a\x02\x01\x01\x81b\x02\x81x\x02\xff\n\x00x\x07Lk\xd9\xd7\x05\x1f',
];
/** The distance between two drawn expiries, far above the difference between the clocks of two servers. */
export const EXPIRY_STEP_S = 10_000;
const YEAR_2100_S = 4_102_444_800;

/** The calls of the commands that have no declared arguments to draw from, or that must not change the server. */
const LISTED: Readonly<Record<string, string>> = {
  ping: '|x',
  echo: 'x',
  time: '',
  lolwut: '',
  info: '|keyspace',
  role: '',
  wait: '0 0',
  waitaof: '0 0 0',
  unwatch: '',
  publish: 'news x|news y|north z|none x',
  spublish: '{a}shard x|{b}shard y',
  pubsub: 'CHANNELS|NUMPAT|NUMSUB news none|SHARDCHANNELS|SHARDNUMSUB {a}shard',
  client: 'ID|GETNAME|INFO|GETREDIR|TRACKINGINFO|LIST|UNPAUSE|UNBLOCK 1',
  cluster: 'INFO|KEYSLOT a',
  asking: '',
  config: 'GET maxmemory-policy|RESETSTAT',
  script: 'LOAD return(1)|EXISTS 0000000000000000000000000000000000000000|KILL',
  function: 'LIST LIBRARYNAME none|DELETE none|KILL',
  slowlog: 'LEN|RESET',
  latency: 'LATEST|RESET',
  hotkeys: 'STOP',
  debug: 'SLEEP 0',
  memory: 'USAGE {a}hash1|USAGE {b}string1 SAMPLES 0|DOCTOR',
  command: 'COUNT|GETKEYS MSET a 1 b 2',
  acl: 'WHOAMI|USERS',
  auth: 'nobody secret',
  pfdebug: 'ENCODING {a}hyperloglog1',
  pfselftest: 'x',
  move: `{a}string1 ${OTHER_DATABASE}|{b}hash1 ${OTHER_DATABASE}|{a}list1 ${OTHER_DATABASE}`,
  // A count above the size makes the result certain.
  spop: '{a}set1 100|{b}set2 100|{a}set2 0',
  // These change their connection, which then closes.
  select: `${OTHER_DATABASE}|x`,
  hello: '2|3|4',
  reset: '',
  quit: '',
  readonly: '',
  readwrite: '',
  monitor: '',
  discard: '',
  subscribe: 'other',
  psubscribe: 'other*',
  ssubscribe: 'other',
  unsubscribe: '|other',
  punsubscribe: '|other*',
  sunsubscribe: '|other',
};

/** The commands that sessions.ts sends around others. */
const WRAPPERS = 'multi exec watch eval evalsha eval_ro evalsha_ro fcall fcall_ro'.split(' ');
export const DRAWN = COMMANDS.all.map(({ name }) => name).filter((name) => !WRAPPERS.includes(name));

/** The arguments that state the length of the list after them, which has `width` words per element. */
const LENGTHS: ReadonlySet<string> = new Set(['numkeys', 'numfields', 'numids', 'num-vertices']);

export class CommandDraw {
  /** The tag of most keys. */
  tag: string = TAGS[0];
  readonly #prng: Prng;
  #name = '';
  #group = '';
  #expiries = 0;
  #entries = 0;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  #one<T>(...choices: readonly T[]): T {
    return pick(this.#prng, choices);
  }

  #isRare(oneIn: number): boolean {
    return this.#prng.between(1, oneIn) === 1;
  }

  #integer(min: number, max: number): string {
    return this.#isRare(40) ? this.#one('x', '-1', '1.5') : String(this.#prng.between(min, max));
  }

  command(name: string): Words {
    const listed = LISTED[name];
    if (listed !== undefined)
      return [
        name,
        ...this.#one(...listed.split('|'))
          .split(' ')
          .filter(Boolean),
      ];
    const spec = CALLS.get(name);
    if (spec === undefined) throw new Error(`No calls of ${name} are listed`);
    const subcommand: Description | undefined = spec.shown?.subcommands && this.#one(...spec.shown.subcommands);
    this.#name = name;
    this.#group = KEY_GROUPS.includes(spec.group) ? spec.group : this.#one(...KEY_GROUPS);
    if (name.startsWith('sort')) this.#group = this.#one('list', 'sorted-set');
    if (name === 'restore') this.#group = this.#one('string', 'hash');
    const words = (subcommand ?? spec).name.split('|');
    const args = this.#sequence((subcommand ?? spec).arguments ?? []);
    // A lexicographic range is defined only among equal scores, so it has keys of its own.
    const lexical = `{${this.tag}}lexical1`;
    if (name === 'zadd' && this.#isRare(5)) return [name, lexical, '0', this.#one(...NAMES), '0', this.#one(...NAMES)];
    if ((name.includes('lex') && name.startsWith('z')) || args.includes('BYLEX'))
      return [name, ...args.map((word) => (KEYS.includes(word) ? lexical : word))];
    // Neither the clock nor the size of a page may decide a reply.
    if (name === 'xadd') return [name, ...args.map((word) => (word === '*' ? `${++this.#entries}-*` : word))];
    return [...words, ...args, ...(name.endsWith('scan') && !args.includes('COUNT') ? ['COUNT', '1000'] : [])];
  }

  /** The lists of one command are equally long, as keys and their weights or ids must be. */
  #sequence(parts: readonly Argument[], length = this.#prng.between(1, 3)): Words {
    return parts.flatMap((part) => {
      const { arguments: inner = [], flags = [], name, token, type } = part;
      if (flags.includes('optional') && !this.#isRare(3)) return [];
      const once = (): Words => {
        if (type === 'pure-token') return [];
        if (type === 'oneof' || type === 'block')
          return this.#sequence(type === 'oneof' ? [this.#one(...inner)] : inner, length);
        return [LENGTHS.has(name) ? String(length) : this.#word(part)];
      };
      const words = Array.from({ length: flags.includes('multiple') ? length : 1 }, once);
      if (token === undefined) return words.flat();
      return flags.includes('multiple_token') ? words.flatMap((each) => [token, ...each]) : [token, ...words.flat()];
    });
  }

  /** The bytes of a HyperLogLog differ, so no other type's command gets one. */
  #key(): string {
    const isForeign = this.#group !== 'hyperloglog' && this.#isRare(25);
    const group = isForeign ? this.#one('string', 'hash', 'set', 'list') : this.#group;
    return `{${this.#isRare(12) ? this.#one(...TAGS) : this.tag}}${group}${this.#one(1, 1, 2)}`;
  }

  /** Each expiry is new, so that the conditions GT and LT do not depend on the clocks. */
  #expiry(isAbsolute: boolean, isMs: boolean): string {
    if (this.#isRare(12)) return isAbsolute ? '1' : '0';
    const seconds = (1 + ((++this.#expiries * 389) % 10_007)) * EXPIRY_STEP_S + (isAbsolute ? YEAR_2100_S : 0);
    return String(isMs ? 1000 * seconds : seconds);
  }

  #word(argument: Argument): string {
    const { name, token = '', type } = argument;
    if (type === 'key') return this.#key();
    if (type === 'unix-time') return this.#expiry(true, name.endsWith('milliseconds'));
    if (name === 'timeout' || name === 'cursor' || token === 'BLOCK') return '0';
    if (name === 'seconds' || name === 'milliseconds') return this.#expiry(false, name === 'milliseconds');
    if (token === 'COUNT' && this.#name.endsWith('scan')) return '1000';
    return (this.#group === 'stream' ? this.#ofStream(argument) : undefined) ?? this.#ofOthers(argument);
  }

  #ofStream({ name, token }: Argument): string | undefined {
    const id = (): string => `${Math.max(1, this.#entries - this.#prng.between(0, 6))}-1`;
    if (name === 'id' && this.#name === 'xadd') return `${++this.#entries}-${this.#one('1', '1', '*')}`;
    if (name === 'id' && this.#name === 'xreadgroup') return this.#one('>', '>', '0');
    if (name === 'id' && this.#name === 'xread') return this.#one('$', '0', id());
    if (name === 'id' && this.#name === 'xgroup') return this.#one('0', id());
    if (name === 'id' || name.endsWith('-id') || name === 'lastid') return id();
    if (name === 'start') return this.#one('-', '-', id());
    if (name === 'end') return this.#one('+', '+', id());
    if (name === 'min-idle-time' || token === 'IDLE') return '0';
    if (name === 'group') return this.#one('g', 'g', 'g', 'h');
    if (name === 'consumer') return this.#one('ann', 'bob');
    return name === 'threshold' ? this.#integer(1, 9) : undefined;
  }

  #ofOthers({ name, token, type }: Argument): string {
    const lexical = (): string => this.#one('-', '+', '[b', '(c');
    if (type === 'pattern' && this.#name.startsWith('sort'))
      return token === 'BY' ? `{${this.tag}}weight*` : this.#one('#', `{${this.tag}}string*`, '{b}hash*->a');
    if (type === 'pattern') return this.#one('*', '*', '{a}*', '*1', '[a-c]');
    if (name === 'longitude' || name === 'latitude') return this.#one('13.25', '13.5', '14.125');
    if (this.#group === 'geo' && type === 'double') return this.#one('30', '500', '90000');
    if (type === 'double')
      return this.#one('1', '2', '2.5', '-3', '7', ...(name.startsWith('m') ? ['-inf', '+inf', '(2'] : []));
    if (token === 'DB') return OTHER_DATABASE;
    if (token === 'TYPE') return this.#one('string', 'hash', 'zset');
    if (name === 'ttl') return this.#one('0', this.#expiry(false, true));
    if (name === 'bit' || (name === 'value' && this.#name === 'setbit')) return this.#integer(0, 1);
    if (['start', 'end', 'stop', 'index'].includes(name)) return this.#integer(-4, 4);
    if (type === 'integer') return this.#integer(name === 'offset' ? 0 : 1, 4);
    if (name === 'min' || name === 'max') return this.#name === 'zrangestore' ? this.#integer(-4, 4) : lexical();
    if (name === 'encoding') return this.#one('u8', 'i5');
    if (name === 'serialized-value') return this.#one(...PAYLOADS, 'x');
    return this.#one(...(name.endsWith('value') ? VALUES : NAMES));
  }
}
