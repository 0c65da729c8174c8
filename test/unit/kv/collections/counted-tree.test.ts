import assert from 'node:assert/strict';
import { UNMETERED } from '../../../../src/kv/collections/meter.js';
import t from 'tap';
import { createPrng, type Prng } from '../../../../src/base/prng.js';
import type { Collection, SubKey, SubRecord } from '../../../../src/kv/collections/collection.js';
import { CountedTree, type TreeEdit } from '../../../../src/kv/collections/counted-tree.js';
import { effort, FIRST_SEED } from '../../../fixtures/effort.js';

/** Records in a map, with counters of the traffic. */
class Records implements Collection {
  readonly key = 'key';
  readonly type = 'list';
  readonly nowMs = 0;
  readonly level = 0;
  readonly chargeLocal = UNMETERED.chargeLocal;
  readonly hold = UNMETERED.hold;
  readonly expect = UNMETERED.expect;
  length = 0;
  readonly records = new Map<SubKey, Uint8Array>();
  traffic = { reads: 0, readBytes: 0, writes: 0, writtenBytes: 0 };
  work = 0;

  field(): number {
    throw new Error('a tree uses no fields');
  }

  setField(): void {
    throw new Error('a tree uses no fields');
  }

  get(subKey: SubKey): Uint8Array | null {
    const value = this.records.get(subKey) ?? null;
    this.traffic.reads++;
    this.traffic.readBytes += value?.length ?? 0;
    if (value !== null) this.chargeRead(value);
    return value;
  }

  beginLoad(): null {
    return null;
  }

  borrow(subKey: SubKey): Uint8Array | null {
    return this.get(subKey);
  }

  mutableNodes(): null {
    return null;
  }

  chargeRead(record: Uint8Array): void {
    this.work += record.length;
  }

  set(subKey: SubKey, value: Uint8Array): void {
    this.traffic.writes++;
    this.traffic.writtenBytes += value.length;
    this.work += value.length;
    this.records.set(subKey, value);
  }

  delete(subKey: SubKey): void {
    this.records.delete(subKey);
  }

  visit(): never {
    throw new Error('a tree uses only point reads');
  }

  scan(): readonly SubRecord[] {
    throw new Error('a tree uses only point reads');
  }

  charge(work: number): void {
    assert.ok(Number.isInteger(work) && work >= 0);
    this.work += work;
  }

  measure(action: () => void): Records['traffic'] {
    this.traffic = { reads: 0, readBytes: 0, writes: 0, writtenBytes: 0 };
    action();
    return { ...this.traffic };
  }

  get bytes(): number {
    return [...this.records.values()].reduce((sum, value) => sum + value.length, 0);
  }
}

const bytesOf = (text: string): Uint8Array => Buffer.from(text, 'latin1');
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');
const numbered = (count: number, width: number): Uint8Array[] =>
  Array.from({ length: count }, (_, index) => bytesOf(String(index).padStart(width, '0')));

function drawText(random: Prng): string {
  const length = random.float() < 0.05 ? random.between(30, 300) : random.between(0, 6);
  const shared = random.float() < 0.5 ? 'p'.repeat(length) : '';
  return shared + Array.from({ length: random.between(0, 4) }, () => '\0ap\xff'[random.between(0, 3)]).join('');
}

/** Draws ascending edits, mostly small ones and often at either end. */
function drawEdits(random: Prng, length: number): TreeEdit[] {
  const size = (): number => [0, 0, 1, 1, 2, random.between(0, 8), random.between(0, 90)][random.between(0, 6)] ?? 0;
  const edits: TreeEdit[] = [];
  for (let left = random.float() < 0.7 ? 1 : random.between(2, 12), from = 0; left > 0; left--) {
    const count = random.float() < 0.01 ? length - from : Math.min(size(), length - from);
    const anywhere = random.between(from, from + Math.floor((length - count - from) / left));
    const index = [from, length - count, anywhere][random.between(0, 2)] ?? 0;
    edits.push({ index, count, values: Array.from({ length: size() }, () => bytesOf(drawText(random))) });
    from = index + count;
  }
  return edits;
}

