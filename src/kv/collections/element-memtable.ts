import type { KeyProbe } from '../../../native-like/key-table/index.js';
import { Memtable } from '../memtable.js';
import { PROGRESS_CHANGES } from '../overlay.js';
import { MutableNode } from './mutable-node.js';
import type { RecordBlock } from './record-load.js';
import { detach, VIEW_BYTES_MAX } from './record-slabs.js';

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
 * Commands edit a MutableNode in place (direct-writes.ts). It is copied on write: `valueAt` marks it as shared, and the
 * next edit replaces it with a copy.
 */
export class ElementMemtable extends Memtable<Uint8Array> {
  protected readonly entryBytes = 8;
  /** The value of each entry, or the block that holds it. */
  readonly #values: (MutableNode | Uint8Array | null)[] = [];
  /** The mutable nodes by the prefix of their tree, the id of their collection, and their own id. */
  readonly #directories = new Map<string, Map<number, Map<number, MutableNode>>>();
  /** The start and the end of each value in its block. Outside a block the end is 0 or LISTED. */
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
    const value = this.#values[entry] as MutableNode | Uint8Array | null;
    const end = this.#spans[2 * entry + 1] as number;
    if (end > 0) return (value as Uint8Array).subarray(this.#spans[2 * entry], end);
    return value instanceof MutableNode ? value.share() : value;
  }

  /** Like `valueAt`, but the value is valid only until the next write. */
  borrowAt(entry: number): Uint8Array | null {
    const value = this.#values[entry];
    return value instanceof MutableNode ? value.borrow() : this.valueAt(entry);
  }

  /** The mutable nodes of a tree by id, which spares an edit the hashing of keys. An editable node in it is current. */
  directoryOf(collectionId: number, prefix: string): Map<number, MutableNode> {
    let trees = this.#directories.get(prefix);
    if (trees === undefined) this.#directories.set(prefix, (trees = new Map()));
    let directory = trees.get(collectionId);
    if (directory === undefined) {
      trees.set(collectionId, (directory = new Map()));
      this.#objects++;
    }
    return directory;
  }

  /**
   * The bytes by which overwriting an entry with `bytes` enlarges the memtable. A value in a block is not released. Only
   * a mutable value gives bytes back, since it may alternate with a shorter copy in every command.
   */
  growthAt(entry: number, bytes: number): number {
    if ((this.#spans[2 * entry + 1] as number) > 0) return bytes;
    const value = this.#values[entry];
    return value instanceof MutableNode ? bytes - value.bytes.length : Math.max(0, bytes - (value?.length ?? 0));
  }

  store(entry: number, value: MutableNode | Uint8Array | null): void {
    const values = this.#values;
    this.#reserveSpan(entry);
    const end = this.#spans[2 * entry + 1] as number;
    const replaced = end <= 0 && entry < values.length ? values[entry] : null;
    if (replaced !== null) this.#objects--;
    if (replaced instanceof MutableNode) replaced.retire();
    values[entry] = value;
    if (value !== null) this.#objects++;
    if (entry >= this.#firstNew) {
      if (values.length - this.#firstNew >= BULK_ENTRIES) this.#settle(this.#takeNew([]), VIEW_BYTES_MAX);
    } else if (end !== LISTED) {
      this.#spans[2 * entry + 1] = LISTED;
      this.#overwritten.push(entry);
    }
  }

  #reserveSpan(entry: number): void {
    if (2 * entry < this.#spans.length) return;
    const spans = new Int32Array(4 * entry + 8);
    spans.set(this.#spans);
    this.#spans = spans;
  }

  /** Stores the records of a load, whose values stay in their block. An existing entry is a later change, and stays. */
  adopt({ keyOffsets, keys, length, valueOffsets, values }: RecordBlock, probe: KeyProbe): void {
    this.#settle(this.#takeNew([]), TINY.bytesMax);
    for (let at = 0; at < length; at++) {
      probe.setBytes(keys, keyOffsets[at] as number, keyOffsets[at + 1] as number);
      if (this.find(probe) >= 0) continue;
      const entry = this.add(probe);
      this.#reserveSpan(entry);
      this.#values[entry] = values;
      this.#spans[2 * entry] = valueOffsets[at] as number;
      this.#spans[2 * entry + 1] = valueOffsets[at + 1] as number;
    }
    this.#firstNew = this.#values.length;
    this.#objects++;
    this.writtenBytes += values.length - 1;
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
      const value = values[entry] as MutableNode | Uint8Array | null;
      if (value === null || value instanceof MutableNode || value.length > bytesMax) continue;
      count++;
      bytes += value.length;
    }
    const block = count < TINY.entriesMin ? null : new Uint8Array(bytes);
    if (block !== null) this.#objects += 1 - count;
    let end = 1;
    for (const entry of entries) {
      const value = values[entry] as MutableNode | Uint8Array | null;
      if (block === null || value === null || value instanceof MutableNode || value.length > bytesMax) {
        if (value instanceof MutableNode) value.detach();
        else values[entry] = value && detach(value);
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
