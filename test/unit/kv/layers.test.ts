import { isDeepStrictEqual } from 'node:util';
import t from 'tap';
import { createPrng } from '../../../src/base/prng.js';
import { Cache, CacheBudget } from '../../../src/kv/cache.js';
import type { LayerCursor } from '../../../src/kv/layer-cursor.js';
import { Layers, type LayerCodec } from '../../../src/kv/layers.js';
import { ObjectMemtable } from '../../../src/kv/memtable.js';
import { Overlay } from '../../../src/kv/overlay.js';
import type { FrozenRecords } from '../../../src/kv/records.js';
import { effort } from '../../fixtures/effort.js';
import { MapBase } from './support.js';

const NUMBERS: LayerCodec<number> = {
  prefix: 'd',
  prefixEnd: 'e',
  encode: (value) => Uint8Array.of(value),
  decode: (_key, record) => record[0] ?? 0,
};

const nameOf = (at: number): string => String(at).padStart(5, '0');

function layersOn(base: MapBase, budget = new CacheBudget(0)): Layers<number> {
  return new Layers(base, NUMBERS, ObjectMemtable<number>, new Cache(budget, () => 1));
}

function checkpoint(layers: Layers<number>, base: MapBase): void {
  base.flush(layers.freeze());
  layers.thaw();
}

function read(cursor: LayerCursor<number>, limit = Number.POSITIVE_INFINITY): (readonly [string, number])[] {
  const found: (readonly [string, number])[] = [];
  for (; cursor.key !== null && found.length < limit; cursor.advance()) found.push([cursor.key, cursor.value]);
  cursor.close();
  return found;
}

/** Layers beside the map that they must equal. */
class Twins {
  readonly base = new MapBase();
  readonly budget: CacheBudget;
  readonly layers: Layers<number>;
  readonly #model = new Map<string, number>();
  readonly #prng: ReturnType<typeof createPrng>;
  readonly #keys: number;
  #frozen: FrozenRecords | null = null;

  constructor(seed: number, cacheBytes: number) {
    this.#prng = createPrng(seed);
    this.#keys = seed % 2 === 0 ? 4 : 120;
    this.budget = new CacheBudget(cacheBytes);
    this.layers = layersOn(this.base, this.budget);
    this.base.write(['c\u0001', 'e'].map((other) => [other, Uint8Array.of(1)]));
  }

  #key(): string {
    return nameOf(this.#prng.between(0, this.#keys));
  }

  #range(): readonly [start: string, end: string | null] {
    return [this.#prng.between(0, 3) === 0 ? '' : this.#key(), this.#prng.between(0, 3) === 0 ? null : this.#key()];
  }

