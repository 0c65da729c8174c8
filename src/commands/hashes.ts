/** The commands on hashes. Those for the expiry of fields are in hash-expiry.ts. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { Hash, type FieldParts } from '../kv/collections/hash.js';
import type { Entry } from '../kv/collections/member-table.js';
import { HEAP, mapMetered, PACKED_RECORDS_MAX } from '../kv/collections/meter.js';
import { integerBytes, isInt64 } from '../kv/integer.js';
import type { KeyEvent } from '../kv/types.js';
import { addLongDoubles, formatLongDouble } from './algorithms/long-double.js';
import { integerOf, stringOf } from './arguments.js';
import { defineCommands, type Arguments, type ReadRange, type Run } from './definition.js';
import { collect, parseRandomCount, randomMembers, SCAN_ARGUMENTS, scanMembers } from './members.js';
import { RangeReply } from './range-reply.js';
import { isError, NOT_A_FLOAT, NOT_AN_INTEGER, OK, wrongArity } from './replies.js';
import { OVERFLOW, parseFloatOperand } from './strings.js';
import { block, double, integer, key, multiple, optional, stored, string, VALUE, word } from './syntax.js';
import type { Transaction } from './transaction.js';
import { expectAdditions } from './bulk-additions.js';

/** Opens the hash that the first argument names; null if the key is absent. */
export function openHash(tx: Transaction, args: Arguments): Hash | null {
  const collection = tx.collection(stringOf(args[0]), 'hash');
  return collection === null ? null : new Hash(collection);
}

export function createHash(tx: Transaction, args: Arguments): Hash {
  return new Hash(tx.create(stringOf(args[0]), 'hash'));
}

const FIELDS_EXPIRED: KeyEvent = { type: 'h', name: 'hexpired' };

/**
 * Ends a write to a hash. It first reclaims more expired fields than the call can have added, so that their removal keeps
 * up with any load.
 */
export function storeHash(tx: Transaction, args: Arguments, hash: Hash, event: string): void {
  hash.reclaim(args.length);
  if (hash.reclaimed > 0 && event !== FIELDS_EXPIRED.name) tx.notify(FIELDS_EXPIRED, hash.collection.key);
  tx.store(hash.collection, event, hash.reclaimed);
}

/** The value of the field that the second argument names. */
function valueIn(hash: Hash | null, args: Arguments): Uint8Array | null {
  return hash === null ? null : hash.get(args[1] as Uint8Array);
}

/** Sets the field that the second argument names, in a hash that may not exist yet. The field keeps its expiry. */
function storeField(tx: Transaction, args: Arguments, found: Hash | null, value: Uint8Array, event: string): void {
  const hash = found ?? createHash(tx, args);
  const field = args[1] as Uint8Array;
  hash.set(field, value, hash.expiryOf(field));
  storeHash(tx, args, hash, event);
}

function setFields(command: 'hset' | 'hmset'): Run {
  return (tx, args) => {
    if (args.length % 2 === 0) return wrongArity(command);
    const hash = openHash(tx, args) ?? createHash(tx, args);
    if (args.length > PACKED_RECORDS_MAX) {
      const memberAt = (at: number): Uint8Array => args[1 + 2 * at] as Uint8Array;
      expectAdditions(tx, hash.collection, { count: (args.length - 1) / 2, argumentsEach: 2, memberAt });
    }
    let added = 0;
    hash.batch(() => {
      for (let at = 1; at < args.length; at += 2)
        added += Number(hash.set(args[at] as Uint8Array, args[at + 1] as Uint8Array));
    });
    storeHash(tx, args, hash, 'hset');
    return command === 'hset' ? added : OK;
  };
}

const hsetnx: Run = (tx, args) => {
  const hash = openHash(tx, args);
  if (hash?.has(args[1] as Uint8Array) === true) return 0;
  storeField(tx, args, hash, args[2] as Uint8Array, 'hset');
  return 1;
};

