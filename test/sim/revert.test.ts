/** Undos and rewinds through kills, stalls and failovers. */
import t, { type Test } from 'tap';
import type { RevertStatistics } from '../../src/lab/sim/clients/revert/statistics.js';
import type { Plan } from '../../src/lab/sim/plan/plan.js';
import { runPlan } from '../../src/lab/sim/run.js';
import { IS_LONG } from '../fixtures/effort.js';
import { LEADERLESS, reverting, semisyncReading, type Action } from '../mutants/directed.js';

const ACTIONS: readonly Action[] = [
  ['transfer', { to: 'anybody' }],
  ['crash', { target: 'leader', restartMs: 300 }],
];

const SEEDS_MAX = 6;

t.setTimeout(600_000);

/** Runs the plan with further seeds until each of these events has happened. */
async function runUntilMet(t: Test, plan: Plan, events: readonly (keyof RevertStatistics)[]): Promise<void> {
  let missing = events;
  for (let seed = plan.seed; missing.length > 0 && seed < plan.seed + SEEDS_MAX; seed++) {
    const { statistics, violation } = await runPlan({ ...plan, seed });
    t.strictSame(violation, null, `seed ${seed}`);
    missing = missing.filter((name) => statistics.revert[name] === 0);
  }
  t.strictSame(missing, []);
}

const OF_REWINDS = ['rewinds', 'lanesCompared', 'requestsRefused', 'pipelinesPaused'] as const;

for (const engine of IS_LONG ? (['raft', 'semisync'] as const) : (['raft'] as const)) {
  t.test(`${engine}: an undo and a rewind leave the keys of their models`, async (t) => {
    const plan = reverting(ACTIONS, engine === 'semisync' ? semisyncReading('strong') : {});
    await runUntilMet(t, plan, [...OF_REWINDS, 'undos', 'keysUndone', 'elementsUndone', 'abandonedRepeats']);
  });
}

if (IS_LONG) {
  t.test('lww: a rewind leaves every copy with the keys of its time', async (t) => {
    await runUntilMet(t, reverting(ACTIONS, LEADERLESS), OF_REWINDS);
  });
}
