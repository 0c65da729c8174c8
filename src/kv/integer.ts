import { latin1Slice, latin1ToBytes } from '../../native-like/bytes/index.js';

const MIN = -(2n ** 63n);
const MAX = 2n ** 63n - 1n;
/** The length of the longest 64-bit integer, "-9223372036854775808". */
const TEXT_BYTES_MAX = 20;
const MINUS = 0x2d;
const ZERO = 0x30;
const NINE = 0x39;
/** The most decimal digits of an integer that a double always holds exactly. */
export const DOUBLE_DIGITS = 15;

export function isInt64(value: bigint): boolean {
  return value >= MIN && value <= MAX;
}

/**
 * The signed 64-bit integer that the bytes [start, end) spell, or null. As strict as Redis (string2ll): digits with an
 * optional minus; no plus, no spaces, no leading zeros but "0" itself, no "-0".
 */
export function parseInt64(source: Uint8Array, start: number, end: number): bigint | null {
  const length = end - start;
  if (length === 0 || length > TEXT_BYTES_MAX) return null;
  if (length === 1 && source[start] === ZERO) return 0n;
  const isNegative = source[start] === MINUS;
  const first = isNegative ? start + 1 : start;
  if (first === end || source[first] === ZERO) return null;
  let number = 0;
  for (let at = first; at < end; at++) {
    const byte = source[at] as number;
    if (byte < ZERO || byte > NINE) return null;
    number = number * 10 + (byte - ZERO);
  }
  if (end - first <= DOUBLE_DIGITS) return BigInt(isNegative ? -number : number);
  const magnitude = BigInt(latin1Slice(source, first, end));
  const value = isNegative ? -magnitude : magnitude;
  return isInt64(value) ? value : null;
}

/**
 * The encodings of small integers, filled on demand. Values never change, so counters share these bytes, as in Redis.
 */
const SHARED = Array.from<Uint8Array | undefined>({ length: 10_000 });

/** The decimal digits of `value`. The caller must not modify them. */
export function integerBytes(value: bigint): Uint8Array {
  const number = Number(value);
  if (number < 0 || number >= SHARED.length)
    return latin1ToBytes(String(Number.isSafeInteger(number) ? number : value));
  return (SHARED[number] ??= latin1ToBytes(String(number)));
}
