import t from 'tap';
import { SIMULATED_ENGINES } from '../../src/lab/sim/plan/plan.js';
import { acknowledged } from '../../src/lab/sim/runner/statistics.js';
import { applicationsOf, sweepOf } from './sweep.js';

/** Each world has the groups of before a split and of after it. */
const SEEDS = 8;

for (const engine of SIMULATED_ENGINES) {
  t.test(`partitions of ${engine} are split while replicas and regions fail, and keep every promise`, async (t) => {
    const statistics = await sweepOf(t, engine, SEEDS, 'splits', ...applicationsOf(engine));
    t.ok(acknowledged(statistics) > 100, 'operations are acknowledged');
    t.ok(statistics.splits >= SEEDS / 2, `${statistics.splits} splits come to their end`);
    t.ok(statistics.cuts > 0 && statistics.crashes + statistics.powerLosses > 0, 'there are faults');
  });
}
