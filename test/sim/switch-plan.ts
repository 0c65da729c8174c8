import type { Plan } from '../../src/lab/sim/plan/plan.js';
import { directed } from '../mutants/directed.js';

/** A rollout of `conflicts: merge` that begins while a member is cut off, under busy clients of strings. */
export function cutOffSwitch(engine: 'causal' | 'lww', seed = 1): Plan {
  return directed(
    [
      ['compact-apart', { durationMs: 1500 }],
      ['switch-to-merge', { stepMs: 700 }],
    ],
    {
      seed,
      engine,
      expected: 0,
      leaderless: { conflicts: engine === 'lww' ? 'lww' : 'siblings', gossipMs: 60, sessionWaitMs: 200, limits: {} },
      merging: { types: ['string'], removals: 0, expiry: 0, otherTypes: 0, large: 0 },
      clients: 4,
      client: { session: false, thinkMeanMs: 80, operations: 18 },
      everyMs: 400,
      safetyMs: 2400,
    },
  );
}