const hdel: Run = (tx, args) => {
  const hash = openHash(tx, args);
  if (hash === null) return 0;
  let deleted = 0;
  hash.batch(() => {
    for (let at = 1; at < args.length; at++) if (hash.delete(args[at] as Uint8Array)) deleted++;
  });
  if (deleted > 0) storeHash(tx, args, hash, 'hdel');
  return deleted;
};

const hincrby: Run = (tx, args) => {
  const delta = integerOf(args[2]);
  if (delta === null) return NOT_AN_INTEGER;
  const hash = openHash(tx, args);
  const before = valueIn(hash, args);
  const value = before === null ? 0n : integerOf(before);
  if (value === null) return { error: 'ERR hash value is not an integer' };
  const sum = value + delta;
  if (!isInt64(sum)) return OVERFLOW;
  storeField(tx, args, hash, integerBytes(sum), 'hincrby');
  return sum;
};

const hincrbyfloat: Run = (tx, args) => {
  const delta = parseFloatOperand(tx, stringOf(args[2]));
  if (delta === null) return NOT_A_FLOAT;
  if (delta === 'infinite') return { error: 'ERR value is NaN or Infinity' };
  const hash = openHash(tx, args);
  const before = valueIn(hash, args);
  const value = parseFloatOperand(tx, before === null ? '0' : stringOf(before));
  if (value === null) return { error: 'ERR hash value is not a float' };
  const sum = value === 'infinite' ? value : addLongDoubles(value, delta);
  if (sum === 'infinite') return { error: 'ERR increment would produce NaN or Infinity' };
  const text = latin1ToBytes(formatLongDouble(sum));
  storeField(tx, args, hash, text, 'hincrbyfloat');
  return text;
};

const fieldOf = ({ member }: Entry): Uint8Array => member;
const valueOf = ({ value }: Entry): Uint8Array => value;
const pairOf = ({ member, value }: Entry): readonly [Uint8Array, Uint8Array] => [member, value];

const hmget: Run = (tx, args) => {
  const hash = openHash(tx, args);
  return collect(tx, [args.slice(1)], (field) => (hash === null ? null : hash.get(field)));
};

const hgetall: Run = (tx, args) => {
  const map = collect(tx, openHash(tx, args)?.pages() ?? [], pairOf);
  return isError(map) ? map : { map };
};

function fieldRange(parts: FieldParts): ReadRange {
  return (tx, args) => {
    const reply = new RangeReply(parts === 'both' ? 'map' : 'list', tx.budget);
    openHash(tx, args)?.emit(reply, parts);
    return reply;
  };
}

const hrandfield: Run = (tx, args) => {
  if (args.length === 1) return randomMembers(tx, openHash(tx, args), -1)[0]?.member ?? null;
  const request = parseRandomCount(args, 'withvalues');
  if (isError(request)) return request;
  const entries = randomMembers(tx, openHash(tx, args), request.count);
  if (!request.withValues) return mapMetered(entries, tx.budget, HEAP.slot, fieldOf);
  return { pairs: mapMetered(entries, tx.budget, HEAP.object, pairOf) };
};

const FIELD = string('field');
const FIELDS_AND_VALUES = multiple(block('field_value', [stored('field'), VALUE]));

