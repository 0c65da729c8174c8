/** Draws a session: the requests of several connections, in one order. */
import { createHash } from 'node:crypto';
import { createPrng, type Prng } from '../../../src/base/prng.js';
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { CALLS, keysOf } from '../../../src/commands/table.js';
import { pick, type Words } from '../../fixtures/call-commands.js';
import { CommandDraw, DRAWN, KEYS, OTHER_DATABASE, TAGS } from './commands.js';

/** The smallest part of a session that a server may refuse. */
export interface Request {
  readonly way: 'plain' | 'transaction' | 'script';
  /** The commands on the wire. The last one's reply is the request's. */
  readonly sent: readonly Words[];
  /** The commands that run. Unless the request is plain, its reply is the array of theirs. */
  readonly commands: readonly Words[];
}

/** A `waiter` may block, and then skips its steps. A `visitor` connects for one step. */
export type Connection = 'first' | 'second' | 'waiter1' | 'waiter2' | 'visitor';

/** A pipeline. The next step begins when this one is answered or blocked. */
export interface Step {
  readonly by: Connection;
  readonly requests: readonly Request[];
}

/** False for a command that a session must leave out. `isWatched`: another connection watches one of the command's keys. */
export type IsSent = (words: Words, isWatched?: boolean) => boolean;

/** Runs the commands in its arguments, each of which follows its number of words. */
const BODY = `local replies, at = {}, 1
while at <= #ARGV do
  local last = at + tonumber(ARGV[at])
  replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, last))
  at = last + 1
end
return replies`;
const SHA = createHash('sha1').update(BODY).digest('hex');
const LIBRARY = `#!lua name=shapes
local function run(KEYS, ARGV) ${BODY} end
redis.register_function('run', run)
redis.register_function{function_name = 'run_ro', callback = run, flags = {'no-writes'}}`;
export const LOAD_SCRIPTS: readonly Words[] = [
  ['SCRIPT', 'LOAD', BODY],
  ['FUNCTION', 'LOAD', 'REPLACE', LIBRARY],
];
const RUNNERS = { eval: BODY, evalsha: SHA, fcall: 'run', eval_ro: BODY, evalsha_ro: SHA, fcall_ro: 'run_ro' };

const CHANGE_CONNECTION = /^(select|hello|reset|quit|readonly|readwrite|monitor|discard|[ps]?(un)?subscribe)$/;
/** The commands that fill the keys, and those whose faults depend on the topology, are drawn more often. */
const FREQUENT = `set mset hset sadd rpush lpush zadd geoadd xadd xadd xgroup xreadgroup pfadd setbit
  publish spublish keys scan dbsize randomkey del mget blpop bzpopmin`.split(/\s+/);

export function plain(...words: Words): Request {
  return { way: 'plain', sent: [words], commands: [words] };
}

export function keysIn([name = '', ...args]: Words): readonly string[] {
  const spec = CALLS.get(name);
  return spec === undefined ? args.filter((word) => KEYS.includes(word)) : keysOf(spec, args.map(latin1ToBytes));
}

function mayBlock([name = '', ...args]: Words): boolean {
  return name.startsWith('xread') ? args.includes('BLOCK') : CALLS.get(name)?.flags.includes('blocking') === true;
}

/** The keys among the words of a command, also those that a script does not declare. */
export function namedKeys(words: Words): readonly string[] {
  return words.filter((word) => KEYS.includes(word));
}

export function mayWrite([name = '']: Words): boolean {
  return name in RUNNERS ? !name.endsWith('_ro') : CALLS.get(name)?.writes === true;
}

export function mayWriteUndeclared(sent: readonly Words[]): boolean {
  return sent.some(([name = '', , keys]) => name in RUNNERS && !name.endsWith('_ro') && keys === '0');
}

/** Ends a pipeline before a request that may run before blocked clients are served (differences.ts). */
function untilOvertaking(requests: readonly Request[]): readonly Request[] {
  const named = new Set<string>();
  let hasUndeclaredKeys = false;
  const end = requests.findIndex(({ sent }) => {
    const [name = '', key = ''] = sent[0] ?? [];
    if (hasUndeclaredKeys || (/^([lr]push|[xz]add)$/.test(name) && named.has(key))) return true;
    hasUndeclaredKeys = mayWriteUndeclared(sent);
    for (const word of sent.flat()) named.add(word);
    return false;
  });
  return end === -1 ? requests : requests.slice(0, end);
}

class SessionDraw {
  readonly #prng: Prng;
  readonly #draw: CommandDraw;
  readonly #undealt: string[] = [];
  readonly #isSent: IsSent;

  constructor(seed: number, isSent: IsSent) {
    this.#prng = createPrng(seed);
    this.#draw = new CommandDraw(this.#prng);
    this.#isSent = isSent;
  }