  change(): void {
    const prng = this.#prng;
    const kind = prng.between(0, 9);
    if (kind < 6) {
      const from = prng.between(0, this.#keys);
      for (let at = from, to = prng.between(from, this.#keys); at <= to; at++) {
        const value = kind < 3 ? prng.between(0, 255) : null;
        this.layers.set(nameOf(at), value);
        if (value === null) this.#model.delete(nameOf(at));
        else this.#model.set(nameOf(at), value);
      }
    } else if (kind === 6) {
      const [start, end] = this.#range();
      this.layers.drop(start, end);
      for (const key of this.#model.keys()) if (key >= start && (end === null || key < end)) this.#model.delete(key);
    } else if (this.#frozen === null) this.#frozen = this.layers.freeze();
    else {
      if (kind === 7) {
        this.#frozen.changes()[Symbol.iterator]().next(); // The checkpoint has begun, and failed.
        this.layers.abandonFreeze();
      } else {
        this.base.flush(this.#frozen);
        this.layers.thaw();
      }
      this.#frozen = null;
    }
  }

  /** Compares lookups, and a cursor below an overlay. */
  agree(): boolean {
    for (const key of [this.#key(), this.#key(), this.#key()]) {
      const wanted = this.#model.get(key) ?? null;
      if (this.layers.peek(key) !== wanted || this.layers.find(key) !== wanted) return false;
      if (this.layers.has(key) !== (wanted !== null)) return false;
    }
    const [start, end] = this.#range();
    const reverse = this.#prng.between(0, 1) === 0;
    const above = new Overlay<number>(this.#prng.between(0, 9) === 0);
    for (let left = this.#prng.between(0, 4); left > 0; left--) above.set(this.#key(), left % 2 === 0 ? left : null);
    const wanted = [...new Map([...(above.hidesBelow ? [] : this.#model), ...above.items])]
      .filter(([key, value]) => value !== null && key >= start && (end === null || key < end))
      .sort(([left], [right]) => (left < right === reverse ? 1 : -1));
    const limit = this.#prng.between(0, 1) === 0 ? 1 : Number.POSITIVE_INFINITY;
    return isDeepStrictEqual(read(this.layers.cursor(start, end, reverse, [above]), limit), wanted.slice(0, limit));
  }
}

t.test('layers equal a map in both directions, through drops, checkpoints, their failures and any cache', async (t) => {
  for (let seed = 1; seed <= effort(300, 2000); seed++) {
    const cacheBytes = [0, 650, 2000, 100_000][(seed >> 1) % 4] as number;
    const twins = new Twins(seed, cacheBytes);
    for (let step = 0; step < 60; step++) {
      twins.change();
      if (!twins.agree()) return t.fail(`seed ${seed} differs at step ${step}`);
      if (twins.budget.bytes > cacheBytes) return t.fail(`seed ${seed}: the cache exceeds its budget`);
    }
    if (twins.base.openRanges > 0) return t.fail(`seed ${seed}: a range was not closed`);
    if (!twins.base.has('e') || !twins.base.has('c\u0001')) return t.fail(`seed ${seed}: other maps lost records`);
  }
  return t.pass('for all seeds');
});

t.test('a dropped range costs no record, and a cursor passes it with one seek', async (t) => {
  const base = new MapBase();
  const layers = layersOn(base);
  for (let at = 0; at < 2000; at++) layers.set(nameOf(at), 1);
  checkpoint(layers, base);
  for (let at = 500; at < 1500; at++) layers.set(nameOf(at), 2);
  layers.drop(nameOf(1), nameOf(1999));
  layers.set(nameOf(1000), 3);
  const wanted = [0, 1000, 1999].map((at) => [nameOf(at), at === 1000 ? 3 : 1]);
  t.strictSame(read(layers.cursor('', null)), wanted);
  t.strictSame(read(layers.cursor('', null, true)), wanted.toReversed());
  const frozen = layers.freeze();
  t.strictSame(frozen.dropped, [[`d${nameOf(1)}`, `d${nameOf(1999)}`]]);
  t.equal([...frozen.changes()].length, 1);
  t.ok(base.visited <= 8, `${base.visited} records were read`);
});

t.test('deleting all keys reads no record of the checkpoint', async (t) => {
  const base = new MapBase();
  const layers = layersOn(base);
  for (let at = 0; at < 100; at++) layers.set(nameOf(at), 1);
  checkpoint(layers, base);
  layers.drop('', null);
  t.strictSame(read(layers.cursor('', null)), []);
  checkpoint(layers, base);
  t.strictSame([base.records.size, base.visited], [0, 0]);
});

for (const reverse of [false, true]) {
  t.test(`a seek to the ${reverse ? 'tail' : 'head'} of a queue does not pass the same tombstones again`, async (t) => {
    const jobs = 1000;
    const base = new MapBase();
    const layers = layersOn(base);
    const nameAt = (at: number): string => nameOf(reverse ? 2 * jobs - at : at);
    for (let at = 0; at < jobs / 2; at++) layers.set(nameAt(at), 1);
    checkpoint(layers, base);
    let skipped = 0;
    for (let at = 0; at < jobs; at++) {
      layers.set(nameAt(jobs / 2 + at), 1);
      const cursor = layers.cursor('0', '1', reverse);
      skipped += cursor.skipped;
      cursor.close();
      if (cursor.key !== nameAt(at)) return t.fail(`job ${at} is not first`);
      layers.set(cursor.key, null);
    }
    return t.ok(skipped < 30 * jobs, `${skipped} tombstones were skipped`);
  });
}

t.test('a checkpoint keeps recently written keys readable from memory, within the cache budget', async (t) => {
  for (const [cacheBytes, isCached] of [
    [100_000, true],
    [1000, false],
  ] as const) {
    const base = new MapBase();
    const budget = new CacheBudget(cacheBytes);
    const layers = layersOn(base, budget);
    for (let at = 0; at < 100; at++) layers.set(nameOf(at), 1);
    checkpoint(layers, base);
    const reads = t.capture(base, 'get', base.get.bind(base));
    t.equal(layers.peek(nameOf(99)), 1);
    t.equal(reads().length, isCached ? 0 : 1);
    layers.freeze();
    t.equal(budget.bytes, 0, 'the next freeze releases them');
  }
});
