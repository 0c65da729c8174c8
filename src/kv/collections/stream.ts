/**
 * A stream: entries in segments (stream-segment.ts), an index of the segments, and consumer groups (stream-groups.ts).
 *
 * ```
 * 'e' number   a segment
 * 'i' …        the index: a sorted CountedTree of  firstAdded:id  lastAdded:id  length:u8  number:varint
 * 'd'          the largest id that XDEL has deleted, if any
 * ```
 *
 * An append rewrites only the last segment, which the header names. The index element of that segment is therefore
 * out of date, except for its first id and its number, until another segment follows.
 */
import { readVarint, varintSize, writeVarint } from '../../../native-like/bytes/index.js';
import { assert, assertDefined } from '../../base/assert.js';
import { REDIS_7_4_LEVEL } from '../feature-level.js';
import type { Collection, SubKey } from './collection.js';
import { CountedTree } from './counted-tree.js';
import type { NestedSink } from './element-sink.js';
import { sortMetered } from './meter.js';
import type { RecordLoader } from './record-load.js';
import { ConsumerGroups, numberedKey, type GroupPosition } from './stream-groups.js';
import {
  ID_BYTES,
  MAX_ID,
  MIN_ID,
  compareIds,
  encodeId,
  fromHalves,
  highHalf,
  idAfter,
  isMinId,
  lowHalf,
  plus,
  readId,
  signedDifference,
  writeId,
  type StreamId,
  type Uint64,
} from './stream-id.js';
import { Segment, type StreamEntry } from './stream-segment.js';

export type { StreamEntry };

/**
 * The limit for the fields of one entry, in bytes with their length prefixes. An entry lies in one record, which must
 * not be longer than the longest string. It decides how logged calls end, so changing it needs a new feature level.
 */
export const ENTRY_BYTES_MAX = 8 * 1024 * 1024;
/** The limit for the field names and values of one entry, with which any entry fits the reply of a delivery. */
export const ENTRY_STRINGS_MAX = 200_000;

/** Header fields. A 64-bit integer takes two: its upper and its lower half. */
const FIELD = { lastMs: 2, lastSeq: 4, entriesAdded: 6, lastSegment: 8, lastNumber: 9 } as const;
const SEGMENT = 'e';
const AFTER_SEGMENTS = 'f';
const INDEX = 'i';
const MAX_DELETED = 'd';
const SUMMARY_LENGTH_AT = 2 * ID_BYTES;

/** Work units for encoding an entry into its segment, for decoding one, per string of either, and for a search. */
const WORK = { append: 100, read: 30, string: 10, search: 100 } as const;
/** The measured costs beyond WORK. */
const SURCHARGE = { append: 500, read: 200, string: 30, search: 400 } as const;

/**
 * The ways in which a removal treats consumer groups: it keeps their pending entries, removes them too, or spares the
 * entries that a group has yet to read or acknowledge.
 */
export const REFERENCE_POLICIES = ['keepref', 'delref', 'acked'] as const;
export type ReferencePolicy = (typeof REFERENCE_POLICIES)[number];

/** Which entries a trim removes from the start of a stream. */
export interface TrimRule {
  /** The number of entries to keep, or the smallest id to keep. */
  readonly threshold: number | StreamId;
  /** True to remove whole segments only. */
  readonly isApproximate: boolean;
  /** The most entries to remove; Infinity unless the trim is approximate. */
  readonly limit: number;
}

type SegmentSummary = Pick<Segment, 'length' | 'lastAddedId'>;

export class Stream {
  readonly collection: Collection;
  #indexTree: CountedTree | null = null;
  #groups: ConsumerGroups | null = null;
  /** The segment that was last read or written, and its number. */
  #cached: Segment | null = null;
  #cachedNumber = 0;
  #maxDeletedId: StreamId | null = null;
  #firstId: StreamId | null = null;

  constructor(collection: Collection) {
    this.collection = collection;
  }

  get length(): number {
    return this.collection.length;
  }

  get segmentCount(): number {
    return this.#index.length;
  }

