/** The simulator's share of the quick tier: one or two worlds of each engine, drawn with all fault classes. */
import t from 'tap';
import { DEFAULT_DRAW, drawPlan } from '../../src/lab/sim/plan/draw/index.js';
import { SIMULATED_ENGINES, type SimulatedEngine } from '../../src/lab/sim/plan/plan.js';
import { runPlan } from '../../src/lab/sim/run.js';
import { acknowledged } from '../../src/lab/sim/runner/statistics.js';

/** Any seed must pass. These are chosen for their cost, which differs a hundredfold between worlds. */
const SEEDS: Readonly<Record<SimulatedEngine, readonly number[]>> = {
  raft: [12],
  semisync: [31],
  lww: [1, 3],
  causal: [1, 4],
};

for (const engine of SIMULATED_ENGINES) {
  t.test(`${engine}: small worlds keep the invariants`, async (t) => {
    let operations = 0;
    for (const seed of SEEDS[engine]) {
      const { statistics, violation } = await runPlan(drawPlan(seed, { ...DEFAULT_DRAW, engine }));
      t.equal(violation, null, `kvorum sim --engine ${engine} --seeds ${seed}: ${statistics.events} events`);
      operations += acknowledged(statistics);
    }
    t.ok(operations > 20, `${operations} acknowledged operations`);
  });
}
