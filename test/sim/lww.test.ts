import t from 'tap';
import { checkLeaderlessPower, sweepOf } from './sweep.js';
import { effort } from '../fixtures/effort.js';

t.test('seeds of lww with all faults violate no invariant (rule T2)', async (t) => {
  checkLeaderlessPower(t, await sweepOf(t, 'lww', effort(24, 200)));
});
