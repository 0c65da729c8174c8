/**
 * A map from members to values in the records of a collection, one record each:
 *
 *   short member   prefix, hash (4 bytes, even), member   →  tag (varint), value
 *   long member    prefix, SHA-256 (first 4 bytes odd)    →  tag (varint), member length (varint), member, value
 *
 * The first four bytes after the prefix are the member's position. Records are ordered by position, which does not
 * depend on the other members, so a position is a SCAN cursor that needs no state and is valid at every replica.
 */
import {
  byteAt,
  latin1Slice,
  latin1ToBytes,
  latin1Write,
  readVarint,
  varintSize,
  writeVarint,
  type Cursor,
} from '../../../native-like/bytes/index.js';
import { keyHash } from '../../../native-like/key-hash/index.js';
import type { Prng } from '../../base/prng.js';
import { drawOccupant } from '../../base/seats.js';
import { SegmentedMap } from '../../base/segmented-map.js';
import { sha256 } from '../../base/sha256.js';
import { recentString } from '../recent-strings.js';
import type { ValueRef } from '../types.js';
import type { Collection, SubKey, SubRecord } from './collection.js';
import type { ByteSource, ElementSink, PairSpans } from './element-sink.js';
import { HEAP, mapMetered } from './meter.js';
import { copyBytes, type RecordLoader } from './record-load.js';
import { allocateRecord } from './record-slabs.js';
import { sampleIndexes } from './sampling.js';

/** The header field with the largest length that a hash, set or sorted set has had. */
export const LENGTH_MAX_FIELD = 0;
/** The header field with the bytes of the longest member or value ever added. A set does not count integers. */
export const ELEMENT_BYTES_MAX_FIELD = 1;

/** The longest member that is part of its sub-key. The store keeps sub-keys in its indexes, so they stay short. */
const INLINE_BYTES_MAX = 64;
/** V8 keeps typed arrays up to this size on its heap. */
const HEAP_ARRAY_BYTES = 64;
const POSITION_BYTES = 4;
export const POSITIONS = 2 ** 32;
/** The offset of a short member in its sub-key. */
export const MEMBER_AT = 1 + POSITION_BYTES;

/** Bounds of one scan, which reads its records into memory. */
const PAGE_RECORDS = 4096;
const PAGE_BYTES = 8 * 1024 * 1024;
/** Work units for decoding an element. */
const ELEMENT_WORK = 10;
/** Bytes that one work unit hashes and copies. */
const HASHED_BYTES_PER_UNIT = 4;

/** The measured cost of decoding an element beyond ELEMENT_WORK, of a lookup in a large Map, and of a seat on average. */
const SURCHARGE = { element: 300, lookup: 50, seat: 400 } as const;
/** The heap of a decoded entry besides its bytes. */
const ENTRY_HEAP_BYTES = HEAP.object + HEAP.bytes + HEAP.view;

/** Bytes that one work unit keeps in memory, which bounds logged calls of feature level 2 at 160 MB of elements. */
const KEPT_BYTES_PER_UNIT = 4;

/** The mean number of members in a sampling window, unless a large sample needs more. */
const WINDOW_MEMBERS = 8;
/** The number of windows over which a large sample is spread. A smaller sample takes each member from its own window. */
const SAMPLE_WINDOWS = 128;
/** Reading a table whole is cheaper than sampling it, up to this many members per window that the sample would need. */
const WHOLE_MEMBERS_PER_WINDOW = 64;
/** Consecutive fruitless windows that show clustered positions. By chance they occur less than once in 10^9 draws. */
const MISSES_MAX = 64;

export interface Entry {
  readonly member: Uint8Array;
  readonly value: Uint8Array;
  /** A non-negative safe integer that the table's user stores with the member. */
  readonly tag: number;
}

export interface EntryPage<T = Entry> {
  readonly entries: readonly T[];
  /** The cursor of the next page; 0 after the last one. */
  readonly cursor: number;
}

