import { KeyProbe, KeyTable } from '../../native-like/key-table/index.js';
import { DroppedRanges, type DroppedRange } from './dropped-ranges.js';
import type { SortedKeys } from './key-cursor.js';
import { CHANGE_BYTES, PROGRESS_CHANGES } from './overlay.js';
import type { KeyString } from './types.js';

/** The heap of an entry's reference to its value, with the spare capacity of a growing array. */
const REFERENCE_BYTES = 12;
/** The bytes of a checkpoint record besides its key and value: its header, an item's metadata, and its share of the index. */
export const RECORD_BYTES = 32;

/** The entries of a memtable that arrived between two scans, in key order. */
export class SortedRun implements SortedKeys {
  readonly entries: Int32Array;
  /** The number of entries that the memtable had after the last one of this run. */
  readonly size: number;
  readonly #keys: KeyTable;

  constructor(keys: KeyTable, entries: Int32Array, size = keys.size) {
    this.#keys = keys;
    this.entries = entries;
    this.size = size;
  }

  get length(): number {
    return this.entries.length;
  }

  at(index: number): KeyString {
    return this.#keys.keyAt(this.entries[index] as number);
  }
}

/**
 * The changes of one ordered map since its last freeze. Each changed key has a numbered entry, whose value a subclass
 * stores; a null value is a tombstone.
 *
 * Dropping a range touches no entry. The range records the number of entries, so the earlier ones in it are dead, and a
 * key that is written again gets a new entry.
 */
export abstract class Memtable<T> {
  readonly keys = new KeyTable();
  readonly dropped = new DroppedRanges();
  /** True if all keys were deleted before these changes, so that the layers below are invisible. */
  readonly hidesBelow: boolean;
  /** The bytes of all values written so far. Overwritten ones count, too: they share log entries with live ones. */
  writtenBytes = 0;
  /** The entries from this number on are newer than every dropped range. */
  #firstLive = 0;
  /** The index for scans: runs of decreasing length. Writes far outnumber scans, so only a scan extends it. */
  readonly #runs: SortedRun[] = [];

  constructor(hidesBelow = false) {
    this.hidesBelow = hidesBelow;
    if (hidesBelow) this.drop('', null);
  }

  abstract valueAt(entry: number): T | null;
  abstract store(entry: number, value: T | null): void;
  /** The memory of one entry outside the heap, besides its key and its value's bytes. */
  protected abstract readonly entryBytes: number;

  /** The number of values that are objects of their own. */
  protected get objects(): number {
    return this.keys.size;
  }

  /** An estimate of the heap that the memtable holds. */
  get heapBytes(): number {
    return this.keys.size * REFERENCE_BYTES + (this.objects + this.dropped.all.length) * CHANGE_BYTES;
  }

  /** An estimate of the memory that the memtable holds, in the heap and outside it. */
  get bytes(): number {
    return this.keys.bytes + this.keys.size * this.entryBytes + this.writtenBytes + this.heapBytes;
  }

  /** An upper estimate of the bytes that a flush writes. */
  get flushBytes(): number {
    return this.keys.keyBytes + this.keys.size * RECORD_BYTES + this.writtenBytes;
  }

  /** The live entry of a key; -1 if it has none. */
  find(probe: KeyProbe): number {
    const entry = this.keys.find(probe);
    // The probe usually has the key as a string, which `isLive` would have to create.
    return entry < 0 || entry >= this.#firstLive || entry >= this.#firstLiveAt(probe.text) ? entry : -1;
  }

  /** False for an entry whose key has been dropped since. */
  isLive(entry: number): boolean {
    return entry >= this.#firstLive || entry >= this.#firstLiveAt(this.keys.keyAt(entry));
  }

