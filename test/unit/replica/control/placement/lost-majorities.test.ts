/** Which leaderless partitions are reported to the operator, by the state of their holders. */
import t from 'tap';
import { diagnose } from '../../../../../src/replica/control/placement/lost-majorities.js';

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
