/** KEYS and SCAN in transactions and scripts. Plain requests read in slices instead (api/resp/commands/iteration.ts). */
import { latin1ToBytes, latin1Write } from '../../native-like/bytes/index.js';
import { keyHash } from '../../native-like/key-hash/index.js';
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
import { ScanPositions, type ScanPosition } from './scan-positions.js';
import type { Reply, Transaction } from './types.js';

/** The limit for the keys that a logged call of feature levels 0 to 2 visits, and for the search for a cursor's key. */
const PASSED_MAX = 100_000;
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

/**
 * A cursor is a hash of the key at which its scan resumes, so any replica can find the key. Cursors lie in
 * [CURSOR_BASE, 2 * CURSOR_BASE): Lua prints numbers of up to 14 digits exactly.
 */
const CURSOR_BASE = 2 ** 45;

function cursorOf(key: KeyString): number {
  return CURSOR_BASE + (keyHash(key, 1) >>> 19) * 2 ** 32 + (keyHash(key, 2) >>> 0);
}

/** The keys of the cursors that this thread has returned. A hash has the same key in every keyspace. */
const positions = new ScanPositions<ScanPosition>({ waitingBytes: 2 * 1024 * 1024, passed: 1000 });

/** The key of a cursor that a transaction or script on this replica has returned; undefined for any other. */
export function keyOfCursor(cursor: number): KeyString | undefined {
  return positions.find(cursor)?.next;
}

const UNKNOWN_CURSOR: ErrorReply = {
  error: 'ERR invalid cursor: it is too old, or not of a SCAN in a transaction or script. Begin again with 0',
};

/**
 * The key at which a scan of `range` resumes; null if the cursor is unknown. If the key of a forgotten cursor has been
 * deleted, the scan starts over: SCAN may return a key twice, but must not skip one.
 */
function startOf(tx: Transaction, cursor: number, range: ScanOptions): KeyString | null {
  if (cursor === 0) return range.start;
  if (cursor < CURSOR_BASE || cursor >= 2 * CURSOR_BASE) return null;
  const known = keyOfCursor(cursor);
  if (known !== undefined) return known > range.start ? known : range.start;
  let passed = 0;
  for (let start: KeyString | null = range.start; start !== null;) {
    if (passed >= PASSED_MAX) return null;
    const page = meteredScan(tx, { ...range, start }, '');
    for (const [key] of page.items) if (cursorOf(key) === cursor) return key;
    passed += page.items.length;
    start = page.next;
  }
  return range.start;
}

/** Visits COUNT keys among those with the literal prefix of the pattern. */
function scanPage(tx: Transaction, { count, cursor, pattern, type }: ScanRequest): Reply {
  const glob = pattern ?? '*';
  const compiled = compiledPattern(glob);
  const { matches, range } = compiled;
  const { end, maxBytes } = range;
  let start = startOf(tx, cursor, range);
  if (start === null) return UNKNOWN_CURSOR;
  tx.budget.charge(PATTERN_BYTE_WORK * glob.length);
  const found: KeyString[] = [];
  for (let left = Math.min(Number(count), LIMITS.scanKeys); left > 0 && start !== null;) {
    const page = meteredScan(tx, { start, end, limit: left, maxBytes, keysOnly: true, readsAhead: compiled }, glob);
    for (const [key, item] of page.items) if (matches(key) && (type === null || typeOf(item) === type)) found.push(key);
    left -= Math.max(1, page.items.length);
    start = page.next;
  }
  const next = start === null ? 0 : cursorOf(start);
  positions.pass(cursor);
  if (start !== null) positions.add(next, { next: start });
  return [latin1ToBytes(String(next)), viewsOf(tx, found)];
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
