import t from 'tap';
import { SIMULATED_ENGINES } from '../../src/lab/sim/plan/plan.js';
import { acknowledged } from '../../src/lab/sim/runner/statistics.js';
import { applicationsOf, sweepOf } from './sweep.js';

/** Each world has several groups, on as many as seven replicas. */
const SEEDS = 6;

for (const engine of SIMULATED_ENGINES) {
  t.test(`partitions of ${engine} on some of the replicas keep every promise while regions fail`, async (t) => {
    const statistics = await sweepOf(t, engine, SEEDS, 'placed', ...applicationsOf(engine));
    t.ok(acknowledged(statistics) > 100, 'operations are acknowledged');
    t.ok(statistics.cuts > 0 && statistics.crashes + statistics.powerLosses > 0, 'there are faults');
  });
}
