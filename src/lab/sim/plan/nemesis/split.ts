import type { Prng } from '../../../../base/prng.js';
import type { SimProcess } from '../../world/types.js';
import { isolate } from './network.js';
import { pickRegion } from './region.js';
import { nemesis, type Nemesis, type Stage } from './stage.js';

/** A split has not begun by then: replicas are down, or partitions move all the time. */
const WITHIN_MS = 10_000;

/** Longer than a split holds writes for a replica that is down. */
export const LOST_MS = 4500;

/** A split has some steps for each partition and replica. */
const STEPS = [1, 2, 3, 5, 8, 12] as const;

/** When so many steps of a split were taken. */
export function afterSteps(stage: Stage, steps: number, task: (process: SimProcess) => void): void {
  stage.once('splitting', WITHIN_MS, (process) => {
    if (steps <= 1) task(process);
    else afterSteps(stage, steps - 1, task);
  });
}

function crashAll(stage: Stage, processes: readonly SimProcess[], loss: 'nothing' | 'unsynced' | 'sectors'): void {
  for (const process of processes) stage.crash(process, loss, 300);
}

const LOSSES = ['nothing', 'unsynced', 'sectors'] as const;

/** An operator who splits the keyspace, and faults in the middle of it. */
export const SPLIT_NEMESES: readonly Nemesis[] = [
  nemesis('split', [], {}, (stage) => stage.placements?.split()),
  nemesis(
    'crash-in-split',
    ['crash'],
    { steps: STEPS, target: ['leader', 'any', 'minority', 'all'], loss: LOSSES },
    (stage, { loss, steps, target }, prng) => {
      afterSteps(stage, steps, () => crashAll(stage, stage.pick(prng, target), loss));
    },
  ),
  // The replica that leads the system group is mostly the first one to apply what it agrees upon.
  nemesis('crash-driver-in-split', ['crash'], { steps: STEPS, loss: LOSSES }, (stage, { loss, steps }) => {
    afterSteps(stage, steps, (process) => crashAll(stage, [process], loss));
  }),
  // The replica stays away until the split is rolled back, or has ended without it.
  nemesis('lose-in-split', ['crash'], { steps: STEPS, loss: LOSSES }, (stage, { loss, steps }, prng) => {
    afterSteps(stage, steps, () => {
      for (const process of anyOf(stage, prng)) stage.crash(process, loss, LOST_MS);
    });
  }),
  nemesis('cancel-split', [], { steps: STEPS }, (stage, { steps }) => {
    afterSteps(stage, steps, () => stage.placements?.cancelSplit());
  }),
  nemesis('lose-region-in-split', ['region'], { steps: STEPS, loss: LOSSES }, (stage, { loss, steps }, prng) => {
    afterSteps(stage, steps, () => crashAll(stage, pickRegion(stage, prng), loss));
  }),
  nemesis(
    'cut-region-in-split',
    ['region'],
    { steps: STEPS, direction: ['in', 'out', 'both', 'both'], durationMs: [400, 1500], silent: [true, false] },
    (stage, { direction, durationMs, silent, steps }, prng) => {
      afterSteps(stage, steps, () => isolate(stage, idsOf(pickRegion(stage, prng)), direction, durationMs, silent));
    },
  ),
  nemesis(
    'isolate-in-split',
    ['partition'],
    { steps: STEPS, direction: ['in', 'out', 'both', 'both'], durationMs: [400, 1500], silent: [true, false] },
    (stage, { direction, durationMs, silent, steps }, prng) => {
      afterSteps(stage, steps, () => isolate(stage, idsOf(anyOf(stage, prng)), direction, durationMs, silent));
    },
  ),
  nemesis('pause-in-split', ['pause'], { steps: STEPS, durationMs: [100, 400, 1500] }, (stage, drawn, prng) => {
    afterSteps(stage, drawn.steps, () => {
      for (const process of anyOf(stage, prng)) stage.pause(process, drawn.durationMs);
    });
  }),
];

function anyOf(stage: Stage, prng: Prng): readonly SimProcess[] {
  return stage.pick(prng, 'any');
}

function idsOf(processes: readonly SimProcess[]): SimProcess['id'][] {
  return processes.map(({ id }) => id);
}
