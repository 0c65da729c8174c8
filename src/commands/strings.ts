/** The commands on strings, including counters. */
import { latin1Slice, latin1ToBytes } from '../../native-like/bytes/index.js';
import { LIMITS } from '../base/limits.js';
import { integerBytes, isInt64 } from '../kv/integer.js';
import type { Item, KeyString, Operation } from '../kv/types.js';
import { integerIn, lengthOf, sliceOf } from '../kv/paged-string.js';
import { joined, lengthsOf, matchesOf } from './algorithms/lcs.js';
import { addLongDoubles, formatLongDouble, parseLongDouble, type ParsedLongDouble } from './algorithms/long-double.js';
import { clampRange, integerOf, isReversed, LLONG_MIN, stringOf, valueOf, wordOf } from './arguments.js';
import {
  defineCommands,
  type Arguments,
  type Definition,
  type OperationContext,
  type Run,
  type ToOperations,
} from './definition.js';
import { EX, EXPIRY_OPTIONS, EXPIRY_UNITS, expiryOf, PX, type ExpiryUnit } from './expiry.js';
import type { ArgumentList } from './facts.js';
import {
  isError,
  NOT_A_FLOAT,
  NOT_AN_INTEGER,
  OK,
  SYNTAX_ERROR,
  limitError,
  REDIS_STRING_BYTES,
  TOO_LONG_FOR_REDIS,
  TOO_LONG,
  wrongArity,
  type ErrorReply,
} from './replies.js';
import { REPLY_TOO_LARGE } from './reply-limit.js';
import { block, double, integer, key, multiple, NO_POSITIONS, oneOf, optional, string, VALUE, word } from './syntax.js';
import type { Transaction, Reply } from './types.js';
import { EVENT, expiryTimeOf, putUnlessExpired, remove, removeExpired, stringEvent, update } from './values.js';

type Put = Extract<Operation, { readonly op: 'put' }>;

/** The value of an item as a reply: nil for a missing key. */
function valueOrNil(item: Item | null | undefined): Uint8Array | null {
  return item === null || item === undefined ? null : valueOf(item);
}

// Reading

/** The limit for the values of an MGET outside a transaction. A reply cannot be sent in parts. */
const MGET_BYTES_MAX = 2 * LIMITS.requestBytes;
const MGET_TOO_LARGE: ErrorReply = limitError(`ERR The values have more than ${MGET_BYTES_MAX} bytes`);

/** MGET stops as soon as the reply is too large, because values read from the checkpoint are copies. */
const mget: Run = (tx, args) => {
  const values: Reply[] = [];
  let bytesLeft = tx.replyBytes ?? MGET_BYTES_MAX;
  for (const name of args) {
    const item = tx.get(stringOf(name));
    const value = item?.type === undefined ? valueOrNil(item) : null;
    if (value !== null) bytesLeft -= value.length;
    if (value !== null && bytesLeft < 0) return tx.replyBytes === undefined ? MGET_TOO_LARGE : REPLY_TOO_LARGE;
    values.push(value);
  }
  return values;
};

const getrange: Run = (tx, args) => {
  const from = integerOf(args[1]);
  const to = integerOf(args[2]);
  if (from === null || to === null) return NOT_AN_INTEGER;
  const item = tx.string(stringOf(args[0]));
  const range = isReversed(from, to) ? null : clampRange(from, to, lengthOf(item));
  return item === null || range === null ? new Uint8Array(0) : sliceOf(item, range[0], range[1] + 1);
};

/** The limit for the table of LCS: 64 MiB, and about 50 ms during which the replica does nothing else. */
const LCS_CELLS_MAX = 16 * 1024 * 1024;
/** Work units for a cell of that table, and for a match in the reply. */
const LCS_CELL_WORK = 2;
const LCS_MATCH_WORK = 300;

interface LcsOptions {
  length: boolean;
  matches: boolean;
  withLength: boolean;
  shortest: bigint;
}

