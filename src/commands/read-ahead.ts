import { keyHash } from '../../native-like/key-hash/index.js';
import { lowerBound } from '../kv/key-cursor.js';
import type { KeyString, ScanOptions } from '../kv/types.js';
import { WORK, type Budget } from './budget.js';
import { matchWork } from './matching.js';

/** The most entries of a batch. At this size the seek of all layers is a few percent of the batch's cost. */
const BATCH_ENTRIES_MAX = 1000;
/** A batch keeps one in so many keys that do not match, which bounds the keys that a page of COUNT entries covers. */
const UNMATCHED_KEYS_PER_ENTRY = 32;
const SIEVE_SEED = 3;
/** The entries that `recent` compares, beyond which a lookup in the state is cheaper. */
const RECENT_STEPS_MAX = 10;

interface Page<T> {
  readonly items: readonly (readonly [KeyString, T])[];
  /** The first key that the page does not cover; null if it covers the rest of its range. */
  readonly next: KeyString | null;
}

interface PageRange {
  readonly start: KeyString;
  readonly end: KeyString | null;
  readonly limit: number;
  /** The pattern, if any, for which batches are thinned. */
  readonly readsAhead?: unknown;
}

/** Thins a batch at its source, where a key that the pattern rejects costs a fraction of an entry. */
export function sieveOf(pattern: NonNullable<ScanOptions['readsAhead']>, budget: Budget): (key: KeyString) => boolean {
  return (key) => {
    budget.chargeLocal(WORK.scannedKey + matchWork(pattern.glob, key.length));
    return isSievedOut(key, pattern, UNMATCHED_KEYS_PER_ENTRY);
  };
}

/**
 * True for the keys that do not match, except one in `keysPerEntry`. The verdict depends on the key alone, because every
 * layer that has the key asks, and a page may be read twice.
 */
export function isSievedOut(
  key: KeyString,
  pattern: { matches(key: KeyString): boolean },
  keysPerEntry: number,
): boolean {
  return !pattern.matches(key) && keyHash(key, SIEVE_SEED) % keysPerEntry !== 0;
}

/**
 * Serves the small pages of a request's SCAN loop from larger batches, because opening a cursor costs as much as reading
 * dozens of keys. A batch stays valid while the loop writes behind its position. Batches double from the size of a page,
 * so a request reads at most twice what it uses.
 */
export class ReadAhead<T> {
  #batch: { readonly items: Page<T>['items'][number][]; readonly next: KeyString | null } = { items: [], next: null };
  #batchLimit = 0;
  /** The range of the last page, and the index of its first entry in the batch. */
  #range: PageRange | null = null;
  #at = 0;
  /** Where `recent` goes on, since a loop handles the keys of a page in their order. */
  #recentAt = 0;
  /** The highest key of the batch's range that was written since the batch was read. */
  #written: KeyString | null = null;

  /**
   * Returns a page in ascending order, which is shorter than `limit` only at the end of the range. `read` reads a batch
   * from the page's start. Returns null if the caller is to read the page itself.
   */
  page(range: PageRange, read: (limit: number) => Page<T>): Page<T> | null {
    const { end, limit, start } = range;
    const last = this.#range;
    const continues = last?.end === end && last.readsAhead === range.readsAhead && start > last.start;
    const isStale = this.#written !== null && start <= this.#written;
    this.#range = range;
    if (!continues || isStale || limit > BATCH_ENTRIES_MAX / 2) return this.#restart(range);
    const kept = this.#take(range);
    if (kept !== null) return kept;
    this.#batchLimit = Math.min(2 * Math.max(limit, this.#batchLimit), BATCH_ENTRIES_MAX);
    this.#keep(read(this.#batchLimit));
    return this.#take(range) ?? this.#restart(range);
  }

  /** The value of a key of the last page, as of the time when its batch was read; undefined for other keys. */
  recent(key: KeyString): T | undefined {
    const { items } = this.#batch;
    const to = Math.min(items.length, this.#at + (this.#range?.limit ?? 0), this.#recentAt + RECENT_STEPS_MAX);
    for (let at = this.#recentAt; at < to; at++) {
      if (items[at]?.[0] !== key) continue;
      this.#recentAt = at + 1;
      return items[at]?.[1];
    }
    return undefined;
  }

  /** Given the new `value`, a replaced entry keeps the batch valid: SREM also rewrites the record of another member. */
  onWritten(key: KeyString, value: T | null = null): void {
    const { items, next } = this.#batch;
    const end = next ?? this.#range?.end ?? null;
    if ((end !== null && key >= end) || (this.#written !== null && key <= this.#written)) return;
    const at = value === null ? 0 : lowerBound({ length: items.length, at: (index) => items[index]?.[0] }, key);
    if (value !== null && items[at]?.[0] === key) items[at] = [key, value];
    else this.#written = key;
  }

  #restart({ start }: PageRange): null {
    this.#batchLimit = 0;
    this.#keep({ items: [], next: start });
    return null;
  }

  #keep({ items, next }: Page<T>): void {
    this.#batch = { items: [...items], next };
    this.#at = 0;
    this.#written = null;
  }

  #take({ limit, start }: PageRange): Page<T> | null {
    const { items, next } = this.#batch;
    while ((items[this.#at]?.[0] ?? start) < start) this.#at++;
    this.#recentAt = this.#at;
    const to = this.#at + limit;
    if (to >= items.length && next !== null) return null;
    return { items: items.slice(this.#at, to), next: items[to]?.[0] ?? null };
  }
}
