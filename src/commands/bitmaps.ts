/** The commands that treat a string as an array of bits. Bit 0 is the most significant bit of the first byte. */
import { addNew, SegmentedMap } from '../base/segmented-map.js';
import { identityHeapBytes } from '../kv/collections/member-identity.js';
import { HEAP, STRIDE_BYTES } from '../kv/collections/meter.js';
import { REDIS_7_4_LEVEL } from '../kv/feature-level.js';
import { byteOf, lengthOf, sliceOf, type Patch } from '../kv/paged-string.js';
import type { Item } from '../kv/types.js';
import { clampRange, cStringOf, integerOf, isReversed, stringOf, valueOf, wordOf } from './arguments.js';
import { defineCommands, type Arguments, type Run } from './definition.js';
import type { ArgumentList } from './facts.js';
import {
  isError,
  NOT_AN_INTEGER,
  REDIS_STRING_BYTES,
  SYNTAX_ERROR,
  valueLimitError,
  type ErrorReply,
} from './replies.js';
import {
  anyNumber,
  anyNumberWithToken,
  block,
  integer,
  key,
  multiple,
  oneOf,
  optional,
  string,
  word,
} from './syntax.js';
import type { Transaction, Reply } from './types.js';
import { EVENT, remove, stringEvent } from './values.js';

const SETBIT_EVENT = stringEvent('setbit');

/** Bytes that one work unit scans in BITCOUNT and BITPOS, and combines in BITOP. */
const SCANNED_BYTES_PER_UNIT = 4;
const COMBINED_BYTES_PER_UNIT = 16;
/** Work units for the views through which BITOP reads an operand. */
const OPERAND_WORK = 200;
/** Work units for a subcommand of BITFIELD, which computes with bigints. */
const FIELD_WORK = 300;
/** The measured costs beyond that: of a subcommand, and of storing one of its bytes. */
const SURCHARGE = { field: 500, writtenByte: 10 } as const;
/** The heap of a subcommand with its reply. */
const STEP_HEAP_BYTES = 3 * HEAP.object;

const BAD_OFFSET: ErrorReply = { error: 'ERR bit offset is not an integer or out of range' };
const BAD_BIT: ErrorReply = { error: 'ERR bit is not an integer or out of range' };

const OFFSET_OVER_LIMIT = valueLimitError(BAD_OFFSET.error);

/** The population count of each byte value. */
const ONES = Uint8Array.from({ length: 256 }, (_, byte) => {
  let ones = 0;
  for (let rest = byte; rest > 0; rest >>= 1) ones += rest & 1;
  return ones;
});

/** Validates a bit offset. Reads accept any that Redis does, and a written bit must lie within the value limit. */
function bitOffset(tx: Transaction, offset: bigint | null, writes: boolean): number | ErrorReply {
  if (offset === null || offset < 0n || offset >> 3n >= REDIS_STRING_BYTES) return BAD_OFFSET;
  return writes && offset >> 3n >= tx.valueBytes ? OFFSET_OVER_LIMIT : Number(offset);
}

const setbit: Run = (tx, args) => {
  const offset = bitOffset(tx, integerOf(args[1]), true);
  if (isError(offset)) return offset;
  const bit = integerOf(args[2]);
  if (bit !== 0n && bit !== 1n) return BAD_BIT;
  const name = stringOf(args[0]);
  const at = offset >> 3;
  const before = byteOf(tx.string(name), at);
  const mask = 0x80 >> (offset & 7);
  const byte = before ?? 0;
  const changed = bit === 1n ? byte | mask : byte & ~mask;
  // An unchanged value is not written, so that it neither fails a WATCH nor publishes an event.
  if (changed !== before) {
    tx.edit(name, at + 1, [[at, changed]]);
    tx.notify(SETBIT_EVENT, name);
  }
  return (byte & mask) === 0 ? 0 : 1;
};

const getbit: Run = (tx, args) => {
  const offset = bitOffset(tx, integerOf(args[1]), false);
  if (isError(offset)) return offset;
  const byte = byteOf(tx.string(stringOf(args[0])), Math.floor(offset / 8)) ?? 0;
  return (byte >> (7 - (offset & 7))) & 1;
};

/** The number of bits per unit of a range, or null if the argument is neither BIT nor BYTE. */
function unitOf(argument: Uint8Array | undefined): 1 | 8 | null {
  const word = argument === undefined ? 'byte' : wordOf(argument);
  if (word === 'bit') return 1;
  return word === 'byte' ? 8 : null;
}

