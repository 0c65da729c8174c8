/** KEYS and SCAN in transactions and scripts. Plain requests read in slices instead (api/resp/commands/iteration.ts). */
import { latin1ToBytes, latin1Write } from '../../native-like/bytes/index.js';
import { LIMITS } from '../base/limits.js';
import { HEAP, mapMetered } from '../kv/collections/meter.js';
import type { KeyString, ScanOptions, ScanPage } from '../kv/types.js';
import { stringOf } from './arguments.js';
import type { Run } from './definition.js';
import {
  compiledPattern,
  KEYS_BYTES_MAX,
  matchingKeys,
  matchWork,
  parseScan,
  typeOf,
  type ScanRequest,
} from './matching.js';
import { isError, limitError, type ErrorReply } from './replies.js';
import { cursorOf, isOwnCursor, scanCursors } from './scan-cursors.js';
import type { Reply, Transaction } from './types.js';

/** The limit for the keys that a logged call of feature levels 0 to 2 visits, and for the search for a cursor's key. */
const PASSED_MAX = 100_000;
/** The search for a cursor's key goes this many pages of its scan, and at most this many keys, beyond each recent cursor. */
const NEARBY = { pages: 32, keys: 20_000 } as const;
/** The number of keys per page of a metered scan, small enough for the budget to report progress in time. */
const METERED_PAGE_KEYS = 1000;
/** Work units for compiling one byte of a pattern, and the measured cost of reading a key beyond the budget's charge. */
const PATTERN_BYTE_WORK = 300;
const KEY_SURCHARGE = 300;
/** Up to this many keys, separate arrays cost less than a buffer outside the heap. */
const SEPARATE_KEYS_MAX = 32;

/** Encodes keys as views of one buffer, which take less than half the heap that separate arrays do. */
function viewsOf(tx: Transaction, keys: readonly string[]): Uint8Array[] {
  if (keys.length <= SEPARATE_KEYS_MAX) return mapMetered(keys, tx.budget, HEAP.slot + HEAP.bytes, latin1ToBytes);
  const bytes = new Uint8Array(keys.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  return mapMetered(keys, tx.budget, HEAP.slot + HEAP.view, (name) => {
    latin1Write(bytes, at, name);
    at += name.length;
    return bytes.subarray(at - name.length, at);
  });
}

/** Scans a page and charges for matching its keys. */
function meteredScan(tx: Transaction, options: ScanOptions, glob: string): ScanPage {
  const isCut = tx.budget.isLimited && options.limit > METERED_PAGE_KEYS;
  const page = tx.scan(isCut ? { ...options, limit: METERED_PAGE_KEYS } : options);
  for (const [{ length }] of page.items) {
    tx.budget.charge(matchWork(glob, length));
    tx.budget.chargeLocal(KEY_SURCHARGE);
  }
  return page;
}

function keysLike(tx: Transaction, glob: string, type: string | null = null): readonly Uint8Array[] | ErrorReply {
  const { budget } = tx;
  budget.charge(PATTERN_BYTE_WORK * glob.length);
  const found = matchingKeys({ scan: (options) => meteredScan(tx, options, glob) }, glob, {
    isLogged: !budget.isLocal,
    passedMax: budget.isLocal ? Infinity : PASSED_MAX,
    type,
    onFound: ({ length }) => budget.hold(HEAP.slot + HEAP.string + length),
  });
  if (typeof found !== 'string') return viewsOf(tx, found);
  if (budget.isLocal) return limitError(`ERR The keys have more than ${KEYS_BYTES_MAX} bytes: use SCAN`);
  const why = `There are more than ${PASSED_MAX} keys that may match, or they have more than ${KEYS_BYTES_MAX} bytes`;
  return limitError(`ERR ${why}: use SCAN outside of transactions and scripts`);
}

export const keys: Run = (tx, [glob]) => keysLike(tx, stringOf(glob));

/** Searches about `keysMax` keys of `range` for that of a cursor. */
function search(tx: Transaction, cursor: number, range: ScanOptions, keysMax: number): KeyString | undefined {
  const limit = Math.min(range.limit, keysMax);
  for (let start: KeyString | null = range.start, passed = 0; start !== null && passed < keysMax;) {
    const page = meteredScan(tx, { ...range, start, limit }, '');
    for (const [key] of page.items) if (cursorOf(key) === cursor) return key;
    passed += page.items.length;
    start = page.next;
  }
  return undefined;
}

/**
 * The key at which a scan of `range` resumes. A scan that alternates between replicas is a few pages beyond a recent cursor
 * of each. If the key is not found, the scan begins again: SCAN may return a key twice, but must not skip one.
 */
function startOf(tx: Transaction, cursor: number, range: ScanOptions, count: number): KeyString {
  if (!isOwnCursor(cursor)) return range.start;
  let key = scanCursors.find(cursor);
  if (key !== undefined) return key > range.start && cursorOf(key) === cursor ? key : range.start;
  const nearby = Math.min(NEARBY.pages * count, NEARBY.keys);
  for (const start of scanCursors.recent)
    if (start > range.start && (range.end === null || start < range.end))
      key ??= search(tx, cursor, { ...range, start }, nearby);
  return key ?? search(tx, cursor, range, PASSED_MAX) ?? range.start;
}

/** Visits COUNT keys among those with the literal prefix of the pattern. */
function scanPage(tx: Transaction, { count, cursor, pattern, type }: ScanRequest): Reply {
  const glob = pattern ?? '*';
  const compiled = compiledPattern(glob);
  const { matches, range } = compiled;
  const { end, maxBytes } = range;
  let left = Math.min(Number(count), LIMITS.scanKeys);
  let start: KeyString | null = startOf(tx, cursor, range, left);
  tx.budget.charge(PATTERN_BYTE_WORK * glob.length);
  const found: KeyString[] = [];
  while (left > 0 && start !== null) {
    const page = meteredScan(tx, { start, end, limit: left, maxBytes, keysOnly: true, readsAhead: compiled }, glob);
    for (const [key, item] of page.items) if (matches(key) && (type === null || typeOf(item) === type)) found.push(key);
    left -= Math.max(1, page.items.length);
    start = page.next;
  }
  return [latin1ToBytes(String(scanCursors.advance(cursor, start))), viewsOf(tx, found)];
}

export const scan: Run = (tx, args) => {
  const request = parseScan(args, tx.level);
  if (isError(request)) return request;
  if (tx.budget.isLocal) return scanPage(tx, request);
  // Every replica runs a logged call of feature levels 0 to 2, so its reply must not depend on remembered cursors.
  if (request.cursor !== 0) {
    return { error: 'ERR invalid cursor: in transactions and scripts SCAN 0 answers all keys at once' };
  }
  const all = keysLike(tx, request.pattern ?? '*', request.type);
  return isError(all) ? all : [latin1ToBytes('0'), all];
};
