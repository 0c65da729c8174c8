/**
 * The commands that set and read the expiry of hash fields. From feature level 4, those that Redis 7.4 has reply as it
 * does. The others, and all at level 3, reply as Valkey 9.1.
 */
import type { Hash, HashEntry } from '../kv/collections/hash.js';
import { HEAP, mapMetered } from '../kv/collections/meter.js';
import { CommandAborted } from '../kv/containment.js';
import { FIELD_EXPIRY_LEVEL, REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import type { KeyEvent } from '../kv/types.js';
import { integerOf, LLONG_MAX, wordOf } from './arguments.js';
import { defineCommands, type Arguments, type Definition, type Run } from './definition.js';
import {
  areMet,
  CONDITION,
  EXPIRY_OPTIONS,
  EXPIRY_UNITS,
  parseConditions,
  toExpiry,
  type ExpiryUnit,
} from './expiry.js';
import { createHash, openHash, storeHash } from './hashes.js';
import { collect } from './members.js';
import { deliveryRoom } from './reply-limit.js';
import { invalidExpiry, isError, NOT_AN_INTEGER, SYNTAX_ERROR, type ErrorReply } from './replies.js';
import { block, integer, key, multiple, oneOf, optional, stored, string, unixTime, VALUE, word } from './syntax.js';
import type { Argument } from './syntax.js';
import type { Transaction } from './transaction.js';
import { expiryTimeOf, ttlStartOf } from './values.js';

const WRONG_COUNT: ErrorReply = {
  error: 'ERR numfields should be greater than 0 and match the provided number of fields',
};
const EXPIRY_SET: KeyEvent = { type: 'h', name: 'hexpire' };

/** The replies for one field. */
const FIELD = { absent: -2, persistent: -1, unmet: 0, changed: 1, deleted: 2 } as const;

interface FieldsCall<Options> {
  readonly options: Options;
  /** The fields, or for HSETEX the fields alternating with their values. */
  readonly fields: Arguments;
}

/**
 * Parses `[option …] FIELDS count field …` from position `from` on, with `width` arguments for each field. As in Redis 8,
 * the options may also follow the fields.
 */
function parseFields<Options extends object>(
  args: Arguments,
  from: number,
  width: 1 | 2,
  parseOptions: (words: Arguments) => Options | ErrorReply,
): FieldsCall<Options> | ErrorReply {
  let at = from;
  while (at < args.length - 1 && wordOf(args[at]) !== 'fields') at++;
  if (at >= args.length - 1) return WRONG_COUNT;
  const leading = args.slice(from, at);
  const count = integerOf(args[at + 1]);
  const end = at + 2 + width * Number(count ?? 0);
  const isCounted = count !== null && count > 0n && end <= args.length;
  if (isCounted) {
    const options = parseOptions([...leading, ...args.slice(end)]);
    if (!isError(options)) return { options, fields: args.slice(at + 2, end) };
  }
  const options = parseOptions(leading);
  return isError(options) ? options : count === null ? NOT_AN_INTEGER : WRONG_COUNT;
}

/** Parses `key FIELDS count field …`. Like Valkey, it does not check the keyword. */
function parsePlainFields(args: Arguments, wrongCount = WRONG_COUNT): Arguments | ErrorReply {
  const count = integerOf(args[2]);
  if (count === null) return NOT_AN_INTEGER;
  return count === BigInt(args.length - 3) ? args.slice(3) : wrongCount;
}

interface GivenExpiry {
  readonly argument: Uint8Array | undefined;
  readonly unit: ExpiryUnit;
}

/** Converts an expiry to milliseconds since 1970. Unlike that of SET, it may be 0. */
function timeOf(tx: Transaction, { argument, unit }: GivenExpiry, command: string): number | ErrorReply {
  const given = integerOf(argument);
  if (given === null) return NOT_AN_INTEGER;
  const atMs = given * unit.milliseconds + (unit.relative ? BigInt(given > 0n ? ttlStartOf(tx) : tx.nowMs) : 0n);
  return given < 0n || atMs > LLONG_MAX ? invalidExpiry(command) : toExpiry(atMs);
}

interface Options {
  /** The option of each group that was given, in lower case. */
  readonly chosen: ReadonlyMap<string, string>;
  readonly expiry: GivenExpiry | null;
}

/** The options of HGETEX and HSETEX besides the expiries, each with its group. The options of a group exclude each other. */
const GET_GROUPS: ReadonlyMap<string, string> = new Map([['persist', 'expiry']]);
const SET_GROUPS: ReadonlyMap<string, string> = new Map([
  ['keepttl', 'expiry'],
  ['nx', 'key'],
  ['xx', 'key'],
  ['fnx', 'fields'],
  ['fxx', 'fields'],
]);

function parseOptions(words: Arguments, groups: ReadonlyMap<string, string>): Options | ErrorReply {
  const chosen = new Map<string, string>();
  let expiry: GivenExpiry | null = null;
  for (let at = 0; at < words.length; at++) {
    const option = wordOf(words[at]);
    const unit = EXPIRY_UNITS.get(option);
    const group = unit === undefined ? groups.get(option) : 'expiry';
    if (group === undefined || (chosen.get(group) ?? option) !== option) return SYNTAX_ERROR;
    chosen.set(group, option);
    if (unit === undefined) continue;
    if (++at === words.length) return SYNTAX_ERROR;
    expiry = { argument: words[at], unit };
  }
  return { chosen, expiry };
}

/** Gives a live field a new expiry, or deletes it if that has passed. Returns the reply for the field. */
function expireField(tx: Transaction, hash: Hash, { member, value }: HashEntry, atMs: number): number {
  if (atMs <= expiryTimeOf(tx)) {
    hash.expire(member);
    return FIELD.deleted;
  }
  hash.set(member, value, atMs);
  return FIELD.changed;
}

function expiryEvent(tx: Transaction, atMs: number): string {
  return atMs <= expiryTimeOf(tx) ? 'hexpired' : 'hexpire';
}

/** Replies with a number for each field: the result of `replyOf` if it exists. */
function eachField(
  tx: Transaction,
  hash: Hash | null,
  fields: Arguments,
  replyOf: (entry: HashEntry, hash: Hash) => number,
): number[] {
  if (hash === null) return mapMetered(fields, tx.budget, HEAP.slot, () => FIELD.absent);
  return hash.batch(() =>
    mapMetered(fields, tx.budget, HEAP.slot, (field) => {
      const entry = hash.find(field);
      return entry === null ? FIELD.absent : replyOf(entry, hash);
    }),
  );
}

/**
 * Words the error of a malformed call as Redis 7.4 does, which expects the keyword FIELDS at position `at`. Its stricter
 * rules refuse no call that earlier releases accepted.
 */
function fieldsError(tx: Transaction, args: Arguments, at: number, notPositive: string): ErrorReply {
  openHash(tx, args); // WRONGTYPE takes precedence.
  if (wordOf(args[at]) !== 'fields')
    return { error: 'ERR Mandatory argument FIELDS is missing or not at the right position' };
  if ((integerOf(args[at + 1]) ?? 0n) < 1n) return { error: `ERR ${notPositive}` };
  return { error: 'ERR The `numfields` parameter must match the number of arguments' };
}

function plainFieldsError(tx: Transaction, args: Arguments, error: ErrorReply): ErrorReply {
  return tx.level < REDIS_7_4_LEVEL ? error : fieldsError(tx, args, 1, 'Number of fields must be a positive integer');
}

/** The error of Redis 7.4 for a malformed call of HEXPIRE or a relative. */
function expireError(tx: Transaction, args: Arguments, unit: ExpiryUnit, command: string): ErrorReply {
  const at = ['nx', 'xx', 'gt', 'lt'].includes(wordOf(args[2])) ? 3 : 2;
  const ofFields = fieldsError(tx, args, at, 'Parameter `numFields` should be greater than 0');
  if ((integerOf(args[1]) ?? 0n) < 0n) return { error: 'ERR invalid expire time, must be >= 0' };
  const atMs = timeOf(tx, { argument: args[1], unit }, command);
  return isError(atMs) ? atMs : ofFields;
}

function expire(command: string, unit: ExpiryUnit): Run {
  return (tx, args) => {
    const call = parseFields(args, 2, 1, parseConditions);
    const isRedis = tx.level >= REDIS_7_4_LEVEL;
    if (isError(call)) return isRedis ? expireError(tx, args, unit, command) : call;
    const atMs = timeOf(tx, { argument: args[1], unit }, command);
    if (isError(atMs)) return isRedis ? expireError(tx, args, unit, command) : atMs;
    const hash = openHash(tx, args);
    const replies = eachField(tx, hash, call.fields, (entry, opened) => {
      if (!areMet(call.options, entry.expiresAtMs, atMs)) return FIELD.unmet;
      if (!isRedis || atMs > expiryTimeOf(tx)) return expireField(tx, opened, entry, atMs);
      // For Redis a time in the past is a deletion, and no expiry.
      opened.delete(entry.member);
      return FIELD.deleted;
    });
    if (hash === null || !replies.some((reply) => reply > 0)) return replies;
    storeHash(tx, args, hash, isRedis && atMs <= expiryTimeOf(tx) ? 'hdel' : expiryEvent(tx, atMs));
    return replies;
  };
}

function persistField({ expiresAtMs, member, value }: HashEntry, hash: Hash): number {
  if (expiresAtMs === undefined) return FIELD.persistent;
  hash.set(member, value);
  return FIELD.changed;
}

const hpersist: Run = (tx, args) => {
  const fields = parsePlainFields(args);
  if (isError(fields)) return plainFieldsError(tx, args, fields);
  const hash = openHash(tx, args);
  const replies = eachField(tx, hash, fields, persistField);
  if (hash !== null && replies.includes(FIELD.changed)) storeHash(tx, args, hash, 'hpersist');
  return replies;
};

function timeToLive({ milliseconds, relative }: ExpiryUnit): Run {
  return (tx, args) => {
    const fields = parsePlainFields(args, SYNTAX_ERROR);
    if (isError(fields)) return plainFieldsError(tx, args, fields);
    const roundingMs = tx.level < REDIS_7_4_LEVEL ? 500 : 999;
    return eachField(tx, openHash(tx, args), fields, ({ expiresAtMs }) => {
      if (expiresAtMs === undefined) return FIELD.persistent;
      // A field that has expired since the last log entry is still visible, so the remaining time can be negative.
      const timeMs = relative ? Math.max(0, Math.round(expiresAtMs - tx.nowMs)) : expiresAtMs;
      return milliseconds === 1n ? timeMs : Math.floor((timeMs + roundingMs) / 1000);
    });
  };
}

/**
 * Replies with the values of fields, and passes each existing one to `change`, which returns whether it has changed the
 * hash. The hash is stored with `event` if any has.
 */
function takeValues(
  tx: Transaction,
  args: Arguments,
  hash: Hash | null,
  { change, event, fields }: { fields: Arguments; event: string; change: (entry: HashEntry, hash: Hash) => boolean },
): (Uint8Array | null)[] | ErrorReply {
  if (hash === null) return collect(tx, [fields], () => null);
  let changes = 0;
  const take = (field: Uint8Array): Uint8Array | null => {
    const entry = hash.find(field);
    if (entry !== null && change(entry, hash)) changes++;
    return entry?.value ?? null;
  };
  const values = hash.batch(() => collect(tx, [fields], take, deliveryRoom()));
  // An error reply would keep the records that are staged by now.
  if (isError(values)) throw new CommandAborted(values.error);
  if (changes > 0) storeHash(tx, args, hash, event);
  return values;
}

const hgetex: Run = (tx, args) => {
  const call = parseFields(args, 1, 1, (words) => parseOptions(words, GET_GROUPS));
  if (isError(call)) return call;
  const { chosen, expiry } = call.options;
  const hash = openHash(tx, args);
  const atMs = expiry === null ? null : timeOf(tx, expiry, 'hgetex');
  if (isError(atMs)) return atMs;
  return takeValues(tx, args, hash, {
    fields: call.fields,
    event: atMs === null ? 'hpersist' : expiryEvent(tx, atMs),
    change: (entry, opened) =>
      atMs === null
        ? chosen.has('expiry') && persistField(entry, opened) === FIELD.changed
        : expireField(tx, opened, entry, atMs) > 0,
  });
};

const hgetdel: Run = (tx, args) => {
  const fields = parsePlainFields(args);
  if (isError(fields)) return fields;
  const change = ({ member }: HashEntry, hash: Hash): boolean => hash.delete(member);
  return takeValues(tx, args, openHash(tx, args), { fields, event: 'hdel', change });
};

/** Evaluates FNX or FXX, which must hold for all fields. */
function areFieldsAsWanted(hash: Hash | null, { fields, options }: FieldsCall<Options>): boolean {
  const condition = options.chosen.get('fields');
  if (condition === undefined) return true;
  return fields.every((field, at) => at % 2 === 1 || (hash?.has(field) === true) === (condition === 'fxx'));
}

const hsetex: Run = (tx, args) => {
  const call = parseFields(args, 1, 2, (words) => parseOptions(words, SET_GROUPS));
  if (isError(call)) return call;
  const { fields, options } = call;
  const found = openHash(tx, args);
  if (options.chosen.get('key') === (found === null ? 'xx' : 'nx')) return 0;
  const atMs = options.expiry === null ? undefined : timeOf(tx, options.expiry, 'hsetex');
  if (isError(atMs)) return atMs;
  if (!areFieldsAsWanted(found, call)) return 0;
  const hash = found ?? createHash(tx, args);
  const keepsExpiry = options.chosen.get('expiry') === 'keepttl';
  const hasPassed = atMs !== undefined && atMs <= expiryTimeOf(tx);
  hash.batch(() => {
    for (let at = 0; at < fields.length; at += 2) {
      const field = fields[at] as Uint8Array;
      hash.set(field, fields[at + 1] as Uint8Array, keepsExpiry ? hash.expiryOf(field) : hasPassed ? undefined : atMs);
    }
  });
  storeHash(tx, args, hash, 'hset');
  if (atMs !== undefined) tx.notify(EXPIRY_SET, hash.collection.key);
  if (!hasPassed) return 1;
  // Subscribers see the fields being set and then expiring.
  const { reclaimed } = hash;
  for (let at = 0; at < fields.length; at += 2) hash.expire(fields[at] as Uint8Array);
  tx.store(hash.collection, 'hexpired', hash.reclaimed - reclaimed);
  return 1;
};

function fieldsOf(each: Argument): Argument {
  return block('fields', [integer('numfields'), multiple(each)], 'FIELDS');
}

const FIELDS = fieldsOf(string('field'));
const SINCE_7_4 = { level: FIELD_EXPIRY_LEVEL, since: '7.4.0' } as const;
const SINCE_8_0 = { level: FIELD_EXPIRY_LEVEL, since: '8.0.0' } as const;

/** The four units, each with the command that sets an expiry in it, the one that reads it, and its argument. */
const UNITS: readonly (readonly [unit: ExpiryUnit, set: string, read: string, argument: Argument])[] = [
  [{ milliseconds: 1000n, relative: true }, 'hexpire', 'httl', integer('seconds')],
  [{ milliseconds: 1n, relative: true }, 'hpexpire', 'hpttl', integer('milliseconds')],
  [{ milliseconds: 1000n, relative: false }, 'hexpireat', 'hexpiretime', unixTime('unix-time-seconds')],
  [{ milliseconds: 1n, relative: false }, 'hpexpireat', 'hpexpiretime', unixTime('unix-time-milliseconds')],
];

const UNIT_DEFINITIONS = UNITS.flatMap(([unit, set, read, argument]): Definition[] => {
  const quantity = unit.relative ? 'time to live' : 'expiry';
  const form = `${unit.relative ? '' : 'as a Unix time '}in ${unit.milliseconds === 1n ? 'milliseconds' : 'seconds'}`;
  return [
    {
      ...SINCE_7_4,
      name: set,
      summary: `Set the ${quantity} of hash fields ${form}`,
      flags: ['write', 'fast'],
      arguments: [key('RW update'), argument, CONDITION, FIELDS],
      work: 'value',
      run: expire(set, unit),
    },
    {
      ...SINCE_7_4,
      name: read,
      summary: `Return the ${quantity} of hash fields ${form}`,
      flags: ['readonly', 'fast'],
      arguments: [key('RO access'), FIELDS],
      run: timeToLive(unit),
    },
  ];
});

export const HASH_EXPIRY_COMMANDS = defineCommands('hash', [
  ...UNIT_DEFINITIONS,
  {
    ...SINCE_7_4,
    name: 'hpersist',
    summary: 'Remove the expiry of hash fields',
    flags: ['write', 'fast'],
    arguments: [key('RW update'), FIELDS],
    work: 'value',
    run: hpersist,
  },
  {
    ...SINCE_8_0,
    name: 'hgetex',
    summary: 'Return fields of a hash, and set or remove their expiry',
    flags: ['write', 'fast'],
    arguments: [key('RW access'), optional(oneOf('expiration', [...EXPIRY_OPTIONS, word('PERSIST')])), FIELDS],
    work: 'value',
    run: hgetex,
  },
  {
    ...SINCE_8_0,
    name: 'hgetdel',
    removes: 'only',
    summary: 'Return fields of a hash, and delete them',
    flags: ['write', 'fast'],
    arguments: [key('RW access delete'), FIELDS],
    work: 'value',
    run: hgetdel,
  },
  {
    ...SINCE_8_0,
    name: 'hsetex',
    summary: 'Set fields of a hash with their expiry',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [
      key('RW insert'),
      optional(oneOf('key-condition', [word('NX'), word('XX')])),
      optional(oneOf('fields-condition', [word('FNX'), word('FXX')])),
      optional(oneOf('expiration', [...EXPIRY_OPTIONS, word('KEEPTTL')])),
      fieldsOf(block('field_value', [stored('field'), VALUE])),
    ],
    isLight: true,
    run: hsetex,
  },
]);
