/** Counts expiring keys page by page, for INFO. A replica that lacks the partition sends this call to a holder. */
import { latin1ToBytes } from '../../native-like/bytes/index.js';
import { firstFieldExpiryOf } from '../kv/collections/field-expiry.js';
import type { CallRequest, KeyString, KvReader, ListedExpiries } from '../kv/types.js';
import { stringOf } from './arguments.js';
import type { Reply } from './types.js';

export const EXPIRY_COUNT_CALL = 'expiry-count';
/** The most keys of a page, which take about a millisecond. */
export const PAGE_KEYS = 5000;
/** The size of a page's items. A scan copies no value, but a stored one lies in the block that has its key. */
const PAGE_BYTES = 4 * 1024 * 1024;
/** The most records of an expiry index that are counted at once. */
const INDEX_RECORDS = 4 * PAGE_KEYS;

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

/** Counts a whole partition by its expiry index if it can, and otherwise one page of its keys. */
export function countPage(reader: KvReader, start: KeyString, keysMax: number): ExpiryPage {
  const listed = start === '' ? reader.listExpiries?.((INDEX_RECORDS * keysMax) / PAGE_KEYS) : null;
  const { hashes, keys, next, timesMs } = listed
    ? { ...listed, keys: reader.size, next: null }
    : scanPage(reader, start, keysMax);
  const { nowMs } = reader;
  const leftMs = nowMs === null ? 0 : timesMs.reduce((sum, atMs) => sum + Math.max(0, atMs - nowMs), 0);
  reader.onProgress?.();
  return { keys, expiring: timesMs.length, leftMs, hashes, next };
}

function scanPage(
  reader: KvReader,
  start: KeyString,
  limit: number,
): ListedExpiries & Pick<ExpiryPage, 'keys' | 'next'> {
  const { items, next } = reader.scan({
    start,
    end: null,
    limit,
    maxBytes: PAGE_BYTES,
    expiredMax: limit,
    keysOnly: true,
  });
  const timesMs: number[] = [];
  let hashes = 0;
  for (const [, item] of items) {
    if (firstFieldExpiryOf(item) > 0) hashes++;
    if (item.expiresAtMs !== undefined) timesMs.push(item.expiresAtMs);
  }
  return { timesMs, hashes, keys: items.length, next };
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

/** Decodes the reply of a holder; null for an error. */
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
