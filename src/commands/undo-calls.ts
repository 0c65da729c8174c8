/** The internal calls with which `kvorum undo` changes single elements and counters (transfer/revert/DESIGN.md). */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { LIMITS } from '../base/limits.js';
import {
  bytesOfName,
  decodeValue,
  encodeValue,
  EXPIRY_NAME,
  isValueOf,
  NAME,
  NAMED_TYPES,
  numberIn,
  numberOfElement,
  readElement,
  writeElements,
  type ElementName,
  type NamedType,
} from '../kv/collections/named-elements.js';
import { compareMembers } from '../kv/collections/sorted-set.js';
import { decimalText, parseDecimal, type Decimal } from '../kv/decimal.js';
import { DecodeError } from '../kv/decode-error.js';
import { ELEMENT_UNDO_LEVEL } from '../kv/feature-level.js';
import { isInt64 } from '../kv/integer.js';
import { PRIVATE, privateKey } from '../kv/private-records.js';
import type { KeyString } from '../kv/types.js';
import { stringOf, valueOf } from './arguments.js';
import { defineCommands, type Arguments, type Run } from './definition.js';
import { UNMET } from './private-calls.js';
import { OK } from './replies.js';
import type { Transaction } from './types.js';
import { EVENT, expiryTimeOf, streamEvent, update } from './values.js';

/** A request that begins with one of these calls is all or nothing. */
export const PATCH = 'revert.patch';
export const ADD = 'revert.add';

/** Changes elements of one key, each on the condition of its present value. Null stands for an absent element. */
export interface Patch {
  readonly key: KeyString;
  readonly type: NamedType;
  /** The expiry of the key if the patch creates it, and 0 for none. With null, the key must exist. */
  readonly createdUntilMs: number | null;
  readonly elements: readonly (readonly [name: ElementName, present: Uint8Array | null, wanted: Uint8Array | null])[];
}

/** Adds to a counter once, however often it is delivered. */
export interface Addition {
  readonly key: KeyString;
  readonly type: NamedType | 'string';
  /** Empty for a string. */
  readonly name: ElementName;
  readonly amount: Decimal;
  /** The revisions of the first and the last write that it takes back, by which a later undo knows it. */
  readonly first: number;
  readonly last: number;
  /** A time up to which the archive shows that the addition has not been made. */
  readonly absentAtMs: number;
}

/**
 * A private record marks a counter's additions as made for this long. An addition whose command has not looked at the archive for as
 * long is refused, so that it cannot arrive after the mark has gone.
 */
const MARK_MS = 3_600_000;
/** More undos than anybody runs on one counter within that time. */
const MARKED_MAX = 1000;
const NO_VALUE = new Uint8Array(0);
const EVENTS = {
  hash: { set: 'hset', removed: 'hdel' },
  set: { set: 'sadd', removed: 'srem' },
  zset: { set: 'zadd', removed: 'zrem' },
  stream: { set: 'xadd', removed: 'xdel' },
} as const;

export function patchArguments({ createdUntilMs, elements, key, type }: Patch): Uint8Array[] {
  const values = elements.flatMap(([name, present, wanted]) => [
    latin1ToBytes(name),
    present ?? NO_VALUE,
    wanted ?? NO_VALUE,
  ]);
  return [...[key, type, String(createdUntilMs ?? '')].map(latin1ToBytes), ...values];
}

function patchOf(args: Arguments): Patch {
  const [key = '', type, untilMs] = args.slice(0, 3).map(stringOf);
  const valueAt = (at: number): Uint8Array | null => (args[at]?.length === 0 ? null : (args[at] ?? null));
  const elements: Patch['elements'][number][] = [];
  for (let at = 3; at < args.length; at += 3) elements.push([stringOf(args[at]), valueAt(at + 1), valueAt(at + 2)]);
  return { key, type: type as NamedType, createdUntilMs: untilMs === '' ? null : Number(untilMs), elements };
}

