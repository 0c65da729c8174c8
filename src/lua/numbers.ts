/** Formats a number like printf's `%.<digits>g`. */
export function formatGeneral(value: number, digits: number): string {
  if (value === 0) return Object.is(value, -0) ? '-0' : '0';
  if (Number.isSafeInteger(value)) {
    const text = String(value);
    if (text.length <= digits) return text;
  }
  if (!Number.isFinite(value)) return Number.isNaN(value) ? 'nan' : value > 0 ? 'inf' : '-inf';
  const sign = value < 0 ? '-' : '';
  const [significant, exponent] = roundHalfEven(Math.abs(value), digits);
  if (exponent < -4 || exponent >= digits) {
    const power = String(Math.abs(exponent)).padStart(2, '0');
    return `${sign}${withPoint(significant, 1)}e${exponent < 0 ? '-' : '+'}${power}`;
  }
  if (exponent < 0) return sign + withPoint('0'.repeat(-exponent) + significant, 1);
  return sign + withPoint(significant, exponent + 1);
}

/** Formats a double as Redis did before 7.2: `%.17g`, `inf` or `-inf`. */
export function format17Digits(value: number): string {
  return formatGeneral(value, 17);
}

/** Formats a double with the fewest digits that identify it, as Redis has done since 7.2. */
export function formatShortest(value: number): string {
  if (value === 0 || !Number.isFinite(value)) return formatGeneral(value, 17);
  // JavaScript prints these numbers in the same way.
  if (Number.isSafeInteger(value) || (Math.abs(value) >= 0.001 && Math.abs(value) < 10_000)) return String(value);
  if (Number.isInteger(value) && Math.abs(value) <= 2 ** 62) return String(BigInt(value));
  const scientific = value.toExponential();
  const [mantissa = '', power = ''] = scientific.split('e');
  const digits = mantissa.replaceAll(/\D/g, '');
  const exponent = Number(power);
  // The power of ten of the last digit.
  const scale = exponent - digits.length + 1;
  const sign = value < 0 ? '-' : '';
  if (scale >= 0) return scale <= 7 ? sign + digits + '0'.repeat(scale) : scientific;
  if (scale <= -7 && Math.abs(exponent) >= 4) return scientific;
  return sign + withPoint('0'.repeat(Math.max(0, -exponent)) + digits, Math.max(0, exponent) + 1);
}

/** Returns the significant digits and the decimal exponent. JavaScript rounds a tie up, printf to the even digit. */
function roundHalfEven(value: number, digits: number): readonly [string, number] {
  let text = value.toExponential(digits);
  const isTieAfterEven =
    text[digits + 1] === '5' &&
    Number(text[digits === 1 ? 0 : digits]) % 2 === 0 &&
    value.toExponential(digits + 30).startsWith(text.slice(0, digits + 2) + '0'.repeat(30));
  if (!isTieAfterEven) text = value.toExponential(digits - 1);
  return [text.slice(0, 1) + text.slice(2, digits + 1), Number(text.slice(text.indexOf('e') + 1))];
}

/** Puts the decimal point after `whole` digits and drops the zeros that end the fraction. */
function withPoint(digits: string, whole: number): string {
  let end = digits.length;
  while (end > whole && digits[end - 1] === '0') end--;
  return end === whole ? digits.slice(0, whole) : `${digits.slice(0, whole)}.${digits.slice(whole, end)}`;
}

/** The cost of `formatGeneral` in steps. */
export function formattingSteps(value: number, digits: number): number {
  return Number.isSafeInteger(value) && String(value).length <= digits ? 20 : 250;
}

const INT64_MIN = -(2n ** 63n);
const INT64_LIMIT = 2 ** 63;

/** Converts to a 64-bit integer like a C cast on x86-64: NaN and values out of range give the minimum. */
export function toInteger(value: number): number | bigint {
  const whole = Math.trunc(value);
  if (Number.isSafeInteger(whole)) return whole === 0 ? 0 : whole;
  return whole >= -INT64_LIMIT && whole < INT64_LIMIT ? BigInt(whole) : INT64_MIN;
}

/** Converts like `luaL_checkint` on x86-64, which keeps the low 32 bits of the 64-bit integer. */
export function toInt32(value: number): number {
  return Math.abs(value) < INT64_LIMIT ? value | 0 : 0;
}
