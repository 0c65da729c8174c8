import { createPrng, type Prng } from '../../../../base/prng.js';
import { switchedToMerge } from '../../world/topology.js';
import type { SimProcess } from '../../world/types.js';
import { isolate } from './network.js';
import { nemesis, shuffled, type Nemesis, type Stage } from './stage.js';

const LOSSES = ['nothing', 'unsynced', 'bytes'] as const;
const JOIN_WITHIN_MS = 2000;

function compactApart(stage: Stage, durationMs: number, prng: Prng): void {
  const isolated = stage.pick(prng, 'any').map(({ id }) => id);
  isolate(stage, isolated, 'both', durationMs, false);
  stage.after(0.8 * durationMs, () => {
    for (const process of stage.members()) process.checkpoint();
  });
}

function putBack(stage: Stage, process: SimProcess, loss: (typeof LOSSES)[number], restartMs: number): void {
  if (!stage.atlas.claim(process)) return;
  stage.crash(process, loss, restartMs);
  process.rollBack();
}

/** The nemeses of leaderless groups. Their weights are in plan/draw/leaderless.ts. */
export const LEADERLESS_NEMESES: readonly Nemesis[] = [
  // A volume or machine is restored from an older backup (rule G1).
  nemesis(
    'roll-back',
    ['rollback'],
    { target: ['any', 'any', 'minority'], ageMs: [20, 100, 500, 1500], loss: LOSSES, restartMs: [2, 20, 300] },
    (stage, { ageMs, loss, restartMs, target }, prng) => {
      for (const process of stage.pick(prng, target)) {
        process.disk.keep();
        stage.after(ageMs, () => putBack(stage, process, loss, restartMs));
      }
    },
  ),
  // A member accepts writes in isolation, sends them to at most one peer and crashes. That peer must relay them to all
  // others (rule G3).
  nemesis(
    'sole-holder',
    ['partition', 'crash'],
    { aloneMs: [50, 200, 600], togetherMs: [1, 5, 20, 100], restartMs: [20, 1000, 4000], silent: [true, false] },
    (stage, { aloneMs, restartMs, silent, togetherMs }, prng) => {
      const [sole, next, ...others] = shuffled(prng, stage.members());
      if (sole === undefined || next === undefined) return;
      const cut = (from: SimProcess, to: SimProcess): void => {
        stage.cut(from.id, to.id, silent);
        stage.cut(to.id, from.id, silent);
      };
      const heal = (from: SimProcess, to: SimProcess): void => {
        stage.heal(from.id, to.id);
        stage.heal(to.id, from.id);
      };
      for (const other of [next, ...others]) cut(sole, other);
      stage.after(aloneMs, () => heal(sole, next));
      stage.after(aloneMs + togetherMs, () => stage.crash(sole, 'nothing', restartMs));
      stage.after(aloneMs + togetherMs + restartMs, () => {
        for (const other of others) heal(sole, other);
      });
    },
  ),
  // Both sides of a partition write and compact their logs, so that each needs a full sync from the other (rule G5).
  nemesis('compact-apart', ['partition'], { durationMs: [300, 1000] }, (stage, { durationMs }, prng) =>
    compactApart(stage, durationMs, prng),
  ),
  // The same, and a receiver crashes or finds its disk full between two slices of its join.
  nemesis(
    'interrupt-join',
    ['partition', 'crash', 'power', 'disk'],
    { durationMs: [300, 600], withinMs: [20, 60, 200], by: [...LOSSES, 'ENOSPC'] },
    (stage, { by, durationMs, withinMs }, prng) => {
      compactApart(stage, durationMs, prng);
      stage.once('joining', durationMs + JOIN_WITHIN_MS, (process) => {
        stage.after(prng.between(0, withinMs), () => {
          if (by === 'ENOSPC') process.disk.failNext(prng.between(1, 9), by);
          else stage.crash(process, by, 20);
        });
      });
    },
  ),
  // A rolling restart with `conflicts: merge`, during which some members still write plain batches.
  nemesis('switch-to-merge', [], { stepMs: [0, 100, 400] }, (stage, { stepMs }, prng) => {
    if (stage.alterToMerge?.() === true) return;
    for (const [at, process] of shuffled(prng, stage.members()).entries()) {
      stage.after(at * stepMs, () => {
        process.configure(switchedToMerge);
        stage.crash(process, 'nothing', 20);
      });
    }
  }),
  // A faulty or forged member sends counters that no replica can have reached (rule G2).
  nemesis(
    'hostile',
    ['hostile'],
    { what: ['digest', 'delta'], power: [44, 51, 52], target: ['any', 'all'] },
    (stage, { power, target, what }, prng) => {
      const random = createPrng(prng.uint32());
      for (const process of stage.pick(prng, target)) stage.forge(process, what, 2 ** power, random);
    },
  ),
];
