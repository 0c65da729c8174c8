import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { loadPlanFile } from '../../src/lab/sim/plan/file.js';
import { runPlan } from '../../src/lab/sim/run.js';
import { runTwice } from '../../src/lab/sim/runner/determinism.js';
import { projectRoot } from '../fixtures/project-root.js';
import { IS_LONG } from '../fixtures/effort.js';

/** Plans that failed once, reduced (rule T4). What they are about stands in each file. */
const folder = join(projectRoot(), 'test/regressions');

for (const name of readdirSync(folder).filter((each) => each.endsWith('.json'))) {
  const { about, plan } = loadPlanFile(join(folder, name));
  t.test(`${name}: ${about}`, async (t) => {
    t.same((await (IS_LONG ? runTwice(plan) : runPlan(plan))).violation, null);
  });
}
