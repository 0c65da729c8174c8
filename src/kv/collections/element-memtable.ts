import { Memtable } from '../memtable.js';
import { PROGRESS_CHANGES } from '../overlay.js';
import { detach, VIEW_BYTES_MAX } from './record-slabs.js';

/** The number of new entries whose values are worth a block. */
const BLOCK_ENTRIES = 256;
const NO_SPANS = new Int32Array(0);

/**
 * The memtable of the element map. A value is an object of its own, which takes more heap than most records have bytes.
 * The values that one log entry adds in bulk share blocks instead, so that copying a large collection, however often,
 * takes next to no heap. A value that is overwritten leaves its block, which therefore pins at most one dead version.
 */
export class ElementMemtable extends Memtable<Uint8Array> {
  protected readonly entryBytes = 8;
  /** The value of each entry, or the block that holds it. */
  readonly #values: (Uint8Array | null)[] = [];
  /** The start and the end of each value in its block. The end is 0 for a value outside a block. */
  #spans = NO_SPANS;
  #objects = 0;
  /** The entries from this number on are new in the current log entry, and in no block yet. */
  #firstNew = 0;
  /** The overwritten entries whose values may be views of slabs, as those of all new ones may. */
  readonly #overwritten = new Set<number>();

  protected override get objects(): number {
    return this.#objects;
  }

  #endOf(entry: number): number {
    return 2 * entry < this.#spans.length ? (this.#spans[2 * entry + 1] as number) : 0;
  }

  valueAt(entry: number): Uint8Array | null {
    const value = this.#values[entry] as Uint8Array | null;
    const end = this.#endOf(entry);
    return end === 0 ? value : (value as Uint8Array).subarray(this.#spans[2 * entry], end);
  }

  store(entry: number, value: Uint8Array | null): void {
    const values = this.#values;
    if (this.#endOf(entry) > 0) this.#spans[2 * entry + 1] = 0;
    else if (entry < values.length && values[entry] !== null) this.#objects--;
    values[entry] = value;
    if (value !== null) this.#objects++;
    if (entry < this.#firstNew) this.#overwritten.add(entry);
    else if (values.length - this.#firstNew >= BLOCK_ENTRIES) this.#moveToBlock();
  }

  /** Copies the short values of the new entries into one block. */
  #moveToBlock(): void {
    const values = this.#values;
    const first = this.#firstNew;
    this.#firstNew = values.length;
    if (2 * values.length > this.#spans.length) {
      const spans = new Int32Array(4 * values.length);
      spans.set(this.#spans);
      this.#spans = spans;
    }
    const added = values.slice(first);
    // The first byte stays unused, so that no value ends at 0.
    const block = new Uint8Array(added.reduce((bytes, value) => bytes + (isShort(value) ? value.length : 0), 1));
    let end = 1;
    added.forEach((value, at) => {
      if (!isShort(value)) return;
      block.set(value, end);
      this.#spans[2 * (first + at)] = end;
      this.#spans[2 * (first + at) + 1] = end += value.length;
      values[first + at] = block;
      this.#objects--;
    });
  }

  /** Copies the values that were stored since the last call out of their slabs (record-slabs.ts). */
  detach(onProgress?: () => void): void {
    while (this.#firstNew < this.#values.length) this.#detachAt(this.#firstNew++);
    if (this.#overwritten.size === 0) return;
    let count = 0;
    for (const entry of this.#overwritten) {
      this.#detachAt(entry);
      if (++count % PROGRESS_CHANGES === 0) onProgress?.();
    }
    this.#overwritten.clear();
  }

  #detachAt(entry: number): void {
    const value = this.#values[entry] as Uint8Array | null;
    if (value !== null) this.#values[entry] = detach(value);
  }
}

function isShort(value: Uint8Array | null): value is Uint8Array {
  return value !== null && value.length <= VIEW_BYTES_MAX;
}
