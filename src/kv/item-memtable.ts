import type { KeyProbe } from '../../native-like/key-table/index.js';
import type { Revision } from '../base/brand.js';
import { copyBytes } from './byte-writer.js';
import { endOf, firstFieldExpiryOf } from './collections/field-expiry.js';
import { detach } from './collections/record-slabs.js';
import { ExpiryHeap } from './expiry-heap.js';
import { Memtable } from './memtable.js';
import { pagedItem, PagedString } from './paged-string.js';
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
/** The trait of the value: RAW, HAS_EXPIRING_FIELDS, LOCK, REGISTRATION or 0. */
const TRAIT = 12;
/** The position of a collection's type in COLLECTION_TYPES plus 1; 0 for a string or a tombstone. */
const TYPE = 13;

const RAW = 1;
const HAS_EXPIRING_FIELDS = 2;
const LOCK = 3;
const REGISTRATION = 4;

/** The change of an entry's mark in an expiry index: its time in the layers below and now, or 0 for none. */
export type MarkChange = readonly [entry: number, oldMs: number, newMs: number];

const NO_FLOATS = new Float64Array(0);
const NO_INTEGERS = new Int32Array(0);
const FIRST_ROWS = 8;
/** The headers of one log entry that share a block. A buffer for each takes a fifth of an HSET on small hashes. */
const BLOCK = { entriesMin: 32, valueBytesMax: 1023 } as const;

/**
 * The memtable of a leader-based group. Items are rows of a flat array, so a put allocates nothing, and each read
 * builds an Item of its own. A tombstone has version 0, and an expiry of 0 means none.
 */
export class ItemMemtable extends Memtable<Item> {
  /** The entries that expire, unless a later memtable has changed their keys. */
  readonly expiring = new ExpiryHeap(this.keys);
  /** The hashes with expiring fields by their first expiry, unless a later memtable has changed their keys. */
  readonly expiringFields = new ExpiryHeap(this.keys);
  protected readonly entryBytes = ROW_BYTES;
  /** The buffer that holds each entry's value: usually the payload of a log entry. */
  readonly #sources: (Uint8Array | PagedString | null)[] = [];
  /** The entries whose values may be views of slabs. */
  readonly #inSlabs = new Set<number>();
  /** The number of current headers in each block. */
  readonly #blocks = new Map<Uint8Array, { headers: number }>();
  /** The bytes of the blocks that have lost their last header since `detach`. */
  #freedBytes = 0;
  /** The first field expiry in the layers below, or 0, of each entry that has or has had expiring fields. */
  readonly #fieldsBelowMs = new Map<number, number>();
  /** `Item.downtimeMs` of each entry that holds or has held a registration. */
  readonly #downtimesMs = new Map<number, number>();
  #floats = NO_FLOATS;
  #integers = NO_INTEGERS;
  /** The number of items that commands have stored. Unlike plain puts, each may bring a buffer of its own. */
  #stored = 0;
  /** The bytes of paged strings that were only in the checkpoint when they were stored. */
  #unreadBytes = 0;

  /** Includes the bytes that reads may yet bring into memory. */
  override get bytes(): number {
    return super.bytes + this.#unreadBytes;
  }

