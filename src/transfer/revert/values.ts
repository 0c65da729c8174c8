/** Compares what a key holds at two times, and turns a value into the items that write it. */
import { Buffer } from 'node:buffer';
import { hash } from 'node:crypto';
import { LIMITS } from '../../base/limits.js';
import { ChunkBuilder, elementsOf } from '../../kv/collections/chunk.js';
import type { KeyString } from '../../kv/types.js';
import type { CopiedCollection, CopiedKey } from '../../replica/group-admin.js';
import type { ReplayedPartition } from '../archive/replayed-partition.js';
import type { BackupItem, BackupValue } from '../backup/format/items.js';
import { holds } from './log-follower.js';

export function isLock(value: CopiedKey | null): boolean {
  return value !== null && 'values' in value && value.values[0]?.isLock === true;
}

/** What a key is worth writing back at `nowMs`: nothing that has expired, and no lock, whose owner is of the past. */
export function liveAt(value: CopiedKey | null, nowMs: number): CopiedKey | null {
  const isLive = ({ expiresAtMs }: { readonly expiresAtMs: number | null }): boolean =>
    (expiresAtMs ?? Infinity) > nowMs;
  if (value === null || isLock(value)) return null;
  if (!('values' in value)) return isLive(value) ? value : null;
  const values = value.values.filter(isLive);
  return values.length === 0 ? null : { ...value, values };
}

/** Reads a key from the partitions of its keyspace. */
export function readIn(partitions: readonly ReplayedPartition[], key: KeyString): CopiedKey | null {
  return partitions.find(({ chain }) => holds(chain.place, key))?.read(key) ?? null;
}

/** Yields the keys of a partition that begin with `prefix`, in pages. The partition must be between two batches. */
export async function* pagesOf(partition: ReplayedPartition, prefix: KeyString): AsyncGenerator<readonly CopiedKey[]> {
  const copy = await partition.copy();
  try {
    for (let page; (page = copy.next(LIMITS.snapshotChunkBytes)) !== null;)
      yield page.filter(({ key }) => key.startsWith(prefix));
  } finally {
    copy.close();
  }
}

/** `revision` is the condition of the write. */
export function* itemsOf(value: CopiedKey, revision: number): Generator<BackupItem, void, undefined> {
  if ('values' in value) yield { ...value, revision };
  else for (const chunk of value.chunks()) yield { key: value.key, revision, values: [], chunk };
}

export function bytesOf({ chunk, key, values }: BackupItem): number {
  return values.reduce((sum, { end, start }) => sum + end - start, key.length + (chunk?.elements.length ?? 0));
}

function isSameString(one: BackupValue, other: BackupValue | undefined): boolean {
  if (one.expiresAtMs !== other?.expiresAtMs) return false;
  return Buffer.compare(one.source.subarray(one.start, one.end), other.source.subarray(other.start, other.end)) === 0;
}

function haveSameChunks(one: CopiedCollection, other: CopiedCollection): boolean {
  const others = other.chunks()[Symbol.iterator]();
  for (const { elements, isLast } of one.chunks()) {
    const next = others.next();
    if (next.done === true || next.value.isLast !== isLast || Buffer.compare(elements, next.value.elements) !== 0)
      return false;
  }
  return true;
}

/** A digest that ignores the order of the elements, which in a hash or set depends on how it was built. */
function unorderedDigestOf(collection: CopiedCollection): bigint {
  const builder = new ChunkBuilder();
  let sum = 0n;
  for (const chunk of collection.chunks()) {
    for (const element of elementsOf(chunk)) {
      builder.add(element);
      sum += BigInt(`0x${hash('sha1', builder.take())}`);
    }
  }
  return sum;
}

/** With `isExact` false, a hash or set may count as different for its order alone, which is much faster to find. */
export function isSame(one: CopiedKey | null, other: CopiedKey | null, isExact: boolean): boolean {
  if (one === null || other === null) return one === other;
  if ('values' in one || 'values' in other) {
    if (!('values' in one && 'values' in other) || one.values.length !== other.values.length) return false;
    return one.values.every((value, at) => isSameString(value, other.values[at]));
  }
  if (one.type !== other.type || one.expiresAtMs !== other.expiresAtMs) return false;
  if (haveSameChunks(one, other)) return true;
  return isExact && ['hash', 'set'].includes(one.type) && unorderedDigestOf(one) === unorderedDigestOf(other);
}
