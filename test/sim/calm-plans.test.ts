import t from 'tap';
import { checkPlan } from '../../src/lab/sim/plan/schema.js';
import { runPlan } from '../../src/lab/sim/run.js';
import { CALM_MUTANTS } from '../mutants/catalogue/calm.js';

for (const { name, plan: directed } of CALM_MUTANTS) {
  t.test(`without the mutant ${name}, all operations of its plan end, and no request fails`, async (t) => {
    const plan = checkPlan(directed);
    const { statistics, violation } = await runPlan(plan);
    const ended = Object.values(statistics.calm.operations).reduce((sum, count) => sum + count);
    t.strictSame([violation, ended], [null, plan.nemeses.length]);
  });
}
