/** Eviction through checkpoints, snapshots, splits and repairs. */
import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import { caching, semisyncReading, type Action } from '../mutants/directed.js';
import { IS_LONG } from '../fixtures/effort.js';

const ACTIONS: readonly Action[] = [
  ['checkpoint', { target: 'all' }],
  ['crash', { target: 'all', restartMs: 20 }],
  ['checkpoint', { target: 'all' }],
  ['lose-disk', { target: 'leader', loss: 'nothing', restartMs: 2 }],
];

for (const engine of IS_LONG ? (['raft', 'semisync'] as const) : (['raft'] as const)) {
  t.test(`${engine}: a cache keeps its count and its bound through a restart and a rebuild`, async (t) => {
    const { statistics, violation } = await runPlan(
      caching(ACTIONS, engine === 'raft' ? {} : semisyncReading('strong')),
    );
    t.strictSame([violation, statistics.repair.replacements], [null, 1]);
    t.ok(statistics.mixed.keysEvicted > 0);
  });
}
