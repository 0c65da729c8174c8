import { createPrng } from '../../../../base/prng.js';
import type { Plan } from '../plan.js';
import { chance, pick } from '../random.js';
import { Script } from './groups.js';

const DEAD_AFTER_MS = [100, 300, 800];

/**
 * Sets a short `repair.deadAfterMs` in a third of the worlds with placed partitions, and adds outages that outlast it.
 * A separate PRNG fork leaves the other draws unchanged.
 */
export function withDeadReplicas(plan: Plan, seed: number): Plan {
  const prng = createPrng(seed).fork('dead replicas');
  if ((plan.placed ?? plan.mixed?.copies) === undefined || !chance(prng, 1 / 3)) return plan;
  const script = new Script(plan.faults, plan);
  for (let outages = pick(prng, [1, 1, 2, 3]); outages > 0; outages--)
    script.add(prng, 'outage', prng.between(0, Math.floor(plan.safetyMs / 2)));
  return {
    ...plan,
    knobs: { ...plan.knobs, deadAfterMs: pick(prng, DEAD_AFTER_MS) },
    nemeses: script.actions.toSorted((one, other) => one.atMs - other.atMs),
  };
}
