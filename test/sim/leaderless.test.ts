import t from 'tap';
import { drawPlan } from '../../src/lab/sim/plan/draw/index.js';
import { FAULT_CLASSES } from '../../src/lab/sim/plan/faults.js';
import { runPlan } from '../../src/lab/sim/run.js';
import { above, busy, faulty, judged, testWorlds } from './sweep.js';

for (const engine of ['lww', 'causal'] as const) {
  testWorlds(
    {
      engine,
      seeds: [13, 120],
      common: (statistics) => busy(statistics, 80),
      rare: (statistics) => {
        const { damagedDisks, excused, leaderless, runs } = statistics;
        const { conflicts, duplicates, gossipRounds, readRepairs, rootsCompared, tombstonesCollected } = leaderless;
        const { fullSyncs, gaps, overflows, refusals, rejected, rollbacks, waits, wipes } = leaderless;
        const often = { conflicts, duplicates, gossipRounds, readRepairs, rootsCompared, tombstonesCollected, waits };
        return {
          ...judged(statistics),
          ...faulty(statistics),
          ...above(often, 1, runs),
          ...above({ damagedDisks, fullSyncs, gaps, overflows, refusals, rejected, rollbacks, wipes }),
          'few inconclusive runs': excused < 0.03 * runs,
        };
      },
    },
    { engine, faults: ['rollback'], seeds: [0, 0], rare: ({ leaderless: { renewals } }) => above({ renewals }) },
    { engine, modes: ['idle'], seeds: [2, 20], common: ({ leaderless: { gossipRounds } }) => above({ gossipRounds }) },
  );
}

t.test('one ENOSPC in the flush of a full sync delays convergence only briefly', async (t) => {
  t.same((await runPlan(drawPlan(38_579_479, { engine: 'lww', faults: FAULT_CLASSES }))).violation, null);
});
