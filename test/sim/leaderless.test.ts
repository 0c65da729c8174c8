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
    { engine, modes: ['idle'], seeds: [7, 20], common: ({ leaderless: { gossipRounds } }) => above({ gossipRounds }) },
  );
}
