import { join } from 'node:path';
import t from 'tap';
import { loadPlanFile } from '../../src/lab/sim/plan/file.js';
import { checkPlan } from '../../src/lab/sim/plan/schema.js';
import { projectRoot } from '../fixtures/project-root.js';
import { MUTANTS } from './catalogue.js';
import { isNoticedBy } from './mutant.js';
import { search } from './search.js';

t.test('the plans of mutants are valid', async (t) => {
  for (const { name, plan } of MUTANTS) {
    if (typeof plan === 'string') t.doesNotThrow(() => loadPlanFile(join(projectRoot(), plan)), name);
    else if (plan !== undefined) t.doesNotThrow(() => checkPlan(plan), name);
  }
});

t.test("a mutant's own crash does not count as noticing it", async (t) => {
  t.equal(isNoticedBy({}, 'uncaught-error', 'Error: any'), false);
  t.equal(isNoticedBy({}, 'internal-error', 'TypeError: x is not a function'), false);
  t.equal(isNoticedBy({}, 'internal-error', 'InvariantViolation: the commit index never decreases'), true);
  t.equal(isNoticedBy({ by: ['uncaught-error'] }, 'uncaught-error', 'InvariantViolation: no gaps'), true);
  t.equal(isNoticedBy({ by: ['uncaught-error'] }, 'uncaught-error', 'TypeError: x is not a function'), false);
});

t.test('rule T6: a search finds nothing in the unchanged program', async (t) => {
  t.plan(1);
  await search([null], { seeds: 2 }, (_, outcome) => t.hasStrict(outcome, { runs: 2, finding: null }));
});
