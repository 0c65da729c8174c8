import { createPrng } from '../../../../base/prng.js';
import type { Plan } from '../plan.js';
import { chance, pick } from '../random.js';
import { Script } from './groups.js';

/** Moves replicas to new addresses in a third of the mixed worlds. A separate PRNG fork leaves the other draws unchanged. */
export function withNewAddresses(plan: Plan, seed: number): Plan {
  const prng = createPrng(seed).fork('addresses');
  if (plan.mixed === undefined || !chance(prng, 1 / 3)) return plan;
  const script = new Script(plan.faults, plan);
  for (let moves = pick(prng, [1, 2, 3]); moves > 0; moves--)
    script.add(prng, 'readdress', prng.between(0, Math.floor(plan.safetyMs * 0.8)));
  return {
    ...plan,
    nemeses: script.actions.toSorted((one, other) => one.atMs - other.atMs),
  };
}
