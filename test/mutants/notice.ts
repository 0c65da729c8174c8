import t from 'tap';
import { MUTANTS } from './catalogue.js';
import { search } from './search.js';

/** Tests that each mutant in one of `shares` parts of the catalogue is noticed. The parts run in parallel. */
export function testNoticed(share: number, shares: number): void {
  t.test(`rule T6: known bugs are noticed, part ${share} of ${shares}`, async (t) => {
    const mutants = MUTANTS.filter((_, at) => at % shares === share - 1);
    await search(mutants, {}, ({ name }, { finding }) => {
      t.ok(finding, `${name}: ${finding === null ? 'survived' : `${finding.invariant} in ${finding.where}`}`);
    });
  });
}
