import t from 'tap';
import type { EvictionPolicy } from '../../../../../../src/base/eviction.js';
import type { Item, KvReader } from '../../../../../../src/kv/types.js';
import { isFull } from '../../../../../../src/lab/sim/checks/mixed/cache.js';

/** A partition with one key of 100 stored bytes. */
function partition(item: Partial<Item> = {}, isImporting = false): KvReader {
  return { isImporting, scan: () => ({ items: [['k', { start: 0, end: 74, ...item }]] }) } as unknown as KvReader;
}

t.test('a keyspace is full above its bound, unless a key is evictable or an import runs', async (t) => {
  const isFullWith = (second: KvReader, policy: EvictionPolicy, maxBytes = 199): boolean =>
    isFull([partition(), second], { maxBytes, policy });
  t.ok(isFullWith(partition(), 'volatile-lru'));
  t.ok(isFullWith(partition({ expiresAtMs: 1, isLock: true }), 'volatile-lru'));
  t.ok(isFullWith(partition({ expiresAtMs: 1 }), 'noeviction'));
  t.notOk(isFullWith(partition(), 'volatile-lru', 200));
  t.notOk(isFullWith(partition({ expiresAtMs: 1 }), 'volatile-lru'));
  t.notOk(isFullWith(partition(), 'allkeys-lru'));
  t.notOk(isFullWith(partition({}, true), 'volatile-lru'));
});
