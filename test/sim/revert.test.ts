/** Undos and rewinds through kills, stalls and failovers. */
import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import { IS_LONG } from '../fixtures/effort.js';
import { LEADERLESS, reverting, semisyncReading, type Action } from '../mutants/directed.js';

const ACTIONS: readonly Action[] = [
  ['transfer', { to: 'anybody' }],
  ['crash', { target: 'leader', restartMs: 300 }],
];

for (const engine of IS_LONG ? (['raft', 'semisync'] as const) : (['raft'] as const)) {
  t.test(`${engine}: an undo and a rewind leave the keys of their models`, async (t) => {
    const { statistics, violation } = await runPlan(
      reverting(ACTIONS, engine === 'semisync' ? semisyncReading('strong') : {}),
    );
    t.strictSame(violation, null);
    t.ok(statistics.revert.pipelinesPaused > 0, `pipelinesPaused: ${statistics.revert.pipelinesPaused}`);
    for (const name of [
      'undos',
      'keysUndone',
      'elementsUndone',
      'rewinds',
      'lanesCompared',
      'requestsRefused',
    ] as const)
      t.ok(statistics.revert[name] > 0, `${name}: ${statistics.revert[name]}`);
  });
}

if (IS_LONG) {
  t.test('lww: a rewind leaves every copy with the keys of its time', async (t) => {
    const { statistics, violation } = await runPlan(reverting(ACTIONS, LEADERLESS));
    t.strictSame(violation, null);
    for (const name of ['rewinds', 'lanesCompared', 'requestsRefused'] as const)
      t.ok(statistics.revert[name] > 0, `${name}: ${statistics.revert[name]}`);
  });
}
