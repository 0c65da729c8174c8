import { isolate } from './network.js';
import { afterSteps } from './split.js';
import { nemesis, type Nemesis } from './stage.js';

export const HOUR_MS = 3_600_000;

/** Offsets of a wrong clock, from just beyond the tolerated skew to an hour. */
export const WRONG_CLOCKS_MS = [-HOUR_MS, HOUR_MS, -8000, 8000, -4500, 4500] as const;

/** The nemeses of the mixed workload. The plan fixes their option `replica`, to keep wrong clocks a minority. */
export const MIXED_NEMESES: readonly Nemesis[] = [
  nemesis('recreate', [], { absentMs: [0, 0, 100, 600] }, (stage, { absentMs }) => stage.recreate?.(absentMs)),
  nemesis('declare', ['crash'], { files: [1, 2, 9, 9], stepMs: [0, 100, 400] }, (stage, { files, stepMs }, prng) =>
    stage.late?.declare(files, stepMs, prng),
  ),
  nemesis('upgrade', [], { replica: [0], restartMs: [50, 400, 800, 1200] }, (stage, { replica, restartMs }) => {
    const process = stage.members()[replica];
    if (process !== undefined) stage.upgrade?.(process, restartMs);
  }),
  nemesis('wrong-clock', ['clock'], { replica: [0], jumpMs: WRONG_CLOCKS_MS }, (stage, { jumpMs, replica }) =>
    stage.members()[replica]?.setClock(1, jumpMs),
  ),
  // In a container, the uptime switches to that of the host, and perhaps back.
  nemesis(
    'uptime-jump',
    ['clock'],
    { target: ['leader', 'leader', 'follower'], jumpMs: [HOUR_MS, HOUR_MS, 3000, -HOUR_MS], backMs: [0, 0, 50, 2000] },
    (stage, { backMs, jumpMs, target }, prng) => {
      for (const process of stage.pick(prng, target)) {
        process.jumpUptime(jumpMs);
        if (backMs > 0) stage.after(backMs, () => process.jumpUptime(-jumpMs));
      }
    },
  ),
  // In a sandbox, the uptime follows the wall clock, so a wrong clock looks like a sleep.
  nemesis('false-sleep', ['clock'], { replica: [0], jumpMs: WRONG_CLOCKS_MS }, (stage, { jumpMs, replica }) => {
    stage.members()[replica]?.setClock(1, jumpMs);
    stage.members()[replica]?.jumpUptime(jumpMs);
  }),
  // All machines sleep together where one laptop runs the cluster.
  nemesis(
    'suspend',
    ['pause'],
    { target: ['leader', 'follower', 'all', 'all'], durationMs: [300, 1200, 4000, 7000] },
    (stage, { durationMs, target }, prng) => {
      for (const process of stage.pick(prng, target)) stage.pause(process, durationMs, true);
    },
  ),
  // A paused virtual machine holds all replicas. Its kernel shows no sleep, and only the wall clocks step.
  nemesis('wake-vm', ['clock'], { jumpMs: [20_000, HOUR_MS, 8 * HOUR_MS] }, (stage, { jumpMs }) => {
    for (const process of stage.members()) process.setClock(1, jumpMs);
  }),
  // An NTP-style step of all clocks. A leader-based keyspace's time then runs fast until it has caught up.
  nemesis('step-clocks', ['clock'], { jumpMs: [600, 1500] }, (stage, { jumpMs }) => {
    for (const process of stage.members()) process.setClock(1, jumpMs);
  }),
  // Writes stop near 4 MiB, deletes at 2 MiB, and at 0 the write-ahead log lives on the reserve file.
  nemesis(
    'fill-disk',
    [],
    { target: ['leader', 'follower', 'majority', 'all'], freeKiB: [4200, 3000, 1000, 0, 0], durationMs: [500, 2500] },
    (stage, { durationMs, freeKiB, target }, prng) => {
      for (const { disk } of stage.pick(prng, target)) {
        disk.fill(freeKiB * 1024);
        stage.after(durationMs, () => disk.fill(Number.POSITIVE_INFINITY));
      }
    },
  ),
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
  // All machines fail around a step of the clocks, so that no replica has measured the step and the downtime.
  nemesis(
    'step-in-outage',
    ['clock', 'power'],
    { jumpMs: [1500], afterMs: [0, 0, 300], loss: ['nothing', 'unsynced'], restartMs: [100, 400] },
    (stage, { afterMs, jumpMs, loss, restartMs }) => {
      for (const process of stage.members()) process.setClock(1, jumpMs);
      stage.after(afterMs, () => {
        for (const process of stage.members()) stage.crash(process, loss, restartMs);
      });
    },
  ),
  // The split proceeds without one replica if the engine allows, and sessions then bring it tokens of the new layout.
  nemesis('miss-split', ['partition'], { steps: [1, 2, 3], durationMs: [2000, 3500] }, (stage, drawn, prng) =>
    afterSteps(stage, drawn.steps, (driver) => {
      const others = stage.pick(prng, 'all').filter((process) => process !== driver && process !== stage.leader());
      for (const { id } of others.slice(0, 1)) isolate(stage, [id], 'both', drawn.durationMs, false);
    }),
  ),
  // A stalled follower applies old entries late, may mistake their time for the present, and may lead next.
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
