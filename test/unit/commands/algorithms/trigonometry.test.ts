import t from 'tap';
import { createPrng } from '../../../../src/base/prng.js';
import { asin, atan2, cos, sin } from '../../../../src/commands/algorithms/trigonometry.js';

t.test('the functions are within the last bit of those of V8', async (t) => {
  const prng = createPrng(1);
  const draw = (): number => (prng.between(-1e9, 1e9) / 1e9) * 0.1 ** (prng.between(0, 3) ** 2);
  let worst = 0;
  for (let round = 0; round < 5000; round++) {
    const [x, y] = [draw(), draw()];
    const pairs = [
      [sin(7 * x), Math.sin(7 * x)],
      [cos(7 * x), Math.cos(7 * x)],
      [asin(Math.abs(x)), Math.asin(Math.abs(x))],
      [asin(1 - Math.abs(x)), Math.asin(1 - Math.abs(x))],
      [atan2(y, x), Math.atan2(y, x)],
    ] as const;
    for (const [ours, theirs] of pairs) worst = Math.max(worst, Math.abs(ours - theirs) / Math.abs(theirs));
  }
  t.ok(worst <= 2 * Number.EPSILON, `the largest relative difference is ${worst}`);
});

t.test('the ends of the ranges are exact', async (t) => {
  t.strictSame([sin(0), cos(0), asin(0), atan2(0, 0), atan2(0, 1)], [0, 1, 0, 0, 0]);
  t.strictSame(
    [asin(1), asin(1 + Number.EPSILON), atan2(1, 0), atan2(0, -1)],
    [Math.PI / 2, Math.PI / 2, Math.PI / 2, Math.PI],
  );
});
