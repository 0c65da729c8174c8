/** Counts expiring keys page by page, for INFO. A replica that lacks the partition sends this call to a holder. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { firstFieldExpiryOf } from '../kv/collections/field-expiry.js';
import type { CallRequest, KeyString, KvReader } from '../kv/types.js';
import { stringOf } from './arguments.js';
import type { Reply } from './types.js';

export const EXPIRY_COUNT_CALL = 'expiry-count';
/** The most keys of a page, which take about a millisecond. */
export const PAGE_KEYS = 5000;
const SCAN_BYTES = 4 * 1024 * 1024;

export interface ExpiryCount {
  keys: number;
  expiring: number;
  /** The sum of the remaining times to live, for their mean. */
  leftMs: number;
  /** The number of hashes with an expiring field. */
  hashes: number;
}

export interface ExpiryPage extends ExpiryCount {
  /** The start of the next page; null after the last. */
  next: KeyString | null;
}

export function countPage(reader: KvReader, start: KeyString, keysMax: number): ExpiryPage {
  const page: ExpiryPage = { keys: 0, expiring: 0, leftMs: 0, hashes: 0, next: start };
  const { nowMs } = reader;
  while (page.keys < keysMax && page.next !== null) {
    const limit = keysMax - page.keys;
    const { items, next } = reader.scan({
      start: page.next,
      end: null,
      limit,
      maxBytes: SCAN_BYTES,
      expiredMax: keysMax,
    });
    for (const [, item] of items) {
      if (firstFieldExpiryOf(item) > 0) page.hashes++;
      if (item.expiresAtMs === undefined) continue;
      page.expiring++;
      if (nowMs !== null) page.leftMs += Math.max(0, item.expiresAtMs - nowMs);
    }
    page.keys += items.length;
    page.next = next;
    reader.onProgress?.();
    if (items.length === 0) break; // The scan has passed a page of expired keys.
  }
  return page;
}

export function expiryCountCall(start: KeyString): CallRequest {
  return { name: EXPIRY_COUNT_CALL, args: [latin1ToBytes(start)] };
}

/** The reply has the mean time to live, because the sum may exceed the safe integers. */
export function runExpiryCountCall(reader: KvReader, [start]: CallRequest['args']): Reply {
  const { expiring, hashes, keys, leftMs, next } = countPage(reader, stringOf(start), PAGE_KEYS);
  const meanMs = Math.min(Math.round(leftMs / Math.max(1, expiring)), Number.MAX_SAFE_INTEGER);
  return [keys, expiring, meanMs, hashes, next === null ? null : latin1ToBytes(next)];
}

/** Decodes the reply of a holder; null for the error of one before 0.7. */
export function pageIn(reply: Reply): ExpiryPage | null {
  if (!Array.isArray(reply)) return null;
  const [keys = 0, expiring = 0, meanMs = 0, hashes = 0] = reply.slice(0, 4).map(Number);
  const next: unknown = reply[4];
  return {
    keys,
    expiring,
    leftMs: meanMs * expiring,
    hashes,
    next: next instanceof Uint8Array ? stringOf(next) : null,
  };
}
