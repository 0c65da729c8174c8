/**
 * A hash is a MemberTable from fields to values. While the hash is small, each field's tag is its ordinal of insertion:
 * Redis keeps a small hash in that order, and applications have come to rely on it. Fields with an expiry lie in a
 * second table (expiring-fields.ts), and are absent for all methods once they have expired.
 */
import { assert } from '../../base/assert.js';
import type { Prng } from '../../base/prng.js';
import type { Collection } from './collection.js';
import type { ElementSink, PairSpans } from './element-sink.js';
import { EXPIRING_TABLE, ExpiringFields, type ExpiringEntry } from './expiring-fields.js';
import { EXPIRY_FIELD } from './field-expiry.js';
import {
  ELEMENT_BYTES_MAX_FIELD,
  LENGTH_MAX_FIELD,
  MemberTable,
  raiseHighWaterMarks,
  type Entry,
  type EntryPage,
} from './member-table.js';
import { expectRecords, HEAP, mapMetered } from './meter.js';
import { LOADED_MEMBERS_MIN, type RecordLoader } from './record-load.js';
import { sampleIndexes } from './sampling.js';

const TABLE_PREFIX = 0;
/** The prefixes of the member tables that hold fields. */
export const FIELD_TABLES: readonly number[] = [TABLE_PREFIX, EXPIRING_TABLE];
/** The header field with the next ordinal. */
const ORDINAL_FIELD = 2;
/** The defaults of hash-max-listpack-entries and hash-max-listpack-value in Redis. */
const LISTPACK_FIELDS_MAX = 512;
const LISTPACK_BYTES_MAX = 64;
/** The limit for the bytes that are read at once to restore the order of insertion. */
const ORDERED_BYTES_MAX = 8 * 1024 * 1024;

/** The ordinal of each field with its index in the low bits. Numbers sort natively, without a call per comparison. */
const sortKeys = new Float64Array(LISTPACK_FIELDS_MAX);

export type FieldParts = 'names' | 'values' | 'both';

export interface HashEntry extends Entry {
  /** The field's expiry in milliseconds since 1970; absent if the field is persistent. */
  readonly expiresAtMs?: number;
}

/** The time by which the fields of an opened hash expire. The collection's time is read only if a field has an expiry. */
function timeOf(collection: Collection): number {
  if (collection.field(EXPIRY_FIELD.firstMs) === 0) return 0;
  const lastMs = collection.field(EXPIRY_FIELD.lastMs);
  // A hash that was found has a live field, although a state fetched from another replica may have a later time.
  return lastMs === 0 ? collection.nowMs : Math.min(collection.nowMs, lastMs - 1);
}

export class Hash {
  readonly collection: Collection;
  /** The number of expired fields that this handle has deleted or overwritten. */
  reclaimed = 0;
  /** The persistent fields. */
  readonly #table: MemberTable;
  /** Null while no field has an expiry. */
  #expiring: ExpiringFields | null;
  /** The number of changes in the running `batch`; null outside of one. */
  #batchChanges: number | null = null;

  /** With a `nowMs` of 0, the handle shows all stored fields, expired or not. */
  constructor(collection: Collection, nowMs?: number) {
    this.collection = collection;
    this.#table = new MemberTable(collection, TABLE_PREFIX);
    const hasExpiries = collection.field(EXPIRY_FIELD.count) > 0;
    this.#expiring = hasExpiries ? new ExpiringFields(collection, nowMs ?? timeOf(collection)) : null;
  }

