import t from 'tap';
import { KeyProbe } from '../../../../native-like/key-table/index.js';
import { createPrng } from '../../../../src/base/prng.js';
import { ElementMemtable } from '../../../../src/kv/collections/element-memtable.js';
import { ElementStore } from '../../../../src/kv/collections/element-store.js';
import { allocateRecord } from '../../../../src/kv/collections/record-slabs.js';
import { retainedMemory } from '../../../fixtures/retained-memory.js';
import { MapBase } from '../support.js';

const probe = new KeyProbe();

t.test('values read back as they were stored, in blocks or not, also after a merge', async (t) => {
  const prng = createPrng(1);
  const model = new Map<string, Uint8Array | null>();
  const [earlier, later] = [new ElementMemtable(), new ElementMemtable()];
  for (const memtable of [earlier, later]) {
    for (let entry = 0; entry < 20; entry++) {
      for (let left = prng.between(0, 1) === 0 ? 5 : 700; left > 0; left--) {
        const length = [-1, 0, 1, 40, 3000, 9000][prng.between(0, 5)] as number;
        const value = length < 0 ? null : new Uint8Array(length).fill(prng.between(1, 255));
        const key = `k${prng.between(0, 5000)}`;
        memtable.set(probe.setText(key), value);
        model.set(key, value);
      }
      memtable.detach();
    }
  }
  earlier.absorb(later);
  const differs = ([key, value]: [string, Uint8Array | null]): boolean => {
    const found = earlier.get(probe.setText(key));
    return found === undefined || found === null || value === null
      ? found !== value
      : Buffer.compare(found, value) !== 0;
  };
  t.strictSame([...model].filter(differs), []);
});

for (const [perEntry, bytesMax] of [
  [10_000, 30],
  [10, 300],
] as const) {
  t.test(
    `with ${perEntry} records per entry, the estimate covers the heap: under ${bytesMax} bytes each`,
    async (t) => {
      const count = 100_000;
      const before = retainedMemory().heapUsed;
      const memtable = new ElementMemtable();
      for (let at = 1; at <= count; at++) {
        memtable.set(probe.setText(`k${at}`), new Uint8Array(at % 100));
        if (at % perEntry === 0) memtable.detach();
      }
      const measured = (retainedMemory().heapUsed - before) / count;
      const estimated = memtable.heapBytes / count;
      t.ok(measured < estimated + 10 && estimated < bytesMax, `measured ${measured}, estimated ${estimated}`);
    },
  );
}

t.test('tiny values that an entry overwrites share a block, whose dead versions count as memory', async (t) => {
  const store = new ElementStore(new MapBase(), () => undefined);
  const write = (count: number, byte: number): number => {
    const before = store.valueBytes;
    const changes = new Map(Array.from({ length: count }, (_, at) => [`key${at}`, allocateRecord(40).fill(byte)]));
    store.commit(changes);
    store.commit(changes);
    store.detach();
    return store.valueBytes - before;
  };
  write(100, 1);
  const first = store.get('key0');
  t.equal(write(100, 2), 100 * 40);
  t.strictSame([first?.[0], store.get('key0')?.[0]], [1, 2], 'a value that was read does not change');
  t.equal(store.get('key0')?.buffer, store.get('key99')?.buffer);
  t.equal(store.get('key0')?.buffer.byteLength, 1 + 100 * 40, 'the block is no slab');
  t.strictSame([write(2, 3), write(2, 4)], [2 * 40, 0], 'a few hot values leave nothing behind');
  t.equal(store.get('key0')?.buffer.byteLength, 40);
});