  protected override get objects(): number {
    return Math.min(this.#stored, this.keys.size);
  }

  /** Adds an entry, with the times of its key's marks in the layers below. The next checkpoint deletes those marks. */
  override add(probe: KeyProbe, expiryBelowMs = 0, fieldsBelowMs = 0): number {
    const entry = super.add(probe);
    if (fieldsBelowMs > 0) this.#fieldsBelowMs.set(entry, fieldsBelowMs);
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

  /** The time from which the entry's key is absent (`endOf`); 0 for never. */
  expiryAt(entry: number): number {
    if (this.#integers[entry * INTEGERS + TRAIT] === HAS_EXPIRING_FIELDS) return endOf(this.valueAt(entry));
    return this.#floats[entry * FLOATS + EXPIRES_AT_MS] as number;
  }

  /** The changes to the marks of keys. Dead entries count, too: a dropped range of keys does not cover their marks. */
  *keyMarks(): Generator<MarkChange> {
    for (let entry = 0; entry < this.keys.size; entry++) {
      const oldMs = this.expiryBelowAt(entry);
      const newMs = this.expiryAt(entry);
      if (oldMs !== newMs) yield [entry, oldMs, newMs];
    }
  }

  /** The changes to the marks of hashes with expiring fields. */
  *fieldMarks(): Generator<MarkChange> {
    for (const [entry, oldMs] of this.#fieldsBelowMs) {
      const newMs = firstFieldExpiryOf(this.valueAt(entry));
      if (oldMs !== newMs) yield [entry, oldMs, newMs];
    }
  }

  expiryBelowAt(entry: number): number {
    return this.#floats[entry * FLOATS + EXPIRY_BELOW_MS] as number;
  }

  valueBytesAt(entry: number): number {
    return (this.#integers[entry * INTEGERS + END] as number) - (this.#integers[entry * INTEGERS + START] as number);
  }

  isPagedAt(entry: number): boolean {
    return this.#sources[entry] instanceof PagedString;
  }

  isCollectionAt(entry: number): boolean {
    return this.#integers[entry * INTEGERS + TYPE] !== 0;
  }

  valueAt(entry: number): Item | null {
    const source = this.#sources[entry] as Uint8Array | PagedString | null;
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
      source instanceof PagedString
        ? pagedItem(source, createRevision, modRevision, version, expiresAtMs)
        : expiresAtMs === 0
          ? { source, start, end, createRevision, modRevision, version }
          : { source, start, end, createRevision, modRevision, version, expiresAtMs };
    const trait = integers[entry * INTEGERS + TRAIT];
    if (trait === RAW) item.isRaw = true;
    else if (trait === LOCK) item.isLock = true;
    else if (trait === REGISTRATION) Object.assign(item, { isLock: true, downtimeMs: this.#downtimesMs.get(entry) });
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
    if (item.pages !== undefined && !this.isPagedAt(entry)) this.#unreadBytes += item.pages.unreadBytes;
    this.setValue(entry, item.pages ?? item.source, item.start, item.end);
    this.setMetadata(entry, item.createRevision, item.modRevision, item.version, item.expiresAtMs ?? 0);
    if (item.isRaw === true) this.#integers[entry * INTEGERS + TRAIT] = RAW;
    else if (item.downtimeMs !== undefined) {
      this.#integers[entry * INTEGERS + TRAIT] = REGISTRATION;
      this.#downtimesMs.set(entry, item.downtimeMs);
    } else if (item.isLock === true) this.#integers[entry * INTEGERS + TRAIT] = LOCK;
    if (item.type === undefined) return;
    this.#integers[entry * INTEGERS + TYPE] = COLLECTION_TYPES.indexOf(item.type) + 1;
    this.#inSlabs.add(entry);
    const firstMs = firstFieldExpiryOf(item);
    if (firstMs === 0) return;
    this.#integers[entry * INTEGERS + TRAIT] = HAS_EXPIRING_FIELDS;
    this.expiringFields.set(entry, firstMs);
    this.expiring.set(entry, endOf(item));
    if (!this.#fieldsBelowMs.has(entry)) this.#fieldsBelowMs.set(entry, 0);
  }

  /**
   * Copies the headers that were stored since the last call out of their slabs (collections/record-slabs.ts). Returns the
   * growth of the blocks that short ones share. A block is freed once all its headers are overwritten.
   */
  detach(): number {
    if (this.#inSlabs.size === 0) return 0;
    const short: number[] = [];
    let bytes = 0;
    for (const entry of this.#inSlabs) {
      if (!this.isCollectionAt(entry)) continue;
      if (this.#inSlabs.size < BLOCK.entriesMin || this.valueBytesAt(entry) > BLOCK.valueBytesMax) {
        this.#sources[entry] = detach(this.#sources[entry] as Uint8Array);
        continue;
      }
      short.push(entry);
      bytes += this.valueBytesAt(entry);
    }
    this.#inSlabs.clear();
    if (bytes > 0) this.#moveTo(new Uint8Array(bytes), short);
    const growth = bytes - this.#freedBytes;
    this.#freedBytes = 0;
    return growth;
  }

  #leaveBlock(source: Uint8Array): void {
    const block = this.#blocks.get(source);
    if (block === undefined || --block.headers > 0) return;
    this.#blocks.delete(source);
    this.#freedBytes += source.length;
  }

  #moveTo(block: Uint8Array, entries: readonly number[]): void {
    const integers = this.#integers;
    this.#blocks.set(block, { headers: entries.length });
    let at = 0;
    for (const entry of entries) {
      const row = entry * INTEGERS;
      const start = integers[row + START] as number;
      integers[row + START] = at;
      at = copyBytes(block, at, this.#sources[entry] as Uint8Array, start, integers[row + END] as number);
      integers[row + END] = at;
      this.#sources[entry] = block;
    }
  }

  setValue(entry: number, source: Uint8Array | PagedString | null, start: number, end: number): void {
    const integers = this.#integers;
    if (integers[entry * INTEGERS + TRAIT] === HAS_EXPIRING_FIELDS) {
      this.expiringFields.set(entry, 0);
      this.expiring.set(entry, 0);
    }
    if (this.#blocks.size > 0 && this.isCollectionAt(entry)) this.#leaveBlock(this.#sources[entry] as Uint8Array);
    this.#sources[entry] = source;
    integers[entry * INTEGERS + START] = start;
    integers[entry * INTEGERS + END] = end;
    integers[entry * INTEGERS + TRAIT] = 0;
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
    let own = this.find(probe);
    if (own < 0) own = this.add(probe, later.expiryBelowAt(entry), later.#fieldsBelowMs.get(entry));
    this.store(own, later.valueAt(entry));
  }
}
