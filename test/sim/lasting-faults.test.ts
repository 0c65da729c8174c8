/** Each lasting fault of a link costs the clients nothing once they have got around it, and would without tunnels. */
import t from 'tap';
import { drawPlan } from '../../src/lab/sim/plan/draw/index.js';
import type { LastingFaultKind } from '../../src/lab/sim/plan/mixed-clients.js';
import type { Plan, SimulatedEngine } from '../../src/lab/sim/plan/plan.js';
import { runPlan } from '../../src/lab/sim/run.js';

function planOf(engine: SimulatedEngine, kind: LastingFaultKind, tunnels = true): Plan {
  const plan = drawPlan(1, { engine, calm: true, faults: [], replicas: 3 });
  const clients = [{ kind, seed: 1, fromMs: 0, thinkMeanMs: 1000 }];
  const mixed = { isCreated: false, partitions: 4, copies: 3, clocksAheadMs: [], calm: { ballastBytes: 0 } };
  return { ...plan, knobs: { ...plan.knobs, tunnels }, mixed: { ...mixed, setupMs: 40_000, clients }, nemeses: [] };
}

t.setTimeout(0);

for (const [engine, kind] of [
  ['raft', 'cut-link'],
  ['semisync', 'one-way-link'],
  ['lww', 'star'],
] as const) {
  t.test(`the clients of a placed ${engine} keyspace get around a ${kind}`, async (t) => {
    const { statistics, violation } = await runPlan(planOf(engine, kind));
    t.strictSame([violation, statistics.calm.lastingFaults], [null, 1]);
  });
}

t.test('without tunnels, a cut link leaves replicas unable to serve', async (t) => {
  const { violation } = await runPlan(planOf('raft', 'cut-link', false));
  t.equal(violation?.invariant, 'fault-avoided');
});
