import { createPrng } from '../../../../base/prng.js';
import { IN_CHANGE_NEMESES } from '../nemesis/members.js';
import type { Plan } from '../plan.js';
import { chance, pick } from '../random.js';
import { Script } from './groups.js';

/** The share of the mixed worlds that keep their members. */
const FIXED_SHARE = 1 / 2;
const CHANGES = ['add-member', 'remove-member', 'remove-member', 'replace-member', 'replace-member'];

/** Adds membership changes to some mixed worlds, and faults that strike at their stages. Drawn from a separate PRNG fork. */
export function withMemberChanges(plan: Plan, seed: number): Plan {
  const prng = createPrng(seed).fork('member changes');
  if (plan.mixed === undefined || !plan.faults.includes('membership') || chance(prng, FIXED_SHARE)) return plan;
  const script = new Script(plan.faults, plan);
  for (let changes = pick(prng, [1, 1, 2, 3]); changes > 0; changes--) {
    // An early start lets most stages fall into the fault phase.
    const atMs = prng.between(0, Math.floor(plan.safetyMs / 2));
    for (let faults = pick(prng, [0, 1, 2]); faults > 0; faults--)
      script.add(prng, pick(prng, IN_CHANGE_NEMESES).name, atMs);
    script.add(prng, pick(prng, CHANGES), atMs);
  }
  // A split during a change takes the place of the others, since each one doubles the cost of the run.
  const split = script.actions.find(({ nemesis }) => nemesis === 'split-in-change');
  const actions = script.actions.filter((each) => (split ?? each) === each || !each.nemesis.startsWith('split'));
  return {
    ...plan,
    nemeses: actions.toSorted((one, other) => one.atMs - other.atMs),
  };
}