function parseLcsOptions(args: Arguments): LcsOptions | ErrorReply {
  const options: LcsOptions = { length: false, matches: false, withLength: false, shortest: 0n };
  for (let at = 2; at < args.length; at++) {
    const word = wordOf(args[at]);
    if (word === 'len') options.length = true;
    else if (word === 'idx') options.matches = true;
    else if (word === 'withmatchlen') options.withLength = true;
    else if (word === 'minmatchlen' && at + 1 < args.length) {
      const shortest = integerOf(args[++at]);
      if (shortest === null) return NOT_AN_INTEGER;
      options.shortest = shortest;
    } else return SYNTAX_ERROR;
  }
  if (!options.matches || !options.length) return options;
  return { error: 'ERR If you want both the length and indexes, please just use IDX.' };
}

const lcs: Run = (tx, args) => {
  const first = tx.get(stringOf(args[0]));
  const second = tx.get(stringOf(args[1]));
  if ((first?.type ?? second?.type) !== undefined)
    return { error: 'ERR The specified keys must contain string values' };
  const a = valueOf(first);
  const b = valueOf(second);
  const options = parseLcsOptions(args);
  if (isError(options)) return options;
  if ((a.length + 1) * (b.length + 1) > LCS_CELLS_MAX) {
    return limitError(`ERR Insufficient memory, transient memory for LCS exceeds ${LCS_CELLS_MAX * 4} bytes`);
  }
  const rowWork = LCS_CELL_WORK * (b.length + 1);
  tx.budget.require(rowWork * a.length);
  const lengths = lengthsOf(a, b, () => tx.budget.charge(rowWork));
  const total = lengths[lengths.length - 1] as number;
  if (options.length) return total;
  const matches = matchesOf(a, b, lengths);
  if (!options.matches) return joined(a, matches, total);
  tx.budget.charge(LCS_MATCH_WORK * matches.length);
  const shown = matches
    .filter(({ length }) => BigInt(length) >= options.shortest)
    .map((match) => {
      const ranges = [match.a, match.b].map((start) => [start, start + match.length - 1]);
      return options.withLength ? [...ranges, match.length] : ranges;
    });
  return {
    map: [
      [latin1ToBytes('matches'), shown],
      [latin1ToBytes('len'), total],
    ],
  };
};

// SET and its variants

/** The feature level that added comparisons to SET. */
const COMPARISON_LEVEL = 3;

/** The option IFEQ or IFNE with its value. */
interface Comparison {
  readonly isEqual: boolean;
  readonly value: Uint8Array;
}

function comparisonOf(option: string, value: Uint8Array | undefined): Comparison | null {
  return value !== undefined && (option === 'ifeq' || option === 'ifne') ? { isEqual: option === 'ifeq', value } : null;
}

/** A missing key differs from every value. */
function holds(tx: Transaction, { isEqual, value }: Comparison, item: Item | null): boolean {
  tx.budget.chargeLocal(value.length >> 2);
  if (item === null || lengthOf(item) !== value.length) return !isEqual;
  const current = valueOf(item);
  // Strings are compared natively; a loop over a large value would delay heartbeats.
  return isEqual === (latin1Slice(current, 0, current.length) === latin1Slice(value, 0, value.length));
}

interface SetOptions {
  condition: 'nx' | 'xx' | null;
  comparison: Comparison | null;
  get: boolean;
  /** The option KEEPTTL of SET, or PERSIST of GETEX. */
  ttl: 'keepttl' | 'persist' | null;
  expiry: { readonly option: string; readonly unit: ExpiryUnit; readonly argument: Uint8Array } | null;
}

/** Parses the options of SET or GETEX, which may come in any order. Returns null on a syntax error. */
export function parseSetOptions(args: Arguments, command: 'set' | 'getex'): SetOptions | null {
  const options: SetOptions = { condition: null, comparison: null, get: false, ttl: null, expiry: null };
  for (let at = command === 'set' ? 2 : 1; at < args.length; at++) {
    const word = wordOf(args[at]);
    const unit = EXPIRY_UNITS.get(word);
    const argument = args[at + 1];
    if (unit !== undefined && argument !== undefined && options.ttl === null) {
      // The same option may be repeated: the last one counts.
      if (options.expiry !== null && options.expiry.option !== word) return null;
      options.expiry = { option: word, unit, argument };
      at++;
    } else if (word === (command === 'set' ? 'keepttl' : 'persist') && options.expiry === null) {
      options.ttl = word;
    } else if (command === 'set' && word === 'get') {
      options.get = true;
    } else if (command === 'set' && (word === 'nx' || word === 'xx') && (options.condition ?? word) === word) {
      options.condition = word;
    } else {
      if (command !== 'set' || options.comparison !== null) return null;
      options.comparison = comparisonOf(word, args[++at]);
      if (options.comparison === null) return null;
    }
  }
  return options.condition !== null && options.comparison !== null ? null : options;
}