function chargeScan(tx: Transaction, firstBit: number, lastBit: number): void {
  tx.budget.charge(Math.ceil((lastBit - firstBit) / 8 / SCANNED_BYTES_PER_UNIT));
}

/** Sums the bits of a word in parallel: in pairs, in nibbles, and then the four bytes by a multiplication. */
function onesInWord(word: number): number {
  const pairs = (word - ((word >>> 1) & 0x5555_5555)) | 0;
  const nibbles = (pairs & 0x3333_3333) + ((pairs >>> 2) & 0x3333_3333);
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f_0f0f, 0x0101_0101) >>> 24;
}

/** The carry of each bit position in the sum of three words. */
function carryOf(a: number, b: number, c: number): number {
  return (a & b) | ((a ^ b) & c);
}

/** The method of Harley and Seal: carry-save adders sum four words, so that only their carry has to be counted. */
function onesIn(value: Uint8Array, start: number, end: number): number {
  const words = new DataView(value.buffer, value.byteOffset, value.length);
  let at = start;
  let units = 0;
  let twos = 0;
  let fours = 0;
  for (; at + 16 <= end; at += 16) {
    const a = words.getInt32(at, true);
    const b = words.getInt32(at + 4, true);
    const c = words.getInt32(at + 8, true);
    const d = words.getInt32(at + 12, true);
    const first = carryOf(units, a, b);
    const second = carryOf(units ^ a ^ b, c, d);
    units ^= a ^ b ^ c ^ d;
    fours += onesInWord(carryOf(twos, first, second));
    twos ^= first ^ second;
  }
  let ones = 4 * fours + 2 * onesInWord(twos) + onesInWord(units);
  for (; at < end; at++) ones += ONES[value[at] as number] as number;
  return ones;
}

/** Counts the set bits in the inclusive range `first`..`last`. */
function countOnes(tx: Transaction, item: Item, first: number, last: number): number {
  chargeScan(tx, first, last);
  const value = sliceOf(item, first >> 3, (last >> 3) + 1);
  const lastByte = value.length - 1;
  let ones = 0;
  for (let start = 0; start <= lastByte; start += STRIDE_BYTES) {
    const end = Math.min(start + STRIDE_BYTES, lastByte + 1);
    tx.budget.chargeLocal((end - start) / SCANNED_BYTES_PER_UNIT);
    ones += onesIn(value, start, end);
  }
  ones -= ONES[(value[0] as number) & ~(0xff >> (first & 7)) & 0xff] as number;
  return ones - (ONES[(value[lastByte] as number) & (0x7f >> (last & 7))] as number);
}

/** The error for the malformed range of BITCOUNT, which Redis 7.4 reports before it looks at the key; else null. */
function countRangeError(args: Arguments): Reply {
  if (args.length === 1) return null;
  if (args.length !== 3 && args.length !== 4) return SYNTAX_ERROR;
  if (integerOf(args[1]) === null || integerOf(args[2]) === null) return NOT_AN_INTEGER;
  return unitOf(args[3]) === null ? SYNTAX_ERROR : null;
}

/** The same for BITPOS. */
function positionRangeError(args: Arguments): Reply {
  if (args.length > 5) return SYNTAX_ERROR;
  if (args.length > 2 && integerOf(args[2]) === null) return NOT_AN_INTEGER;
  if (unitOf(args[4]) === null) return SYNTAX_ERROR;
  return args.length > 3 && integerOf(args[3]) === null ? NOT_AN_INTEGER : null;
}

const bitcount: Run = (tx, args) => {
  const error = tx.level < REDIS_7_4_LEVEL ? null : countRangeError(args);
  if (error !== null) return error;
  const item = tx.string(stringOf(args[0]));
  if (item === null) return 0;
  const length = lengthOf(item);
  if (args.length === 1) return length === 0 ? 0 : countOnes(tx, item, 0, length * 8 - 1);
  if (args.length !== 3 && args.length !== 4) return SYNTAX_ERROR;
  const from = integerOf(args[1]);
  const to = integerOf(args[2]);
  if (from === null || to === null) return NOT_AN_INTEGER;
  if (isReversed(from, to)) return 0;
  const unit = unitOf(args[3]);
  if (unit === null) return SYNTAX_ERROR;
  const range = clampRange(from, to, (length * 8) / unit);
  return range === null ? 0 : countOnes(tx, item, range[0] * unit, range[1] * unit + unit - 1);
};

