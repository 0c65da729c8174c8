import type { QuorumRow } from './summary.js';

/** Why figures of the row are not valid; empty: all are valid. */
export function invalidReasons({ concurrent, sequential, undelayed }: QuorumRow): readonly string[] {
  return [concurrent, sequential, undelayed].flatMap((figures) => figures?.invalid ?? []);
}

/**
 * Whether the sequential mean, less the overhead, is within 5 % of the formula. `unclear`: it is lower, but the mean itself is not, and the
 * measured overhead may be too high. Null: there is no formula, or the figures are not valid.
 */
export function withinFivePercent(row: QuorumRow): 'yes' | 'no' | 'unclear' | null {
  const { deviation } = row;
  if (deviation === null || invalidReasons(row).length > 0) return null;
  if (!deviation.within5PercentAndOverhead) return 'no';
  return Math.abs(deviation.percent) <= 5 ? 'yes' : 'unclear';
}
