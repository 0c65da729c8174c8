/**
 * The header fields that summarize a hash's expiring fields (expiring-fields.ts). The state reads them without opening
 * the hash: a hash is gone with its last field, and its first expiry is indexed so that the leader finds it.
 */
import type { Item } from '../types.js';
import type { Collection } from './collection.js';
import { headerField } from './header.js';

/** The indexes of the header fields. */
export const EXPIRY_FIELD = {
  /** The earliest expiry of a stored field; 0 if none expires. */
  firstMs: 3,
  /** The latest expiry if all stored fields expire; otherwise 0. */
  lastMs: 4,
  /** The number of stored fields with an expiry. */
  count: 5,
  /** 1 once a field has had an expiry, for OBJECT ENCODING. */
  wasUsed: 6,
} as const;

/** The earliest expiry of a stored field; 0 if there is none, or the item is no hash. */
export function firstFieldExpiryOf(item: Item | null): number {
  return item?.type === 'hash' ? headerField(item, EXPIRY_FIELD.firstMs) : 0;
}

/** Whether a hash stores a field with an expiry, also one that `suspendFieldExpiry` keeps out of the index. */
export function storesExpiringFields(item: Item): boolean {
  return item.type === 'hash' && headerField(item, EXPIRY_FIELD.count) > 0;
}

/** The time from which a key is absent: its own expiry, or that of its last field if it is earlier; 0 for never. */
export function endOf(item: Item | null): number {
  if (item === null) return 0;
  const ownMs = item.expiresAtMs ?? 0;
  const lastMs = item.type === 'hash' ? headerField(item, EXPIRY_FIELD.lastMs) : 0;
  return lastMs > 0 && (ownMs === 0 || lastMs < ownMs) ? lastMs : ownMs;
}

/** The number of stored fields of a hash that ends with its last field; 0 for any other item. */
export function fieldsEndingKey(item: Item | null): number {
  return endOf(item) === (item?.expiresAtMs ?? 0) ? 0 : headerField(item as Item, EXPIRY_FIELD.count);
}

export function isExpired(item: Item | null, timeMs: number): boolean {
  const endMs = endOf(item);
  return endMs > 0 && endMs <= timeMs;
}

/** True for a hash whose stored fields have all expired. */
export function hasOnlyExpiredFields(collection: Collection): boolean {
  const lastMs = collection.type === 'hash' ? collection.field(EXPIRY_FIELD.lastMs) : 0;
  return lastMs > 0 && lastMs <= collection.nowMs;
}

/** Keeps the fields of a hash from expiring until its next write. */
export function suspendFieldExpiry(collection: Collection): void {
  if (collection.type !== 'hash') return;
  collection.setField(EXPIRY_FIELD.firstMs, 0);
  collection.setField(EXPIRY_FIELD.lastMs, 0);
}