  #firstLiveAt(key: KeyString): number {
    return this.dropped.covering(key)?.firstLive ?? 0;
  }

  /** True if a dropped range hides the key in the layers below. */
  hides(probe: KeyProbe): boolean {
    return this.hidesBelow || (this.dropped.all.length > 0 && this.dropped.covering(probe.text) !== null);
  }

  /** The value of a key; null if it was deleted, and undefined if the layers below decide. */
  get(probe: KeyProbe): T | null | undefined {
    const entry = this.find(probe);
    if (entry >= 0) return this.valueAt(entry);
    return this.hides(probe) ? null : undefined;
  }

  set(probe: KeyProbe, value: T | null): void {
    const entry = this.find(probe);
    this.store(entry < 0 ? this.add(probe) : entry, value);
  }

  /** Adds an entry for a key without a live one. The caller must store its value. */
  add(probe: KeyProbe): number {
    return this.keys.add(probe);
  }

  /** Deletes the keys in the non-empty range [start, end), here and in the layers below. */
  drop(start: KeyString, end: KeyString | null): void {
    this.#firstLive = this.keys.size;
    this.dropped.add({ start, end, firstLive: this.#firstLive });
  }

  /** The dropped range around `key` in which all entries of `run` are dead; null if there is none. */
  deadRange(run: SortedRun, key: KeyString): DroppedRange | null {
    const range = this.dropped.covering(key);
    return range !== null && range.firstLive >= run.size ? range : null;
  }

  /** The keys of all entries, dead ones included, in a logarithmic number of sorted runs. A run never changes. */
  sortedRuns(onProgress?: () => void): readonly SortedRun[] {
    this.sortUpTo(Number.POSITIVE_INFINITY, onProgress);
    return this.#runs;
  }

  /** Adds at most `limit` entries to the sorted runs. Returns true if none is left. */
  sortUpTo(limit: number, onProgress?: () => void): boolean {
    const { keys } = this;
    const runs = this.#runs;
    const sorted = runs.at(-1)?.size ?? 0;
    if (sorted === keys.size) return true;
    const size = Math.min(keys.size, sorted + limit);
    let entries = keys.sorted(sorted, size, onProgress);
    for (let last = runs.at(-1); last !== undefined && last.length <= 2 * entries.length; last = runs.at(-1)) {
      entries = merged(keys, last.entries, entries, onProgress);
      runs.pop();
    }
    runs.push(new SortedRun(keys, entries, size));
    return size === keys.size;
  }

  /** Applies the changes of a later memtable that does not hide this one. */
  absorb(later: this): void {
    const probe = new KeyProbe();
    const copyAll = (areLive: boolean): void => {
      for (let entry = 0; entry < later.keys.size; entry++) {
        if (later.isLive(entry) === areLive) this.copy(probe.setText(later.keys.keyAt(entry)), later, entry);
      }
    };
    copyAll(false);
    for (const { end, start } of later.dropped.all) this.drop(start, end);
    copyAll(true);
    this.writtenBytes += later.writtenBytes;
  }

  protected copy(probe: KeyProbe, later: this, entry: number): void {
    this.set(probe, later.valueAt(entry));
  }
}

function merged(keys: KeyTable, a: Int32Array, b: Int32Array, onProgress?: () => void): Int32Array {
  const all = new Int32Array(a.length + b.length);
  for (let at = 0, atA = 0, atB = 0; at < all.length; at++) {
    if (at % PROGRESS_CHANGES === PROGRESS_CHANGES - 1) onProgress?.();
    const isFromA = atB === b.length || (atA < a.length && keys.compare(a[atA] as number, b[atB] as number) <= 0);
    all[at] = (isFromA ? a[atA++] : b[atB++]) as number;
  }
  return all;
}

/** A memtable that keeps its values as objects. */
export class ObjectMemtable<T> extends Memtable<T> {
  protected readonly entryBytes = 0;
  readonly #values: (T | null)[] = [];

  valueAt(entry: number): T | null {
    return this.#values[entry] as T | null;
  }

  store(entry: number, value: T | null): void {
    this.#values[entry] = value;
  }
}