  /** The number of live fields. `Collection.length` also counts the expired ones that are not reclaimed yet. */
  get length(): number {
    return this.collection.length - (this.#expiring?.expired ?? 0);
  }

  /** True if a stored field has an expiry. */
  get hasExpiries(): boolean {
    return (this.#expiring?.stored ?? 0) > 0;
  }

  has(field: Uint8Array): boolean {
    return this.#table.has(field) || this.#liveExpiring(field) !== null;
  }

  get(field: Uint8Array): Uint8Array | null {
    return this.#table.get(field) ?? this.#liveExpiring(field)?.value ?? null;
  }

  /** A live field with its expiry. */
  find(field: Uint8Array): HashEntry | null {
    return this.#liveExpiring(field) ?? this.#table.entryAt(this.#table.subKeyOf(field));
  }

  /** The expiry of a field; undefined if it is persistent or absent. */
  expiryOf(field: Uint8Array): number | undefined {
    return this.#liveExpiring(field)?.expiresAtMs;
  }

  #liveExpiring(field: Uint8Array): ExpiringEntry | null {
    const entry = this.#expiring?.find(field) ?? null;
    return entry !== null && this.#expiring?.isLive(entry) === true ? entry : null;
  }

  /** Sets a field and its expiry; without `expiresAtMs` it is persistent. Returns true if the field is new. */
  set(field: Uint8Array, value: Uint8Array, expiresAtMs?: number): boolean {
    const { collection } = this;
    collection.journal?.beforeSet(field, value);
    if (expiresAtMs !== undefined) this.#expiring ??= new ExpiringFields(collection, 0);
    const expiring = this.#expiring;
    const persistentTag = this.#table.tagOf(field);
    const before = persistentTag === null && expiring !== null ? expiring.find(field) : null;
    let ordinal = persistentTag;
    if (before === null) collection.length += Number(ordinal === null);
    else if (expiring?.isLive(before) === true) ordinal = before.tag;
    else this.reclaimed++;
    raiseHighWaterMarks(collection, Math.max(field.length, value.length));
    const tag = ordinal ?? this.#nextOrdinal();
    if (expiresAtMs === undefined) {
      this.#table.set(field, value, tag);
      if (before !== null) expiring?.delete(before);
    } else {
      if (persistentTag !== null) this.#table.delete(field);
      expiring?.put({ member: field, value, tag, expiresAtMs }, before);
    }
    this.#onChange();
    return ordinal === null;
  }

  /** Fills an empty hash with distinct fields. The records equal those that `set` writes. */
  load(fields: readonly (Omit<Entry, 'tag'> & { readonly expiresAtMs?: number | undefined })[]): void {
    const { collection } = this;
    const isLoaded =
      fields.length >= LOADED_MEMBERS_MIN && fields.every(({ expiresAtMs }) => expiresAtMs === undefined);
    const loader = isLoaded ? collection.beginLoad() : null;
    if (loader === null) {
      return this.batch(() => {
        for (const { expiresAtMs, member, value } of fields) this.set(member, value, expiresAtMs);
      });
    }
    for (const { member, value } of fields) {
      collection.length++;
      raiseHighWaterMarks(collection, Math.max(member.length, value.length));
      this.#table.load(loader, member, value, this.#nextOrdinal());
    }
    loader.end();
  }

  /** Adds the fields of a hash without expiries to the load of a copy. The ScanCache serves repeated copies of a small hash. */
  copyTo(loader: RecordLoader): void {
    this.#table.copyTo(loader);
  }

  /** Returns false if the field was absent. */
  delete(field: Uint8Array): boolean {
    if (this.#table.has(field)) this.#table.delete(field);
    else {
      const entry = this.#liveExpiring(field);
      if (entry === null) return false;
      this.#expiring?.delete(entry);
    }
    this.collection.length--;
    this.collection.journal?.onRemoved(field);
    this.#onChange();
    return true;
  }

  /** Deletes a field that has been given an expiry in the past, and counts it in `reclaimed`. */
  expire(field: Uint8Array): void {
    if (this.delete(field)) this.reclaimed++;
  }

  #onChange(): void {
    if (this.#batchChanges === null) this.#expiring?.commit();
    else this.#batchChanges++;
  }

  /**
   * Runs `work`, and orders the expiries that it has changed in one pass, which is several times faster for many fields.
   * `work` may only look up, set and delete single fields.
   */
  batch<T>(work: () => T): T {
    this.#batchChanges = 0;
    const result = work();
    if (this.#batchChanges > 0) this.#expiring?.commit();
    this.#batchChanges = null;
    return result;
  }

  /** Deletes up to `limit` expired fields, and adds their number to `reclaimed`. */
  reclaim(limit: number): void {
    const count = this.#expiring?.reclaim(limit) ?? 0;
    if (count === 0) return;
    this.reclaimed += count;
    this.collection.length -= count;
    this.#expiring?.commit();
  }

  /** Yields all fields in bounded pages: those of a small hash in one page, in the order of insertion. */
  *pages(): Generator<readonly HashEntry[]> {
    if (this.isOrdered) yield this.all();
    else {
      if (this.#persistent > 0) yield* this.#table.pages();
      yield* this.#expiring?.pages() ?? [];
    }
  }

  /** Passes the names of all fields, their values, or both to `sink`, in the order of `pages`. */
  emit(sink: ElementSink, parts: FieldParts): void {
    const emit = ({ key, keyEnd, keyStart, value, valueEnd, valueStart }: PairSpans): void => {
      if (parts !== 'values') sink.bytes(key, keyStart, keyEnd);
      if (parts !== 'names') sink.bytes(value, valueStart, valueEnd);
    };
    if (!this.isOrdered) return this.#visit(emit);
    const fields: PairSpans[] = [];
    this.#visit((field, ordinal) => {
      sortKeys[fields.length] = ordinal * LISTPACK_FIELDS_MAX + fields.length;
      fields.push(field);
    });
    assert(fields.length <= LISTPACK_FIELDS_MAX, 'an ordered hash is small');
    sortKeys.subarray(0, fields.length).sort();
    for (let at = 0; at < fields.length; at++)
      emit(fields[(sortKeys[at] as number) & (LISTPACK_FIELDS_MAX - 1)] as PairSpans);
  }

  #visit(onField: (field: PairSpans, ordinal: number) => void): void {
    if (this.#persistent > 0) this.#table.visit(onField);
    for (const page of this.#expiring?.pages() ?? []) {
      for (const { member: key, tag, value } of page)
        onField({ key, keyStart: 0, keyEnd: key.length, value, valueStart: 0, valueEnd: value.length }, tag);
    }
  }

  all(): HashEntry[] {
    const entries: HashEntry[] = this.#persistent > 0 ? this.#table.all() : [];
    for (const page of this.#expiring?.pages() ?? []) for (const entry of page) entries.push(this.#table.kept(entry));
    return this.isOrdered ? entries.sort(byOrdinal) : entries;
  }

  /** The number of persistent fields. A table without any may still hold many tombstones, so it is not scanned. */
  get #persistent(): number {
    return this.collection.length - (this.#expiring?.stored ?? 0);
  }

  /** Reads a page of HSCAN. A small hash is one page, in the order of insertion. */
  page(cursor: number, count: number): EntryPage<HashEntry> {
    const isListpack = this.collection.field(ELEMENT_BYTES_MAX_FIELD) <= LISTPACK_BYTES_MAX;
    const isWhole = this.isOrdered && (isListpack || (cursor === 0 && this.length <= count));
    return isWhole ? { entries: this.all(), cursor: 0 } : this.pageByPosition(cursor, count);
  }

  /** Like `page`, but also a small hash is read in pages, and so not in the order of insertion. */
  pageByPosition(cursor: number, count: number): EntryPage<HashEntry> {
    if (this.#expiring === null) return this.#table.page(cursor, count);
    if (this.#persistent === 0) return this.#expiring.page(cursor, count);
    const half = Math.ceil(count / 2);
    return this.#merged([this.#table.page(cursor, half), this.#expiring.page(cursor, half)]);
  }

  /** Cuts the pages of both tables at the nearer cursor. A field has the same position in both, so it may change tables. */
  #merged(pages: readonly EntryPage<HashEntry>[]): EntryPage<HashEntry> {
    const end = Math.min(...pages.map(({ cursor }) => (cursor === 0 ? Infinity : cursor)));
    const entries = pages.flatMap((page) =>
      page.cursor === end ? page.entries : page.entries.filter(({ member }) => this.#table.positionOf(member) < end),
    );
    return { entries, cursor: end === Infinity ? 0 : end };
  }

  sample(random: Prng, count: number, isDistinct: boolean): HashEntry[] {
    const expiring = this.#expiring;
    if (expiring === null) return this.#table.sample(random, count, isDistinct);
    const persistent = this.#persistent;
    const ranks = sampleIndexes(random, this.length, count, isDistinct, this.collection);
    const fromTable = ranks.filter((rank) => rank < persistent).length;
    const drawn = fromTable === 0 ? [] : this.#table.sample(random, fromTable, isDistinct, persistent);
    return mapMetered(ranks, this.collection, HEAP.slot, (rank) =>
      rank < persistent ? (drawn.pop() as Entry) : this.#table.kept(expiring.at(rank - persistent)),
    );
  }

  /** True while `all` returns the fields in the order of insertion. */
  get isOrdered(): boolean {
    const { collection } = this;
    const bytes = 2 * collection.length * collection.field(ELEMENT_BYTES_MAX_FIELD);
    return collection.field(LENGTH_MAX_FIELD) <= LISTPACK_FIELDS_MAX && bytes <= ORDERED_BYTES_MAX;
  }

  #nextOrdinal(): number {
    const { collection } = this;
    if (collection.field(LENGTH_MAX_FIELD) > LISTPACK_FIELDS_MAX) return 0;
    const ordinal = collection.field(ORDINAL_FIELD);
    collection.setField(ORDINAL_FIELD, ordinal + 1);
    return ordinal;
  }
}

/** Fills an empty hash with the live fields of `source`. */
export function copyLiveFields(source: Hash, target: Hash): void {
  expectRecords(target.collection, source.length);
  for (const page of source.pages()) {
    target.batch(() => page.forEach(({ expiresAtMs, member, value }) => target.set(member, value, expiresAtMs)));
  }
}

function byOrdinal(a: Entry, b: Entry): number {
  return a.tag - b.tag;
}