t.test('a positional tree behaves like an array, and leaves no record behind', (t) => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(25, 150); seed++) {
    const random = createPrng(seed);
    const [store, nodeBytes] = [new Records(), random.between(40, 120)];
    const model: string[] = [];
    let tree = new CountedTree(store, 'T', 0, nodeBytes);
    for (let step = 0; step < 120; step++) {
      const where = `seed ${seed}, step ${step}`;
      const edits = drawEdits(random, model.length);
      tree.edit(edits);
      for (const { index, count, values } of edits.toReversed()) model.splice(index, count, ...values.map(textOf));
      if (random.float() < 0.5) tree = new CountedTree(store, 'T', 0, nodeBytes);
      assert.equal(tree.length, model.length, where);
      if (model.length === 0) {
        assert.equal(store.records.size, 0, where);
        continue;
      }
      const [from, count] = [random.between(0, model.length - 1), random.between(0, model.length)];
      const wanted = model[random.between(0, model.length - 1)] ?? '';
      assert.equal(textOf(tree.at(from)), model[from], where);
      const [after, before] = [model.indexOf(wanted, from), model.lastIndexOf(wanted, from)];
      assert.equal(tree.find(bytesOf(wanted), from, count, false), after - from < count ? after : -1, where);
      assert.equal(tree.find(bytesOf(wanted), from, count, true), from - before < count ? before : -1, where);
      if (step % 10 === 9) assert.deepEqual([...tree.entries()].map(textOf), model, where);
    }
    assert.deepEqual([...tree.entries(model.length - 1, true)].map(textOf), model.toReversed(), `seed ${seed}`);
    tree.clear();
    assert.equal(store.records.size, 0, `seed ${seed}`);
  }
  t.end();
});

t.test('an edit along the paths of its searches writes and charges what one from the root does', (t) => {
  let withoutReads = 0;
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(8, 60); seed++) {
    const random = createPrng(seed);
    const [keyBytes, nodeBytes] = [random.between(2, 6), random.between(70, 160)];
    const [searched, unsearched] = [new Records(), new Records()];
    const present = new Set<string>();
    for (let step = 0; step < 500; step++) {
      const drawn = Array.from({ length: [1, 2, 2, 6][random.between(0, 3)] ?? 1 }, () => random.between(0, 600));
      const texts = [...new Set(drawn.map(String))].sort();
      const [one, other] = [searched, unsearched].map((store) => {
        const tree = new CountedTree(store, 'T', keyBytes, nodeBytes);
        // With one search too many, the tree cannot pair searches with edits.
        if (store === unsearched) tree.lowerBound(bytesOf(''));
        const edits = texts.map((text) => {
          const index = tree.lowerBound(bytesOf(text));
          return present.has(text) ? { index, count: 1, values: [] } : { index, count: 0, values: [bytesOf(text)] };
        });
        store.work = 0;
        return store.measure(() => tree.edit(edits));
      });
      for (const text of texts) if (!present.delete(text)) present.add(text);
      if (one?.reads === 0 && other?.reads !== 0) withoutReads++;
      assert.equal(searched.work, unsearched.work, `seed ${seed}, step ${step}`);
      if (step % 10 === 9) assert.deepEqual(searched.records, unsearched.records, `seed ${seed}, step ${step}`);
    }
    assert.deepEqual(
      [...new CountedTree(searched, 'T', keyBytes, nodeBytes).entries()].map(textOf),
      [...present].sort(),
    );
  }
  t.ok(withoutReads > 200, `${withoutReads} edits have read no node again`);
  t.end();
});

t.test('a sorted tree ranks like a sorted array, whatever its separators keep', (t) => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + effort(12, 75); seed++) {
    const random = createPrng(seed);
    const [store, keyBytes] = [new Records(), random.between(0, 8)];
    const open = (): CountedTree => new CountedTree(store, 'sorted', keyBytes, 4 * (keyBytes + 14));
    const model: string[] = [];
    const rankOf = (text: string): number => model.filter((element) => element < text).length;
    for (let step = 0; step < 300; step++) {
      const tree = open();
      if (random.float() < 0.7 || model.length === 0) {
        const drawn = Array.from({ length: random.float() < 0.1 ? 30 : 1 }, () => drawText(random));
        const added = [...new Set(drawn)].filter((text) => !model.includes(text)).sort();
        tree.edit(added.map(bytesOf).map((value) => ({ index: tree.lowerBound(value), count: 0, values: [value] })));
        model.push(...added);
        model.sort();
      } else {
        const count = random.between(1, Math.min(model.length, random.float() < 0.1 ? 40 : 2));
        const index = [0, model.length - count, random.between(0, model.length - count)][random.between(0, 2)] ?? 0;
        tree.remove(index, count);
        model.splice(index, count);
      }
      for (const key of [drawText(random), model[0] ?? '', model[random.between(0, model.length)] ?? '\xff']) {
        assert.equal(tree.lowerBound(bytesOf(key)), rankOf(key), `seed ${seed}, step ${step}`);
      }
    }
    assert.deepEqual([...open().entries()].map(textOf), model, `seed ${seed}`);
  }
  t.end();
});

