/** Parsers for the arguments of commands, as strict as those of Redis. */
import type { Meter } from '../kv/collections/meter.js';
import { DOUBLE_DIGITS, parseInt64 } from '../kv/integer.js';
import { recentString } from '../kv/recent-strings.js';
import type { KeyString, ValueRef } from '../kv/types.js';

const NUL = '\0';
/** An upper bound for the length of an option name. */
const WORD_BYTES_MAX = 64;
const ZERO = 0x30;
const UPPER_A = 0x41;
const UPPER_Z = 0x5a;
const CASE_BIT = 0x20;
const EMPTY = new Uint8Array(0);

export const LLONG_MAX = 2n ** 63n - 1n;
export const LLONG_MIN = -LLONG_MAX - 1n;

/** Work units for converting a short argument, and the further ones for matching the syntax of a double. */
const PARSING_WORK = { argument: 50, double: 100 } as const;

/** The budget of the running call if it has many arguments; otherwise null. */
let meter: Pick<Meter, 'chargeLocal'> | null = null;

/**
 * Runs a call while the parsers of this file charge its budget. Any loop over arguments then reports progress, even one
 * over an option that is repeated a million times.
 */
export function withMeteredParsers<T>(budget: Pick<Meter, 'chargeLocal'>, run: () => T): T {
  meter = budget;
  try {
    return run();
  } finally {
    meter = null;
  }
}

/** The argument as a byte string, the representation of keys. */
export function stringOf(argument: Uint8Array | undefined): KeyString {
  meter?.chargeLocal(PARSING_WORK.argument);
  return argument === undefined ? '' : recentString(argument, 0, argument.length);
}

/** Redis reads the names of options as C strings: they end at a zero byte. */
export function cStringOf(argument: Uint8Array | undefined): string {
  const text = stringOf(argument);
  const end = text.indexOf(NUL);
  return end === -1 ? text : text.slice(0, end);
}

/** The argument as a lower-case option name, truncated to WORD_BYTES_MAX. */
export function wordOf(argument: Uint8Array | undefined): string {
  if (argument === undefined) return '';
  meter?.chargeLocal(PARSING_WORK.argument);
  const end = Math.min(argument.length, WORD_BYTES_MAX);
  let word = '';
  for (let at = 0; at < end && argument[at] !== 0; at++) {
    const byte = argument[at] as number;
    word += String.fromCharCode(byte >= UPPER_A && byte <= UPPER_Z ? byte | CASE_BIT : byte);
  }
  return word;
}

/** The argument as a signed 64-bit integer, or null if Redis would not accept it as one. */
export function integerOf(argument: Uint8Array | undefined): bigint | null {
  meter?.chargeLocal(PARSING_WORK.argument);
  return argument === undefined ? null : parseInt64(argument, 0, argument.length);
}

const DECIMAL_START = /^[+-]?(?!0[box])[\d.]/i;
const NONZERO_DECIMAL = /^[+-]?[0.]*[1-9]/;
const HEXADECIMAL = /^[+-]?0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([+-]?\d+))?$/i;
const INFINITE = /^[+-]?inf(?:inity)?$/i;
/** Hexadecimal digits that hold more bits than a double's mantissa. */
const HEXADECIMAL_DIGITS = 16;

/** Parses the whole text as strtod does, except for NaN. With `isStrict`, overflow and underflow to 0 give null. */
function parseDouble(text: string, isStrict: boolean): number | null {
  meter?.chargeLocal(PARSING_WORK.double);
  let value: number;
  let isUnderflow: boolean;
  if (DECIMAL_START.test(text)) {
    // `Number` checks the rest of the syntax, except that it allows trailing spaces. A text of megabytes thus takes one pass.
    value = Number(text);
    if (Number.isNaN(value) || text.slice(-1).trim() === '') return null;
    isUnderflow = value === 0 && NONZERO_DECIMAL.test(text);
  } else {
    const sign = text.startsWith('-') ? -1 : 1;
    if (INFINITE.test(text)) return sign * Infinity;
    const [, whole, fraction = '', exponent = '0'] = HEXADECIMAL.exec(text) ?? [];
    if (whole === undefined) return null;
    const digits = (whole + fraction).replace(/^0+/, '');
    value = sign * scaleHexadecimal(digits, Number(exponent) - 4 * fraction.length);
    isUnderflow = value === 0 && digits !== '';
  }
  return isStrict && (isUnderflow || !Number.isFinite(value)) ? null : value;
}

/** Computes digits * 2^exponent. Digits beyond the mantissa only decide the rounding. */
function scaleHexadecimal(digits: string, exponent: number): number {
  if (digits === '') return 0;
  const sticky = /[^0]/.test(digits.slice(HEXADECIMAL_DIGITS)) ? '1' : '';
  const kept = digits.slice(0, HEXADECIMAL_DIGITS) + sticky;
  const power = Math.max(-4000, Math.min(4000, exponent + 4 * (digits.length - kept.length)));
  // One factor alone could leave the range of doubles although the product does not.
  return Number(`0x${kept}`) * 2 ** (power >> 1) * 2 ** (power - (power >> 1));
}

/** The argument as a double, such as a score; null if Redis would not accept it: NaN, spaces, or out of range. */
export function doubleOf(argument: Uint8Array | undefined): number | null {
  return argument === undefined ? null : (naturalOf(argument) ?? parseDouble(stringOf(argument), true));
}

/** Parses the usual score, a few digits, without a string; null for anything else. */
function naturalOf(argument: Uint8Array): number | null {
  const { length } = argument;
  if (length === 0 || length > DOUBLE_DIGITS) return null;
  meter?.chargeLocal(PARSING_WORK.argument);
  let value = 0;
  for (let at = 0; at < length; at++) {
    const digit = (argument[at] as number) - ZERO;
    if (digit < 0 || digit > 9) return null;
    value = 10 * value + digit;
  }
  return value;
}

/**
 * The argument as Redis reads the end of a score range, or a weight of SORT: as a C string, with leading spaces, empty
 * for 0, and rounded to 0 or infinity if it is out of range.
 */
export function looseDoubleOf(argument: Uint8Array | undefined): number | null {
  const text = cStringOf(argument);
  return text === '' ? 0 : parseDouble(text.replace(/^[ \t-\r]+/, ''), false);
}

/** A view of the item's value; empty for a missing key. */
export function valueOf(item: ValueRef | null): Uint8Array {
  if (item === null) return EMPTY;
  const { end, source, start } = item;
  return start === 0 && end === source.length ? source : source.subarray(start, end);
}

/**
 * Clamps the inclusive range `from`..`to` to `length` elements. Negative indices count from the end. Returns null for
 * an empty range.
 */
export function clampRange(from: bigint, to: bigint, length: number): readonly [first: number, last: number] | null {
  const size = BigInt(length);
  const first = fromStart(from, size);
  const last = fromStart(to, size);
  if (first > last || first >= size) return null;
  return [Number(first), Number(last < size ? last : size - 1n)];
}

function fromStart(at: bigint, size: bigint): bigint {
  if (at >= 0n) return at;
  return at + size < 0n ? 0n : at + size;
}

/** Redis takes a range of two negative ends in the wrong order as empty, before it looks at the length. */
export function isReversed(from: bigint, to: bigint): boolean {
  return from < 0n && to < 0n && from > to;
}
