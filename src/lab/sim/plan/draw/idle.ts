import { createPrng } from '../../../../base/prng.js';
import type { Plan } from '../plan.js';
import { pick } from '../random.js';

/** Limit on the clients of an idle world. With more, the group would never become quiescent. */
const IDLE_CLIENTS_MAX = 3;

/**
 * Slows the clients so that the group, which needs `settlingMs` without work for it, becomes quiescent at times. A
 * separate PRNG fork leaves the rest of the plan unchanged.
 */
export function withIdleTimes(plan: Plan, seed: number, settlingMs: number): Plan {
  const prng = createPrng(seed).fork('idle');
  const thinkMeanMs = settlingMs * pick(prng, [0.5, 2, 5, 10]);
  const clients = plan.clients
    .slice(0, prng.between(1, IDLE_CLIENTS_MAX))
    .map((client) => ({ ...client, thinkMeanMs }));
  return { ...plan, clients };
}
