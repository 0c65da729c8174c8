import { deepStrictEqual } from 'node:assert/strict';
import t from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { SegmentedMap } from '../../../src/base/segmented-map.js';
import { effort, FIRST_SEED } from '../../fixtures/effort.js';

function contentOf(map: Map<number, number | undefined>): unknown {
  const visited: unknown[] = [];
  map.forEach((value, key) => visited.push([key, value]));
  return [map.size, [...map], [...map.keys()], [...map.values()], visited];
}

t.test('a SegmentedMap behaves as a Map, in the order of its entries too', async (t) => {
  const random = createPrng(FIRST_SEED);
  const maps = [new SegmentedMap<number, number | undefined>(4), new Map<number, number | undefined>()];
  for (let step = 0; step < effort(3000, 100_000); step++) {
    const [key, choice] = [random.between(0, 30), random.between(0, 99)];
    const [actual, expected] = maps.map((map) => {
      if (choice === 0) map.clear();
      const result = choice < 30 ? map.delete(key) : map.set(key, choice < 40 ? undefined : step).size;
      return [result, map.get(key), map.get(key + 1), map.has(key + 1), contentOf(map)];
    });
    deepStrictEqual(actual, expected, `seed ${FIRST_SEED}, step ${step}`);
  }
  t.pass('all steps agree');
});
