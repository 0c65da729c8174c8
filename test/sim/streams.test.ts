/** Connections that stream commands while the routes of their partitions change as planned. */
import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import { IS_LONG } from '../fixtures/effort.js';
import { LEADERLESS, MOVE, semisyncReading, streaming, TRANSFER } from '../mutants/directed.js';

for (const setting of IS_LONG ? [{}, LEADERLESS] : [semisyncReading('strong')]) {
  const plan = streaming([MOVE, TRANSFER, 'split'], setting);
  t.test(`${plan.engine}: a move, a handover and a split keep the order, and give no error`, async (t) => {
    const { statistics, violation } = await runPlan(plan);
    const { moves, streamedCommands, streamErrors } = statistics.mixed;
    t.strictSame([violation, streamErrors, statistics.splits], [null, 0, 1]);
    t.ok(moves > 0 && streamedCommands > 1000);
  });
}
