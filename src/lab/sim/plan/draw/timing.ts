import { createPrng } from '../../../../base/prng.js';
import type { Plan } from '../plan.js';
import { chance } from '../random.js';
import { Script } from './groups.js';

/** Lets the timing of the replicas differ for a while in a quarter of the worlds with a leader. Drawn from a separate PRNG fork. */
export function withOtherTiming(plan: Plan, seed: number): Plan {
  const prng = createPrng(seed).fork('timing');
  if (plan.leaderless !== undefined || !chance(prng, 1 / 4)) return plan;
  const script = new Script(plan.faults, plan);
  script.add(prng, 'change-timing', prng.between(0, Math.floor(plan.safetyMs / 2)));
  return { ...plan, nemeses: script.actions.toSorted((one, other) => one.atMs - other.atMs) };
}
