import { randomInt } from 'node:crypto';
import { lackOfBreadth, seedsComment, sumSeeds } from './breadth.js';
import { searchesMutants, type TestProcess } from './files.js';
import type { Ledger } from './ledger.js';

/** A process with its KVORUM_TEST_SEED. */
export type Job = readonly [process: TestProcess, firstSeed: number];

/** Above all fixed seeds. */
function newSeed(): number {
  return randomInt(1000, 1e9);
}

/**
 * The jobs of a search: first the open failures with their seeds, then what has not passed on the present content, and, if
 * `isEndless`, further rounds of new seeds. A process with an open failure gets no new seed.
 */
export function* searchJobs(
  processes: readonly TestProcess[],
  ledger: Ledger,
  isEndless: boolean,
): Generator<Job, void, undefined> {
  const isSound = (each: TestProcess): boolean => ledger.openFailures(each).length === 0;
  const uncovered = processes.filter((each) => isSound(each) && ledger.passes(each).length === 0);
  for (const each of processes) for (const { firstSeed } of ledger.openFailures(each)) yield [each, firstSeed];
  for (const each of uncovered) yield [each, newSeed()];
  if (!isEndless) return;
  for (;;) {
    const round = processes.filter((each) => isSound(each) && !searchesMutants(each));
    if (round.length === 0) return;
    round.sort((a, b) => ledger.passes(a).length - ledger.passes(b).length);
    for (const each of round) yield [each, newSeed()];
  }
}

/** A report names the processes that have not passed once they are this few. */
const NAMED_MAX = 10;

export interface SearchReport {
  readonly lines: readonly string[];
  readonly openFailures: number;
  /** Whether every process has passed on the present content, with enough seeds and no open failure. */
  readonly isCovered: boolean;
}

/** The ledger's coverage of the present content. Only a search that `isWhole` must reach the breadth. */
export function searchReport(processes: readonly TestProcess[], ledger: Ledger, isWhole: boolean): SearchReport {
  const hasPassed = (each: TestProcess): boolean => ledger.passes(each).length > 0;
  const share = (some: readonly TestProcess[]): string => `${some.filter(hasPassed).length} of ${some.length}`;
  const open = processes.flatMap((each) => ledger.openFailures(each));
  const seeds = sumSeeds(processes.flatMap((each) => ledger.passes(each)).flatMap((result) => result.seeds));
  const lack = isWhole ? lackOfBreadth('search', seeds) : null;
  const missing = processes.filter((each) => !hasPassed(each));
  const isCovered = missing.length === 0 && open.length === 0 && lack === null;
  const lines = [
    `passed on this content, according to ${ledger.path}:`,
    `  ${seedsComment(seeds)}`,
    `  slices of sweeps: ${share(processes.filter((each) => each.slice !== undefined && !searchesMutants(each)))}`,
    `  slices of mutants: ${share(processes.filter(searchesMutants))}`,
    `  other seeded files: ${share(processes.filter(({ slice }) => slice === undefined))}`,
    ...(missing.length > NAMED_MAX ? [] : missing.map(({ name }) => `not passed: ${name}`)),
    ...open.map(({ commit, firstSeed, name }) => `OPEN FAILURE ${name}, KVORUM_TEST_SEED=${firstSeed}, on ${commit}`),
    ...(lack === null ? [] : [lack]),
    `${isWhole ? 'the search' : 'this part of the search'} is ${isCovered ? 'complete' : 'NOT complete'}`,
  ];
  return { lines, openFailures: open.length, isCovered };
}
