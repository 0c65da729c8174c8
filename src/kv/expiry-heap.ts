import type { KeyTable } from '../../native-like/key-table/index.js';

const NO_FLOATS = new Float64Array(0);
const NO_INTEGERS = new Int32Array(0);

/**
 * The expiring entries of a memtable, as a binary min-heap by time and then by key. Most entries are leaves, and a
 * renewed expiry belongs among the leaves, so a renewal takes constant time on average.
 */
export class ExpiryHeap {
  readonly #keys: KeyTable;
  #size = 0;
  /** The time and the entry at each position of the heap. */
  #times = NO_FLOATS;
  #entries = NO_INTEGERS;
  /** The position of each entry plus one; 0 for an entry that is not in the heap. */
  #positions = NO_INTEGERS;
  /** The cached result of `after`: `#laterMs` is the earliest time after `#fromMs`, unless that is Infinity. */
  #fromMs = Number.POSITIVE_INFINITY;
  #laterMs = Number.POSITIVE_INFINITY;

  constructor(keys: KeyTable) {
    this.#keys = keys;
  }

  /** The earliest time; Infinity if the heap is empty. */
  get firstMs(): number {
    return this.#size === 0 ? Number.POSITIVE_INFINITY : (this.#times[0] as number);
  }

  /** The key that expires first. The heap must not be empty. */
  get firstKey(): string {
    return this.#keys.keyAt(this.#entries[0] as number);
  }

  /** The earliest time after `timeMs`; Infinity if there is none. */
  after(timeMs: number): number {
    if (this.firstMs > timeMs) return this.firstMs;
    if (timeMs < this.#fromMs || timeMs >= this.#laterMs) {
      this.#fromMs = timeMs;
      this.#laterMs = this.#afterFrom(0, timeMs);
    }
    return this.#laterMs;
  }

  #afterFrom(at: number, timeMs: number): number {
    if (at >= this.#size) return Number.POSITIVE_INFINITY;
    const atMs = this.#times[at] as number;
    return atMs > timeMs ? atMs : Math.min(this.#afterFrom(2 * at + 1, timeMs), this.#afterFrom(2 * at + 2, timeMs));
  }

  /** Adds keys that expire at or before `timeMs` to `keys`, in no particular order, until it has `limit`. */
  listUntil(timeMs: number, limit: number, keys: string[], at = 0): void {
    if (at >= this.#size || keys.length >= limit || (this.#times[at] as number) > timeMs) return;
    keys.push(this.#keys.keyAt(this.#entries[at] as number));
    this.listUntil(timeMs, limit, keys, 2 * at + 1);
    this.listUntil(timeMs, limit, keys, 2 * at + 2);
  }

  get size(): number {
    return this.#size;
  }

  /** Adds all keys with their times to `times`. */
  copyTo(times: Map<string, number>): void {
    for (let at = 0; at < this.#size; at++)
      times.set(this.#keys.keyAt(this.#entries[at] as number), this.#times[at] as number);
  }

  /** Sets the expiry of an entry; 0 removes the entry from the heap. */
  set(entry: number, atMs: number): void {
    const at = entry < this.#positions.length ? (this.#positions[entry] as number) - 1 : -1;
    if (at >= 0 && this.#times[at] === this.#laterMs) this.#fromMs = Number.POSITIVE_INFINITY;
    if (atMs > this.#fromMs && atMs < this.#laterMs) this.#laterMs = atMs;
    if (atMs > 0) {
      if (entry >= this.#positions.length) this.#grow(2 * entry + 8);
      this.#place(at < 0 ? this.#size++ : at, entry, atMs);
    } else if (at >= 0) {
      this.#positions[entry] = 0;
      const last = --this.#size;
      if (at < last) this.#place(at, this.#entries[last] as number, this.#times[last] as number);
    }
  }

  clear(): void {
    this.#size = 0;
    this.#times = NO_FLOATS;
    this.#entries = this.#positions = NO_INTEGERS;
    this.#fromMs = Number.POSITIVE_INFINITY;
  }

  #grow(length: number): void {
    const times = new Float64Array(length);
    const entries = new Int32Array(length);
    const positions = new Int32Array(length);
    times.set(this.#times);
    entries.set(this.#entries);
    positions.set(this.#positions);
    this.#times = times;
    this.#entries = entries;
    this.#positions = positions;
  }

  /** Puts an entry into the vacant position `from`, and sifts it up or down. */
  #place(from: number, entry: number, atMs: number): void {
    const times = this.#times;
    const entries = this.#entries;
    let at = from;
    while (at > 0 && !this.#isBefore((at - 1) >>> 1, entry, atMs)) at = this.#move((at - 1) >>> 1, at);
    for (let child = 2 * at + 1; at >= from && child < this.#size; child = 2 * at + 1) {
      if (child + 1 < this.#size && this.#isBefore(child + 1, entries[child] as number, times[child] as number))
        child++;
      if (!this.#isBefore(child, entry, atMs)) break;
      at = this.#move(child, at);
    }
    times[at] = atMs;
    entries[at] = entry;
    this.#positions[entry] = at + 1;
  }

  /** True if the element at position `at` expires before the given one. */
  #isBefore(at: number, entry: number, atMs: number): boolean {
    const ownMs = this.#times[at] as number;
    return ownMs < atMs || (ownMs === atMs && this.#keys.compare(this.#entries[at] as number, entry) < 0);
  }

  /** Moves an element into a vacant position, and returns the position that it has vacated. */
  #move(from: number, to: number): number {
    const entry = this.#entries[from] as number;
    this.#times[to] = this.#times[from] as number;
    this.#entries[to] = entry;
    this.#positions[entry] = to + 1;
    return from;
  }
}
