import { createPrng } from '../../../../base/prng.js';
import type { DisasterPlan, Plan } from '../plan.js';
import { chance } from '../random.js';

/** Adds disasters to a mixed world with fencing tokens. Those of a whole cluster cost most, and so are rarer. */
export function withDisasters(plan: Plan, seed: number): Plan {
  if (plan.mixed === undefined || plan.leaderless !== undefined) return plan;
  const prng = createPrng(seed).fork('disasters');
  const drawn = (kind: DisasterPlan['kind'], share: number, isInSplit = chance(prng, 0.5)): readonly DisasterPlan[] =>
    chance(prng, share) ? [{ kind, isInSplit, seed: prng.uint32() }] : [];
  const disasters = [
    ...(plan.engine === 'semisync' ? drawn('promotion', 0.5) : []),
    ...drawn('partition', 0.5),
    ...drawn('majority', 1, true),
    ...drawn('majority', 1),
    ...drawn('restore', 0.3),
  ];
  return { ...plan, mixed: { ...plan.mixed, disasters } };
}
