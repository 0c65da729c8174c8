import t from 'tap';
import { PrefixTree } from '../../../../src/api/resp/tracking/prefix-tree.js';
import { createPrng } from '../../../../src/base/prng.js';

t.test('the tree finds the prefixes that a list would', async (t) => {
  const prng = createPrng(1);
  const draw = (): string => Array.from({ length: prng.between(0, 6) }, () => 'ab'.charAt(prng.between(0, 1))).join('');
  const [tree, model] = [new PrefixTree<string>(), new Set<string>()];
  const [found, expected]: [string[], string[]] = [[], []];
  for (let step = 0; step < 5000; step++) {
    const [prefix, key] = [draw(), draw()];
    if (prng.float() < 0.25) {
      tree.set(prefix, prefix);
      model.add(prefix);
    } else {
      tree.delete(prefix);
      model.delete(prefix);
    }
    found.push(JSON.stringify([tree.size, tree.get(key) === key, tree.matching(key)]));
    expected.push(
      JSON.stringify([model.size, model.has(key), [...model].filter((each) => key.startsWith(each)).sort()]),
    );
  }
  t.strictSame(found, expected);
});
