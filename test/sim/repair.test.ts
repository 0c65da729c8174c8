import { SIMULATED_ENGINES } from '../../src/lab/sim/plan/plan.js';
import { above, busy, testWorlds } from './sweep.js';

for (const engine of SIMULATED_ENGINES) {
  const isOrdered = engine === 'raft' || engine === 'semisync';
  testWorlds(
    {
      engine,
      modes: ['repair'],
      seeds: [7, 140],
      common: (statistics) => {
        const { damagedFiles, replacements, wipes } = statistics.repair;
        return { ...busy(statistics, 20), ...above({ wipes, ...(isOrdered && { damagedFiles, replacements }) }) };
      },
      rare: ({ repair: { beyondRepair, groupsSetAside, outages, replacements, returns } }) =>
        above({ beyondRepair, groupsSetAside, replacements, returns, ...(isOrdered && { outages }) }),
    },
    { engine, modes: ['splits', 'repair'], seeds: [0, 2] },
    { engine, modes: ['mixed', 'repair'], seeds: [0, 8] },
  );
}
