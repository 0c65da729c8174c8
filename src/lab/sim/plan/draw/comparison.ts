import { createPrng } from '../../../../base/prng.js';
import type { Plan } from '../plan.js';
import { chance } from '../random.js';

/** The highest `repair.scrubRateBytes`, at which a replica compares a page every 50 ms. */
const RATE_BYTES = 1024 ** 3;

/** Turns the comparison of copies on in a quarter of the mixed worlds. A separate PRNG leaves the other draws unchanged. */
export function withComparison(plan: Plan, seed: number): Plan {
  if (plan.mixed === undefined || !chance(createPrng(seed).fork('comparison'), 1 / 4)) return plan;
  return { ...plan, knobs: { ...plan.knobs, scrubRateBytes: RATE_BYTES } };
}
