import t, { type Test } from 'tap';
import { Run, type Returns } from './run.js';
import { effort } from '../../../fixtures/effort.js';

const SEEDS = Number(process.env['RAFT_SEEDS'] ?? effort(30, 300));
const FIRST_SEED = Number(process.env['RAFT_FIRST_SEED'] ?? 1);
const STEPS = Number(process.env['RAFT_STEPS'] ?? 1500);

/** The violation that the checker found, or null. */
function failureOf(run: Run, seed: number): Error | null {
  try {
    for (let at = 0; at < STEPS; at++) run.step();
    run.recover();
    if (seed % 2 === 0) run.quiesce();
    return null;
  } catch (error) {
    return error instanceof Error ? error : new Error(String(error));
  }
}

function runAll(t: Test, returns: Returns, onRun: (run: Run) => void, inRegions = false): void {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    const run = new Run(seed, returns, inRegions);
    const failure = failureOf(run, seed);
    if (failure !== null) {
      t.fail(`seed ${seed}: ${failure.stack}`);
      return;
    }
    onRun(run);
  }
}

t.test('safety under any faults, liveness after them', (t) => {
  let committed = 0;
  let reads = 0;
  let memberships = 0;
  runAll(t, 'never', ({ network }) => {
    committed += network.checker.committed.length;
    memberships += network.checker.memberships.length;
    for (const member of network.members.values()) reads += member.reads.filter((read) => read.index !== null).length;
  });
  t.comment(
    `${SEEDS} seeds: ${committed} entries committed, ${memberships} of them memberships, ${reads} reads served`,
  );
  t.ok(committed > SEEDS * 5, 'the runs did real work');
  t.ok(reads > SEEDS, 'reads too');
  t.ok(memberships > SEEDS, 'changes of membership too');
  t.end();
});

t.test('the same where followers pass on entries to others of their region', (t) => {
  let committed = 0;
  const onRun = ({ network }: Run): number => (committed += network.checker.committed.length);
  runAll(t, 'never', onRun, true);
  t.ok(committed > SEEDS * 5);
  t.end();
});

t.test('the same where members leave, lose all that they had, and come back', (t) => {
  let returned = 0;
  runAll(t, 'with floor', (run) => (returned += run.returned));
  t.comment(`${SEEDS} seeds: ${returned} voters came back`);
  t.ok(returned > SEEDS / 2);
  t.end();
});

t.test('without their floor they would elect leaders that lack committed entries, or two in a term', (t) => {
  let found: Error | null = null;
  for (let seed = 1; seed < 2000 && found?.message.startsWith('violated') !== true; seed++) {
    found = failureOf(new Run(seed, 'without floor'), seed);
  }
  t.matchStrict(found?.message, /^violated: (leader completeness|election safety)/);
  t.end();
});
