import type { Prng } from '../../../../base/prng.js';
import type { SimProcess } from '../../world/types.js';
import { isolate } from './network.js';
import { nemesis, type Nemesis, type Stage, type Target } from './stage.js';

/** How long a fault waits for the next stage of a membership change. */
const WITHIN_MS = 10_000;
/** An addition has five stages, a removal six, and a replacement all of them. */
const STEPS = [1, 2, 3, 4, 5, 7, 9] as const;
/** `subject` is the replica that joins or leaves. */
const VICTIMS = ['subject', 'subject', 'leader', 'any'] as const;

const ORDER = { isDetached: [false, true], withdrawsAfter: [0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3, 4, 7] } as const;
const JOINER = { startMs: [0, 0, 100, 700] } as const;
const LEAVER = { target: ['leader', 'any'], isDead: [false, false, true] } as const;

/** Calls `strike` for each victim once the intents have changed `steps` more times. */
function inChange(
  stage: Stage,
  { steps, target }: { readonly steps: number; readonly target: Target | 'subject' },
  prng: Prng,
  strike: (victim: SimProcess) => void,
): void {
  stage.once('changing', WITHIN_MS, (subject) => {
    if (steps > 1) return inChange(stage, { steps: steps - 1, target }, prng, strike);
    for (const victim of target === 'subject' ? [subject] : stage.pick(prng, target)) strike(victim);
  });
}

/** Faults that strike at a stage of a membership change. */
export const IN_CHANGE_NEMESES: readonly Nemesis[] = [
  nemesis(
    'crash-in-change',
    ['crash'],
    { steps: STEPS, target: [...VICTIMS, 'all'], loss: ['nothing', 'unsynced', 'sectors'], restartMs: [2, 300, 1500] },
    (stage, drawn, prng) => inChange(stage, drawn, prng, (victim) => stage.crash(victim, drawn.loss, drawn.restartMs)),
  ),
  nemesis(
    'isolate-in-change',
    ['partition'],
    {
      steps: STEPS,
      target: VICTIMS,
      direction: ['in', 'out', 'both', 'both'],
      durationMs: [400, 1500, 4000],
      silent: [true, false],
    },
    (stage, drawn, prng) =>
      inChange(stage, drawn, prng, ({ id }) => isolate(stage, [id], drawn.direction, drawn.durationMs, drawn.silent)),
  ),
  nemesis('lose-disk-in-change', ['repair'], { steps: STEPS, target: VICTIMS }, (stage, drawn, prng) =>
    inChange(stage, drawn, prng, (victim) => {
      if (stage.losses?.mayLose([victim], null) === true) stage.losses.wipe(victim, 'nothing', 2);
    }),
  ),
  nemesis('split-in-change', [], { steps: STEPS }, (stage, { steps }, prng) =>
    inChange(stage, { steps, target: 'subject' }, prng, () => stage.placements?.split()),
  ),
  nemesis('recreate-in-change', [], { steps: STEPS }, (stage, { steps }, prng) =>
    inChange(stage, { steps, target: 'subject' }, prng, () => stage.recreate?.(0)),
  ),
];

/** An operator who changes the members of a cluster with a system group. */
export const MEMBER_NEMESES: readonly Nemesis[] = [
  nemesis('add-member', ['membership'], { ...ORDER, ...JOINER }, (stage, drawn, prng) =>
    stage.changes?.begin({ ...drawn, joiner: drawn }, prng),
  ),
  nemesis('remove-member', ['membership'], { ...ORDER, ...LEAVER }, (stage, drawn, prng) =>
    stage.changes?.begin({ ...drawn, leaver: drawn }, prng),
  ),
  nemesis('replace-member', ['membership'], { ...ORDER, ...JOINER, ...LEAVER }, (stage, drawn, prng) =>
    stage.changes?.begin({ ...drawn, joiner: drawn, leaver: drawn }, prng),
  ),
  ...IN_CHANGE_NEMESES,
];