function hasGetOption(args: ArgumentList): boolean {
  for (let at = 2; at < args.length; at++) {
    const option = wordOf(args.at(at));
    if (option === 'get') return true;
    if (comparisonOf(option, args.at(at + 1)) !== null) at++;
  }
  return false;
}

/** Stores a new value, publishes `set` and returns `reply`. `expiry` is a new expiry, or the item whose one is kept. */
function store(
  tx: Transaction,
  name: KeyString,
  value: Uint8Array | undefined,
  expiry: number | Item | null,
  reply: Reply,
): Reply {
  if (value === undefined || value.length > tx.valueBytes) return TOO_LONG;
  const isNewExpiry = typeof expiry === 'number';
  if (!putUnlessExpired(tx, name, value, isNewExpiry ? expiry : (expiry?.expiresAtMs ?? null))) return reply;
  tx.notify(EVENT.set, name);
  if (isNewExpiry) tx.notify(EVENT.expire, name);
  return reply;
}

const set: Run = (tx, args) => {
  const options = parseSetOptions(args, 'set');
  if (options === null || (options.comparison !== null && tx.level < COMPARISON_LEVEL)) return SYNTAX_ERROR;
  const { comparison, condition, expiry, get, ttl } = options;
  const expiresAtMs = expiry === null ? null : expiryOf(tx, expiry.argument, expiry.unit, 'set');
  if (isError(expiresAtMs)) return expiresAtMs;
  const name = stringOf(args[0]);
  const before = get || comparison !== null ? tx.string(name) : tx.get(name);
  const isUnmet = condition !== null && (condition === 'xx') === (before === null);
  if (isUnmet || (comparison !== null && !holds(tx, comparison, before))) return get ? valueOrNil(before) : null;
  return store(tx, name, args[1], ttl === 'keepttl' ? before : expiresAtMs, get ? valueOrNil(before) : OK);
};

const replyOk = (): Reply => OK;

function put(name: Uint8Array | undefined, value: Uint8Array | undefined): Put {
  return { op: 'put', key: stringOf(name), value: value as Uint8Array };
}

/** Adds an expiry to a put. A time to live stays relative if there is a leader, whose clock then resolves it. */
function expiring(
  { key: name, value }: Put,
  context: OperationContext,
  { argument, unit }: { readonly argument: Uint8Array | undefined; readonly unit: ExpiryUnit },
  command: string,
): Put | ErrorReply {
  const { hasLeader, nowMs } = context;
  const expiresAtMs = expiryOf({ nowMs }, argument, unit, command);
  if (isError(expiresAtMs)) return expiresAtMs;
  if (unit.relative && (hasLeader || context.awaitsClocks === true))
    return { op: 'put', key: name, value, ttlMs: expiresAtMs - nowMs };
  return { op: 'put', key: name, value, expiresAtMs };
}

/** SET is a blind write unless an option reads the key, or an absolute expiry may have passed on the leader. */
const blindSet: ToOperations = (args, context) => {
  const options = parseSetOptions(args, 'set');
  if (options === null) return SYNTAX_ERROR;
  const { comparison, condition, expiry, get, ttl } = options;
  if (get || (comparison ?? condition ?? ttl) !== null) return null;
  if (expiry?.unit.relative === false && context.hasLeader) return null;
  const operation = expiry === null ? put(args[0], args[1]) : expiring(put(args[0], args[1]), context, expiry, 'set');
  return isError(operation) ? operation : { operations: [operation], reply: replyOk };
};

/** SETEX and PSETEX, which differ in the unit of their time to live. */
function setWithTtl(command: string, unit: ExpiryUnit): Pick<Definition, 'run' | 'toOperations'> {
  return {
    run(tx, [name, ttl, value]) {
      const expiresAtMs = expiryOf(tx, ttl, unit, command);
      return isError(expiresAtMs) ? expiresAtMs : store(tx, stringOf(name), value, expiresAtMs, OK);
    },
    toOperations([name, ttl, value], context) {
      const operation = expiring(put(name, value), context, { argument: ttl, unit }, command);
      return isError(operation) ? operation : { operations: [operation], reply: replyOk };
    },
  };
}

