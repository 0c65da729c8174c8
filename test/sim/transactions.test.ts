import t from 'tap';
import { acknowledged } from '../../src/lab/sim/runner/statistics.js';
import { sweepOf } from './sweep.js';
import { effort } from '../fixtures/effort.js';

const SEEDS = effort(2, 20);

for (const engine of ['raft', 'semisync'] as const) {
  t.test(`transactions and scripts are atomic and linearizable: ${engine}`, async (t) => {
    const statistics = await sweepOf(t, engine, SEEDS, 'transactions');
    t.ok(acknowledged(statistics) > 100 * statistics.runs, 'operations are acknowledged');
  });
}
