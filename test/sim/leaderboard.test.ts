/** Light calls and edits of tree nodes in place, through checkpoints, snapshots, splits and repairs. */
import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import { IS_LONG, IS_SLICE } from '../fixtures/effort.js';
import { leaderboards, semisyncReading, type Action } from '../mutants/directed.js';
import { above, testWorlds } from './sweep.js';

const ACTIONS: readonly Action[] = [
  ['checkpoint', { target: 'all' }],
  'split',
  ['lose-disk', { target: 'leader', loss: 'nothing', restartMs: 2 }],
  ['crash', { target: 'all', restartMs: 20 }],
];

if (!IS_SLICE) {
  const engine = IS_LONG ? 'semisync' : 'raft';
  t.test(`${engine}: leaderboards stay exact through a checkpoint, a split, a rebuild and a restart`, async (t) => {
    const plan = leaderboards(ACTIONS, engine === 'raft' ? {} : semisyncReading('strong'));
    const { statistics, violation } = await runPlan(plan);
    t.strictSame([violation, statistics.repair.replacements], [null, 1]);
    const { checkpoints, mixed, snapshotsInstalled, splits } = statistics;
    const coverage = {
      ...above({ checkpoints, snapshotsInstalled, splits }),
      ...above({ reads: mixed.leaderboardReads, writes: mixed.leaderboardWrites }, 20, 1),
    };
    for (const [name, isMet] of Object.entries(coverage)) t.ok(isMet, name);
  });
}

for (const engine of ['raft', 'semisync'] as const) {
  testWorlds(
    {
      engine,
      modes: ['mixed', 'transactions'],
      seeds: [0, 2],
      rare: ({
        mixed: { largeStringReplies, leaderboardReads, leaderboardsFenced, leaderboardWrites },
        snapshotsInstalled,
        splits,
      }) =>
        above({
          largeStringReplies,
          leaderboardReads,
          leaderboardsFenced,
          leaderboardWrites,
          snapshotsInstalled,
          splits,
        }),
    },
    { engine, modes: ['mixed', 'transactions', 'repair'], seeds: [0, 2] },
  );
}