export const HASH_COMMANDS = defineCommands('hash', [
  {
    name: 'hset',
    level: 2,
    since: '2.0.0',
    summary: 'Set fields of a hash',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW update'), FIELDS_AND_VALUES],
    isLight: true,
    run: setFields('hset'),
  },
  {
    name: 'hmset',
    level: 2,
    since: '2.0.0',
    summary: 'Set fields of a hash and reply OK',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW update'), FIELDS_AND_VALUES],
    isLight: true,
    run: setFields('hmset'),
  },
  {
    name: 'hsetnx',
    level: 2,
    since: '2.0.0',
    summary: 'Set a field of a hash unless it exists',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW insert'), stored('field'), VALUE],
    isLight: true,
    run: hsetnx,
  },
  {
    name: 'hdel',
    removes: 'only',
    level: 2,
    since: '2.0.0',
    summary: 'Delete fields of a hash',
    flags: ['write', 'fast'],
    arguments: [key('RW delete'), multiple(FIELD)],
    isLight: true,
    run: hdel,
  },
  {
    name: 'hincrby',
    level: 2,
    since: '2.0.0',
    summary: 'Add an integer to a field of a hash',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW access update'), stored('field'), integer('increment')],
    isLight: true,
    run: hincrby,
  },
  {
    name: 'hincrbyfloat',
    level: 2,
    since: '2.6.0',
    summary: 'Add a float to a field of a hash',
    flags: ['write', 'denyoom', 'fast'],
    arguments: [key('RW access update'), stored('field'), double('increment')],
    work: 'value',
    run: hincrbyfloat,
  },
  {
    name: 'hget',
    level: 2,
    since: '2.0.0',
    summary: 'Return a field of a hash',
    flags: ['readonly', 'fast'],
    arguments: [key('RO access'), FIELD],
    run: (tx, args) => valueIn(openHash(tx, args), args),
  },
  {
    name: 'hmget',
    level: 2,
    since: '2.0.0',
    summary: 'Return several fields of a hash',
    flags: ['readonly', 'fast'],
    arguments: [key('RO access'), multiple(FIELD)],
    run: hmget,
  },
  {
    name: 'hexists',
    level: 2,
    since: '2.0.0',
    summary: 'Tell whether a hash has a field',
    flags: ['readonly', 'fast'],
    arguments: [key('RO'), FIELD],
    run: (tx, args) => Number(openHash(tx, args)?.has(args[1] as Uint8Array) === true),
  },
  {
    name: 'hstrlen',
    level: 2,
    since: '3.2.0',
    summary: 'Return the length of a value in a hash',
    flags: ['readonly', 'fast'],
    arguments: [key('RO'), FIELD],
    run: (tx, args) => valueIn(openHash(tx, args), args)?.length ?? 0,
  },
  {
    name: 'hlen',
    level: 2,
    since: '2.0.0',
    summary: 'Count the fields of a hash',
    flags: ['readonly', 'fast'],
    arguments: [key('RO')],
    run: (tx, args) => openHash(tx, args)?.length ?? 0,
  },
  {
    name: 'hgetall',
    level: 2,
    since: '2.0.0',
    summary: 'Return all fields of a hash with their values',
    flags: ['readonly'],
    arguments: [key('RO access')],
    work: 'value',
    run: hgetall,
    readRange: fieldRange('both'),
  },
  {
    name: 'hkeys',
    level: 2,
    since: '2.0.0',
    summary: 'Return the names of all fields of a hash',
    flags: ['readonly'],
    arguments: [key('RO access')],
    work: 'value',
    run: (tx, args) => collect(tx, openHash(tx, args)?.pages() ?? [], fieldOf),
    readRange: fieldRange('names'),
  },
  {
    name: 'hvals',
    level: 2,
    since: '2.0.0',
    summary: 'Return all values of a hash',
    flags: ['readonly'],
    arguments: [key('RO access')],
    work: 'value',
    run: (tx, args) => collect(tx, openHash(tx, args)?.pages() ?? [], valueOf),
    readRange: fieldRange('values'),
  },
  {
    name: 'hrandfield',
    level: 2,
    since: '6.2.0',
    summary: 'Return random fields of a hash',
    flags: ['readonly'],
    arguments: [key('RO access'), optional(block('options', [integer('count'), optional(word('WITHVALUES'))]))],
    work: 'value',
    run: hrandfield,
  },
  {
    name: 'hscan',
    level: 2,
    since: '2.8.0',
    summary: 'Iterate over the fields of a hash',
    flags: ['readonly'],
    arguments: [...SCAN_ARGUMENTS, { ...optional(word('NOVALUES')), since: '7.4.0' }],
    work: 'value',
    run: (tx, args) => scanMembers(tx, args, () => openHash(tx, args), { option: 'novalues', of: valueOf }),
  },
]);
