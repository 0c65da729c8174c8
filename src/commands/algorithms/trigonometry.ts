/**
 * Sine, cosine and their inverses from IEEE 754 arithmetic alone. The last bit of `Math.sin` depends on the version of
 * V8, and replicas that replay a logged GEOSEARCHSTORE must store the same scores. Intermediate results have about 70
 * bits, so the results are nearly always correctly rounded, like those of the C library that Redis uses.
 */

/** A double-double: the unevaluated sum of two doubles, of which `high` is the rounded sum. */
interface Wide {
  readonly high: number;
  readonly low: number;
}

function wide(high: number, low = 0): Wide {
  const sum = high + low;
  return { high: sum, low: low - (sum - high) };
}

function negated({ high, low }: Wide): Wide {
  return { high: -high, low: -low };
}

function plus(a: Wide, b: Wide): Wide {
  const sum = a.high + b.high;
  const part = sum - a.high;
  return wide(sum, a.high - (sum - part) + (b.high - part) + a.low + b.low);
}

/** The upper 26 bits of a double (Veltkamp's split), whose products are exact. */
function upperHalf(value: number): number {
  const scaled = value * (2 ** 27 + 1);
  return scaled - (scaled - value);
}

function times(a: Wide, b: Wide): Wide {
  const product = a.high * b.high;
  const aUpper = upperHalf(a.high);
  const bUpper = upperHalf(b.high);
  const aLower = a.high - aUpper;
  const bLower = b.high - bUpper;
  const error = aUpper * bUpper - product + aUpper * bLower + aLower * bUpper + aLower * bLower;
  return wide(product, error + a.high * b.low + a.low * b.high);
}

function over(a: Wide, divisor: number): Wide {
  const quotient = a.high / divisor;
  return wide(quotient, plus(a, times(wide(-quotient), wide(divisor))).high / divisor);
}

const ONE = wide(1);
const HALF_PI = wide(Math.PI / 2, 6.123233995736766e-17);
/** The terms of a Taylor series up to π/4, and those of them that are large enough to need more than 53 bits. */
const TERMS = 11;
const WIDE_TERMS = 3;

/** Sums the series of cos x (`shift` 0) or of sin x ÷ x (`shift` 1) by Horner's rule. */
function series(square: Wide, shift: 0 | 1): Wide {
  let tail = 1;
  let term = TERMS;
  for (; term > WIDE_TERMS; term--) tail = 1 - (square.high * tail) / ((2 * term + shift - 1) * (2 * term + shift));
  let sum = wide(tail);
  for (; term > 0; term--) sum = plus(ONE, over(times(square, sum), (1 - 2 * term - shift) * (2 * term + shift)));
  return sum;
}

/** The sine of `angle` plus `quarterTurns` times π/2. Accurate for angles of a few turns. */
function wideSine(angle: number, quarterTurns: number): Wide {
  const turns = Math.round(angle / HALF_PI.high);
  const rest = turns === 0 ? wide(angle) : plus(wide(angle), times(wide(-turns), HALF_PI));
  const quadrant = (turns + quarterTurns) & 3;
  const square = times(rest, rest);
  const value = quadrant % 2 === 0 ? times(rest, series(square, 1)) : series(square, 0);
  return quadrant < 2 ? value : negated(value);
}

export function sin(angle: number): number {
  return wideSine(angle, 0).high;
}

export function cos(angle: number): number {
  return wideSine(angle, 1).high;
}

/** Finds the angle of a vector by Newton's method, which converges cubically: three steps at most. */
function angleOf(y: Wide, x: Wide): number {
  if (x.high === 0 && y.high === 0) return 0;
  const sign = y.high < 0 ? -1 : 1;
  const isSteep = Math.abs(y.high) > Math.abs(x.high);
  let angle = isSteep ? sign * HALF_PI.high - x.high / y.high : y.high / x.high + (x.high < 0 ? sign * Math.PI : 0);
  for (let isFar = true; isFar;) {
    const sine = wideSine(angle, 0);
    const cosine = wideSine(angle, 1);
    const step = plus(times(y, cosine), negated(times(x, sine))).high / (x.high * cosine.high + y.high * sine.high);
    angle += step;
    isFar = Math.abs(step) > 1e-7;
  }
  return angle;
}

export function atan2(y: number, x: number): number {
  return angleOf(wide(y), wide(x));
}

/** The arcsine of a value from 0 to 1. A larger value, which rounding can produce, counts as 1. */
export function asin(value: number): number {
  if (value >= 1) return HALF_PI.high;
  const square = plus(ONE, times(wide(-value), wide(value)));
  const root = Math.sqrt(square.high);
  return angleOf(wide(value), wide(root, plus(square, times(wide(-root), wide(root))).high / (2 * root)));
}
