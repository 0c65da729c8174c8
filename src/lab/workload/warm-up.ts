import { systemClock } from '../../base/clock.js';
import type { Metered, Sample } from './meter.js';

/** The requests after which V8 has optimized a replica's code for their kind. A duration would not do: slow loads compile late. */
export const WARM_UP_OPERATIONS = 100_000;
/** The length of one run of a warm-up. */
export const WARM_UP_STEP_SECONDS = 1;
const LIMIT_SECONDS_MAX = 60;
const LIMIT_PER_MEASURED_SECOND = 3;

/** The unmeasured load that preceded a measurement. */
export interface WarmUp {
  readonly operations: number;
  readonly seconds: number;
  /** False if the warm-up ended before the servers were warm. */
  readonly isWarm: boolean;
  /** The first run of the warm-up, which is a cold start if the servers had not seen this load before. */
  readonly first: { readonly operationsPerSecond: number; readonly serverUs: number | null };
}

export interface WarmUpPlan {
  /** Runs the load for a short time. */
  readonly step: (seconds: number) => Promise<Metered<Sample>>;
  /** Whether the servers are past their first flush, which starts and compiles the code of the store. Absent for reads. */
  readonly hasFlushed?: (() => Promise<boolean>) | undefined;
  readonly limitSeconds: number;
  /** The operations to run, for a load whose operation is many requests. */
  readonly operations?: number | undefined;
  /** An earlier warm-up of the same kind of request on the same servers, which this one continues. */
  readonly earlier?: WarmUp | undefined;
  readonly signal?: AbortSignal;
  readonly nowMs?: () => number;
}

/** The time limit of a warm-up, in proportion to the measurement so that a quick look stays quick. */
export function warmUpLimitSeconds(measuredSeconds: number): number {
  return Math.min(LIMIT_SECONDS_MAX, LIMIT_PER_MEASURED_SECOND * measuredSeconds);
}

/** Runs a load until the servers have answered enough operations and have flushed, or until the time limit. */
export async function warmUp(plan: WarmUpPlan): Promise<WarmUp> {
  const { earlier, hasFlushed, limitSeconds, nowMs = () => systemClock.monotonicMs(), signal, step } = plan;
  if (earlier?.isWarm === true) return earlier;
  const startMs = nowMs();
  let state = earlier;
  for (;;) {
    const { cost, operations: done, operationsPerSecond } = await step(Math.min(WARM_UP_STEP_SECONDS, limitSeconds));
    const operations = (state?.operations ?? 0) + done;
    const isWarm = operations >= (plan.operations ?? WARM_UP_OPERATIONS) && ((await hasFlushed?.()) ?? true);
    const seconds = (nowMs() - startMs) / 1000;
    const first = state?.first ?? { operationsPerSecond: Math.round(operationsPerSecond), serverUs: cost.serverUs };
    state = { operations, seconds: Number(((earlier?.seconds ?? 0) + seconds).toFixed(1)), isWarm, first };
    if (isWarm || seconds >= limitSeconds || signal?.aborted === true) return state;
  }
}
