import { assert } from '../base/assert.js';
import type { SubRecord } from '../kv/collections/collection.js';
import type { ElementScan } from '../kv/collections/elements.js';
import { Hasher } from '../kv/hasher.js';
import type { Sessions } from './sessions.js';
import type { Item, KeyString, ScanOptions, ScanPage } from '../kv/types.js';

/** The page that one step hashes: about a millisecond, far below a heartbeat interval. */
const PAGE = { limit: 500, maxBytes: 256 * 1024 } as const;

export interface DigestedState {
  readonly revision: number;
  readonly size: number;
  readonly timeMs: number;
  readonly level: number;
  scan(options: ScanOptions): ScanPage;
  scanElements(range: ElementScan): readonly SubRecord[];
}

/**
 * Hashes all state that affects later results: the live items and the elements in key order, and the sessions as of
 * this call. Each `next` does one step; the state that the scans show must not change in between.
 */
export function digestSteps(state: DigestedState, sessions: Sessions): Iterator<undefined, string> {
  const hasher = new Hasher();
  return steps(hasher, state, sessions.hashing(hasher));
}

function* steps(
  hasher: Hasher,
  state: DigestedState,
  sessions: Iterator<undefined, void>,
): Generator<undefined, string> {
  hasher.number(state.revision);
  hasher.number(state.size);
  if (state.timeMs > 0) hasher.number(state.timeMs);
  if (state.level > 0) hasher.text(`level ${state.level}`);
  let count = 0;
  for (let start: KeyString | null = ''; start !== null;) {
    const page: ScanPage = state.scan({ start, end: null, ...PAGE });
    for (const [key, item] of page.items) hashItem(hasher, key, item);
    count += page.items.length;
    start = page.next;
    if (start !== null) yield;
  }
  assert(state.timeMs > 0 ? count <= state.size : count === state.size, 'the size is the number of keys');
  yield* hashElements(hasher, state);
  while (sessions.next().done !== true) yield;
  return hasher.hex();
}

function* hashElements(hasher: Hasher, state: DigestedState): Generator<undefined, void> {
  for (let start = ''; ;) {
    const records = state.scanElements({ start, end: null, ...PAGE });
    if (records.length === 0) return;
    for (const [key, value] of records) {
      hasher.text(key);
      hasher.bytes(value, 0, value.length);
      start = `${key}\0`;
    }
    yield;
  }
}

export function hashItem(hasher: Hasher, key: KeyString, item: Item): void {
  hasher.text(key);
  for (const value of [item.createRevision, item.modRevision, item.version]) hasher.number(value);
  if (item.expiresAtMs !== undefined) hasher.number(item.expiresAtMs);
  if (item.type !== undefined) hasher.text(item.type);
  if (item.isLock === true) hasher.text('lock');
  if (item.downtimeMs !== undefined) hasher.number(item.downtimeMs);
  hasher.bytes(item.source, item.start, item.end);
}
