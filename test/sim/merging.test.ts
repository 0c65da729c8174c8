import { above, busy, faulty, testWorlds } from './sweep.js';

for (const engine of ['lww', 'causal'] as const) {
  testWorlds(
    {
      engine,
      modes: ['merge'],
      seeds: [7, 150],
      common: (statistics) => {
        const { fullSyncs, mergedKeys, typeConflicts } = statistics.leaderless;
        return { ...busy(statistics, 60), ...above({ fullSyncs, mergedKeys, typeConflicts }) };
      },
      rare: (statistics) => {
        const { readRepairs, rollbacks, waits, wipes } = statistics.leaderless;
        return {
          ...faulty(statistics),
          ...above({ readRepairs, rollbacks, waits, wipes }),
          'few inconclusive runs': statistics.excused < 0.03 * statistics.runs,
        };
      },
    },
    { engine, modes: ['merge', 'idle'], seeds: [0, 20] },
    {
      engine,
      modes: ['merge', 'mixed'],
      seeds: [0, 6],
      rare: ({ mixed: { increments }, splits }) => above({ increments, splits }),
    },
    { engine, modes: ['merge', 'mixed', 'repair'], seeds: [0, 4] },
  );
}
