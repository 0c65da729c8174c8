import t from 'tap';
import { groupId } from '../../src/base/brand.js';
import { runPlan } from '../../src/lab/sim/run.js';
import type { Observer } from '../../src/lab/sim/world/types.js';
import { FOUNDER_RETURNS_FIRST, LATE_DECLARATION } from '../mutants/catalogue/founding.js';
import { changing, semisyncReading, type Action } from '../mutants/directed.js';

t.test('an emptied founder that returns first is rebuilt', async (t) => {
  const { statistics, violation } = await runPlan(FOUNDER_RETURNS_FIRST);
  t.strictSame([violation, statistics.repair.replacements], [null, 1]);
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
  t.strictSame([violation, statistics.repair.replacements, writes > 0], [null, 1, true]);
});

t.test('the first promotion in a declared keyspace counts the members that the cluster has left', async (t) => {
  const removal: Action = ['remove-member', { isDetached: false, withdrawsAfter: 0, target: 'any', isDead: false }];
  const setting = { ...semisyncReading('strong'), replicas: 5, everyMs: 1500, safetyMs: 4000 };
  const { statistics, violation } = await runPlan(
    changing([removal, removal, ['declare', { files: 9, stepMs: 0 }]], setting),
  );
  t.strictSame([violation, statistics.members.removed], [null, 2]);
});
