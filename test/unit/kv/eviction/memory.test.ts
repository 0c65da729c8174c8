import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import t from 'tap';
import { createPrng } from '../../../../src/base/prng.js';
import { CollectionSizes } from '../../../../src/kv/eviction/collection-sizes.js';
import type { Item } from '../../../../src/kv/types.js';
import { fresh } from '../support.js';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

function heapBytes(): number {
  collect();
  return process.memoryUsage().heapUsed;
}

t.test('the sample of a cache retains no long key', async (t) => {
  const victims = fresh().trackUsage('allkeys-lru')?.victims;
  const before = heapBytes();
  for (let at = 0; at < 400; at++) victims?.add(Buffer.alloc(60_000, `${at}:`).toString('latin1'), {} as Item);
  t.strictSame([heapBytes() - before < 4e6, victims?.evictable], [true, 400]);
});

t.test('the sizes of collections equal those in a Map, through growth and deletion', async (t) => {
  const [sizes, model, prng] = [new CollectionSizes(), new Map<number, number>(), createPrng(1)];
  for (let step = 0; step < 50_000; step++) {
    const id = prng.between(0, 1) * 2 ** 40 + prng.between(1, 10_000);
    const bytes = prng.between(0, 2) * step * 2 ** 20;
    sizes.set(id, bytes);
    model.set(id, bytes);
  }
  t.strictSame(
    [...model].filter(([id, bytes]) => sizes.get(id) !== bytes),
    [],
  );
  t.strictSame([sizes.get(0), sizes.get(20_000)], [0, 0]);
});
