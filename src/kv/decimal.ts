/** Exact arithmetic on the decimal numbers of counters. Logged calls depend on it from feature level 10 on. */

/** A number times 10^FRACTION_DIGITS. */
export type Decimal = bigint;

/** Enough for INCRBYFLOAT, which prints 17, and for every score that is printed without an exponent. */
const FRACTION_DIGITS = 24;
const PLAIN = /^(-?\d{1,30})(?:\.(\d{1,24}))?$/;

/** The length of the longest text that `parseDecimal` accepts. */
export const DECIMAL_CHARACTERS_MAX = 32 + FRACTION_DIGITS;

/** Returns null unless the text is a plain decimal number. */
export function parseDecimal(text: string): Decimal | null {
  const [, whole, fraction = ''] = PLAIN.exec(text) ?? [];
  return whole === undefined ? null : BigInt(whole + fraction.padEnd(FRACTION_DIGITS, '0'));
}

export function decimalText(decimal: Decimal): string {
  const digits = String(decimal < 0n ? -decimal : decimal).padStart(FRACTION_DIGITS + 1, '0');
  const text = `${digits.slice(0, -FRACTION_DIGITS)}.${digits.slice(-FRACTION_DIGITS)}`.replace(/\.?0*$/, '');
  return decimal < 0n ? `-${text}` : text;
}
