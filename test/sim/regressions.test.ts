import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { loadPlanFile } from '../../src/lab/sim/plan/file.js';
import { runPlan } from '../../src/lab/sim/run.js';
import { IS_LONG } from '../fixtures/effort.js';
import { projectRoot } from '../fixtures/project-root.js';
import { MUTANTS } from '../mutants/catalogue.js';

/**
 * CI replays the plans of bugs that the simulator found (rule T4), and the gate the other saved plans of mutants. The search
 * for mutants shows that each fails without its fix.
 */
const FOLDER = IS_LONG ? 'test/mutants/plans' : 'test/regressions';

for (const name of readdirSync(join(projectRoot(), FOLDER))) {
  const { about, plan } = loadPlanFile(join(projectRoot(), FOLDER, name));
  t.test(`${name}: ${about}`, async (t) => {
    t.ok(
      MUTANTS.some((mutant) => mutant.plan === `${FOLDER}/${name}`),
      'a mutant reverts its fix',
    );
    t.strictSame((await runPlan(plan)).violation, null);
  });
}
