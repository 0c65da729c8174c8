import t from 'tap';
import { sliceOf } from '../fixtures/effort.js';
import { MUTANTS } from './catalogue.js';
import { search } from './search.js';

t.test('rule T6: known bugs are noticed', async (t) => {
  await search(MUTANTS.slice(...sliceOf(MUTANTS.length)), {}, ({ name }, { finding }) => {
    t.ok(finding, `${name}: ${finding === null ? 'survived' : `${finding.invariant} in ${finding.where}`}`);
  });
});
