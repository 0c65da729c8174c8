import t from 'tap';
import { SIMULATED_ENGINES } from '../../src/lab/sim/plan/plan.js';
import { acknowledged } from '../../src/lab/sim/runner/statistics.js';
import { effort, IS_LONG } from '../fixtures/effort.js';
import { sweepOf } from './sweep.js';

const SEEDS = effort(3, 60);

for (const engine of SIMULATED_ENGINES) {
  t.test(`the features of ${engine} keep their promises while its keyspace is split, moved and dropped`, async (t) => {
    const statistics = await sweepOf(t, engine, SEEDS, 'mixed');
    const { crashes, cuts, mixed, pauses, splits } = statistics;
    const { drops, historiesRefused, keysExpired, locksHeld, locksLost, moves, sessionReads } = mixed;
    const { transfers, watchesResumed, watchEvents } = mixed;
    const isOrdered = engine === 'raft' || engine === 'semisync';
    t.ok(acknowledged(statistics) > 100 * SEEDS, 'operations are acknowledged');
    const often = {
      sessionReads,
      keysExpired,
      ...(isOrdered && { watchEvents, watchesResumed, locksHeld, transfers }),
    };
    for (const [name, count] of Object.entries(often)) t.ok(count > SEEDS, `${name}: ${count}`);
    t.ok(splits > 0, `splits: ${splits}`);
    if (!IS_LONG) return; // Rare events need the seeds of a long run.
    const sometimes = {
      splits,
      drops,
      moves,
      historiesRefused,
      crashes,
      pauses,
      cuts,
      ...(isOrdered && { locksLost }),
    };
    for (const [name, count] of Object.entries(sometimes)) t.ok(count >= SEEDS / 10, `${name}: ${count}`);
  });
}
