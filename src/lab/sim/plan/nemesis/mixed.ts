import { isolate } from './network.js';
import { afterSteps } from './split.js';
import { nemesis, type Nemesis } from './stage.js';

export const HOUR_MS = 3_600_000;

/** How far a wrong clock is off: just beyond what counts as right, and far. */
export const WRONG_CLOCKS_MS = [-HOUR_MS, HOUR_MS, -8000, 8000, -4500, 4500] as const;

/** Nemeses of the mixed workload. Those that name a `replica` get it from the plan, which keeps wrong clocks a minority. */
export const MIXED_NEMESES: readonly Nemesis[] = [
  nemesis('recreate', [], { absentMs: [0, 0, 100, 600] }, (stage, { absentMs }) => stage.recreate?.(absentMs)),
  nemesis('wrong-clock', ['clock'], { replica: [0], jumpMs: WRONG_CLOCKS_MS }, (stage, { jumpMs, replica }) =>
    stage.members()[replica]?.setClock(1, jumpMs),
  ),
  // As NTP does. All clocks stay right, and the time of a keyspace with a leader runs fast until it has caught up.
  nemesis('step-clocks', ['clock'], { jumpMs: [600, 1500] }, (stage, { jumpMs }) => {
    for (const process of stage.members()) process.setClock(1, jumpMs);
  }),
  // Without this replica, the others may see one right and one wrong clock.
  nemesis(
    'lose-right-clock',
    ['clock', 'crash'],
    { replica: [0], restartMs: [900, 1500, 2500] },
    (stage, { replica, restartMs }) => {
      const process = stage.members()[replica];
      if (process !== undefined) stage.crash(process, 'nothing', restartMs);
    },
  ),
  // The split goes on without it, where the engine can: sessions then bring it tokens of a layout that it does not know.
  nemesis('miss-split', ['partition'], { steps: [1, 2, 3], durationMs: [2000, 3500] }, (stage, drawn, prng) =>
    afterSteps(stage, drawn.steps, (driver) => {
      const others = stage.pick(prng, 'all').filter((process) => process !== driver && process !== stage.leader());
      for (const { id } of others.slice(0, 1)) isolate(stage, [id], 'both', drawn.durationMs, false);
    }),
  ),
  // A follower that applies old entries late takes their time for the present. It may lead next.
  nemesis(
    'stall-then-lead',
    ['pause', 'partition'],
    { stallMs: [800, 1500, 3000], cutMs: [600, 1500] },
    (stage, { cutMs, stallMs }, prng) => {
      const leader = stage.leader();
      const follower = stage.pick(prng, 'all').find((process) => process !== leader);
      if (leader === null || follower === undefined) return;
      stage.pause(follower, stallMs);
      stage.after(stallMs, () => isolate(stage, [leader.id], 'both', cutMs, false));
    },
  ),
];
