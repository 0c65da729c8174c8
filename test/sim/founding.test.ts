import t from 'tap';
import { groupId } from '../../src/base/brand.js';
import { runPlan } from '../../src/lab/sim/run.js';
import type { Observer } from '../../src/lab/sim/world/types.js';
import { FOUNDER_RETURNS_FIRST, LATE_DECLARATION } from '../mutants/catalogue/founding.js';

t.test('an emptied founder that returns first is rebuilt', async (t) => {
  const { statistics, violation } = await runPlan(FOUNDER_RETURNS_FIRST);
  t.same([violation, statistics.repair.replacements], [null, 1]);
});

t.test('a keyspace that a grown cluster declares outlasts the founder’s disk', async (t) => {
  let writes = 0;
  const observer: Observer = {
    onTurn: (process) => {
      const member = process.memberOf(groupId('late', 0));
      if (member?.engine === 'raft') writes = Math.max(writes, member.revision);
    },
  };
  const { statistics, violation } = await runPlan(LATE_DECLARATION, { observers: [observer] });
  t.same([violation, statistics.repair.replacements, writes > 0], [null, 1, true]);
});
