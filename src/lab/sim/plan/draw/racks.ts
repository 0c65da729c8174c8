import { createPrng } from '../../../../base/prng.js';
import type { Plan } from '../plan.js';
import { chance, pick } from '../random.js';
import { Script } from './groups.js';

/** The share of the worlds whose replicas share racks. */
const SHARE = 1 / 3;
/** The nemeses after which a member of a single `semisync` group stays gone, and so perhaps a rack that every write needs. */
const DESTRUCTIVE = ['rot', 'wipe', 'lost-sync'];

/** Puts the replicas of some worlds into two or three racks, which fail as a whole. Drawn from a separate PRNG fork. */
export function withRacks(plan: Plan, seed: number): Plan {
  const prng = createPrng(seed).fork('racks');
  const hasGroups = (plan.placed ?? plan.mixed) !== undefined;
  // Racks change nothing in a single `raft` group.
  if ((!hasGroups && plan.engine === 'raft') || plan.replicas < 3 || !chance(prng, SHARE)) return plan;
  if (!hasGroups && plan.engine === 'semisync' && plan.nemeses.some(({ nemesis }) => DESTRUCTIVE.includes(nemesis)))
    return plan;
  const script = new Script(plan.faults, plan);
  for (let faults = pick(prng, [1, 2]); faults > 0; faults--)
    script.add(prng, pick(prng, ['lose-rack', 'cut-rack']), prng.between(0, plan.safetyMs));
  return {
    ...plan,
    knobs: { ...plan.knobs, racks: prng.between(2, Math.min(3, plan.replicas - 1)) },
    nemeses: script.actions.toSorted((one, other) => one.atMs - other.atMs),
    healAll: true, // A healed quorum within one rack could acknowledge nothing.
  };
}
