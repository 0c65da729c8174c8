import { effort } from '../fixtures/effort.js';
import { above, busy, faulty, judged, testWorlds } from './sweep.js';

testWorlds(
  {
    engine: 'raft',
    seeds: [effort(10, 16), 180],
    common: busy,
    rare: (statistics) => {
      const { damagedDisks, elections, membershipChanges, runs, snapshotsInstalled, transfers } = statistics;
      const reached = above({ damagedDisks, membershipChanges, snapshotsInstalled, transfers });
      return { ...judged(statistics), ...faulty(statistics), ...above({ elections }, 2, runs), ...reached };
    },
  },
  {
    engine: 'raft',
    faults: ['lost-sync'],
    seeds: [0, 0],
    rare: ({ lostSyncs, lyingDisks }) => above({ lostSyncs, lyingDisks }),
  },
  { engine: 'raft', modes: ['idle'], seeds: [5, 30], common: ({ elections, runs }) => above({ elections }, 1, runs) },
  {
    engine: 'raft',
    modes: ['expiry', 'transactions'],
    seeds: [1, 12],
    common: (statistics) => ({ ...busy(statistics), ...above({ elections: statistics.elections }) }),
  },
);
