import type { KeyProbe } from '../../native-like/key-table/index.js';
import type { Revision } from '../base/brand.js';
import { detach } from './collections/record-slabs.js';
import { ExpiryHeap } from './expiry-heap.js';
import { Memtable } from './memtable.js';
import { COLLECTION_TYPES, type CollectionType, type Item } from './types.js';

// The row of an entry is five 64-bit floats followed by four 32-bit integers.
const ROW_BYTES = 56;
const FLOATS = ROW_BYTES / 8;
const INTEGERS = ROW_BYTES / 4;
const CREATE_REVISION = 0;
const MOD_REVISION = 1;
const VERSION = 2;
const EXPIRES_AT_MS = 3;
const EXPIRY_BELOW_MS = 4;
const START = 10;
const END = 11;
const IS_RAW = 12;
/** The position of a collection's type in COLLECTION_TYPES plus 1; 0 for a string or a tombstone. */
const TYPE = 13;

const NO_FLOATS = new Float64Array(0);
const NO_INTEGERS = new Int32Array(0);
const FIRST_ROWS = 8;

/**
 * The memtable of a leader-based group. Items are rows of a flat array, so a put allocates nothing, and each read
 * builds an Item of its own. A tombstone has version 0, and an expiry of 0 means none.
 */
export class ItemMemtable extends Memtable<Item> {
  /** The entries that expire, unless a later memtable has changed their keys. */
  readonly expiring = new ExpiryHeap(this.keys);
  protected readonly entryBytes = ROW_BYTES;
  /** The buffer that holds each entry's value: usually the payload of a log entry. */
  readonly #sources: (Uint8Array | null)[] = [];
  /** The entries whose values may be views of slabs. */
  readonly #inSlabs = new Set<number>();
  #floats = NO_FLOATS;
  #integers = NO_INTEGERS;
  /** The number of items that commands have stored. Unlike plain puts, each may bring a buffer of its own. */
  #stored = 0;

  protected override get objects(): number {
    return Math.min(this.#stored, this.keys.size);
  }

  /** `expiryBelowMs` is the expiry of the key's item in the layers below, whose mark the next checkpoint deletes. */
  override add(probe: KeyProbe, expiryBelowMs = 0): number {
    const entry = super.add(probe);
    if (entry * FLOATS === this.#floats.length) {
      const floats = new Float64Array(Math.max(FIRST_ROWS, 2 * entry) * FLOATS);
      floats.set(this.#floats);
      this.#floats = floats;
      this.#integers = new Int32Array(floats.buffer);
    }
    this.#floats[entry * FLOATS + EXPIRY_BELOW_MS] = expiryBelowMs;
    this.#sources.push(null);
    return entry;
  }

  createRevisionAt(entry: number): Revision {
    return this.#floats[entry * FLOATS + CREATE_REVISION] as Revision;
  }

  versionAt(entry: number): number {
    return this.#floats[entry * FLOATS + VERSION] as number;
  }

  expiryAt(entry: number): number {
    return this.#floats[entry * FLOATS + EXPIRES_AT_MS] as number;
  }

  expiryBelowAt(entry: number): number {
    return this.#floats[entry * FLOATS + EXPIRY_BELOW_MS] as number;
  }

  valueBytesAt(entry: number): number {
    return (this.#integers[entry * INTEGERS + END] as number) - (this.#integers[entry * INTEGERS + START] as number);
  }

  isCollectionAt(entry: number): boolean {
    return this.#integers[entry * INTEGERS + TYPE] !== 0;
  }

  valueAt(entry: number): Item | null {
    const source = this.#sources[entry] as Uint8Array | null;
    if (source === null) return null;
    const floats = this.#floats;
    const integers = this.#integers;
    const start = integers[entry * INTEGERS + START] as number;
    const end = integers[entry * INTEGERS + END] as number;
    const createRevision = floats[entry * FLOATS + CREATE_REVISION] as Revision;
    const modRevision = floats[entry * FLOATS + MOD_REVISION] as Revision;
    const version = floats[entry * FLOATS + VERSION] as number;
    const expiresAtMs = floats[entry * FLOATS + EXPIRES_AT_MS] as number;
    const item: { -readonly [Field in keyof Item]: Item[Field] } =
      expiresAtMs === 0
        ? { source, start, end, createRevision, modRevision, version }
        : { source, start, end, createRevision, modRevision, version, expiresAtMs };
    if (integers[entry * INTEGERS + IS_RAW] === 1) item.isRaw = true;
    const type = integers[entry * INTEGERS + TYPE] as number;
    if (type !== 0) item.type = COLLECTION_TYPES[type - 1] as CollectionType;
    return item;
  }

  store(entry: number, item: Item | null): void {
    if (item === null) {
      this.setValue(entry, null, 0, 0);
      this.setMetadata(entry, 0, 0, 0, 0);
      return;
    }
    this.#stored++;
    this.setValue(entry, item.source, item.start, item.end);
    this.setMetadata(entry, item.createRevision, item.modRevision, item.version, item.expiresAtMs ?? 0);
    if (item.isRaw === true) this.#integers[entry * INTEGERS + IS_RAW] = 1;
    if (item.type === undefined) return;
    this.#integers[entry * INTEGERS + TYPE] = COLLECTION_TYPES.indexOf(item.type) + 1;
    this.#inSlabs.add(entry);
  }

  /** Copies the headers that were stored since the last call out of their slabs (collections/record-slabs.ts). */
  detach(): void {
    if (this.#inSlabs.size === 0) return;
    for (const entry of this.#inSlabs) {
      if (this.isCollectionAt(entry)) this.#sources[entry] = detach(this.#sources[entry] as Uint8Array);
    }
    this.#inSlabs.clear();
  }

  setValue(entry: number, source: Uint8Array | null, start: number, end: number): void {
    const integers = this.#integers;
    this.#sources[entry] = source;
    integers[entry * INTEGERS + START] = start;
    integers[entry * INTEGERS + END] = end;
    integers[entry * INTEGERS + IS_RAW] = 0;
    integers[entry * INTEGERS + TYPE] = 0;
  }

  setMetadata(entry: number, createRevision: number, modRevision: number, version: number, expiresAtMs: number): void {
    const floats = this.#floats;
    const row = entry * FLOATS;
    if (expiresAtMs > 0 || floats[row + EXPIRES_AT_MS] !== 0) this.expiring.set(entry, expiresAtMs);
    floats[row + CREATE_REVISION] = createRevision;
    floats[row + MOD_REVISION] = modRevision;
    floats[row + VERSION] = version;
    floats[row + EXPIRES_AT_MS] = expiresAtMs;
  }

  protected override copy(probe: KeyProbe, later: this, entry: number): void {
    const own = this.find(probe);
    this.store(own < 0 ? this.add(probe, later.expiryBelowAt(entry)) : own, later.valueAt(entry));
  }
}
