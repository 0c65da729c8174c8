import t from 'tap';
import { drawPlan } from '../../src/lab/sim/plan/draw/index.js';
import { FAULT_CLASSES } from '../../src/lab/sim/plan/faults.js';
import { runPlan } from '../../src/lab/sim/run.js';
import { above, busy, faulty, testWorlds } from './sweep.js';

for (const engine of ['lww', 'causal'] as const) {
  testWorlds(
    {
      engine,
      modes: ['merge'],
      seeds: [4, 150],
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

t.test('a replica refuses increments until it learns of the feature level at which its peers merge', async (t) => {
  const plan = drawPlan(732_462_541, {
    engine: 'causal',
    merge: true,
    mixed: true,
    repair: true,
    faults: FAULT_CLASSES,
  });
  t.same((await runPlan(plan)).violation, null);
});

t.test('a put that has expired on its way does not hide a concurrent one', async (t) => {
  const plan = drawPlan(38_579_461, { engine: 'lww', merge: true, mixed: true, faults: FAULT_CLASSES });
  t.same((await runPlan(plan)).violation, null);
});
