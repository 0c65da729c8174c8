import t from 'tap';
import { Budget } from '../../../src/commands/budget.js';
import { Cardinalities } from '../../../src/commands/cardinalities.js';
import { Sketch } from '../../../src/kv/hyperloglog.js';
import { bytes } from '../kv/support.js';

function denseSketch(elements: string): Uint8Array {
  const sketch = new Sketch(new Budget());
  sketch.toDense();
  for (const element of elements) sketch.add(bytes(element));
  return sketch.bytes;
}

function count(cache: Cardinalities, key: string, content: Uint8Array) {
  const budget = new Budget();
  const sketch = new Sketch(budget, content);
  const registers = sketch.registers.bind(sketch);
  let isHit = true;
  sketch.registers = () => {
    isHit = false;
    return registers();
  };
  return { count: cache.of(key, sketch), isHit, work: budget.spent };
}

t.test('a count is reused only for equal bytes, and at the same charge', async (t) => {
  const cache = new Cardinalities(100_000);
  const content = denseSketch('ab');
  const { work } = count(cache, 'key', content);
  t.strictSame(count(cache, 'key', content.slice()), { count: 2n, isHit: true, work });
  content.set(denseSketch('abc'));
  t.strictSame(count(cache, 'key', content), { count: 3n, isHit: false, work }, 'after an edit in place');
  t.strictSame(count(cache, 'key', denseSketch('ab')), { count: 2n, isHit: false, work }, 'after a rollback');
});

t.test('a full cache drops its oldest entry', async (t) => {
  const cache = new Cardinalities(30_000);
  const hits = ['a', 'b', 'a', 'c', 'b', 'a'].map((key) => count(cache, key, denseSketch(key)).isHit);
  t.strictSame(hits, [false, false, true, false, true, false]);
});