/** The call has one more argument: the name of its mark, with the key's hash tag. */
export function additionArguments({ absentAtMs, amount, first, key, last, name, type }: Addition): Uint8Array[] {
  return [key, type, name, decimalText(amount), ...[first, last, absentAtMs].map(String)].map(latin1ToBytes);
}

export function additionOf(args: Arguments): Addition {
  const [key = '', type, name = '', amount = '', ...numbers] = args.map(stringOf);
  const [first = 0, last = 0, absentAtMs = 0] = numbers.map(Number);
  return { key, type: type as Addition['type'], name, amount: parseDecimal(amount) ?? 0n, first, last, absentAtMs };
}

function isCount(number: number): boolean {
  return Number.isSafeInteger(number) && number >= 0;
}

function isKey({ length }: KeyString): boolean {
  return length > 0 && length <= LIMITS.keyBytesCeiling;
}

/** Throws DecodeError for a patch that must not enter the log. */
export function checkedPatchOf(args: Arguments): Patch {
  const found = patchOf(args);
  const { createdUntilMs, elements, key, type } = found;
  const isValid = ([name, , wanted]: Patch['elements'][number]): boolean =>
    name === EXPIRY_NAME ? isCount(Number(stringOf(wanted ?? NO_VALUE))) : isValueOf(type, name, wanted);
  const hasNames = elements.length > 0 && new Set(elements.map(([name]) => name)).size === elements.length;
  if (isKey(key) && NAMED_TYPES.includes(type) && isCount(createdUntilMs ?? 0) && hasNames && elements.every(isValid))
    return found;
  throw new DecodeError('a malformed patch');
}

/** Throws DecodeError. */
export function checkedAdditionOf(args: Arguments): Addition {
  const found = additionOf(args);
  const { absentAtMs, amount, first, key, last, name, type } = found;
  const isCounter = type === 'string' ? name === '' : ['hash', 'zset'].includes(type) && isValueOf(type, name, null);
  if (isKey(key) && isCounter && amount !== 0n && [first, last, absentAtMs + MARK_MS].every(isCount)) return found;
  throw new DecodeError('a malformed addition');
}

export function expiryValue(expiresAtMs: number | null | undefined): Uint8Array | null {
  return expiresAtMs ? latin1ToBytes(String(expiresAtMs)) : null;
}

export function isSameValue(one: Uint8Array | null, other: Uint8Array | null): boolean {
  return one === null || other === null ? one === other : compareMembers(one, other) === 0;
}

/** An element that has its wanted value already meets its condition, so that a patch can be repeated. */
const patch: Run = (tx, args) => {
  const { createdUntilMs, elements, key, type } = patchOf(args);
  const [item, nowMs] = [tx.get(key), expiryTimeOf(tx)];
  if (item === null ? createdUntilMs === null : item.type !== type) return UNMET;
  const collection = tx.collection(key, type) ?? tx.create(key, type);
  let expiresAtMs = (item === null ? createdUntilMs : item.expiresAtMs) ?? 0;
  const changes: (readonly [ElementName, Uint8Array | null])[] = [];
  for (const [name, present, wanted] of elements) {
    const found = name === EXPIRY_NAME ? expiryValue(expiresAtMs) : readElement(collection, name, nowMs);
    if (isSameValue(found, wanted)) continue;
    if (!isSameValue(found, present)) return UNMET;
    if (name === EXPIRY_NAME) expiresAtMs = Number(stringOf(wanted ?? NO_VALUE));
    else changes.push([name, wanted]);
  }
  // An expiry that has passed would delete the elements of others.
  if (expiresAtMs > 0 && expiresAtMs <= nowMs) return UNMET;
  if (changes.length > 0) {
    writeElements(collection, changes);
    const [name = '', wanted = null] = changes.find(([, value]) => value !== null) ?? changes[0] ?? [];
    const isGroup = name.startsWith(NAME.group);
    tx.store(collection, isGroup ? undefined : EVENTS[type][wanted === null ? 'removed' : 'set']);
    if (isGroup) tx.notify(streamEvent(wanted === null ? 'xgroup-destroy' : 'xgroup-create'), key);
  }
  const stored = tx.get(key);
  if (stored === null || (stored.expiresAtMs ?? 0) === expiresAtMs) return OK;
  tx.setExpiry(key, expiresAtMs || null);
  tx.notify(expiresAtMs === 0 ? EVENT.persist : EVENT.expire, key);
  return OK;
};

