import t from 'tap';
import { createPrng, type Prng } from '../../../../../src/base/prng.js';
import { drawDisk, UNDER_WAY_MS } from '../../../../../src/lab/sim/plan/draw/machines.js';
import { duration } from '../../../../../src/lab/sim/world/chance.js';

/** Draws the longest exponential sample, every tail, and the largest factor. */
const UNLUCKIEST: Prng = { uint32: () => 0, float: () => 0, between: (_low, high) => high, fork: () => UNLUCKIEST };

t.test('the slowest fsync of a drawn disk ends within the time that the liveness phase allows for it', async (t) => {
  const prng = createPrng(1);
  const disks = Array.from({ length: 100 }, () => drawDisk(prng, true));
  const slowestMs = Math.max(...disks.map(({ slowTail, syncMeanMs }) => duration(UNLUCKIEST, syncMeanMs, slowTail)));
  t.ok(slowestMs < UNDER_WAY_MS, `${slowestMs} ms`);
});

t.test('a tail below the cap has its whole factor', async (t) => {
  t.strictSame([duration(UNLUCKIEST, 1, 0), duration(UNLUCKIEST, 1, 0.5)], [20, 2000]);
});
