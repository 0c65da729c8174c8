/** Flushes of a keyspace with partitions: plain, in transactions and in scripts. */
import t from 'tap';
import { runPlan } from '../../src/lab/sim/run.js';
import { FLUSHING } from '../mutants/directed.js';

t.test('each flush removes the keys of all partitions, or is refused', async (t) => {
  const { statistics, violation } = await runPlan(FLUSHING);
  t.equal(violation, null);
  t.ok(statistics.mixed.flushes >= 20, `${statistics.mixed.flushes} flushes`);
});