/** The position of the first bit equal to `bit` in the inclusive range `first`..`last`, or -1. */
function findBit(tx: Transaction, item: Item, bit: 0 | 1, first: number, last: number): number {
  chargeScan(tx, first, last);
  const value = sliceOf(item, first >> 3, (last >> 3) + 1);
  const skipped = first & ~7;
  for (let start = first; start <= last; start += 8 * STRIDE_BYTES) {
    const stop = Math.min(start + 8 * STRIDE_BYTES - 1, last);
    tx.budget.chargeLocal((stop - start) / 8 / SCANNED_BYTES_PER_UNIT);
    const found = firstBitIn(value, bit, start - skipped, stop - skipped);
    if (found >= 0) return skipped + found;
  }
  return -1;
}

function firstBitIn(value: Uint8Array, bit: 0 | 1, first: number, last: number): number {
  const skipped = bit === 1 ? 0 : 0xff;
  const words = new DataView(value.buffer, value.byteOffset, value.length);
  const skippedWord = bit === 1 ? 0 : -1;
  for (let at = first; at <= last; at++) {
    // The word holds the bit `at`, and perhaps earlier ones. The bound leaves a byte after it.
    while (at + 32 <= last && words.getInt32(at >> 3) === skippedWord) at = (at & ~7) + 32;
    const byte = value[at >> 3] as number;
    if (byte === skipped) at |= 7;
    else if (((byte >> (7 - (at & 7))) & 1) === bit) return at;
  }
  return -1;
}

const bitpos: Run = (tx, args) => {
  const wanted = integerOf(args[1]);
  if (wanted === null) return NOT_AN_INTEGER;
  if (wanted !== 0n && wanted !== 1n) return { error: 'ERR The bit argument must be 1 or 0.' };
  const bit = wanted === 1n ? 1 : 0;
  const error = positionRangeError(args);
  if (error !== null && tx.level >= REDIS_7_4_LEVEL) return error;
  const item = tx.string(stringOf(args[0]));
  // A missing key reads as an endless run of zeros.
  if (item === null) return bit === 1 ? -1 : 0;
  if (error !== null) return error;
  const length = lengthOf(item);
  const unit = unitOf(args[4]) ?? 8;
  const range = clampRange(integerOf(args[2]) ?? 0n, integerOf(args[3]) ?? -1n, (length * 8) / unit);
  if (range === null) return -1;
  const found = findBit(tx, item, bit, range[0] * unit, range[1] * unit + unit - 1);
  // Without an explicit end, the value counts as padded with zeros.
  return found === -1 && bit === 0 && args.length <= 3 ? length * 8 : found;
};

type BitOperator = 'and' | 'or' | 'xor' | 'not';

function combined(operator: BitOperator, left: number, right: number): number {
  if (operator === 'and') return left & right;
  if (operator === 'or') return left | right;
  return operator === 'xor' ? left ^ right : ~right;
}

/**
 * One unrolled loop per operator, over a multiple of four words. Choosing the operator for every word takes ten times
 * as long, and a loop of single words twice as long.
 */
const WORD_LOOPS: Readonly<Record<BitOperator, (to: Int32Array, from: Int32Array) => void>> = {
  and: (to, from) => {
    for (let at = 0; at < to.length; at += 4) {
      to[at] = (to[at] as number) & (from[at] as number);
      to[at + 1] = (to[at + 1] as number) & (from[at + 1] as number);
      to[at + 2] = (to[at + 2] as number) & (from[at + 2] as number);
      to[at + 3] = (to[at + 3] as number) & (from[at + 3] as number);
    }
  },
  or: (to, from) => {
    for (let at = 0; at < to.length; at += 4) {
      to[at] = (to[at] as number) | (from[at] as number);
      to[at + 1] = (to[at + 1] as number) | (from[at + 1] as number);
      to[at + 2] = (to[at + 2] as number) | (from[at + 2] as number);
      to[at + 3] = (to[at + 3] as number) | (from[at + 3] as number);
    }
  },
  xor: (to, from) => {
    for (let at = 0; at < to.length; at += 4) {
      to[at] = (to[at] as number) ^ (from[at] as number);
      to[at + 1] = (to[at + 1] as number) ^ (from[at + 1] as number);
      to[at + 2] = (to[at + 2] as number) ^ (from[at + 2] as number);
      to[at + 3] = (to[at + 3] as number) ^ (from[at + 3] as number);
    }
  },
  not: (to, from) => {
    for (let at = 0; at < to.length; at += 4) {
      to[at] = ~(from[at] as number);
      to[at + 1] = ~(from[at + 1] as number);
      to[at + 2] = ~(from[at + 2] as number);
      to[at + 3] = ~(from[at + 3] as number);
    }
  },
};

