import { setImmediate } from 'node:timers/promises';
import type { Test } from 'tap';
import { runChunk, type SeedViolation } from '../../src/lab/sim/job.js';
import { FAULT_CLASSES } from '../../src/lab/sim/plan/faults.js';
import type { SimulatedEngine } from '../../src/lab/sim/plan/plan.js';
import { acknowledged, addStatistics, createStatistics, type Statistics } from '../../src/lab/sim/runner/statistics.js';
import { FIRST_SEED, IS_LONG } from '../fixtures/effort.js';

/** Every so many seeds one is run twice. */
const DETERMINISM_EVERY = 20;

/**
 * Runs `seeds` seeds of an engine with all faults: none may violate an invariant. They run in this process, where the program is loaded
 * and compiled once for all sweeps of a file; test/runner keeps the processors busy.
 */
export async function sweepOf(
  t: Test,
  engine: SimulatedEngine,
  seeds: number,
  ...worlds: readonly ('idle' | 'expiry' | 'transactions' | 'placed' | 'splits' | 'mixed')[]
): Promise<Statistics> {
  const draw = { engine, faults: FAULT_CLASSES, ...Object.fromEntries(worlds.map((each) => [each, true])) };
  const determinismEvery = Math.min(DETERMINISM_EVERY, seeds);
  const beganMs = performance.now();
  const statistics = createStatistics();
  const violations: SeedViolation[] = [];
  for (let seed = FIRST_SEED; seed < FIRST_SEED + seeds; seed++) {
    const result = await runChunk({ firstSeed: seed, count: 1, draw, determinismEvery });
    addStatistics(statistics, result.statistics);
    violations.push(...result.violations);
    await setImmediate(); // So that the time limit of the test can end it.
  }
  const seconds = Math.round((performance.now() - beganMs) / 1000);
  t.comment(`${seconds} s, ${statistics.events} events, ${acknowledged(statistics)} operations`);
  t.equal(statistics.runs, seeds);
  t.same(
    violations.map(
      ({ detail, invariant, seed }) =>
        `kvorum sim --engine ${engine}${worlds.map((each) => ` --${each}`).join('')} --seeds ${seed}..${seed}: ${invariant}: ${detail}`,
    ),
    [],
  );
  return statistics;
}

/** Clients that only groups with a leader have. */
export function applicationsOf(engine: SimulatedEngine): readonly ('expiry' | 'transactions')[] {
  return engine === 'raft' || engine === 'semisync' ? ['expiry', 'transactions'] : [];
}

/** Worlds without a leader in which nothing happens keep every promise, too (rule T6). */
export function checkLeaderlessPower(t: Test, statistics: Statistics): void {
  const { clients, leaderless, runs } = statistics;
  t.ok(acknowledged(statistics) > 80 * runs, 'operations are acknowledged');
  if (!IS_LONG) return; // Rare events need the seeds of a long run.
  t.ok(statistics.poorRuns < 0.1 * runs, `${statistics.poorRuns} worlds in which hardly anything was`);
  t.ok(statistics.excused < 0.03 * runs, `${statistics.excused} runs were inconclusive`);
  t.ok(clients.unknown > runs && clients.retries > runs, 'outcomes are unknown, requests are repeated');
  t.equal(statistics.undecidedKeys, 0, 'histories are small enough to be decided');
  for (const name of [
    'checkpoints',
    'crashes',
    'powerLosses',
    'pauses',
    'cuts',
    'selfStops',
    'damagedDisks',
  ] as const) {
    t.ok(statistics[name] >= 10, `${name}: ${statistics[name]}`);
  }
  const { duplicates, fullSyncs, gossipRounds, readRepairs, rollbacks, rootsCompared, wipes } = leaderless;
  const { conflicts, gaps, overflows, refusals, rejected, renewals, tombstonesCollected, waits } = leaderless;
  const often = { conflicts, duplicates, gossipRounds, readRepairs, rootsCompared, tombstonesCollected, waits };
  for (const [name, count] of Object.entries(often)) t.ok(count > runs, `${name}: ${count}`);
  const sometimes = { fullSyncs, gaps, overflows, refusals, rejected, rollbacks, wipes };
  for (const [name, count] of Object.entries(sometimes)) t.ok(count >= 10, `${name}: ${count}`);
  t.ok(renewals > 0, `renewals: ${renewals}`);
}
