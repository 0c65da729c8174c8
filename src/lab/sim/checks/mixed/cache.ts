import { OVERHEAD_BYTES, type Bound } from '../../../../base/eviction.js';
import { FIRST_ID, prefixOf } from '../../../../kv/collections/elements.js';
import type { Item, KvReader } from '../../../../kv/types.js';

const ALL = { end: null, limit: Number.POSITIVE_INFINITY, maxBytes: Number.POSITIVE_INFINITY } as const;

/** Counts the stored bytes of a state without expired keys by a full scan. */
export function recount(reader: KvReader): number {
  let bytes = 0;
  for (const [key, { end, start }] of reader.scan({ start: '', ...ALL }).items)
    bytes += OVERHEAD_BYTES + key.length + end - start;
  for (const [key, { length }] of reader.elementsOf?.('')?.scan({ start: prefixOf(FIRST_ID), ...ALL }) ?? [])
    bytes += OVERHEAD_BYTES + key.length + length;
  return bytes;
}

/** Whether a keyspace must refuse writes that add data, by a full scan of its partitions (docs/cache.md). */
export function isFull(partitions: readonly KvReader[], { maxBytes, policy }: Bound): boolean {
  if (partitions.some(({ isImporting }) => isImporting === true)) return false;
  const isEvictable = ({ expiresAtMs, isLock }: Item): boolean =>
    policy !== 'noeviction' && isLock !== true && (policy.startsWith('allkeys-') || expiresAtMs !== undefined);
  if (partitions.some((reader) => reader.scan({ start: '', ...ALL }).items.some(([, item]) => isEvictable(item))))
    return false;
  return partitions.reduce((sum, reader) => sum + recount(reader), 0) > maxBytes;
}