const EMPTY = new Uint8Array(0);
const reading: Cursor = { at: 0 };
/** The sub-key that `MemberTable.load` has added last, from the first byte on. */
export const loadedSubKey: Uint8Array = new Uint8Array(new ArrayBuffer(MEMBER_AT + INLINE_BYTES_MAX));
/** The record of a short member with a short value, while `MemberTable.load` copies it. */
const loadedRecord = new Uint8Array(new ArrayBuffer(1024));

/** The table's user maintains `Collection.length` and the two high-water marks, on which paging and sampling rely. */
export class MemberTable {
  readonly #collection: Collection;
  readonly #prefix: number;
  /** The last member that `subKeyOf` hashed, and the result: most writes follow a read of the same member. */
  #lastMember: Uint8Array | null = null;
  #lastSubKey: SubKey = '';

  /** `prefix` is the first byte of the table's sub-keys, below 255. */
  constructor(collection: Collection, prefix: number) {
    this.#collection = collection;
    this.#prefix = prefix;
  }

  /** The member's sub-key, of at most 69 bytes. It identifies the member. */
  subKeyOf(member: Uint8Array): SubKey {
    if (member === this.#lastMember) return this.#lastSubKey;
    if (member.length <= INLINE_BYTES_MAX) {
      const text = recentString(member, 0, member.length);
      this.#lastSubKey = this.#startOf(keyHash(text, 0) & ~1) + text;
    } else {
      this.#collection.charge(Math.floor(member.length / HASHED_BYTES_PER_UNIT));
      const digest = sha256(member);
      this.#lastSubKey = this.#startOf(uint32At(digest, 0) | 1) + digest.slice(POSITION_BYTES);
    }
    this.#lastMember = member;
    return this.#lastSubKey;
  }

  has(member: Uint8Array): boolean {
    return this.recordOf(member) !== null;
  }

  get(member: Uint8Array): Uint8Array | null {
    const record = this.recordOf(member);
    if (record === null) return null;
    reading.at = 0;
    readVarint(record, reading);
    const memberBytes = member.length > INLINE_BYTES_MAX ? readVarint(record, reading) : 0;
    return record.subarray(reading.at + memberBytes);
  }

  /** The member's record, which ends with its value. Unlike the view of `get`, it moves no short array off the heap. */
  recordOf(member: Uint8Array): Uint8Array | null {
    return this.#collection.get(this.subKeyOf(member));
  }

  /** The entry with a sub-key; null if there is none. */
  entryAt(subKey: SubKey): Entry | null {
    const record = this.#collection.get(subKey);
    if (record === null) return null;
    this.#collection.chargeLocal(SURCHARGE.element);
    return entryOf([subKey, record]);
  }

  /** The member's position, whether or not it is in the table. */
  positionOf(member: Uint8Array): number {
    this.#collection.chargeLocal(SURCHARGE.element);
    return uint32At(this.subKeyOf(member), 1);
  }

  /** The member's tag; null if the member is absent. */
  tagOf(member: Uint8Array): number | null {
    const record = this.recordOf(member);
    if (record === null) return null;
    reading.at = 0;
    return readVarint(record, reading);
  }

  /** Adds or replaces a member without reading it. */
  set(member: Uint8Array, value: Uint8Array, tag = 0): void {
    const record = encodeRecord(member, value, tag);
    this.#collection.set(this.subKeyOf(member), record);
  }

  /** Like `set`, for a new member of a load. Leaves its sub-key in `loadedSubKey`, and returns the length of that. */
  load(loader: RecordLoader, member: Uint8Array, value: Uint8Array, tag: number): number {
    if (member.length > INLINE_BYTES_MAX || varintSize(tag) + value.length > loadedRecord.length) {
      const end = latin1Write(loadedSubKey, 0, this.subKeyOf(member));
      loader.add(loadedSubKey, 0, end, encodeRecord(member, value, tag));
      return end;
    }
    const end = copyBytes(member, 0, member.length, loadedSubKey, MEMBER_AT);
    const position = keyHash(latin1Slice(loadedSubKey, MEMBER_AT, end), 0) & ~1;
    loadedSubKey[0] = this.#prefix;
    for (let at = 1; at < MEMBER_AT; at++) loadedSubKey[at] = position >>> (8 * (POSITION_BYTES - at));
    const valueAt = writeVarint(loadedRecord, 0, tag);
    loader.add(loadedSubKey, 0, end, loadedRecord, copyBytes(value, 0, value.length, loadedRecord, valueAt));
    return end;
  }

  /** Deletes a member without reading it. */
  delete(member: Uint8Array): void {
    this.#collection.delete(this.subKeyOf(member));
  }

  /** The member with a sub-key that is in the table. Only a long member needs a read. */
  memberAt(subKey: SubKey): Uint8Array {
    this.#collection.chargeLocal(SURCHARGE.element);
    if (!isDigest(subKey)) return latin1ToBytes(subKey.slice(MEMBER_AT));
    return entryOf([subKey, this.#collection.get(subKey) ?? EMPTY]).member;
  }

  /**
   * Reads about `count` members from position `cursor` on: fewer if they are large, and more if several share the last
   * position. An iteration from cursor 0 returns every member that is present throughout exactly once.
   */
  page(cursor: number, count: number): EntryPage {
    const entries: Entry[] = [];
    if (cursor >= POSITIONS) return { entries, cursor: 0 };
    const end = this.#startOf(POSITIONS);
    let bytes = 0;
    let last = -1;
    for (let start = this.#startOf(cursor); ;) {
      const limit = Math.min(Math.max(count - entries.length, 1), this.#scanRecordsMax()) + 1;
      const records = this.#collection.scan({ start, end, limit, readsAhead: true });
      this.#collection.charge(ELEMENT_WORK * records.length);
      for (const record of records) {
        const position = uint32At(record[0], 1);
        if (position !== last && (entries.length >= count || bytes >= PAGE_BYTES)) return { entries, cursor: position };
        this.#collection.chargeLocal(SURCHARGE.element);
        entries.push(entryOf(record));
        bytes += record[0].length + record[1].length;
        last = position;
        start = record[0];
      }
      if (records.length < limit) return { entries, cursor: 0 };
      start += '\0';
    }
  }

  /** Yields all members in bounded pages. The caller may delete members that it has been given. */
  *pages(): Generator<readonly Entry[]> {
    let cursor = 0;
    do {
      const page = this.page(cursor, PAGE_RECORDS);
      if (page.entries.length > 0) yield page.entries;
      cursor = page.cursor;
    } while (cursor !== 0);
  }

  /** Visits all members with their values, in the order of `pages`. */
  visit(onEntry: (entry: PairSpans, tag: number) => void): void {
    this.#collection.visit(this.#prefix, this.#scanRecordsMax(), (spans) => {
      const { key, keyStart, value } = spans;
      reading.at = spans.valueStart;
      const tag = readVarint(value, reading);
      if (isDigest(key, keyStart)) {
        const memberBytes = readVarint(value, reading);
        spans.key = value;
        spans.keyStart = reading.at;
        spans.keyEnd = reading.at += memberBytes;
      } else spans.keyStart += MEMBER_AT;
      spans.valueStart = reading.at;
      onEntry(spans, tag);
    });
  }

  /** Adds all records of an unpacked table to the load of a copy. */
  copyTo(loader: RecordLoader): void {
    this.#collection.visit(this.#prefix, this.#scanRecordsMax(), ({ key, keyEnd, keyStart, value }) =>
      loader.add(key, keyStart, keyEnd, value),
    );
  }

  /** Like `memberAt`, for a sub-key in stored bytes, of which a short member is a view. */
  memberIn({ end, source, start }: ValueRef): Uint8Array {
    if (isDigest(source, start)) return this.memberAt(latin1Slice(source, start, end));
    this.#collection.chargeLocal(SURCHARGE.element);
    return source.subarray(start + MEMBER_AT, end);
  }

  /** Like `memberAt`, for the sub-key in a span of `source`. */
  emitMember(source: Uint8Array, start: number, end: number, sink: ElementSink): void {
    if (!isDigest(source, start)) return sink.bytes(source, start + MEMBER_AT, end);
    const member = this.memberAt(latin1Slice(source, start, end));
    sink.bytes(member, 0, member.length);
  }

  all(): Entry[] {
    const entries: Entry[] = [];
    for (const page of this.pages()) for (const entry of page) entries.push(this.kept(entry));
    return entries;
  }

  /** Charges for an entry that stays in memory until the call ends. */
  kept<T extends Entry>(entry: T): T {
    chargeKept(this.#collection, entry.member.length + entry.value.length, ENTRY_HEAP_BYTES);
    return entry;
  }

  /** Draws `count` of the table's `length` members, each with equal probability. Distinct ones need `count <= length`. */
  sample(random: Prng, count: number, isDistinct: boolean, length = this.#collection.length): Entry[] {
    const readsWhole = length <= Math.max(WHOLE_MEMBERS_PER_WINDOW * Math.min(count, SAMPLE_WINDOWS), 3 * count);
    const drawn = readsWhole
      ? null
      : (this.#sampleSeats(random, count, isDistinct) ?? this.#sampleWindows(random, count, isDistinct, length));
    return drawn ?? this.#atRanks(sampleIndexes(random, length, count, isDistinct, this.#collection));
  }

  /** Draws each member with about one block read. Returns null if there are no seats, or if windows cost less. */
  #sampleSeats(random: Prng, count: number, isDistinct: boolean): Entry[] | null {
    const collection = this.#collection;
    const seats = count > SAMPLE_WINDOWS ? null : collection.seats?.(this.#startOf(0), this.#startOf(POSITIONS));
    if (!seats) return null;
    const drawn: Entry[] = [];
    const seen = new Set<SubKey>();
    for (let repeats = 0; drawn.length < count;) {
      const record = drawOccupant(seats, random, () => collection.chargeLocal(SURCHARGE.seat));
      if (record === null || repeats === MISSES_MAX) return null;
      repeats = seen.has(record[0]) ? repeats + 1 : 0;
      if (repeats > 0) continue;
      if (isDistinct) seen.add(record[0]);
      drawn.push(this.kept(entryOf(record)));
    }
    return drawn;
  }

  /** Picks members by their rank in one pass over the table, which keeps no others in memory. */
  #atRanks(ranks: readonly number[]): Entry[] {
    const wanted = new SegmentedMap<number, Entry | null>();
    this.#collection.hold(HEAP.entry * Math.min(ranks.length, this.#collection.length));
    for (const rank of ranks) {
      this.#collection.chargeLocal(SURCHARGE.lookup);
      wanted.set(rank, null);
    }
    let rank = 0;
    for (const page of this.pages()) {
      for (const entry of page) {
        if (wanted.has(rank)) wanted.set(rank, this.kept(entry));
        rank++;
      }
    }
    return mapMetered(ranks, this.#collection, HEAP.slot, (each) => wanted.get(each) as Entry);
  }

  /**
   * Rejection sampling: reads a random one of equally wide windows of positions, and draws among a fixed number of
   * seats, of which the window's members occupy the first. The member that follows a random position would not do: its
   * probability is proportional to the gap before it. Returns null if the positions are too clustered.
   */
  #sampleWindows(random: Prng, count: number, isDistinct: boolean, length: number): Entry[] | null {
    const draws = Math.ceil(count / SAMPLE_WINDOWS);
    const mean = Math.max(WINDOW_MEMBERS, draws);
    // The members of a window are Poisson distributed, and exceed the seats less than once in a million windows.
    const seats = Math.ceil(mean + 6 * Math.sqrt(mean));
    const windows = Math.ceil(length / mean);
    const boundary = (window: number): SubKey => this.#startOf(Math.floor((window / windows) * POSITIONS));
    const drawn: Entry[] = [];
    const seen = new SegmentedMap<SubKey, true>();
    for (let misses = 0; drawn.length < count; misses++) {
      if (misses === MISSES_MAX) return null;
      const window = random.between(0, windows - 1);
      const records = this.#collection.scan({ start: boundary(window), end: boundary(window + 1), limit: seats });
      for (const seat of sampleIndexes(random, seats, draws, true, this.#collection)) {
        const record = records[seat];
        if (record === undefined || drawn.length === count || seen.has(record[0])) continue;
        if (isDistinct) seen.set(record[0], true);
        drawn.push(this.kept(entryOf(record)));
        misses = -1;
      }
    }
    return drawn;
  }

  /** The number of records that fit into PAGE_BYTES even if each has the longest member and value. */
  #scanRecordsMax(): number {
    const recordBytes = 1 + 2 * this.#collection.field(ELEMENT_BYTES_MAX_FIELD);
    return Math.min(PAGE_RECORDS, Math.ceil(PAGE_BYTES / recordBytes));
  }

  /** The lowest sub-key of a position; for POSITIONS, the end of the table. */
  #startOf(position: number): SubKey {
    if (position === POSITIONS) return String.fromCharCode(this.#prefix + 1);
    const char = String.fromCharCode;
    return char(this.#prefix, position >>> 24, (position >>> 16) & 0xff, (position >>> 8) & 0xff, position & 0xff);
  }
}

/** The longest sub-key of members with up to `memberBytes`. */
export function subKeyBytesMax(memberBytes: number): number {
  return MEMBER_AT + Math.min(memberBytes, INLINE_BYTES_MAX);
}

/** Charges for an element of a sample or of a whole collection, which may be larger than memory. */
export function chargeKept(collection: Collection, bytes: number, objectBytes: number): void {
  collection.hold(objectBytes + bytes);
  collection.charge(Math.floor(bytes / KEPT_BYTES_PER_UNIT));
}

/** Raises the high-water marks of a collection to its length, and to `elementBytes`. */
export function raiseHighWaterMarks(collection: Collection, elementBytes: number): void {
  if (collection.length > collection.field(LENGTH_MAX_FIELD)) collection.setField(LENGTH_MAX_FIELD, collection.length);
  if (elementBytes > collection.field(ELEMENT_BYTES_MAX_FIELD)) {
    collection.setField(ELEMENT_BYTES_MAX_FIELD, elementBytes);
  }
}

function encodeRecord(member: Uint8Array, value: Uint8Array, tag: number): Uint8Array {
  const isLong = member.length > INLINE_BYTES_MAX;
  const memberBytes = isLong ? varintSize(member.length) + member.length : 0;
  const record = allocateRecord(varintSize(tag) + memberBytes + value.length);
  const at = writeVarint(record, 0, tag);
  if (isLong) record.set(member, writeVarint(record, at, member.length));
  record.set(value, at + memberBytes);
  return record;
}

function uint32At(text: string, at: number): number {
  const high = (byteAt(text, at) << 24) | (byteAt(text, at + 1) << 16);
  return (high | (byteAt(text, at + 2) << 8) | byteAt(text, at + 3)) >>> 0;
}

function isDigest(subKey: ByteSource, start = 0): boolean {
  const at = start + POSITION_BYTES;
  return ((typeof subKey === 'string' ? subKey.charCodeAt(at) : (subKey[at] as number)) & 1) === 1;
}

/** A view of a short array would first move it off V8's heap, which costs ten times as much as a copy. */
function tailOf(record: Uint8Array, start: number): Uint8Array {
  if (start === record.length) return EMPTY;
  return record.length <= HEAP_ARRAY_BYTES ? record.slice(start) : record.subarray(start);
}

function entryOf([subKey, record]: SubRecord): Entry {
  reading.at = 0;
  const tag = readVarint(record, reading);
  if (!isDigest(subKey)) {
    return { member: latin1ToBytes(subKey.slice(MEMBER_AT)), value: tailOf(record, reading.at), tag };
  }
  const memberBytes = readVarint(record, reading);
  const valueAt = reading.at + memberBytes;
  return { member: record.subarray(reading.at, valueAt), value: record.subarray(valueAt), tag };
}
