import type { SimProcess } from '../../world/types.js';
import { isolate } from './network.js';
import { nemesis, type Nemesis, type Stage } from './stage.js';

const FACTOR = 4;
const RESTART_MS = 2;
const POLL_MS = 5;

/** Restarts the replica with its election timeout multiplied by `factor`. Its next restart has the world's timing again. */
function restartWith(stage: Stage, process: SimProcess, factor: number): void {
  const { timing } = stage.world.topology;
  const [min, max] = timing.electionTimeoutMs;
  const other = { ...timing, electionTimeoutMs: [factor * min, factor * max] as const };
  process.configure((topology) => ({ ...topology, timing: other }));
  stage.crash(process, 'nothing', RESTART_MS);
  stage.world.time.after(min, () => process.configure((topology) => ({ ...topology, timing })));
}

export const TIMING_NEMESES: readonly Nemesis[] = [
  // A rolling restart lowers the election timeout, the leader last, and the leader is cut off before its turn (rules L10, E9).
  nemesis('change-timing', ['crash', 'partition'], { isCutFirst: [false, true] }, (stage, { isCutFirst }) => {
    const [, timeoutMs] = stage.world.topology.timing.electionTimeoutMs;
    const whenLed = (then: (leader: SimProcess) => void): void => {
      const leader = stage.leader();
      if (leader === null) stage.after(POLL_MS, () => whenLed(then));
      else stage.after(timeoutMs, () => then(leader));
    };
    for (const process of stage.members()) restartWith(stage, process, FACTOR);
    whenLed((leader) => {
      for (const process of stage.members()) if (process !== leader) restartWith(stage, process, 1);
      // Cut off at once, the leader relies on promises of the followers' previous runs.
      stage.after(isCutFirst ? 0 : FACTOR * timeoutMs, () => {
        isolate(stage, [leader.id], 'both', FACTOR * timeoutMs, true);
        stage.after(FACTOR * timeoutMs, () => restartWith(stage, leader, 1));
      });
    });
  }),
];