  get groups(): ConsumerGroups {
    return (this.#groups ??= new ConsumerGroups(this.collection, () => this.#newNumber()));
  }

  /** A RecordWalk (open-collection.ts). The segments are point reads, which the cache serves, unlike a scan. */
  copyTo(loader: RecordLoader, copyRange: (start: SubKey, end: SubKey | null) => void): void {
    copyRange('', SEGMENT);
    for (let position = 0; position < this.segmentCount; position++) {
      const key = segmentKey(this.#numberAt(position));
      loader.addStored(key, 0, assertDefined(this.collection.get(key), 'the segments of a stream exist'));
    }
    copyRange(AFTER_SEGMENTS, null);
  }

  /** The id that the next entry must exceed. No entry has a larger one. */
  get lastId(): StreamId {
    return { ms: this.#uint64(FIELD.lastMs), seq: this.#uint64(FIELD.lastSeq) };
  }

  set lastId({ ms, seq }: StreamId) {
    this.#setUint64(FIELD.lastMs, ms);
    this.#setUint64(FIELD.lastSeq, seq);
  }

  /** The number of entries ever appended. */
  get entriesAdded(): Uint64 {
    return this.#uint64(FIELD.entriesAdded);
  }

  set entriesAdded(count: Uint64) {
    this.#setUint64(FIELD.entriesAdded, count);
  }

  /** The largest id that `delete` has removed; MIN_ID if none. */
  get maxDeletedId(): StreamId {
    if (this.#maxDeletedId !== null) return this.#maxDeletedId;
    const stored = this.collection.get(MAX_DELETED);
    return (this.#maxDeletedId = stored === null ? MIN_ID : readId(stored));
  }

  set maxDeletedId(id: StreamId) {
    if (compareIds(id, this.maxDeletedId) === 0) return;
    this.#maxDeletedId = id;
    this.collection.set(MAX_DELETED, encodeId(id));
  }

  /** The id of the first entry; MIN_ID if the stream is empty. */
  get firstId(): StreamId {
    return this.length === 0 ? MIN_ID : (this.#firstId ??= this.#segmentAt(0).idAt(0));
  }

  /** The id of the last entry; MIN_ID if the stream is empty. */
  get topId(): StreamId {
    if (this.length === 0) return MIN_ID;
    const segment = this.#segment(this.collection.field(FIELD.lastSegment));
    return segment.idAt(segment.length - 1);
  }

  /** Appends entries whose ids ascend from above `lastId`, and advances `lastId` and `entriesAdded`. */
  append(entries: readonly StreamEntry[]): void {
    if (entries.length === 0) return;
    const { collection } = this;
    let number = collection.field(FIELD.lastSegment);
    const stored = this.length === 0 ? null : this.#segment(number);
    let segment = stored;
    let { lastId } = this;
    for (const entry of entries) {
      assert(compareIds(entry.id, lastId) > 0, 'the ids of a stream ascend');
      collection.charge(WORK.append + WORK.string * entry.fields.length);
      collection.chargeLocal(SURCHARGE.append + SURCHARGE.string * entry.fields.length);
      lastId = entry.id;
      if (segment?.hasRoomFor(entry) === true) {
        segment = segment.with(entry);
        continue;
      }
      const index = this.#index;
      if (segment !== null) {
        if (segment !== stored) this.#write(number, segment);
        index.replace(index.length - 1, indexElement(segment, number));
      }
      segment = Segment.of(entry);
      number = this.#newNumber();
      index.insert(index.length, [indexElement(segment, number)]);
    }
    this.#write(number, segment as Segment);
    collection.setField(FIELD.lastSegment, number);
    collection.length += entries.length;
    this.lastId = lastId;
    this.entriesAdded = plus(this.entriesAdded, entries.length);
  }

  /** Adds entries whose ids the stream lacks, in any order and at any place. It rewrites the segments into which they fall. */
  insert(entries: readonly StreamEntry[]): void {
    const { collection } = this;
    const byId = (one: StreamEntry, other: StreamEntry): number => compareIds(one.id, other.id);
    const left = sortMetered([...entries], collection, byId);
    const top = left.at(-1)?.id ?? MIN_ID;
    // From the last segment to the first, so that a new segment moves none that is still to come.
    while (left.length > 0) {
      const position = Math.max(0, this.#positionOf((left.at(-1) as StreamEntry).id));
      const old = this.length === 0 ? null : this.#segmentAt(position);
      const isEarlier = ({ id }: StreamEntry): boolean => old !== null && compareIds(id, old.firstAddedId) < 0;
      const added = left.splice(position === 0 ? 0 : left.findLastIndex(isEarlier) + 1);
      const kept = Array.from({ length: old?.length ?? 0 }, (_, at) => this.#decode(old as Segment, at));
      if (old !== null) this.#dropSegments(position, 1, kept.length);
      this.#insertSegments(position, sortMetered([...kept, ...added], collection, byId));
    }
    if (compareIds(top, this.lastId) > 0) this.lastId = top;
    if (this.entriesAdded < this.length) this.entriesAdded = this.length;
  }

  #insertSegments(position: number, entries: readonly StreamEntry[]): void {
    const [{ collection }, index, segments] = [this, this.#index, [] as Segment[]];
    for (const entry of entries) {
      collection.chargeLocal(SURCHARGE.append + SURCHARGE.string * entry.fields.length);
      const last = segments.at(-1);
      if (last?.hasRoomFor(entry) === true) segments[segments.length - 1] = last.with(entry);
      else segments.push(Segment.of(entry));
    }
    const elements = segments.map((segment) => {
      const number = this.#newNumber();
      this.#write(number, segment);
      if (position === index.length) collection.setField(FIELD.lastSegment, number);
      return indexElement(segment, number);
    });
    index.insert(position, elements);
    collection.length += entries.length;
    this.#firstId = null;
  }

  get(id: StreamId): StreamEntry | null {
    const place = this.#find(id);
    return place === null ? null : this.#decode(place.segment, place.at);
  }

  has(id: StreamId): boolean {
    return this.#find(id) !== null;
  }

  /** Reads the entries with ids from `start` to `end`, both included, one segment at a time. */
  *entries(start = MIN_ID, end = MAX_ID, reverse = false): Generator<StreamEntry, void, undefined> {
    for (const { from, segment, to } of this.#spans(start, end, reverse))
      for (let at = 0; at < to - from; at++) yield this.#decode(segment, reverse ? to - 1 - at : from + at);
  }

  /** Passes the first `count` of `entries` to `sink`. The count is at least 1. */
  emit(sink: NestedSink, start: StreamId, end: StreamId, reverse: boolean, count: number): void {
    let left = count;
    for (const { from, segment, to } of this.#spans(start, end, reverse)) {
      for (let at = 0; at < to - from; at++) {
        segment.emit(reverse ? to - 1 - at : from + at, sink);
        if (--left === 0) return;
      }
    }
  }

  /** The segments of an interval, each with the indexes [from, to) of its entries in it. */
  *#spans(start: StreamId, end: StreamId, reverse: boolean): Generator<{ segment: Segment; from: number; to: number }> {
    if (this.length === 0 || compareIds(start, end) > 0 || compareIds(start, this.lastId) > 0) return;
    const first = Math.max(0, this.#positionOf(start));
    const last = this.#positionOf(end);
    for (let step = 0; step <= last - first; step++) {
      const position = reverse ? last - step : first + step;
      const segment = this.#segmentAt(position);
      const from = position === first ? segment.rank((id) => compareIds(id, start) < 0) : 0;
      const to = position === last ? segment.rank((id) => compareIds(id, end) <= 0) : segment.length;
      yield { segment, from, to };
    }
  }

  /** Counts the entries with ids above `id`. Counting stops at `enough` or a little more. */
  countAfter(id: StreamId, enough: number): number {
    if (compareIds(id, this.lastId) >= 0) return 0;
    const position = this.#positionOf(id);
    if (position < 0) return this.length;
    const segment = this.#segmentAt(position);
    let count = segment.length - segment.rank((other) => compareIds(other, id) <= 0);
    for (let at = position + 1; at < this.#index.length && count < enough; at++) count += this.#summaryAt(at).length;
    return count;
  }

  /** Deletes an entry. Returns false if there is none with this id. */
  delete(id: StreamId): boolean {
    const place = this.#find(id);
    if (place === null) return false;
    const { at, position, segment } = place;
    if (segment.length === 1) this.#dropSegments(position, 1, 1);
    else this.#cut(position, at, at + 1);
    if (compareIds(id, this.maxDeletedId) > 0) this.maxDeletedId = id;
    return true;
  }

  /** Removes the oldest entries, and returns their number. */
  trim({ isApproximate, limit, threshold }: TrimRule): number {
    const before = this.length;
    const excess = typeof threshold === 'number' ? before - threshold : before;
    if (excess <= 0) return 0;
    const isOld = (id: StreamId): boolean => typeof threshold === 'number' || compareIds(id, threshold) < 0;
    let segments = 0;
    let removed = 0;
    for (; removed < excess; segments++) {
      this.collection.charge(WORK.read);
      const { lastAddedId, length } = this.#summaryAt(segments);
      if (removed + length > Math.min(excess, limit) || !isOld(lastAddedId)) break;
      removed += length;
    }
    if (segments > 0) this.#dropSegments(0, segments, removed);
    if (isApproximate || removed === excess) return removed;
    const segment = this.#segmentAt(0);
    const count = Math.min(excess - removed, segment.rank(isOld));
    if (count === segment.length) this.#dropSegments(0, 1, count);
    else if (count > 0) this.#cut(0, 0, count);
    return before - this.length;
  }

  /**
   * Trims entry by entry, even if the rule is approximate, and returns the number removed. As in Redis, the trim ends
   * with the first segment that the threshold does not cover whole, even if entries were spared.
   */
  trimWithGroups({ limit, threshold }: TrimRule, policy: Exclude<ReferencePolicy, 'keepref'>): number {
    const { groups, length: before } = this;
    const kept = typeof threshold === 'number' ? threshold : 0;
    const isOld = (id: StreamId): boolean => typeof threshold === 'number' || compareIds(id, threshold) < 0;
    const lastRemovable = policy === 'acked' ? groups.deliveredToAll : MAX_ID;
    for (let position = 0; position < this.#index.length && this.length > kept;) {
      const segment = this.#segmentAt(position);
      if (before - this.length + segment.length > limit || compareIds(segment.idAt(0), lastRemovable) > 0) break;
      this.collection.charge(WORK.read * segment.length);
      this.collection.chargeLocal(SURCHARGE.search + SURCHARGE.string * segment.length);
      const excess = this.length - kept;
      const old = Array.from({ length: segment.rank(isOld) }, (_, at) => segment.idAt(at));
      const removed = (policy === 'acked' ? groups.acknowledged(old) : old).slice(0, excess);
      if (policy === 'delref') groups.removePending(removed);
      if (removed.length === segment.length) this.#dropSegments(position, 1, segment.length);
      else
        this.#cutEach(
          position++,
          removed.map((id) => old.indexOf(id)),
        );
      if (segment.length > excess || !isOld(segment.lastAddedId)) break;
    }
    return before - this.length;
  }

  /** The position of a group after it has read the entry `id`, which follows its position. */
  positionAfter({ entriesRead, lastDeliveredId }: GroupPosition, id: StreamId): GroupPosition {
    // Redis 7.0 overlooks the entries that were trimmed or deleted before the group could read them.
    const isNext =
      this.collection.level < REDIS_7_4_LEVEL
        ? !this.#hasGapFrom(id)
        : compareIds(lastDeliveredId, this.firstId) >= 0 && !this.#hasGapFrom(lastDeliveredId);
    if (entriesRead !== null && isNext) return { lastDeliveredId: id, entriesRead: plus(entriesRead, 1) };
    return { lastDeliveredId: id, entriesRead: this.#addedUpTo(id) };
  }

  /** The number of entries that a group has yet to read; null if deletions have made it unknown. */
  lagOf({ entriesRead, lastDeliveredId }: GroupPosition): number | bigint | null {
    if (this.entriesAdded === 0) return 0;
    if (this.collection.level >= REDIS_7_4_LEVEL) {
      const precedesAll = (id: StreamId): boolean => compareIds(id, this.firstId) < 0;
      if (this.length === 0 || (precedesAll(lastDeliveredId) && precedesAll(this.maxDeletedId))) return this.length;
      // A deletion ahead of the group makes its lag unknown. A restored stream may claim one even beyond its last id.
      if (compareIds(lastDeliveredId, this.maxDeletedId) < 0) return null;
    }
    const isExact = entriesRead !== null && !this.#hasGapFrom(lastDeliveredId);
    const read = isExact ? entriesRead : this.#addedUpTo(lastDeliveredId);
    return read === null ? null : signedDifference(this.entriesAdded, read);
  }

  /** Tells whether an entry at or after `id` may have been deleted from amid the others. */
  #hasGapFrom(id: StreamId): boolean {
    const { maxDeletedId } = this;
    if (this.length === 0 || isMinId(maxDeletedId)) return false;
    return compareIds(maxDeletedId, id) >= 0 && compareIds(maxDeletedId, this.firstId) >= 0;
  }

  /** The number of entries ever added with ids up to `id`. It is known only at the two ends of the stream. */
  #addedUpTo(id: StreamId): Uint64 | null {
    const { entriesAdded, length } = this;
    if (entriesAdded === 0) return 0;
    const toLast = compareIds(id, this.lastId);
    if (toLast > 0) return null;
    if (toLast === 0 || length === 0) return entriesAdded;
    const toFirst = compareIds(id, this.firstId);
    if (toFirst > 0 || this.#hasGapFrom(MIN_ID)) return null;
    return plus(entriesAdded, Number(toFirst === 0) - length);
  }

  get #index(): CountedTree {
    return (this.#indexTree ??= new CountedTree(this.collection, INDEX, ID_BYTES));
  }

  /** The position in the index of the only segment that can hold `id`; -1 if `id` precedes all of them. */
  #positionOf(id: StreamId): number {
    const next = idAfter(id);
    return (next === null ? this.#index.length : this.#index.lowerBound(encodeId(next))) - 1;
  }

  #find(id: StreamId): { position: number; segment: Segment; at: number } | null {
    this.collection.charge(WORK.search);
    this.collection.chargeLocal(SURCHARGE.search);
    const position = this.#positionOf(id);
    if (position < 0) return null;
    const segment = this.#segmentAt(position);
    const at = segment.rank((other) => compareIds(other, id) < 0);
    return at < segment.length && compareIds(segment.idAt(at), id) === 0 ? { position, segment, at } : null;
  }

  #decode(segment: Segment, at: number): StreamEntry {
    const entry = segment.entryAt(at);
    this.collection.charge(WORK.read + WORK.string * entry.fields.length);
    this.collection.chargeLocal(SURCHARGE.read + SURCHARGE.string * entry.fields.length);
    return entry;
  }

  #numberAt(position: number): number {
    return readVarint(this.#index.at(position), { at: SUMMARY_LENGTH_AT + 1 });
  }

  #summaryAt(position: number): SegmentSummary {
    if (position === this.#index.length - 1) return this.#segmentAt(position);
    const element = this.#index.at(position);
    return { length: element[SUMMARY_LENGTH_AT] as number, lastAddedId: readId(element, ID_BYTES) };
  }

  #segmentAt(position: number): Segment {
    return this.#segment(this.#numberAt(position));
  }

  #segment(number: number): Segment {
    if (this.#cached !== null && this.#cachedNumber === number) return this.#cached;
    const bytes = assertDefined(this.collection.get(segmentKey(number)), 'the segments of a stream exist');
    this.#cachedNumber = number;
    return (this.#cached = new Segment(bytes));
  }

  #write(number: number, segment: Segment): void {
    this.collection.set(segmentKey(number), segment.bytes);
    this.#cached = segment;
    this.#cachedNumber = number;
  }

  /** Removes the entries [from, to) of a segment that has others. */
  #cut(position: number, from: number, to: number): void {
    const number = this.#numberAt(position);
    const segment = this.#segment(number).without(from, to);
    this.#write(number, segment);
    this.#index.replace(position, indexElement(segment, number));
    this.collection.length -= to - from;
    this.#firstId = null;
  }

  /** Removes the entries at ascending indexes of a segment that has others, with one cut for each run. */
  #cutEach(position: number, indexes: number[]): void {
    for (let last = indexes.pop(); last !== undefined; last = indexes.pop()) {
      let first = last;
      for (; indexes.at(-1) === first - 1; first--) indexes.pop();
      this.collection.chargeLocal(SURCHARGE.append);
      this.#cut(position, first, last + 1);
    }
  }

  /** Removes `count` segments that hold `entries` entries together. */
  #dropSegments(position: number, count: number, entries: number): void {
    const { collection } = this;
    const index = this.#index;
    for (let at = position; at < position + count; at++) collection.delete(segmentKey(this.#numberAt(at)));
    index.remove(position, count);
    if (position === index.length)
      collection.setField(FIELD.lastSegment, position === 0 ? 0 : this.#numberAt(position - 1));
    collection.length -= entries;
    this.#firstId = null;
  }

  /** A number for a segment, group or consumer that the stream has not used before. */
  #newNumber(): number {
    const number = this.collection.field(FIELD.lastNumber) + 1;
    this.collection.setField(FIELD.lastNumber, number);
    return number;
  }

  #uint64(field: number): Uint64 {
    return fromHalves(this.collection.field(field), this.collection.field(field + 1));
  }

  #setUint64(field: number, value: Uint64): void {
    this.collection.setField(field, highHalf(value));
    this.collection.setField(field + 1, lowHalf(value));
  }
}

/** The ids of the entries in a record of a stream, which has some only if it is a segment. */
export function idsInRecord(collection: Collection, subKey: SubKey): readonly StreamId[] {
  const bytes = subKey.startsWith(SEGMENT) ? collection.get(subKey) : null;
  const segment = bytes && new Segment(bytes);
  return segment === null ? [] : Array.from({ length: segment.length }, (_, at) => segment.idAt(at));
}

function segmentKey(number: number): SubKey {
  return numberedKey(SEGMENT, number);
}

function indexElement({ firstAddedId, lastAddedId, length }: Segment, number: number): Uint8Array {
  const element = encodeId(firstAddedId, ID_BYTES + 1 + varintSize(number));
  writeId(element, ID_BYTES, lastAddedId);
  element[SUMMARY_LENGTH_AT] = length;
  writeVarint(element, SUMMARY_LENGTH_AT + 1, number);
  return element;
}
