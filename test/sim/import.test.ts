/** The importer and MOVE through kills, failovers, splits, full disks and repairs. */
import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import { IS_LONG } from '../fixtures/effort.js';
import { importing, semisyncReading, type Action } from '../mutants/directed.js';

const ACTIONS: readonly Action[] = [
  ['checkpoint', { target: 'all' }],
  ['crash', { target: 'leader', restartMs: 300 }],
  ['fill-disk', { target: 'all', freeKiB: 1000, durationMs: 300 }],
  ['checkpoint', { target: 'all' }],
  ['crash', { target: 'all', restartMs: 20 }],
  ['lose-disk', { target: 'leader', loss: 'nothing', restartMs: 2 }],
];

for (const engine of IS_LONG ? (['raft', 'semisync'] as const) : (['raft'] as const)) {
  t.test(`${engine}: each imported command and each move takes effect once`, async (t) => {
    const { statistics, violation } = await runPlan(
      importing(ACTIONS, { everyMs: 600, ...(engine === 'semisync' && semisyncReading('strong')) }),
    );
    t.strictSame([violation, statistics.repair.replacements], [null, 1]);
    for (const name of ['commandsImported', 'importsResumed', 'importsEnded', 'keysMoved'] as const)
      t.ok(statistics.mixed[name] > 0, `${name}: ${statistics.mixed[name]}`);
  });
}
