import t from 'tap';
import { HEALED_LINKS } from '../../src/lab/sim/plan/healed.js';
import { runPlan } from '../../src/lab/sim/run.js';
import { directed, type Action } from '../mutants/directed.js';

const FIRST_SEED = Number(process.env['KVORUM_TEST_SEED'] ?? 1);
const SEEDS = process.env['KVORUM_TEST_LONG'] === '1' ? 6 : 1;
const ACTIONS = ['bytes', 'ENOSPC', 'nothing'].map((by): Action => [
  'interrupt-join',
  { by, durationMs: 300, withinMs: 40 },
]);

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
  for (const [engine, conflicts] of [
    ['lww', 'merge'],
    ['causal', 'siblings'],
  ] as const) {
    t.test(
      `${engine} with ${conflicts}: joins under writes survive crashes and full disks, seed ${seed}`,
      async (t) => {
        const plan = directed(ACTIONS, {
          seed,
          engine,
          expected: 0,
          leaderless: { conflicts, gossipMs: 60, sessionWaitMs: 200, limits: {} },
          ...(conflicts === 'merge' && {
            merging: { types: ['hash', 'set', 'zset'], removals: 0.2, expiry: 0, otherTypes: 0, large: 0 },
          }),
          network: { ...HEALED_LINKS, delayMinMs: 5, delayMeanMs: 5 },
          client: {
            session: false,
            thinkMeanMs: 12,
            keys: 4,
            mix: { put: 3, get: 1, append: 0, cas: 0, delete: 1, increment: 0 },
          },
          everyMs: 600,
        });
        const { statistics, violation } = await runPlan(plan);
        t.equal(violation, null);
        t.ok(
          statistics.leaderless.fullSyncs > 0,
          `${statistics.leaderless.fullSyncs} full syncs, ${statistics.crashes} crashes`,
        );
      },
    );
  }
}
