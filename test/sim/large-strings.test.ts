/** Strings that are stored in pages, through checkpoints, snapshots, splits and repairs. */
import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import { IS_LONG, IS_SLICE } from '../fixtures/effort.js';
import { largeStrings, semisyncReading, type Action } from '../mutants/directed.js';
import { above } from './sweep.js';

const ACTIONS: readonly Action[] = [
  ['checkpoint', { target: 'all' }],
  'split',
  ['lose-disk', { target: 'leader', loss: 'nothing', restartMs: 2 }],
  ['checkpoint', { target: 'all' }],
  ['crash', { target: 'all', restartMs: 20 }],
];

if (IS_SLICE) t.plan(0, 'a directed plan has no slices');
else {
  const engine = IS_LONG ? 'semisync' : 'raft';
  t.test(`${engine}: large strings stay exact through checkpoints, a split, a rebuild and a restart`, async (t) => {
    const { statistics, violation } = await runPlan(largeStrings(ACTIONS, IS_LONG ? semisyncReading('strong') : {}));
    t.strictSame([violation, statistics.repair.replacements], [null, 1]);
    const { checkpoints, mixed, snapshotsInstalled, splits } = statistics;
    const coverage = {
      ...above({ checkpoints, snapshotsInstalled, splits }),
      ...above({ replies: mixed.largeStringReplies }, 20, 1),
    };
    for (const [name, isMet] of Object.entries(coverage)) t.ok(isMet, name);
  });
}
