import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import { effort, FIRST_SEED } from '../fixtures/effort.js';
import { directed } from '../mutants/directed.js';
import { drawPlan } from '../../src/lab/sim/plan/draw/index.js';

for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(1, 5); seed++) {
  for (const engine of ['raft', 'semisync', 'lww', 'causal'] as const) {
    t.test(`${engine}: keys that are set after a virtual machine has woken live on, seed ${seed}`, async (t) => {
      const drawn = drawPlan(seed, { engine, replicas: 3, faults: [], mixed: true });
      const clients = [1, 2].map(
        (each) => ({ kind: 'expiry', seed: seed + each, fromMs: 0, thinkMeanMs: 40 }) as const,
      );
      const plan = directed(
        [
          ['wake-vm', { jumpMs: 3_600_000 }],
          ['transfer', { to: 'anybody' }],
        ],
        {
          seed,
          engine,
          expected: 0,
          clients: 0,
          ...(drawn.semisync && { semisync: drawn.semisync }),
          ...(drawn.leaderless && { leaderless: drawn.leaderless }),
          mixed: { isCreated: false, partitions: 1, clocksAheadMs: [0, 0, 0], clients },
          everyMs: 2000,
          livenessMs: 90_000,
        },
      );
      t.equal((await runPlan(plan)).violation, null);
    });
  }
}
