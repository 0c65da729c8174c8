import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import { effort, FIRST_SEED } from '../fixtures/effort.js';
import { cutOffSwitch } from './switch-plan.js';

for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(1, 10); seed++) {
  for (const engine of ['lww', 'causal'] as const) {
    t.test(`${engine}: a switch to merge undoes no write of a cut-off member, seed ${seed}`, async (t) => {
      t.equal((await runPlan(cutOffSwitch(engine, seed))).violation, null);
    });
  }
}
