import type { Prng } from '../../../../base/prng.js';
import { pick } from '../random.js';
import type { CrashLoss, SimProcess } from '../../world/types.js';
import { nemesis, shuffled, type Nemesis, type Stage, type Trigger } from './stage.js';

/** Restart delays, from an immediate supervisor restart to a reboot (rule T1). */
const RESTART_MS = [2, 2, 20, 20, 300, 300, 5000] as const;
/** Restart delays of the other victims of a joint crash. They are short, because a group that is down tests nothing. */
const OTHERS_RESTART_MS = [2, 20, 300] as const;
const LOSSES = ['unsynced', 'sectors', 'sectors', 'bytes'] as const;
const WHEN = ['now', 'elected', 'committed', 'appending'] as const;
/** How long an action waits for its trigger before it is dropped. */
const TRIGGER_WITHIN_MS = 3000;

function at(stage: Stage, when: 'now' | Trigger, task: (leader: SimProcess | null) => void): void {
  if (when === 'now') task(stage.leader());
  else stage.once(when, TRIGGER_WITHIN_MS, task);
}

function crashAll(
  stage: Stage,
  prng: Prng,
  processes: readonly SimProcess[],
  loss: CrashLoss,
  restartMs: number,
): void {
  for (const [at, process] of processes.entries()) {
    stage.crash(process, loss, at === 0 ? restartMs : pick(prng, OTHERS_RESTART_MS));
  }
}

