/** Exact decimal numbers. Floating-point sums would depend on the order in which a member receives the increments. */
import { latin1Slice, latin1ToBytes } from '../../../native-like/bytes/index.js';
import type { ByteReader } from '../byte-reader.js';
import type { ByteWriter } from '../byte-writer.js';
import { DecodeError } from '../decode-error.js';

/** `units` / 10^`scale`, without trailing zeros in the fraction. */
interface Decimal {
  readonly units: bigint;
  readonly scale: number;
}

/** A safe integer is always a `number`. */
export type Amount = number | Decimal;

const DECIMAL = /^([+-]?)(\d*)(?:\.(\d*))?(?:e([+-]?\d{1,4}))?$/i;
/** Redis parses no longer number. */
const VALUE_CHARS_MAX = 5 * 1024;
/** Above the length of any sum of such numbers. */
const ENCODED_CHARS_MAX = 64 * 1024;
const SAFE_DIGITS = 15;
const ZERO = 0x30;
const TAG = { positive: 0, negative: 1, decimal: 2 } as const;

function normalized(given: bigint, givenScale: number): Amount {
  if (given === 0n) return 0;
  let zeros = 0;
  if (givenScale > 0) for (const text = String(given); zeros < givenScale && text.at(-1 - zeros) === '0';) zeros++;
  const units = givenScale < 0 ? given * 10n ** BigInt(-givenScale) : given / 10n ** BigInt(zeros);
  const scale = Math.max(0, givenScale - zeros);
  return scale === 0 && Number.isSafeInteger(Number(units)) ? Number(units) : { units, scale };
}

function parseText(text: string): Amount | null {
  const [, sign = '', whole = '', fraction = '', exponent = '0'] = DECIMAL.exec(text) ?? [];
  if (whole === '' && fraction === '') return null;
  return normalized(BigInt(sign + whole + fraction), fraction.length - Number(exponent));
}

/** The number that a value spells; null if it is no finite decimal number. */
export function amountOf(value: Uint8Array): Amount | null {
  const { length } = value;
  let number = 0;
  let at = 0;
  for (; at < length && at < SAFE_DIGITS; at++) {
    const digit = (value[at] as number) - ZERO;
    if (digit < 0 || digit > 9) break;
    number = 10 * number + digit;
  }
  if (at === length) return length === 0 ? null : number;
  return length > VALUE_CHARS_MAX ? null : parseText(latin1Slice(value, 0, length));
}

function unitsAt(amount: Amount, wanted: number): bigint {
  const { scale, units } = typeof amount === 'number' ? { units: BigInt(amount), scale: 0 } : amount;
  return units * 10n ** BigInt(wanted - scale);
}

export function add(a: Amount, b: Amount): Amount {
  if (typeof a === 'number' && typeof b === 'number' && Number.isSafeInteger(a + b)) return a + b;
  const scale = Math.max(typeof a === 'number' ? 0 : a.scale, typeof b === 'number' ? 0 : b.scale);
  return normalized(unitsAt(a, scale) + unitsAt(b, scale), scale);
}

export function subtract(a: Amount, b: Amount): Amount {
  return add(a, typeof b === 'number' ? 0 - b : { units: -b.units, scale: b.scale });
}

function textOf(amount: Amount): string {
  if (typeof amount === 'number') return String(amount);
  const { scale, units } = amount;
  if (scale === 0) return String(units);
  const digits = String(units < 0n ? -units : units).padStart(scale + 1, '0');
  return `${units < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
}

/** Formats an amount as INCRBY and INCRBYFLOAT do: without an exponent or trailing zeros. */
export function valueOfAmount(amount: Amount): Uint8Array {
  return latin1ToBytes(textOf(amount));
}

/** Encodes a tag, and then the magnitude as a varint, or the length and the text of a decimal. */
export function writeAmount(writer: ByteWriter, amount: Amount): void {
  if (typeof amount === 'number') return writer.head(amount < 0 ? TAG.negative : TAG.positive, Math.abs(amount));
  const text = textOf(amount);
  writer.head(TAG.decimal, text.length);
  writer.text(text);
}

export function readAmount(reader: ByteReader): Amount {
  const tag = reader.byte();
  const number = reader.varint();
  if (tag === TAG.positive) return number;
  if (tag === TAG.negative) return 0 - number;
  const isText = tag === TAG.decimal && number <= ENCODED_CHARS_MAX;
  const amount = isText ? parseText(latin1Slice(reader.source, reader.take(number), reader.at)) : null;
  if (amount === null) throw new DecodeError('an invalid amount');
  return amount;
}

/** An upper estimate of the bytes that `writeAmount` takes. */
export function encodedBytesOf(amount: Amount): number {
  return typeof amount === 'number' ? 9 : 4 + textOf(amount).length;
}
