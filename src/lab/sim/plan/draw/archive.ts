import { createPrng } from '../../../../base/prng.js';
import type { Plan } from '../plan.js';
import { pick } from '../random.js';

/** Archives every third mixed world, beginning with the first, which CI runs. Most of them also undo and rewind. */
export function withArchive(plan: Plan, seed: number): Plan {
  if (plan.mixed === undefined || seed % 3 !== 1) return plan;
  const prng = createPrng(seed).fork('archive');
  const archive = { keepMs: pick(prng, [1500, 4000, 600_000]), archivers: prng.between(1, 2), seed: prng.uint32() };
  // The shortest window is over before a command has ended.
  const reverts = archive.keepMs > 1500;
  return { ...plan, mixed: { ...plan.mixed, archive: { ...archive, reverts } } };
}
