import t from 'tap';
import { SIMULATED_ENGINES } from '../../src/lab/sim/plan/plan.js';
import { acknowledged } from '../../src/lab/sim/runner/statistics.js';
import { effort, IS_LONG } from '../fixtures/effort.js';
import { sweepOf } from './sweep.js';

/** The third seed is the first that drops the keyspace. lww shares most of its code with causal. */
const QUICK_SEEDS = { raft: 3, semisync: 2, lww: 1, causal: 2 } as const;

for (const engine of SIMULATED_ENGINES) {
  const seeds = effort(QUICK_SEEDS[engine], 60);
  t.test(`the features of ${engine} keep their promises while its keyspace is split, moved and dropped`, async (t) => {
    const statistics = await sweepOf(t, engine, seeds, 'mixed');
    const { crashes, cuts, mixed, pauses, splits } = statistics;
    const { drops, historiesRefused, keysExpired, locksHeld, locksLost, moves, sessionReads } = mixed;
    const { transfers, transfersOverLimit, watchesResumed, watchEvents } = mixed;
    const { collectionsCompared, collectionsRenamed, jobsPopped, jobsPoppedBlocking, jobsPushed } = mixed;
    const isOrdered = engine === 'raft' || engine === 'semisync';
    t.ok(acknowledged(statistics) > 100 * seeds, 'operations are acknowledged');
    const often = {
      sessionReads,
      keysExpired,
      ...(isOrdered && { watchEvents, watchesResumed, locksHeld, transfers }),
      ...(isOrdered && { jobsPushed, collectionsCompared }),
      ...(engine === 'raft' && { jobsPopped, jobsPoppedBlocking }),
    };
    for (const [name, count] of Object.entries(often)) t.ok(count > seeds, `${name}: ${count}`);
    t.ok(splits > 0, `splits: ${splits}`);
    if (!IS_LONG) return; // Rare events need the seeds of a long run.
    const sometimes = {
      ...(isOrdered && { transfersOverLimit }),
      splits,
      drops,
      moves,
      historiesRefused,
      crashes,
      pauses,
      cuts,
      ...(isOrdered && { locksLost, jobsPopped, jobsPoppedBlocking, collectionsRenamed }),
    };
    for (const [name, count] of Object.entries(sometimes)) t.ok(count >= seeds / 10, `${name}: ${count}`);
  });
}
