import { appendFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import { sliceOf } from '../fixtures/effort.js';
import { testDirectory } from '../fixtures/test-directory.js';
import type { TestProcess } from './files.js';
import { Ledger } from './ledger.js';
import type { Finished } from './run.js';
import { searchJobs, searchReport } from './search.js';

const SWEEP: TestProcess = { name: 'sweep', files: ['sim/raft.test.js'], slice: [1, 1] };
const MUTANTS: TestProcess = { name: 'mutants', files: ['mutants/search.test.js'], slice: [1, 1] };
const BOTH = [MUTANTS, SWEEP];

function result(tests: TestProcess, content: string, firstSeed: number, more: Partial<Finished> = {}): Finished {
  const seeds = tests === SWEEP ? [{ fixed: 0, drawn: 650, undecided: 0 }] : [];
  const rest = { commit: 'c', endedAt: '', failures: '', skipped: [], times: [], trace: { reads: [], spawns: false } };
  return { name: tests.name, content, firstSeed, seeds, pass: 1, fail: 0, ...rest, ...more };
}

/** Opens one ledger in checkouts of any content. */
function ledgerOf(t: Test): (content: string) => Ledger {
  const directory = testDirectory(t);
  return (content) => new Ledger(directory, 'search', () => content);
}

t.test('a pass counts for its content, until its seed fails', async (t) => {
  const on = ledgerOf(t);
  appendFileSync(on('a').path, '{"torn');
  on('a').add(result(SWEEP, 'a', 1));
  on('b').add(result(SWEEP, 'b', 1));
  on('c').add(result(SWEEP, 'c', 1, { skipped: ['needs root'] }));
  t.strictSame(
    ['a', 'b', 'c', 'd'].map((content) => on(content).passes(SWEEP).length),
    [1, 1, 0, 0],
  );
  on('a').add(result(SWEEP, 'a', 1, { fail: 1 }));
  t.strictSame(on('a').passes(SWEEP), []);
});

t.test('the search is complete with 1,300 seeds, every mutant and no open failure', async (t) => {
  const ledger = ledgerOf(t)('new');
  const isCoveredAfter = (added: Finished): boolean => {
    ledger.add(added);
    return searchReport(BOTH, ledger, true).isCovered;
  };
  ledger.add(result(MUTANTS, 'new', 1));
  t.equal(isCoveredAfter(result(SWEEP, 'new', 1)), false, 'too few seeds');
  t.equal(isCoveredAfter(result(SWEEP, 'new', 1)), false, 'repeated seeds count once');
  t.equal(isCoveredAfter(result(SWEEP, 'old', 2)), false, 'other content does not count');
  t.equal(isCoveredAfter(result(SWEEP, 'new', 3)), true);
  t.equal(isCoveredAfter(result(SWEEP, 'old', 4, { fail: 1 })), false, 'a failure outlasts its content');
  t.equal(isCoveredAfter(result(SWEEP, 'new', 5)), false, 'another seed does not close it');
  t.equal(isCoveredAfter(result(SWEEP, 'new', 4)), true);
  t.equal(searchReport([...BOTH, { ...MUTANTS, name: 'more mutants' }], ledger, true).isCovered, false);
});

t.test('the search repeats open failures, then covers the rest, then draws further seeds', async (t) => {
  const ledger = ledgerOf(t)('new');
  ledger.add(result(SWEEP, 'old', 7, { fail: 1 }));
  const jobs: string[] = [];
  for (const [tests, seed] of searchJobs(BOTH, ledger, true)) {
    jobs.push(`${tests.name} ${seed < 1000 ? seed : 'new'}`);
    if (jobs.length === 3)
      t.strictSame([...searchJobs(BOTH, ledger, false)], [], 'without a time, it ends once all has passed');
    ledger.add(result(tests, 'new', seed, { fail: Number(jobs.length === 4) }));
  }
  t.strictSame(jobs, ['sweep 7', 'mutants new', 'sweep new', 'sweep new']);
});

t.test('the slices of a file hold each case once', async (t) => {
  for (const length of [0, 1, 7, 140]) {
    const cases = Array.from({ length }, (_, at) => at);
    t.strictSame(
      [1, 2, 3].flatMap((number) => cases.slice(...sliceOf(length, `${number}/3`))),
      cases,
    );
  }
});
