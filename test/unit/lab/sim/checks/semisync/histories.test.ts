import t from 'tap';
import type { LogIndex, Term } from '../../../../../../src/base/brand.js';
import { Histories } from '../../../../../../src/lab/sim/checks/semisync/histories.js';

t.test('the root of a child follows a repeated split, until the child has a leader', async (t) => {
  const histories = new Histories(1);
  const root = { index: 1 as LogIndex, term: 64 as Term, writeQuorum: 1, members: null };
  const begin = (revision: number) => histories.begin(root, revision).revision;
  t.strictSame([23, 31, 23].map(begin), [23, 31, 31]);
  histories.learn('n1', root.term, {
    index: 2 as LogIndex,
    term: 128 as Term,
    kind: 'noop',
    payload: new Uint8Array(),
  });
  t.equal(begin(40), 31);
});