/** Combines `operand` into `result`, which is at least as long, 32 bits at a time. */
function combineInto(result: Uint8Array, operand: Uint8Array, operator: BitOperator): void {
  const { length } = operand;
  const words = 4 * (length >>> 4);
  const aligned = operand.byteOffset % 4 === 0 ? operand : new Uint8Array(operand);
  const to = new Int32Array(result.buffer, 0, words);
  const from = new Int32Array(aligned.buffer, aligned.byteOffset, words);
  WORD_LOOPS[operator](to, from);
  for (let at = 4 * words; at < length; at++) {
    result[at] = combined(operator, result[at] as number, operand[at] as number);
  }
  if (operator === 'and') result.fill(0, length);
}

/** BITOP pads shorter operands with zeros. */
const bitop: Run = (tx, args) => {
  const operation = wordOf(args[0]);
  if (operation !== 'and' && operation !== 'or' && operation !== 'xor' && operation !== 'not') return SYNTAX_ERROR;
  if (operation === 'not' && args.length !== 3) {
    return { error: 'ERR BITOP NOT must be called with a single source key.' };
  }
  const seen = new SegmentedMap<string, true>();
  let bytes = 0;
  const values = args.slice(2).map((argument) => {
    const name = stringOf(argument);
    const value = valueOf(tx.string(name));
    // A value from the checkpoint is a copy, which the transaction shares if the key is named again.
    const isNew = addNew(seen, name);
    tx.budget.hold(HEAP.view + (isNew ? identityHeapBytes(name) : 0));
    if (isNew) tx.budget.expect({ bytes: (bytes += value.length) });
    return value;
  });
  const target = stringOf(args[1]);
  const length = values.reduce((longest, value) => Math.max(longest, value.length), 0);
  if (length === 0) {
    remove(tx, target);
    return 0;
  }
  const operandWork = Math.ceil(length / COMBINED_BYTES_PER_UNIT);
  tx.budget.require(values.length * operandWork);
  const result = new Uint8Array(length);
  for (const [at, value] of values.entries()) {
    tx.budget.charge(operandWork);
    tx.budget.chargeLocal(OPERAND_WORK);
    if (at === 0 && operation !== 'not') result.set(value);
    else combineInto(result, value, operation);
  }
  tx.put(target, result, null, true);
  tx.notify(EVENT.set, target);
  return length;
};

// BITFIELD

type Overflow = 'wrap' | 'sat' | 'fail';

/** An integer at a bit offset in a value, of a type such as `i16` or `u8`. */
interface Field {
  readonly signed: boolean;
  readonly bits: number;
  readonly offset: number;
}

type Step =
  | { readonly op: 'get'; readonly field: Field }
  | { readonly op: 'set' | 'incrby'; readonly field: Field; readonly operand: bigint; readonly overflow: Overflow };

const BAD_TYPE: ErrorReply = {
  error: 'ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.',
};

function parseField(tx: Transaction, type: Uint8Array, position: Uint8Array, writes: boolean): Field | ErrorReply {
  const [, sign = '', bitsText = ''] = /^([iu])([1-9]\d?)$/.exec(cStringOf(type)) ?? [];
  const signed = sign === 'i';
  const bits = Number(bitsText);
  if (sign === '' || bits > (signed ? 64 : 63)) return BAD_TYPE;
  // An offset such as #2 counts fields of this width instead of bits.
  const isCounted = position[0] === 0x23;
  const given = integerOf(isCounted ? position.subarray(1) : position);
  const offset = bitOffset(tx, given === null || !isCounted ? given : given * BigInt(bits), writes);
  return isError(offset) ? offset : { signed, bits, offset };
}

const OPERATIONS: ReadonlyMap<string, { readonly op: Step['op']; readonly arguments: number }> = new Map([
  ['get', { op: 'get', arguments: 2 }],
  ['set', { op: 'set', arguments: 3 }],
  ['incrby', { op: 'incrby', arguments: 3 }],
]);

