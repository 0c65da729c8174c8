import { SIMULATED_ENGINES } from '../../src/lab/sim/plan/plan.js';
import { above, busy, testWorlds } from './sweep.js';

/** The mixed workload also places and splits partitions, so CI runs only the engines that it omits there. */
const IN_CI = { raft: null, semisync: 'placed', lww: 'splits', causal: null } as const;

for (const engine of SIMULATED_ENGINES) {
  const applications = engine === 'raft' || engine === 'semisync' ? (['expiry', 'transactions'] as const) : [];
  for (const mode of ['placed', 'splits'] as const) {
    testWorlds({
      engine,
      modes: [mode, ...applications],
      seeds: [IN_CI[engine] === mode ? 1 : 0, 1],
      common: (statistics) => busy(statistics, 20),
      rare: ({ crashes, cuts, powerLosses, runs, splits }) => ({
        ...above({ cuts, 'crashes or power losses': crashes + powerLosses }),
        ...(mode === 'splits' && above({ splits }, 0.5, runs)),
      }),
    });
  }
}
