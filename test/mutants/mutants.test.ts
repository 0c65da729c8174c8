import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { loadPlanFile } from '../../src/lab/sim/plan/file.js';
import { projectRoot } from '../fixtures/project-root.js';
import { MUTANTS } from './catalogue.js';
import { search } from './search.js';

t.test('the plans of mutants are valid, and each directed plan has a mutant', async (t) => {
  const named = MUTANTS.flatMap(({ plan }) => plan ?? []);
  for (const plan of named) t.doesNotThrow(() => loadPlanFile(join(projectRoot(), plan)), plan);
  const folder = 'test/mutants/plans';
  const unused = readdirSync(join(projectRoot(), folder)).filter((name) => !named.includes(`${folder}/${name}`));
  t.same(unused, []);
});

t.test('rule T6: a search finds nothing in the unchanged program', async (t) => {
  t.plan(1);
  await search([null], { seeds: 2 }, (_, outcome) => t.has(outcome, { runs: 2, finding: null }));
});