/** The text of a sum; null if the counter holds no number, or an integer would overflow. */
function sumText(present: Decimal | null, amount: Decimal): string | null {
  if (present === null) return null;
  const [before, after] = [present, present + amount].map(decimalText) as [string, string];
  const isInteger = (text: string): boolean => !text.includes('.') && isInt64(BigInt(text));
  return isInteger(before) && !after.includes('.') && !isInteger(after) ? null : after;
}

/** Returns false unless the counter exists, and holds a number. */
function addTo(tx: Transaction, { amount, key, name, type }: Addition): boolean {
  const item = tx.get(key);
  if (item === null || (item.type ?? 'string') !== type) return false;
  if (type === 'string') {
    const sum = sumText(numberIn(valueOf(item)), amount);
    if (sum !== null) update(tx, key, latin1ToBytes(sum), item, EVENT.incrby);
    return sum !== null;
  }
  const collection = tx.collection(key, type);
  const value = readElement(collection, name, expiryTimeOf(tx));
  const sum = value && sumText(numberOfElement(type, value), amount);
  if (collection === null || value === null || sum === null) return false;
  const [element] = decodeValue(type, value);
  const changed =
    element?.kind === 'field'
      ? { ...element, value: latin1ToBytes(sum) }
      : ({ kind: 'scored', member: bytesOfName(name), score: Number(sum) } as const);
  writeElements(collection, [[name, encodeValue([changed])]]);
  tx.store(collection, type === 'hash' ? 'hincrby' : 'zincr');
  return true;
}

/** The revisions that an addition has taken back, and the one that its key had before it. */
type Made = readonly [first: number, last: number, before: number];

/**
 * The mark lists the counter's latest additions. Another undo may have taken back some of the same increments. That is accounted
 * for only if the selected writes go on behind its addition, since the command has then seen the addition in the archive.
 */
const add: Run = (tx, args) => {
  const [addition, mark] = [additionOf(args), privateKey(PRIVATE.once + stringOf(args.at(-1)))];
  const [{ absentAtMs, first, key, last }, record] = [addition, tx.get(mark)];
  const made = record === null ? [] : (JSON.parse(stringOf(valueOf(record))) as readonly Made[]);
  if (made.some(([from, to]) => from === first && to === last)) return OK;
  const isOverlapped = made.some(([from, to, before]) => from <= last && first <= to && last <= before);
  const next = [...made.slice(1 - MARKED_MAX), [first, last, tx.get(key)?.modRevision ?? 0]];
  if (isOverlapped || tx.nowMs >= absentAtMs + MARK_MS || !addTo(tx, addition)) return UNMET;
  tx.put(mark, latin1ToBytes(JSON.stringify(next)), Math.max(tx.nowMs, absentAtMs) + MARK_MS);
  return OK;
};

const INTERNAL = { level: ELEMENT_UNDO_LEVEL, since: '7.4.0', arguments: [], creates: false } as const;

export const UNDO_COMMANDS = defineCommands('generic', [
  {
    ...INTERNAL,
    name: PATCH,
    summary: 'Change elements that have their expected values',
    flags: ['write', 'denyoom'],
    arity: -7,
    keys: [1, 1, 1],
    work: 'unbounded',
    run: patch,
  },
  { ...INTERNAL, name: ADD, summary: 'Add to a counter once', flags: ['write'], arity: 9, keys: [1, 1, 1], run: add },
]);
