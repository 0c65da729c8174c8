import { OVERHEAD_BYTES } from '../../../../base/eviction.js';
import { FIRST_ID, prefixOf } from '../../../../kv/collections/elements.js';
import type { KvReader } from '../../../../kv/types.js';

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
