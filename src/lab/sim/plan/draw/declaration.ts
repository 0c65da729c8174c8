import { createPrng } from '../../../../base/prng.js';
import type { Plan } from '../plan.js';
import { chance } from '../random.js';
import { Script } from './groups.js';

/** Adds a keyspace to the topologies in a third of the mixed worlds. A separate PRNG fork leaves the other draws unchanged. */
export function withDeclaration(plan: Plan, seed: number): Plan {
  const prng = createPrng(seed).fork('declaration');
  if (plan.mixed === undefined || !chance(prng, 1 / 3)) return plan;
  const script = new Script(plan.faults, plan);
  script.add(prng, 'declare', prng.between(0, Math.floor(0.75 * plan.safetyMs)));
  return { ...plan, nemeses: script.actions.toSorted((one, other) => one.atMs - other.atMs) };
}