t.test(
  'a push to a long queue writes one leaf and the anchor and leaves full leaves, and a pop only the anchor',
  (t) => {
    for (const isForward of [true, false]) {
      const store = new Records();
      const open = (): CountedTree => new CountedTree(store, 'q');
      const values = numbered(20_000, 20);
      const pushes = store.measure(() => values.forEach((value, at) => open().insert(isForward ? at : 0, [value])));
      t.ok(store.bytes < 1.02 * 22 * values.length, 'the payload and offsets are nearly all of the bytes');
      t.ok(store.records.size < (1.05 * 22 * values.length) / 1536);
      const pops = store.measure(() => values.forEach((_, at) => open().remove(isForward ? 0 : 19_999 - at, 1)));
      for (const { reads, writes } of [pushes, pops]) t.ok(Math.max(reads, writes) < 2.1 * values.length);
      t.ok(pops.writes < 1.1 * values.length && pops.writtenBytes < 100 * values.length);
      t.equal(store.records.size, 0);
    }
    t.end();
  },
);

t.test('a tree shrinks with its content', (t) => {
  const store = new Records();
  const tree = new CountedTree(store, 'q', 0, 128);
  tree.insert(0, numbered(4096, 6));
  const full = store.records.size;
  for (let index = 4095; index >= 0; index--) if (index % 16 !== 0) tree.remove(index, 1);
  t.ok(store.records.size < full / 5, 'underfull nodes have merged');
  tree.remove(1, tree.length - 1);
  t.strictSame([...store.records.keys()], ['q'], 'a small tree is one record');
  t.end();
});

t.test('removing a range reads none of the leaves within it', (t) => {
  const store = new Records();
  new CountedTree(store, 'q').insert(0, numbered(2000, 1000));
  const { reads } = store.measure(() => new CountedTree(store, 'q').remove(1, 1998));
  t.ok(reads < 30);
  t.strictSame([...new CountedTree(store, 'q').entries()].map(textOf).map(Number), [0, 1999]);
  t.end();
});

t.test('a large element is not copied when its neighbours change', (t) => {
  const store = new Records();
  const large = new Uint8Array(8 << 20).fill(7);
  const tree = new CountedTree(store, 'q');
  tree.insert(0, [bytesOf('a'), large, bytesOf('')]);
  const { writtenBytes } = store.measure(() => {
    tree.insert(1, [bytesOf('b')]);
    tree.insert(3, [bytesOf('c')]);
    tree.remove(0, 1);
  });
  t.ok(writtenBytes < 1000);
  t.equal(Buffer.compare(tree.at(1), large), 0);
  t.strictSame(
    [0, 2, 3].map((index) => textOf(tree.at(index))),
    ['b', 'c', ''],
  );
  t.end();
});

t.test('a search among elements with a long common prefix reads a logarithmic number of nodes', (t) => {
  const store = new Records();
  const values = numbered(8192, 500);
  new CountedTree(store, 's', 40).insert(0, values);
  for (const index of [0, 1234, 8191]) {
    const { reads } = store.measure(() => t.equal(new CountedTree(store, 's', 40).lowerBound(values[index]!), index));
    t.ok(reads < 40);
  }
  t.end();
});

t.test('many edits in one pass write each node once', (t) => {
  const store = new Records();
  const tree = new CountedTree(store, 'q');
  tree.insert(0, numbered(2000, 8));
  const edits = numbered(1000, 8).map((value, at) => ({ index: 2 * at, count: 0, values: [value] }));
  t.equal(store.measure(() => tree.edit(edits)).writes, store.records.size);
  t.end();
});
