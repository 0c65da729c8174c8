import t from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { SmallMap } from '../../../src/base/small-map.js';

function contentOf(map: Map<string, number | undefined>, keys: readonly string[]): string {
  const visited: unknown[] = [];
  map.forEach((value, key) => visited.push([key, value]));
  return JSON.stringify([map.size, visited, keys.map((key) => [map.has(key), map.get(key)])]);
}

t.test('it behaves like a Map, as a list and after it has outgrown one', async (t) => {
  const prng = createPrng(1);
  const keys = Array.from({ length: 14 }, (_, at) => `k${at}`);
  const differences: string[] = [];
  for (let run = 0; run < 200; run++) {
    const maps = [new SmallMap<string, number | undefined>(), new Map<string, number | undefined>()];
    for (let step = 0; step < 40; step++) {
      const key = keys[prng.between(0, keys.length - 1)] as string;
      const choice = prng.between(0, 40);
      const [found, expected] = maps.map((map) => {
        let result: unknown = null;
        if (choice === 0) map.clear();
        else if (choice === 1) result = map.delete(key);
        else if (choice === 2) result = [[...map], [...map.keys()], [...map.values()]];
        else map.set(key, choice === 3 ? undefined : step);
        return JSON.stringify(result) + contentOf(map, keys);
      });
      if (found !== expected) differences.push(`${found} instead of ${expected}`);
    }
  }
  t.strictSame(differences.slice(0, 1), []);
});
