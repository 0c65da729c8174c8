import t from 'tap';
import { sweepOf } from './sweep.js';
import { effort } from '../fixtures/effort.js';

/** Fewer than of busy groups: what differs is how they begin again. */
const SEEDS = effort(8, 60);

t.test('groups that are quiescent at times keep every promise (rule E12)', async (t) => {
  const { elections, runs } = await sweepOf(t, 'raft', SEEDS, 'idle');
  t.ok(elections > runs, 'leaders are elected');
});
