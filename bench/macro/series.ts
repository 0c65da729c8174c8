// The cells of a table that describe the rounds of one contender.

import { percentilesOf } from '../../src/lab/workload/latency.js';
import type { WorkloadResult } from '../../src/lab/workload/merge.js';
import type { Metered, Sample } from '../../src/lab/workload/meter.js';
import { percentOf, spreadOf, type Spread } from '../../src/lab/workload/spread.js';
import { milliseconds } from './output.js';

/** The rounds of one contender. The samples of two series are paired by their index. */
export interface Series<T extends Sample = Sample> {
  readonly name: string;
  readonly samples: readonly Metered<T>[];
  /** True if the warm-up ended at its time limit. */
  readonly isCold: boolean;
  /** The cell that describes the slices, if the rounds consist of them (steady.ts). */
  readonly slices?: string;
}

export type Figure = (sample: Metered<Sample>) => number | null;
export const RATE: Figure = ({ operationsPerSecond }) => operationsPerSecond;
export const CPU: Figure = ({ cost }) => cost.serverUs;

export function spreadIn({ samples }: Series, figure: Figure): Spread | null {
  return spreadOf(samples.map(figure));
}

export function formatSpread(spread: Spread | null, digits = 0): string {
  if (spread === null) return '';
  const median = spread.median.toLocaleString('en', { minimumFractionDigits: digits, maximumFractionDigits: digits });
  const percent = percentOf(spread);
  return percent === null ? median : `${median} ± ${percent} %`;
}

export const rateCell = (series: Series): string => formatSpread(spreadIn(series, RATE));
export const cpuCell = (series: Series): string => formatSpread(spreadIn(series, CPU), 1);

/** The median and range of the ratios within each round, which a drift of the machine between rounds does not change. */
export function ratioCell(numerator: Series, denominator: Series, figure: Figure): string {
  const ratios = numerator.samples.map((sample, round) => {
    const other = denominator.samples[round];
    return other === undefined ? null : (figure(sample) ?? Number.NaN) / (figure(other) ?? Number.NaN);
  });
  const spread = spreadOf(ratios);
  if (spread === null) return '';
  const range = spread.samples === 1 ? '' : ` (${spread.low.toFixed(2)} to ${spread.high.toFixed(2)})`;
  return spread.median.toFixed(2) + range;
}

/** The median of a latency percentile over the rounds; empty for a load that records no latencies. */
export function latencyCell(
  { samples }: Series<Sample & Partial<Pick<WorkloadResult, 'latencies'>>>,
  percentile: 'p50Us' | 'p99Us',
): string {
  const spread = spreadOf(
    samples.map(({ latencies }) => (latencies && percentilesOf(latencies)?.[percentile]) ?? null),
  );
  return spread === null ? '' : milliseconds(spread.median);
}

/** The reasons to doubt the figures of a row. */
export function marksCell(
  ...all: Series<Sample & Partial<Pick<WorkloadResult, 'failed' | 'unknown' | 'invalid'>>>[]
): string {
  const samples = all.flatMap((series) => series.samples);
  const disturbed = samples.filter(({ cost }) => cost.disturbance?.isDisturbed === true).length;
  const errors = samples.reduce((sum, { failed = 0, unknown = 0 }) => sum + failed + unknown, 0);
  const invalid = samples.flatMap((sample) => sample.invalid ?? []).map(({ reason }) => reason.replaceAll('_', ' '));
  return [
    ...(all.some(({ isCold }) => isCold) ? ['cold'] : []),
    ...(disturbed === 0 ? [] : [`disturbed ${disturbed}/${samples.length}`]),
    ...(errors === 0 ? [] : [`${errors} errors`]),
    ...new Set(invalid),
  ].join(', ');
}