const getex: Run = (tx, args) => {
  const options = parseSetOptions(args, 'getex');
  if (options === null) return SYNTAX_ERROR;
  const name = stringOf(args[0]);
  const before = tx.string(name);
  if (before === null) return null;
  const value = valueOf(before);
  const { expiry, ttl } = options;
  const expiresAtMs = expiry === null ? null : expiryOf(tx, expiry.argument, expiry.unit, 'getex');
  if (isError(expiresAtMs)) return expiresAtMs;
  const changes = expiresAtMs !== null || (ttl === 'persist' && before.expiresAtMs !== undefined);
  if (expiresAtMs !== null && expiresAtMs <= expiryTimeOf(tx)) removeExpired(tx, name, expiresAtMs, value);
  else if (changes) {
    tx.setExpiry(name, expiresAtMs);
    tx.notify(expiresAtMs === null ? EVENT.persist : EVENT.expire, name);
  }
  return value;
};

function deleteIf(tx: Transaction, argument: Uint8Array | undefined, comparison: Comparison): Reply {
  const name = stringOf(argument);
  return Number(holds(tx, comparison, tx.string(name)) && remove(tx, name));
}

/** DELEX is the form that Redis gives to DELIFEQ of Valkey. Without a condition it deletes a key of any type. */
const delex: Run = (tx, args) => {
  if (args.length === 1) return Number(remove(tx, stringOf(args[0])));
  if (args.length !== 3) return wrongArity('delex');
  const comparison = comparisonOf(wordOf(args[1]), args[2]);
  if (comparison === null) return { error: 'ERR Invalid condition. Use IFEQ or IFNE' };
  const isString = tx.get(stringOf(args[0]))?.type === undefined;
  return isString
    ? deleteIf(tx, args[0], comparison)
    : { error: 'ERR Key should be of string type if conditions are specified' };
};

const IFEQ = string('comparison-value', 'IFEQ');
const IFNE = string('comparison-value', 'IFNE');

/** MSET and MSETNX store all pairs or none. */
function setPairs(command: 'mset' | 'msetnx'): Run {
  return (tx, args) => {
    if (args.length % 2 === 1) return wrongArity(command);
    const isAbsent = (name: Uint8Array, at: number): boolean => at % 2 === 1 || !tx.has(stringOf(name));
    if (command === 'msetnx' && !args.every(isAbsent)) return 0;
    if (args.some((value, at) => at % 2 === 1 && value.length > tx.valueBytes)) return TOO_LONG;
    for (let at = 0; at < args.length; at += 2) store(tx, stringOf(args[at]), args[at + 1], null, OK);
    return command === 'mset' ? OK : 1;
  };
}

const BAD_KEY_COUNT: ErrorReply = { error: 'ERR invalid numkeys value or out of range' };
const KEY_COUNT_MAX = 2n ** 31n - 1n;

/** The index of the first argument after the pairs of MSETEX. */
function endOfPairs(args: ArgumentList): number | ErrorReply {
  const count = integerOf(args.at(0)) ?? 0n;
  if (count < 1n || count > KEY_COUNT_MAX) return BAD_KEY_COUNT;
  const end = 1 + 2 * Number(count);
  return end > args.length ? SYNTAX_ERROR : end;
}

function keysOfPairs(args: ArgumentList): number[] {
  const end = endOfPairs(args);
  const indices: number[] = [];
  if (!isError(end)) for (let at = 1; at < end; at += 2) indices.push(at);
  return indices;
}

const msetex: Run = (tx, args) => {
  const end = endOfPairs(args);
  if (isError(end)) return end;
  // The last pair stands in for the key and the value of SET.
  const options = parseSetOptions(args.slice(end - 2), 'set');
  if (options === null || options.get || options.comparison !== null) return SYNTAX_ERROR;
  const { condition, expiry, ttl } = options;
  const expiresAtMs = expiry === null ? null : expiryOf(tx, expiry.argument, expiry.unit, 'msetex');
  if (isError(expiresAtMs)) return expiresAtMs;
  for (let at = 1; at < end; at += 2) {
    if ((args[at + 1] as Uint8Array).length > tx.valueBytes) return TOO_LONG;
    if (condition !== null && tx.has(stringOf(args[at])) !== (condition === 'xx')) return 0;
  }
  for (let at = 1; at < end; at += 2) {
    const name = stringOf(args[at]);
    store(tx, name, args[at + 1], ttl === 'keepttl' ? tx.get(name) : expiresAtMs, OK);
  }
  return 1;
};

