import type { Plan } from '../plan.js';

/** The highest `repair.scrubRateBytes`, at which a replica compares a page every 50 ms. */
const RATE_BYTES = 1024 ** 3;

/** Turns the comparison of copies on in every fourth mixed world, beginning with the first, which CI runs. */
export function withComparison(plan: Plan, seed: number): Plan {
  if (plan.mixed === undefined || seed % 4 !== 1) return plan;
  return { ...plan, knobs: { ...plan.knobs, scrubRateBytes: RATE_BYTES } };
}
