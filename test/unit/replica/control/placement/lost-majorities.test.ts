/** Which partitions are reported to the operator, by the state of their holders. */
import t from 'tap';
import { diagnose, stallKey } from '../../../../../src/replica/control/placement/lost-majorities.js';

type Presence = ReturnType<Parameters<typeof diagnose>[2]>;

function diagnosed(engine: string, ...presences: Presence[]) {
  const holders = presences.map((_, at) => `n${at + 1}`);
  const record = { config: { name: 'k', engine, partitions: 1 }, created: 1, assignment: [holders], membership: {} };
  return diagnose(record as never, 0, (id) => presences[holders.indexOf(id)] as Presence);
}

for (const engine of ['lww', 'causal']) {
  t.test(`${engine}: a partition is reported once most of its copies are lost`, async (t) => {
    t.equal(diagnosed(engine, {}, {}, 'empty'), null, 'two of three copies rebuild the third');
    t.equal(diagnosed(engine, {}, 'down', 'down'), null, 'holders that are down have lost nothing');
    t.hasStrict(diagnosed(engine, {}, 'empty', 'empty'), { lost: ['n2', 'n3'], survivors: ['n1'] });
    t.hasStrict(diagnosed(engine, {}, 'down', 'empty'), { down: ['n2'], lost: ['n3'], survivors: ['n1'] });
  });
}

t.test('the destination of a move does not hide that a partition has lost its quorum', async (t) => {
  const moves = [{ partition: 0, from: 'n1', to: 'n3', number: 1, arrived: false }];
  const config = { name: 'k', engine: 'semisync', partitions: 1 };
  const record = { config, created: 1, assignment: [['n1', 'n2']], membership: {}, moves } as never;
  const stalledAt = (index: number): unknown => ({ [stallKey(record, 0)]: { index, term: 1 } });
  const of = (presences: Record<string, unknown>) => diagnose(record, 0, (id) => presences[id] as Presence);
  t.hasStrict(of({ n1: stalledAt(9), n2: 'down', n3: {} }), { down: ['n2'], survivors: ['n1'] });
  t.hasStrict(of({ n1: stalledAt(9), n2: 'down', n3: stalledAt(4) }), { down: ['n2'], survivors: ['n1'] });
  t.equal(of({ n1: 'down', n2: 'down', n3: {} }), null, 'a working destination is not emptied');
});