function putsOf(args: Arguments): Put[] {
  return Array.from({ length: args.length / 2 }, (_, pair) => put(args[2 * pair], args[2 * pair + 1]));
}

// Counters

export const OVERFLOW: ErrorReply = { error: 'ERR increment or decrement would overflow' };

function decrementOf(args: Arguments): bigint | ErrorReply {
  const decrement = integerOf(args[1]);
  if (decrement === null) return NOT_AN_INTEGER;
  // The smallest 64-bit integer has no negation.
  return decrement === LLONG_MIN ? { error: 'ERR decrement would overflow' } : -decrement;
}

type DeltaOf = (args: Arguments) => bigint | ErrorReply;

/** The counter commands, which differ only in how they get their delta. */
const DELTAS = {
  incr: () => 1n,
  decr: () => -1n,
  incrby: (args) => integerOf(args[1]) ?? NOT_AN_INTEGER,
  decrby: decrementOf,
} satisfies Record<string, DeltaOf>;

function counter(deltaOf: DeltaOf): Run {
  return (tx, args) => {
    const delta = deltaOf(args);
    if (typeof delta !== 'bigint') return delta;
    const name = stringOf(args[0]);
    const before = tx.string(name);
    const value = before === null ? 0n : integerIn(before);
    if (value === null) return NOT_AN_INTEGER;
    const sum = value + delta;
    if (!isInt64(sum)) return OVERFLOW;
    update(tx, name, integerBytes(sum), before, EVENT.incrby);
    return sum;
  };
}

/** Work units for an ordinary float, and for one whose digits or exponent lead to integers of thousands of bits. */
const FLOAT_WORK = 500;
const HUGE_FLOAT_WORK = 300_000;
const ORDINARY_FLOAT = /^[^ep]{0,64}(?:[ep][+-]?\d{1,2})?$/i;

export function parseFloatOperand(tx: Transaction, text: string): ParsedLongDouble | null {
  tx.budget.charge(ORDINARY_FLOAT.test(text) ? FLOAT_WORK : HUGE_FLOAT_WORK);
  return parseLongDouble(text);
}

