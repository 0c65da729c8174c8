import { SIMULATED_ENGINES } from '../../src/lab/sim/plan/plan.js';
import { effort } from '../fixtures/effort.js';
import { above, busy, testWorlds } from './sweep.js';

for (const engine of SIMULATED_ENGINES) {
  const isOrdered = engine === 'raft' || engine === 'semisync';
  testWorlds(
    {
      engine,
      modes: ['repair'],
      seeds: [effort(4, 7), 140],
      common: (statistics) => busy(statistics, 20),
      rare: ({ repair: { beyondRepair, damagedFiles, groupsSetAside, outages, replacements, returns, wipes } }) =>
        above({
          beyondRepair,
          groupsSetAside,
          replacements,
          returns,
          wipes,
          ...(isOrdered && { damagedFiles, outages }),
        }),
    },
    { engine, modes: ['splits', 'repair'], seeds: [0, 2] },
    { engine, modes: ['mixed', 'repair'], seeds: [0, 8] },
  );
}