export const CRASH_NEMESES: readonly Nemesis[] = [
  nemesis(
    'crash-leader',
    ['crash'],
    { when: WHEN, delayMs: [0, 0, 1, 5], restartMs: RESTART_MS },
    (stage, { delayMs, restartMs, when }) =>
      at(stage, when, (leader) => {
        stage.after(delayMs, () => {
          if (leader !== null) stage.crash(leader, 'nothing', restartMs);
        });
      }),
  ),
  nemesis(
    'crash',
    ['crash'],
    { target: ['follower', 'any', 'minority', 'majority', 'all'], restartMs: RESTART_MS },
    (stage, { restartMs, target }, prng) => crashAll(stage, prng, stage.pick(prng, target), 'nothing', restartMs),
  ),
  // Long enough for the replica to be declared dead, and for its partitions to move.
  nemesis(
    'outage',
    ['crash'],
    { target: ['leader', 'any'], restartMs: [1000, 2000, 4000] },
    (stage, { restartMs, target }, prng) => crashAll(stage, prng, stage.pick(prng, target), 'nothing', restartMs),
  ),
  // Repeated crashes interrupt recovery itself.
  nemesis(
    'crash-loop',
    ['crash'],
    { target: ['leader', 'any'], times: [3, 6], everyMs: [5, 40, 200], restartMs: [2, 20] },
    (stage, { everyMs, restartMs, target, times }, prng) => {
      const [victim] = stage.pick(prng, target);
      if (victim === undefined) return;
      for (let round = 0; round < times; round++) {
        stage.after(round * (everyMs + restartMs), () => stage.crash(victim, 'nothing', restartMs));
      }
    },
  ),
  // A partitioned leader with the longest log returns just as its newly elected successor crashes.
  nemesis(
    'usurper',
    ['crash', 'partition'],
    { afterMs: [2, 10, 50, 200], restartMs: [300, 5000], silent: [true, false] },
    (stage, { afterMs, restartMs, silent }) => {
      const alone = stage.leader();
      if (alone === null) return;
      const links = stage.members().flatMap(({ id }) =>
        id === alone.id
          ? []
          : ([
              [alone.id, id],
              [id, alone.id],
            ] as const),
      );
      let isAlone = true;
      const heal = (): void => {
        if (isAlone) for (const [from, to] of links) stage.heal(from, to);
        isAlone = false;
      };
      for (const [from, to] of links) stage.cut(from, to, silent);
      stage.once('elected', TRIGGER_WITHIN_MS, (successor) => {
        stage.after(afterMs, () => {
          heal();
          if (successor !== alone) stage.crash(successor, 'nothing', restartMs);
        });
      });
      stage.after(2 * TRIGGER_WITHIN_MS, heal);
    },
  ),
  // A voter restarts after confirming the leader's lease, and a partitioned replica requests its vote (rule E9).
  nemesis(
    'forgetful-voters',
    ['crash', 'partition'],
    { elections: [1.1, 1.6, 2.5], times: [3, 8], everyMs: [20, 60], restartMs: [2, 20] },
    (stage, { elections, everyMs, restartMs, times }, prng) => {
      const apartMs = elections * stage.world.topology.timing.electionTimeoutMs[0];
      const leader = stage.leader();
      const [apart, ...voters] = shuffled(prng, stage.members()).filter((process) => process !== leader);
      if (leader === null || apart === undefined) return;
      const links = [
        [leader.id, apart.id],
        [apart.id, leader.id],
      ] as const;
      for (const [from, to] of links) stage.cut(from, to, true);
      for (let round = 0; round < times; round++) {
        stage.after(apartMs + round * (everyMs + restartMs), () => {
          for (const voter of voters) stage.crash(voter, 'nothing', restartMs);
        });
      }
      stage.after(apartMs + (times + 2) * (everyMs + restartMs), () => {
        for (const [from, to] of links) stage.heal(from, to);
      });
    },
  ),
  nemesis(
    'power-leader',
    ['power'],
    { when: WHEN, delayMs: [0, 0, 1, 5], loss: LOSSES, restartMs: RESTART_MS },
    (stage, { delayMs, loss, restartMs, when }) =>
      at(stage, when, (leader) => {
        stage.after(delayMs, () => {
          if (leader !== null) stage.crash(leader, loss, restartMs);
        });
      }),
  ),
  // Correlated power loss, the fault that finds the most bugs (rule T6).
  nemesis(
    'power',
    ['power'],
    { target: ['all', 'all', 'majority', 'minority', 'any'], loss: LOSSES, restartMs: RESTART_MS },
    (stage, { loss, restartMs, target }, prng) => crashAll(stage, prng, stage.pick(prng, target), loss, restartMs),
  ),
  // The power fails while entries are being written to several disks and are durable on none.
  nemesis(
    'power-in-sync-window',
    ['power'],
    {
      when: ['appending', 'appending', 'elected', 'committed'],
      delayMs: [0, 1, 2, 4, 8],
      target: ['majority', 'all', 'minority'],
      loss: LOSSES,
      restartMs: RESTART_MS,
    },
    (stage, { delayMs, loss, restartMs, target, when }, prng) =>
      stage.once(when, TRIGGER_WITHIN_MS, () => {
        stage.after(delayMs, () => crashAll(stage, prng, stage.pick(prng, target), loss, restartMs));
      }),
  ),
  // A replica fails amid flushes and merges. The others compact their logs meanwhile, so it may return to a snapshot,
  // after which it fails again.
  nemesis(
    'power-in-checkpoints',
    ['power', 'checkpoint'],
    { rounds: [4, 8], everyMs: [20, 60], target: ['any', 'minority', 'leader'], loss: [...LOSSES, 'nothing'] },
    (stage, { everyMs, loss, rounds, target }, prng) => {
      for (let round = 0; round < rounds; round++) {
        stage.after(round * everyMs, () => {
          for (const process of stage.members()) if (process.state === 'running') process.checkpoint();
        });
      }
      const crashMs = prng.between(1, rounds * everyMs);
      stage.after(crashMs, () => crashAll(stage, prng, stage.pick(prng, target), loss, rounds * everyMs + 2 - crashMs));
      stage.once('installed', TRIGGER_WITHIN_MS, (process) => {
        stage.after(prng.between(0, everyMs), () => stage.crash(process, loss, 20));
      });
    },
  ),
  // A machine returns with less data before the others notice that it was gone.
  nemesis(
    'power-flicker',
    ['power'],
    { target: ['any', 'follower', 'majority'], loss: LOSSES, times: [2, 4], everyMs: [10, 60, 300] },
    (stage, { everyMs, loss, target, times }, prng) => {
      const victims = stage.pick(prng, target);
      for (let round = 0; round < times; round++) {
        stage.after(round * everyMs, () => crashAll(stage, prng, victims, loss, 2));
      }
    },
  ),
];
