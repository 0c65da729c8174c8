import { assertDefined } from '../../base/assert.js';
import type { Cost } from '../workload/meter.js';
import { spreadOf } from '../workload/spread.js';
import type { WarmUp } from '../workload/warm-up.js';
import type { Figures } from './figures.js';
import type { Repeated } from './summary.js';

/** One run of a load that is measured several times. */
export interface Repetition {
  readonly figures: Figures;
  readonly cost: Cost;
}

/** Summarizes a load by its run with the median throughput. Valid runs are preferred, and among them undisturbed ones. */
export function repeated(runs: readonly Repetition[], warmUp: WarmUp): Repeated {
  const valid = preferring(runs, ({ figures }) => figures.invalid.length === 0);
  const calm = preferring(valid, ({ cost }) => cost.disturbance?.isDisturbed === false);
  const sorted = calm.toSorted((one, other) => one.figures.operationsPerSecond - other.figures.operationsPerSecond);
  const { cost, figures } = assertDefined(sorted[sorted.length >> 1], 'a load runs at least once');
  const operationsPerSecondAll = runs.map((run) => run.figures.operationsPerSecond);
  return { figures, operationsPerSecondAll, spread: spreadOf(operationsPerSecondAll), cost, warmUp };
}

function preferring(runs: readonly Repetition[], isGood: (run: Repetition) => boolean): readonly Repetition[] {
  return runs.some(isGood) ? runs.filter(isGood) : runs;
}
