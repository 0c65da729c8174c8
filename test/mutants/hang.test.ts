import t from 'tap';
import { hangProbe } from './hang.js';

function probed(...readingsMs: number[]): boolean[] {
  const hangs = hangProbe(() => readingsMs.shift() ?? 0, 100);
  return [hangs(), hangs()];
}

t.test('a run hangs if it loops or waits, but not if it is starved', async (t) => {
  t.strictSame(probed(500, 505, 510), [false, false], 'starved');
  t.strictSame(probed(500, 590, 680), [false, true], 'looping');
  t.strictSame(probed(500, 505, 505), [false, true], 'waiting');
});
