/** Fencing tokens and a survivor's keys through recoveries, a restore, a forced promotion and a drop. */
import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import * as plans from '../mutants/disaster-plans.js';

for (const [name, plan, counter, count] of [
  ['recovered split', plans.RECOVERED_SPLIT, 'disastersInSplits', 4],
  ['restored', plans.RESTORED, 'restores', 1],
  ['recovered partition', plans.RECOVERED_PARTITION, 'partitionsRecovered', 1],
  ['emptied partition', plans.EMPTIED_PARTITION, 'partitionsRecovered', 1],
  ['promoted', plans.PROMOTED, 'forcedPromotions', 1],
  ['promoted with a moved follower', plans.PROMOTED_WITH_MOVED_FOLLOWER, 'forcedPromotions', 1],
  ['promoted at a new address', plans.PROMOTED_AT_NEW_ADDRESS, 'forcedPromotions', 1],
  ["promoted below a follower's epoch", plans.PROMOTED_BELOW_FOLLOWER, 'forcedPromotions', 1],
  ['recreated', plans.RECREATED, 'drops', 1],
] as const) {
  t.test(name, async (t) => {
    const { statistics, violation } = await runPlan(plan);
    t.strictSame([violation, statistics.mixed[counter]], [null, count]);
  });
}