function parseSteps(tx: Transaction, args: Arguments, readOnly: boolean): readonly Step[] | ErrorReply {
  const steps: Step[] = [];
  let overflow: Overflow = 'wrap';
  for (let at = 1; at < args.length;) {
    const word = wordOf(args[at]);
    if (word === 'overflow' && at + 1 < args.length) {
      const kind = wordOf(args[at + 1]);
      if (kind !== 'wrap' && kind !== 'sat' && kind !== 'fail') return { error: 'ERR Invalid OVERFLOW type specified' };
      overflow = kind;
      at += 2;
      continue;
    }
    const operation = OPERATIONS.get(word);
    if (operation === undefined || at + operation.arguments >= args.length) return SYNTAX_ERROR;
    const [type, position] = args.slice(at + 1, at + 3) as [Uint8Array, Uint8Array];
    const field = parseField(tx, type, position, !readOnly && operation.op !== 'get');
    if (isError(field)) return field;
    tx.budget.hold(STEP_HEAP_BYTES);
    if (operation.op === 'get') {
      steps.push({ op: 'get', field });
    } else {
      const operand = integerOf(args[at + 3]);
      if (operand === null) return NOT_AN_INTEGER;
      steps.push({ op: operation.op, field, operand, overflow });
    }
    at += 1 + operation.arguments;
  }
  return steps;
}

/** A value with the bytes that BITFIELD has written so far, by offset. */
interface Patched {
  readonly value: Item | null;
  readonly written: Map<number, number>;
}

function byteAt({ value, written }: Patched, at: number): number {
  return written.get(at) ?? byteOf(value, at) ?? 0;
}

/** Reads a field. Bits beyond the end of the value are 0. */
function readField(value: Patched, { bits, offset, signed }: Field): bigint {
  const firstByte = Math.floor(offset / 8);
  const end = offset + bits;
  let read = 0n;
  for (let at = firstByte; at * 8 < end; at++) read = (read << 8n) | BigInt(byteAt(value, at));
  const unsigned = BigInt.asUintN(bits, read >> BigInt((8 - (end & 7)) & 7));
  return signed ? BigInt.asIntN(bits, unsigned) : unsigned;
}

function writeField(value: Patched, { bits, offset }: Field, number: bigint): void {
  const last = (offset + bits - 1) >> 3;
  const shift = BigInt((8 - ((offset + bits) & 7)) & 7);
  let mask = BigInt.asUintN(bits, -1n) << shift;
  let written = BigInt.asUintN(bits, number) << shift;
  for (let at = last; mask > 0n; at--) {
    value.written.set(at, (byteAt(value, at) & ~Number(mask & 0xffn)) | Number(written & 0xffn));
    mask >>= 8n;
    written >>= 8n;
  }
}

/** Fits a number into a field by the overflow policy. Returns null if it overflows under FAIL. */
function fit(number: bigint, { bits, signed }: Field, overflow: Overflow): bigint | null {
  const wrapped = signed ? BigInt.asIntN(bits, number) : BigInt.asUintN(bits, number);
  if (wrapped === number || overflow === 'wrap') return wrapped;
  if (overflow === 'fail') return null;
  const max = 2n ** BigInt(signed ? bits - 1 : bits) - 1n;
  if (number > max) return max;
  return signed ? -max - 1n : 0n;
}

function runStep(tx: Transaction, value: Patched, step: Step): Reply {
  tx.budget.chargeLocal(SURCHARGE.field);
  const before = readField(value, step.field);
  if (step.op === 'get') return before;
  const { field, op, operand, overflow } = step;
  // Redis casts a negative operand for an unsigned field to an unsigned 64-bit integer.
  const given = op === 'set' && !field.signed ? BigInt.asUintN(64, operand) : operand;
  const after = fit(op === 'set' ? given : before + operand, field, overflow);
  if (after === null) return null;
  const { size } = value.written;
  writeField(value, field, after);
  tx.budget.hold(HEAP.entry * (value.written.size - size));
  return op === 'set' ? before : after;
}

function differs(tx: Transaction, { value, written }: Patched): boolean {
  for (const [at, byte] of written) {
    tx.budget.chargeLocal(SURCHARGE.writtenByte);
    if (byte !== byteOf(value, at)) return true;
  }
  return false;
}

function* patchesOf(tx: Transaction, { written }: Patched): Generator<Patch> {
  for (const patch of written) {
    tx.budget.chargeLocal(SURCHARGE.writtenByte);
    yield patch;
  }
}

