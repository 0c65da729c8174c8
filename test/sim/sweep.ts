import { setImmediate } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { runChunk } from '../../src/lab/sim/job.js';
import { FAULT_CLASSES, type FaultClass } from '../../src/lab/sim/plan/faults.js';
import type { SimulatedEngine } from '../../src/lab/sim/plan/plan.js';
import { acknowledged, addStatistics, createStatistics, type Statistics } from '../../src/lab/sim/runner/statistics.js';
import { FIRST_SEED, IS_LONG, IS_SLICE, sliceOf } from '../fixtures/effort.js';
import { seedsComment } from '../runner/breadth.js';

/** A search for coverage fails after this many seeds. An event of every twentieth world is missed once in 200,000 searches. */
const COVERAGE_SEEDS_MAX = 240;
/** The first of the new seeds, and then one in this many, is run twice to check determinism. */
const DETERMINISM_EVERY = 20;

/** Conditions on the summed counters of a sweep, by name. Worlds in which nothing happens keep every invariant (rule T6). */
export type Coverage = (statistics: Statistics) => Readonly<Record<string, boolean>>;

export interface Worlds {
  readonly engine: SimulatedEngine;
  /** The flags of `kvorum sim`. */
  readonly modes?: readonly (
    | 'idle'
    | 'expiry'
    | 'transactions'
    | 'placed'
    | 'splits'
    | 'mixed'
    | 'repair'
    | 'merge'
    | 'calm'
  )[];
  /** All by default. Fewer classes make a rare event common. */
  readonly faults?: readonly FaultClass[];
  /** The least number of fixed seeds (0: none in CI), and the number of new seeds in a whole search. */
  readonly seeds: readonly [fixed: number, drawn: number];
  /** Required in CI and in the gate. Most single worlds must meet it, or CI gets slow. */
  readonly common?: Coverage;
  /** Required in the gate only. */
  readonly rare?: Coverage;
}

/** Requires that each counter exceeds `perRun` on average; by default, that its event happened at all. */
export function above(counters: Readonly<Record<string, number>>, perRun = 0, runs = 0): Record<string, boolean> {
  return Object.fromEntries(Object.entries(counters).map(([name, count]) => [name, count > perRun * runs]));
}

/** Requires more than `perRun` acknowledged operations on average. */
export function busy(statistics: Statistics, perRun = 100): Record<string, boolean> {
  return above({ acknowledged: acknowledged(statistics) }, perRun, statistics.runs);
}

/** Requires that clients meet faults, and that few runs are too poor or too large to be judged. */
export function judged({ clients: { retries, unknown }, poorRuns, runs, undecidedKeys }: Statistics) {
  const few = { 'few poor runs': poorRuns < 0.1 * runs, 'few undecided keys': undecidedKeys < 0.01 * runs };
  return { ...above({ retries, unknown }, 1, runs), ...few };
}

/** Requires the faults that all engines share. */
export function faulty({ checkpoints, crashes, cuts, pauses, powerLosses, selfStops }: Statistics) {
  return above({ checkpoints, crashes, cuts, pauses, powerLosses, selfStops });
}

/**
 * Tests each kind of world. Fixed seeds run in order until the coverage is reached, so that the test does not depend on
 * which worlds they draw. New seeds check only invariants, so that they fail only for a bug.
 */
export function testWorlds(...table: readonly Worlds[]): void {
  for (const worlds of table) {
    const { common, rare, seeds } = worlds;
    const missing = (statistics: Statistics): string[] =>
      Object.entries({ ...common?.(statistics), ...(IS_LONG && rare?.(statistics)) }).flatMap(([name, isMet]) =>
        isMet ? [] : [name],
      );
    // Without rare events, the gate would only repeat the runs of CI.
    if (!IS_SLICE && (IS_LONG ? rare !== undefined : seeds[0] > 0)) {
      t.test(`${commandOf(worlds)}: fixed seeds keep the invariants and reach the coverage`, async (t) => {
        const isDone = (sum: Statistics): boolean =>
          sum.runs >= COVERAGE_SEEDS_MAX || (sum.runs >= Math.max(1, seeds[0]) && missing(sum).length === 0);
        t.strictSame(missing(await sweep(t, worlds, 1, isDone)), [], 'coverage');
      });
    }
    const [start, end] = sliceOf(seeds[1]);
    // An empty slice reports too, because a process without a result has failed.
    if (IS_SLICE) {
      t.test(`${commandOf(worlds)}: seeds from ${FIRST_SEED + start} keep the invariants`, async (t) => {
        const sum = await sweep(t, worlds, FIRST_SEED + start, ({ runs }) => runs >= end - start);
        t.equal(sum.runs, end - start, 'the seeds of this slice');
      });
    }
  }
}

function commandOf({ engine, faults, modes = [] }: Worlds): string {
  const flags = [`engine ${engine}`, ...modes, ...(faults === undefined ? [] : [`faults ${faults.join()}`])];
  return `kvorum sim --${flags.join(' --')}`;
}

/** Runs seeds in this process, which compiles the program once for all sweeps. The test runner keeps the cores busy. */
async function sweep(
  t: Test,
  worlds: Worlds,
  first: number,
  isDone: (sum: Statistics) => boolean,
): Promise<Statistics> {
  const { engine, faults = FAULT_CLASSES, modes = [] } = worlds;
  const draw = { engine, faults, ...Object.fromEntries(modes.map((mode) => [mode, true])) };
  const before = process.cpuUsage();
  const sum = createStatistics();
  let undecided = 0;
  for (let seed = first; !isDone(sum); seed++) {
    const isTwice = IS_SLICE && (seed - FIRST_SEED) % DETERMINISM_EVERY === 0;
    const result = await runChunk({ firstSeed: seed, count: 1, draw, determinismEvery: Number(isTwice) });
    addStatistics(sum, result.statistics);
    if (result.statistics.undecidedKeys > 0) undecided++;
    // Asserted at once, because the search may end this process at any time.
    const violations = result.violations.map(({ detail, invariant }) => `${invariant}: ${detail}`);
    t.strictSame(violations, [], `${commandOf(worlds)} --seeds ${seed}`);
    await setImmediate(); // The test's time limit needs a turn of the event loop.
  }
  const { system, user } = process.cpuUsage(before);
  const seeds = IS_SLICE ? { fixed: 0, drawn: sum.runs } : { fixed: sum.runs, drawn: 0 };
  t.comment(
    `${seedsComment({ ...seeds, undecided })}; ${sum.events} events, ${((user + system) / 1e6).toFixed(1)} CPU seconds`,
  );
  return sum;
}