  #times<T>(min: number, max: number, draw: () => T): T[] {
    return Array.from({ length: this.#prng.between(min, max) }, draw);
  }

  /** Deals each command once before any comes again, so that a short run has them all. */
  #name(): string {
    if (this.#prng.between(0, 2) === 0) return pick(this.#prng, FREQUENT);
    if (this.#undealt.length === 0) this.#undealt.push(...DRAWN);
    return this.#undealt.splice(this.#prng.between(0, this.#undealt.length - 1), 1).join();
  }

  #command(accepts: (words: Words) => boolean, name = (): string => this.#name()): Words {
    for (;;) {
      const words = this.#draw.command(name());
      if (accepts(words) && this.#isSent(words)) return words;
    }
  }

  #inner(isRead = false): Words {
    const accepts = ([name = '']: Words): boolean =>
      !CHANGE_CONNECTION.test(name) && !(isRead && CALLS.get(name)?.writes === true);
    return this.#command(accepts);
  }

  #plain(): Request {
    return plain(...this.#command((words) => !CHANGE_CONNECTION.test(words[0] ?? '') && !mayBlock(words)));
  }

  #script(): Request {
    const [name, runner] = pick(this.#prng, Object.entries(RUNNERS));
    const commands = this.#times(1, 3, () => this.#inner(name.endsWith('_ro')));
    const keys = this.#prng.between(0, 4) === 0 ? [] : [...new Set(commands.flatMap(keysIn))];
    const args = commands.flatMap((words) => [String(words.length), ...words]);
    return { way: 'script', sent: [[name, runner, String(keys.length), ...keys, ...args]], commands };
  }

  #transaction(): Request {
    const script = this.#prng.between(0, 5) === 0 ? this.#script().sent : [];
    const commands = [...this.#times(script.length === 0 ? 1 : 0, 4, () => this.#inner()), ...script];
    return { way: 'transaction', sent: [['multi'], ...commands, ['exec']], commands };
  }

  #request(): Request {
    this.#draw.tag = pick(this.#prng, TAGS);
    const kind = this.#prng.between(0, 4);
    return kind === 0 ? this.#script() : kind === 1 ? this.#transaction() : this.#plain();
  }

  /** A transaction behind a WATCH, with a command of the other connection in between. */
  #watched(): readonly Step[] {
    const between = this.#plain();
    const watch = ['watch', pick(this.#prng, [...between.commands.flatMap(keysIn), `{${this.#draw.tag}}string1`])];
    if (!this.#isSent(watch) || !between.commands.every((words) => this.#isSent(words, true))) return [];
    return [
      { by: 'first', requests: [plain(...watch)] },
      { by: 'second', requests: [between] },
      { by: 'first', requests: [this.#transaction()] },
    ];
  }

  steps(): readonly Step[] {
    const kind = this.#prng.between(0, 39);
    const only = (by: Connection, accepts: (words: Words) => boolean): readonly Step[] => [
      { by, requests: [plain(...this.#command(accepts, () => pick(this.#prng, DRAWN)))] },
    ];
    if (kind === 0) return only('visitor', ([name = '']) => CHANGE_CONNECTION.test(name));
    if (kind <= 3) return only(pick(this.#prng, ['waiter1', 'waiter2'] as const), mayBlock);
    if (kind <= 5) return this.#watched();
    const requests = this.#times(1, kind < 20 ? 8 : 1, () => this.#request());
    return [{ by: pick(this.#prng, ['first', 'first', 'second'] as const), requests: untilOvertaking(requests) }];
  }
}

/** The commands that the script among a transaction's commands runs; null for any other command. */
export function commandsOfScript([name = '', , count = '', ...rest]: Words): readonly Words[] | null {
  if (!(name in RUNNERS)) return null;
  const commands: Words[] = [];
  for (let at = Number(count); at < rest.length; at += 1 + Number(rest[at]))
    commands.push(rest.slice(at + 1, at + 1 + Number(rest[at])));
  return commands;
}

/** The reads of the keys of each group. */
const CONTENT: Readonly<Record<string, readonly string[]>> = {
  string: ['get'],
  bitmap: ['get'],
  hash: ['hgetall', 'hpexpiretime FIELDS 3 a b c'],
  set: ['smembers'],
  list: ['lrange 0 -1'],
  'sorted-set': ['zrange 0 -1 WITHSCORES'],
  lexical: ['zrange 0 -1'],
  geo: ['zrange 0 -1 WITHSCORES'],
  stream: ['xrange - +', 'xpending g'],
  hyperloglog: ['pfcount'],
};

/** Reads all data, at the end of a session. */
export const AUDIT: Step = {
  by: 'first',
  requests: [
    plain('keys', '*'),
    ...KEYS.flatMap((key) =>
      ['pexpiretime', ...(CONTENT[key.slice(3, -1)] ?? [])].map((line) => {
        const [name = '', ...rest] = line.split(' ');
        return plain(name, key, ...rest);
      }),
    ),
  ],
};
const AUDIT_OTHER: Step = { by: 'first', requests: [plain('select', OTHER_DATABASE), plain('keys', '*')] };

export function drawSession(seed: number, length: number, isSent: IsSent): readonly Step[] {
  const draw = new SessionDraw(seed, isSent);
  return [...Array.from({ length }, () => draw.steps()).flat(), AUDIT, AUDIT_OTHER];
}