function bitfield(readOnly: boolean): Run {
  return (tx, args) => {
    const steps = parseSteps(tx, args, readOnly);
    if (isError(steps)) return steps;
    const name = stringOf(args[0]);
    tx.budget.charge(FIELD_WORK * steps.length);
    const before = tx.string(name);
    const patched: Patched = { value: before, written: new SegmentedMap() };
    const changes = steps.filter(({ op }) => op !== 'get');
    if (changes.length === 0) return steps.map((step) => runStep(tx, patched, step));
    if (readOnly) return { error: 'ERR BITFIELD_RO only supports the GET subcommand' };
    const length = Math.ceil(changes.reduce((end, { field }) => Math.max(end, field.offset + field.bits), 0) / 8);
    if (length > tx.valueBytes) return OFFSET_OVER_LIMIT;
    const replies = steps.map((step) => runStep(tx, patched, step));
    // An unchanged value is not written, so that it neither fails a WATCH nor publishes an event.
    if (length > lengthOf(before) || differs(tx, patched)) {
      tx.edit(name, length, patchesOf(tx, patched));
      tx.notify(SETBIT_EVENT, name);
    }
    return replies;
  };
}

/** True if all subcommands of a BITFIELD are GET, which has three words. */
function onlyGets(args: ArgumentList): boolean {
  for (let at = 1; at < args.length; at += 3) if (wordOf(args.at(at)) !== 'get') return false;
  return args.length % 3 === 1;
}

const INDEX_UNIT = optional(oneOf('index_unit', [word('BYTE'), word('BIT')]));
const FIELD = [string('encoding'), integer('offset')];
const FIELD_READ = block('encoding_offset', FIELD, 'GET');
const FIELD_WRITE = block('write', [
  optional(oneOf('wrap_sat_fail', [word('WRAP'), word('SAT'), word('FAIL')], 'OVERFLOW')),
  oneOf('write_operation', [
    block('encoding_offset_value', [...FIELD, integer('value')], 'SET'),
    block('encoding_offset_increment', [...FIELD, integer('increment')], 'INCRBY'),
  ]),
]);

export const BITMAP_COMMANDS = defineCommands('bitmap', [
  {
    name: 'setbit',
    level: 0,
    since: '2.2.0',
    summary: 'Sets or clears the bit at offset in the string value stored at key',
    flags: ['write', 'denyoom'],
    arguments: [key('RW access update'), integer('offset'), integer('value')],
    work: 'value',
    run: setbit,
  },
  {
    name: 'getbit',
    level: 0,
    since: '2.2.0',
    summary: 'Returns the bit value at offset in the string value stored at key',
    flags: ['readonly', 'fast'],
    arguments: [key('RO access'), integer('offset')],
    run: getbit,
  },
  {
    name: 'bitcount',
    level: 0,
    since: '2.6.0',
    summary: 'Count set bits in a string',
    flags: ['readonly'],
    arguments: [key('RO access'), optional(block('index', [integer('start'), integer('end'), INDEX_UNIT]))],
    work: 'value',
    run: bitcount,
  },
  {
    name: 'bitpos',
    level: 0,
    since: '2.8.7',
    summary: 'Find first bit set or clear in a string',
    flags: ['readonly'],
    arguments: [
      key('RO access'),
      integer('bit'),
      optional(block('index', [integer('start'), optional(block('end_index', [integer('end'), INDEX_UNIT]))])),
    ],
    work: 'value',
    run: bitpos,
  },
  {
    name: 'bitop',
    level: 0,
    since: '2.6.0',
    summary: 'Perform bitwise operations between strings',
    flags: ['write', 'denyoom'],
    arguments: [
      oneOf('operation', ['AND', 'OR', 'XOR', 'NOT'].map(word)),
      key('OW update', 'destkey'),
      multiple(key('RO access')),
    ],
    work: 'unbounded',
    run: bitop,
  },
  {
    name: 'bitfield',
    level: 0,
    since: '3.2.0',
    summary: 'Perform arbitrary bitfield integer operations on strings',
    flags: ['write', 'denyoom'],
    arguments: [key('RW access update'), anyNumber(oneOf('operation', [FIELD_READ, FIELD_WRITE]))],
    keyAccess: (args) => (onlyGets(args) ? 'RO access' : undefined),
    work: 'value',
    run: bitfield(false),
  },
  {
    name: 'bitfield_ro',
    level: 0,
    since: '6.0.0',
    summary: 'Perform arbitrary bitfield integer operations on strings. Read-only variant of BITFIELD',
    flags: ['readonly', 'fast'],
    arguments: [key('RO access'), anyNumberWithToken(FIELD_READ)],
    run: bitfield(true),
  },
]);
