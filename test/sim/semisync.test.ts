import { effort } from '../fixtures/effort.js';
import { above, busy, faulty, judged, testWorlds } from './sweep.js';

testWorlds(
  {
    engine: 'semisync',
    seeds: [effort(10, 14), 130],
    common: busy,
    rare: (statistics) => {
      const { runs, semisync, snapshotsInstalled } = statistics;
      const { boundedReads, commits, digests, discarded, epochs, left, lossyRuns, notEnough } = semisync;
      const { promotions, quorumChanges, tooStale, unconfirmed } = semisync;
      return {
        ...judged(statistics),
        ...faulty(statistics),
        ...above({ epochs }, 2, runs),
        ...above({ commits }, 20, runs),
        ...above({ boundedReads, digests, discarded, left, notEnough, promotions, quorumChanges }),
        ...above({ snapshotsInstalled, tooStale, unconfirmed }),
        'few runs in which force may lose writes': lossyRuns < 0.25 * runs,
      };
    },
  },
  {
    engine: 'semisync',
    faults: ['force', 'partition', 'checkpoint'],
    seeds: [0, 0],
    rare: ({ semisync: { forced, lost, rebuilds } }) => above({ forced, lost, rebuilds }),
  },
  {
    engine: 'semisync',
    modes: ['expiry', 'transactions'],
    seeds: [1, 12],
    common: (statistics) => ({ ...busy(statistics), ...above({ elections: statistics.elections }) }),
  },
);
