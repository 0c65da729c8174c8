import { Memtable } from '../memtable.js';
import { PROGRESS_CHANGES } from '../overlay.js';
import { copyInto, detach, VIEW_BYTES_MAX } from './record-slabs.js';

/** The number of new entries whose values are worth a block, up to the size of a slab's views. */
const BULK_ENTRIES = 256;
/** Values this short take several times their size as objects, so that a few of them are worth a block. */
const TINY = { bytesMax: 64, entriesMin: 16 } as const;
const NO_SPANS = new Int32Array(0);
/** The end in the span of an entry that is in `#overwritten`. */
const LISTED = -1;

/**
 * The memtable of the element map. A value is an object of its own, which takes more heap than most records have bytes,
 * and which the garbage collector copies twice. The values that one log entry adds in bulk share blocks instead, and so
 * do its tiny ones. A block is immutable, so a value that is overwritten stays in it (see `growthAt`).
 *
 * A mutable value is a tree node with spare capacity, which commands edit in place (direct-writes.ts). It is copied on
 * write: `valueAt` marks it as shared, and the next edit replaces it with a copy.
 */
export class ElementMemtable extends Memtable<Uint8Array> {
  protected readonly entryBytes = 8;
  /** The value of each entry, or the block that holds it. */
  readonly #values: (Uint8Array | null)[] = [];
  /**
   * The start and the end of each value in its block. Outside a block the end is 0 or LISTED, and the first number is
   * the capacity of a mutable value, negated once the value is shared, or else 0.
   */
  #spans = NO_SPANS;
  #objects = 0;
  /** The entries from this number on are new in the current log entry, and in no block yet. */
  #firstNew = 0;
  /** The overwritten entries whose values may be views of slabs, as those of all new ones may. */
  #overwritten: number[] = [];

  protected override get objects(): number {
    return this.#objects;
  }

  valueAt(entry: number): Uint8Array | null {
    if (this.isMutableAt(entry)) this.#spans[2 * entry] = -this.#capacityAt(entry);
    return this.borrowAt(entry);
  }

  isMutableAt(entry: number): boolean {
    return (this.#spans[2 * entry] as number) > 0 && (this.#spans[2 * entry + 1] as number) <= 0;
  }

  /** The capacity of a value outside a block; 0 unless it was stored as mutable. */
  #capacityAt(entry: number): number {
    return Math.abs(this.#spans[2 * entry] as number);
  }

  /** Replaces a mutable value with another view of its capacity. */
  resizeAt(entry: number, value: Uint8Array): void {
    this.#values[entry] = value;
  }

  /** Like `valueAt`, but the value is valid only until the next write. */
  borrowAt(entry: number): Uint8Array | null {
    const value = this.#values[entry] as Uint8Array | null;
    const end = this.#spans[2 * entry + 1] as number;
    return end > 0 ? (value as Uint8Array).subarray(this.#spans[2 * entry], end) : value;
  }

  /**
   * The bytes by which overwriting an entry with `bytes` enlarges the memtable. A value in a block is not released. Only
   * a mutable value gives bytes back, since it may alternate with a shorter copy in every command.
   */
  growthAt(entry: number, bytes: number): number {
    if ((this.#spans[2 * entry + 1] as number) > 0) return bytes;
    const capacity = this.#capacityAt(entry);
    return capacity > 0 ? bytes - capacity : Math.max(0, bytes - (this.#values[entry]?.length ?? 0));
  }

  /** With a `capacity`, the value is mutable: nothing else refers to that many bytes from its start. */
  store(entry: number, value: Uint8Array | null, capacity = 0): void {
    const values = this.#values;
    if (2 * entry === this.#spans.length) {
      const spans = new Int32Array(4 * entry + 8);
      spans.set(this.#spans);
      this.#spans = spans;
    }
    const end = this.#spans[2 * entry + 1] as number;
    if (end <= 0 && entry < values.length && values[entry] !== null) this.#objects--;
    values[entry] = value;
    this.#spans[2 * entry] = capacity;
    if (value !== null) this.#objects++;
    if (entry >= this.#firstNew) {
      if (values.length - this.#firstNew >= BULK_ENTRIES) this.#settle(this.#takeNew([]), VIEW_BYTES_MAX);
    } else if (end !== LISTED) {
      this.#spans[2 * entry + 1] = LISTED;
      this.#overwritten.push(entry);
    }
  }

  /** Copies the values that were stored since the last call out of their slabs (record-slabs.ts). */
  detach(onProgress?: () => void): void {
    const entries = this.#takeNew(this.#overwritten);
    if (entries.length === 0) return;
    this.#overwritten = [];
    for (let at = 0; at < entries.length; at += PROGRESS_CHANGES) {
      if (at > 0) onProgress?.();
      this.#settle(entries.slice(at, at + PROGRESS_CHANGES), TINY.bytesMax);
    }
  }

  /** Appends the new entries to `entries`. */
  #takeNew(entries: number[]): number[] {
    while (this.#firstNew < this.#values.length) entries.push(this.#firstNew++);
    return entries;
  }

  /** Copies the values of up to `bytesMax` bytes into one block, if there are enough, and detaches the others. */
  #settle(entries: readonly number[], bytesMax: number): void {
    const values = this.#values;
    let count = 0;
    // The first byte stays unused, so that no value ends at 0.
    let bytes = 1;
    for (const entry of entries) {
      const length = values[entry]?.length ?? Number.POSITIVE_INFINITY;
      if (length > bytesMax || this.#capacityAt(entry) > 0) continue;
      count++;
      bytes += length;
    }
    const block = count < TINY.entriesMin ? null : new Uint8Array(bytes);
    if (block !== null) this.#objects += 1 - count;
    let end = 1;
    for (const entry of entries) {
      const value = values[entry] as Uint8Array | null;
      const capacity = this.#capacityAt(entry);
      if (block === null || value === null || value.length > bytesMax || capacity > 0) {
        values[entry] = value && (capacity > 0 ? copyInto(new Uint8Array(capacity), value) : detach(value));
        this.#spans[2 * entry] = capacity;
        this.#spans[2 * entry + 1] = 0;
        continue;
      }
      block.set(value, end);
      this.#spans[2 * entry] = end;
      this.#spans[2 * entry + 1] = end += value.length;
      values[entry] = block;
    }
  }
}
