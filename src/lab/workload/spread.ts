/** The median of repeated measurements, and the range in which they lie. */
export interface Spread {
  readonly median: number;
  /** The extremes. From ten samples on, the lowest and highest tenth are left out, so that the range does not grow with the count. */
  readonly low: number;
  readonly high: number;
  readonly samples: number;
}

/** Summarizes the finite values; returns null if there are none. */
export function spreadOf(values: readonly (number | null)[]): Spread | null {
  const sorted = values.filter((value): value is number => Number.isFinite(value)).sort((one, other) => one - other);
  const samples = sorted.length;
  if (samples === 0) return null;
  const at = (index: number): number => sorted[index] ?? Number.NaN;
  const tenth = Math.floor(samples / 10);
  const median = (at((samples - 1) >> 1) + at(samples >> 1)) / 2;
  return { median, low: at(tenth), high: at(samples - 1 - tenth), samples };
}

/** Half of the range in whole percent of the median, rounded up; null for a single sample or a median of 0. */
export function percentOf({ high, low, median, samples }: Spread): number | null {
  return samples < 2 || median === 0 ? null : Math.ceil((50 * (high - low)) / Math.abs(median));
}

/** True if the intervals "median ± percent" of two figures overlap. A single sample has no interval around it. */
export function agree(one: Spread, other: Spread): boolean {
  const margin = (spread: Spread): number => (Math.abs(spread.median) * (percentOf(spread) ?? 0)) / 100;
  return Math.abs(one.median - other.median) <= margin(one) + margin(other);
}
