import t from 'tap';
import { sweepOf } from './sweep.js';
import { effort } from '../fixtures/effort.js';

const SEEDS = effort(2, 30);

for (const engine of ['raft', 'semisync'] as const) {
  t.test(`keys expire in time, and everywhere at the same place of the log: ${engine}`, async (t) => {
    const { elections, runs } = await sweepOf(t, engine, SEEDS, 'expiry');
    t.ok(elections > runs / 2, 'leaders are elected');
  });
}