export const STRING_COMMANDS = defineCommands('string', [
  {
    name: 'get',
    level: 0,
    since: '1.0.0',
    summary: 'Get the value of a key',
    flags: ['readonly', 'fast'],
    arguments: [key('RO access')],
    run: (tx, [name]) => valueOrNil(tx.string(stringOf(name))),
  },
  {
    name: 'mget',
    level: 0,
    since: '1.0.0',
    summary: 'Get the values of all the given keys',
    flags: ['readonly', 'fast'],
    arguments: [multiple(key('RO access'))],
    run: mget,
  },
  {
    name: 'strlen',
    level: 0,
    since: '2.2.0',
    summary: 'Get the length of the value stored in a key',
    flags: ['readonly', 'fast'],
    arguments: [key('RO')],
    run: (tx, args) => lengthOf(tx.string(stringOf(args[0]))),
  },
  {
    name: 'getrange',
    level: 0,
    since: '2.4.0',
    summary: 'Get a substring of the string stored at a key',
    flags: ['readonly'],
    arguments: [key('RO access'), integer('start'), integer('end')],
    run: getrange,
  },
  {
    name: 'substr',
    level: 0,
    since: '1.0.0',
    summary: 'Get a substring of the string stored at a key',
    flags: ['readonly'],
    arguments: [key('RO access'), integer('start'), integer('end')],
    run: getrange,
  },
  {
    name: 'lcs',
    level: 0,
    since: '7.0.0',
    summary: 'Find longest common substring',
    flags: ['readonly'],
    arguments: [
      key('RO access', 'key1'),
      key('RO access', 'key2'),
      optional(word('LEN')),
      optional(word('IDX')),
      optional(integer('min-match-len', 'MINMATCHLEN')),
      optional(word('WITHMATCHLEN')),
    ],
    work: 'unbounded',
    run: lcs,
  },
  {
    name: 'set',
    level: 0,
    since: '1.0.0',
    summary: 'Set the string value of a key',
    flags: ['write', 'denyoom'],
    arguments: [
      key('OW update'),
      VALUE,
      optional(oneOf('condition', [word('NX'), word('XX'), { ...IFEQ, since: '8.1.0' }, { ...IFNE, since: '8.4.0' }])),
      optional(word('GET')),
      optional(oneOf('expiration', [...EXPIRY_OPTIONS, word('KEEPTTL')])),
    ],
    keyAccess: (args) => (hasGetOption(args) ? 'RW access update' : undefined),
    returnsOldValue: hasGetOption,
    isLight: true,
    run: set,
    toOperations: blindSet,
  },
  {
    name: 'setex',
    level: 0,
    since: '2.0.0',
    summary: 'Set the value and expiration of a key',
    flags: ['write', 'denyoom'],
    arguments: [key('OW update'), integer('seconds'), VALUE],
    ...setWithTtl('setex', EX),
  },
  {
    name: 'psetex',
    level: 0,
    since: '2.6.0',
    summary: 'Set the value and expiration in milliseconds of a key',
    flags: ['write', 'denyoom'],
    arguments: [key('OW update'), integer('milliseconds'), VALUE],
    ...setWithTtl('psetex', PX),
  },
  {
    name: 'setnx',
    level: 0,
    since: '1.0.0',
    summary: 'Set the value of a key, only if the key does not exist',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('OW insert'), VALUE],
    isLight: true,
    run(tx, args) {
      const name = stringOf(args[0]);
      return tx.has(name) ? 0 : store(tx, name, args[1], null, 1);
    },
  },
  {
    name: 'getset',
    level: 0,
    since: '1.0.0',
    summary: 'Set the string value of a key and return its old value',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW access update'), VALUE],
    returnsOldValue: () => true,
    run(tx, args) {
      const name = stringOf(args[0]);
      return store(tx, name, args[1], null, valueOrNil(tx.string(name)));
    },
  },
  {
    name: 'getdel',
    removes: 'only',
    level: 0,
    since: '6.2.0',
    summary: 'Get the value of a key and delete the key',
    flags: ['write', 'fast'],
    arguments: [key('RW access delete')],
    returnsOldValue: () => true,
    run(tx, args) {
      const name = stringOf(args[0]);
      const value = valueOrNil(tx.string(name));
      if (value !== null) remove(tx, name);
      return value;
    },
  },
  {
    name: 'delifeq',
    removes: 'only',
    level: 3,
    since: '9.0.0',
    summary: 'Delete a key if it holds the given value',
    flags: ['write', 'fast'],
    arguments: [key('RM delete'), string('value')],
    run: (tx, [name, value]) => deleteIf(tx, name, { isEqual: true, value: value as Uint8Array }),
  },
  {
    name: 'delex',
    removes: 'only',
    level: 3,
    since: '8.4.0',
    summary: 'Delete a key, optionally only if its value equals or differs from the given one',
    flags: ['write', 'fast'],
    arguments: [key('RW access delete'), optional(oneOf('condition', [IFEQ, IFNE]))],
    run: delex,
  },
  {
    name: 'getex',
    level: 0,
    since: '6.2.0',
    summary: 'Get the value of a key and optionally set its expiration',
    flags: ['write', 'fast'],
    arguments: [key('RW access update'), optional(oneOf('expiration', [...EXPIRY_OPTIONS, word('PERSIST')]))],
    run: getex,
  },
  {
    name: 'mset',
    level: 0,
    since: '1.0.1',
    summary: 'Set multiple keys to multiple values',
    flags: ['write', 'denyoom'],
    arguments: [multiple(block('key_value', [key('OW update'), VALUE]))],
    run: setPairs('mset'),
    toOperations: (args) => (args.length % 2 === 1 ? wrongArity('mset') : { operations: putsOf(args), reply: replyOk }),
  },
  {
    name: 'msetnx',
    level: 0,
    since: '1.0.1',
    summary: 'Set multiple keys to multiple values, only if none of the keys exist',
    flags: ['write', 'denyoom'],
    arguments: [multiple(block('key_value', [key('OW insert'), VALUE]))],
    run: setPairs('msetnx'),
  },
  {
    name: 'msetex',
    level: 3,
    since: '8.4.0',
    summary: 'Set multiple keys to multiple values, with one expiry and one condition for all',
    flags: ['write', 'denyoom', 'movablekeys'],
    arguments: [
      integer('numkeys'),
      multiple(block('key_value', [key('OW update'), VALUE])),
      optional(oneOf('condition', [word('NX'), word('XX')])),
      optional(oneOf('expiration', [...EXPIRY_OPTIONS, word('KEEPTTL')])),
    ],
    keys: NO_POSITIONS,
    movableKeys: keysOfPairs,
    run: msetex,
  },
  {
    name: 'append',
    level: 0,
    since: '2.0.0',
    summary: 'Append a value to a key',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW insert'), VALUE],
    work: 'value',
    run(tx, args) {
      const name = stringOf(args[0]);
      const before = tx.string(name);
      const suffix = args[1] as Uint8Array;
      const length = lengthOf(before) + suffix.length;
      if (length > tx.valueBytes) return TOO_LONG;
      if (before === null) tx.put(name, new Uint8Array(suffix), null);
      else tx.edit(name, length, [[lengthOf(before), suffix]]);
      tx.notify(EVENT.append, name);
      return length;
    },
  },
  {
    name: 'setrange',
    level: 0,
    since: '2.2.0',
    summary: 'Overwrite part of a string at key starting at the specified offset',
    flags: ['write', 'denyoom'],
    arguments: [key('RW update'), integer('offset'), VALUE],
    work: 'value',
    run(tx, args) {
      const offset = integerOf(args[1]);
      if (offset === null) return NOT_AN_INTEGER;
      if (offset < 0n) return { error: 'ERR offset is out of range' };
      const name = stringOf(args[0]);
      const length = lengthOf(tx.string(name));
      const written = args[2] as Uint8Array;
      if (written.length === 0) return length;
      const end = offset + BigInt(written.length);
      if (end > BigInt(tx.valueBytes)) return end > REDIS_STRING_BYTES ? TOO_LONG_FOR_REDIS : TOO_LONG;
      tx.edit(name, Number(end), [[Number(offset), written]]);
      tx.notify(stringEvent('setrange'), name);
      return Math.max(length, Number(end));
    },
  },
  {
    name: 'incr',
    level: 0,
    since: '1.0.0',
    summary: 'Increment the integer value of a key by one',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW access update')],
    isLight: true,
    run: counter(DELTAS.incr),
  },
  {
    name: 'decr',
    level: 0,
    since: '1.0.0',
    summary: 'Decrement the integer value of a key by one',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW access update')],
    isLight: true,
    run: counter(DELTAS.decr),
  },
  {
    name: 'incrby',
    level: 0,
    since: '1.0.0',
    summary: 'Increment the integer value of a key by the given amount',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW access update'), integer('increment')],
    isLight: true,
    run: counter(DELTAS.incrby),
  },
  {
    name: 'decrby',
    level: 0,
    since: '1.0.0',
    summary: 'Decrement the integer value of a key by the given number',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW access update'), integer('decrement')],
    isLight: true,
    run: counter(DELTAS.decrby),
  },
  {
    name: 'incrbyfloat',
    level: 0,
    since: '2.6.0',
    summary: 'Increment the float value of a key by the given amount',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW access update'), double('increment')],
    work: 'value',
    run(tx, args) {
      const name = stringOf(args[0]);
      const before = tx.string(name);
      const value = parseFloatOperand(tx, before === null ? '0' : stringOf(valueOf(before)));
      const delta = parseFloatOperand(tx, stringOf(args[1]));
      if (value === null || delta === null) return NOT_A_FLOAT;
      const sum = value === 'infinite' || delta === 'infinite' ? 'infinite' : addLongDoubles(value, delta);
      if (sum === 'infinite') return { error: 'ERR increment would produce NaN or Infinity' };
      const text = latin1ToBytes(formatLongDouble(sum));
      update(tx, name, text, before, stringEvent('incrbyfloat'));
      return text;
    },
  },
]);
