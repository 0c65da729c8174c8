/** Caching clients through a failover, a repair and a split. */
import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import { IS_LONG } from '../fixtures/effort.js';
import { DAMAGE, LEADERLESS, semisyncReading, tracking, type Action } from '../mutants/directed.js';

const ACTIONS: readonly Action[] = [['crash', { target: 'leader', restartMs: 300 }], 'split', DAMAGE];

for (const setting of IS_LONG ? [{}, semisyncReading('strong'), LEADERLESS] : [{}]) {
  const plan = tracking(ACTIONS, { ...setting, everyMs: 700 });
  t.test(`${plan.engine}: each cached value is invalidated or current`, async (t) => {
    const { statistics, violation } = await runPlan(plan);
    t.strictSame([violation, statistics.splits, statistics.repair.damagedFiles], [null, 1, 1]);
    for (const name of ['cachedInvalidated', 'cachedCompared'] as const)
      t.ok(statistics.mixed[name] > 0, `${name}: ${statistics.mixed[name]}`);
  });
}
