import { SIMULATED_ENGINES, type SimulatedEngine } from '../../src/lab/sim/plan/plan.js';
import { above, busy, testWorlds } from './sweep.js';

/** lww shares most of its code with causal. */
const NEW_SEEDS = { raft: 20, semisync: 15, lww: 8, causal: 12 } as const;
/** A mixed world takes as long as a dozen others, so CI runs one engine with a leader and one without. */
const IN_CI: readonly SimulatedEngine[] = ['raft', 'causal'];
/** The fewest worlds over which a share is judged. */
const SHARE_WORLDS = 4;

for (const engine of SIMULATED_ENGINES) {
  const isOrdered = engine === 'raft' || engine === 'semisync';
  testWorlds({
    engine,
    modes: ['mixed'],
    seeds: [IN_CI.includes(engine) ? 1 : 0, NEW_SEEDS[engine]],
    common: (statistics) => {
      const { collectionsCompared, jobsPopped, jobsPoppedBlocking, jobsPushed, keysExpired } = statistics.mixed;
      const { locksHeld, registrations, sessionReads, transfers, watchesResumed, watchEvents } = statistics.mixed;
      const often = {
        sessionReads,
        keysExpired,
        cachedCompared: statistics.mixed.cachedCompared,
        cachedInvalidated: statistics.mixed.cachedInvalidated,
        ...(isOrdered && {
          watchEvents,
          watchesResumed,
          locksHeld,
          registrations,
          transfers,
          jobsPushed,
          collectionsCompared,
        }),
        ...(isOrdered && { fieldsExpired: statistics.mixed.fieldsExpired }),
        ...(engine === 'raft' && { jobsPopped, jobsPoppedBlocking }),
      };
      const { worldsImporting } = statistics.mixed;
      const { partitionsCompared } = statistics.archive;
      return {
        ...busy(statistics),
        ...above(often, 1, statistics.runs),
        ...above({ partitionsCompared, ...(isOrdered && { worldsImporting }) }),
      };
    },
    rare: ({ archive, crashes, cuts, members, mixed, pauses, runs, splits }) => {
      const { collectionsRenamed, drops, historiesRefused, jobsPopped, jobsPoppedBlocking, locksLost } = mixed;
      const { firstWrites, moves, transfersOverLimit, worldsImporting, worldsMoving } = mixed;
      const { chainsReplaced, movesRestored, ...archived } = archive;
      const ordered = {
        chainsReplaced,
        movesRestored,
        collectionsRenamed,
        firstWrites,
        functionsCalled: mixed.functionsCalled,
        importsResumed: mixed.importsResumed,
        jobsPopped,
        jobsPoppedBlocking,
        keysEvicted: mixed.keysEvicted,
        keysMoved: mixed.keysMoved,
        longKeys: mixed.longKeys,
        locksLost,
        locksOverwritten: mixed.locksOverwritten,
        registrationsLost: mixed.registrationsLost,
        transfersOverLimit,
      };
      const current = runs - mixed.worldsUpgraded;
      const changes = { left: members.removed + members.replaced };
      return {
        ...above({
          ...changes,
          ...archived,
          crashes,
          cuts,
          drops,
          historiesRefused,
          moves,
          pauses,
          splits,
          ...(isOrdered && ordered),
        }),
        ...above({ cachedThroughFaults: mixed.cachedThroughFaults }),
        ...(isOrdered && {
          'enough worlds': current >= SHARE_WORLDS,
          ...above({ worldsImporting }, 2 / 3, current),
          ...above({ worldsMoving }, 1 / 3, current),
        }),
      };
    },
  });
}
