/**
 * A stream in the RDB format. Version 2 (Redis 7.0) adds the fields in brackets, and version 3 (7.2) those in braces.
 * Version 4 (8.6) ends the stream with `producers`, and version 5 (8.8) each group with `released`.
 *
 *   stream    count  node*  length  lastId  [firstId  maxDeletedId  entriesAdded]  count  group*
 *   node      base id  listpack( live  deleted  count  name*  0  entry* )
 *   entry     flags  ms - base  seq - base  ( value* | count  (name  value)* )  number of elements before this one
 *   group     name  lastDeliveredId  [entriesRead]  count  (id  deliveredMs  deliveries)*  count  consumer*
 *   consumer  name  seenMs  {activeMs}  count  id*
 *   released  count  id*
 *   producers duration  capacity  count  (name  count  (name  ms  seq)*)*  added  duplicates
 */
import { latin1Slice } from '../../../native-like/bytes/index.js';
import { assertDefined } from '../../base/assert.js';
import { SegmentedMap } from '../../base/segmented-map.js';
import { identityHeapBytes, memberIdentity } from '../../kv/collections/member-identity.js';
import { concatenated, HEAP, sortMetered, type Meter } from '../../kv/collections/meter.js';
import { NEVER_ACTIVE, type GroupPosition } from '../../kv/collections/stream-groups.js';
import {
  compareIds,
  encodeId,
  ID_BYTES,
  MIN_ID,
  plus,
  readId,
  signedDifference,
  uint64,
  UINT64_MAX,
  type StreamId,
  type Uint64,
} from '../../kv/collections/stream-id.js';
import { SEGMENT_ENTRIES_MAX, stringsSize } from '../../kv/collections/stream-segment.js';
import { ENTRY_BYTES_MAX, ENTRY_STRINGS_MAX, type StreamEntry } from '../../kv/collections/stream.js';
import { isAmbiguousInListpack, ListpackWriter, readListpack } from './listpack.js';
import { check, ELEMENT_SURCHARGE, RDB_WORK, RdbWriter, type PackedElement, type RdbReader } from './rdb.js';

export interface DumpedPending {
  readonly id: StreamId;
  readonly deliveredMs: number;
  readonly deliveries: Uint64;
}

export interface DumpedConsumer {
  readonly name: Uint8Array;
  readonly seenMs: number;
  /** See Consumer.activeMs; absent if it equals `seenMs`. Version 2 does not store it. */
  readonly activeMs?: number;
  /** The consumer's pending entries, in the order of their ids. */
  readonly pending: readonly DumpedPending[];
}

export interface DumpedGroup {
  readonly name: Uint8Array;
  readonly position: GroupPosition;
  readonly consumers: readonly DumpedConsumer[];
}

export interface DumpedStream {
  readonly type: 'stream';
  readonly entries: Iterable<StreamEntry>;
  readonly lastId: StreamId;
  readonly maxDeletedId: StreamId;
  readonly entriesAdded: Uint64;
  readonly groups: readonly DumpedGroup[];
}

/** The flags of an entry. */
const DELETED = 1;
const SAME_NAMES = 2;
/** The size at which a node ends: the default of stream-node-max-bytes. */
const NODE_BYTES = 4096;
/** The bytes of an entry for each work unit. Entries that share long field names are far larger than their payload. */
const ENTRY_BYTES_PER_UNIT = 4;
/** The measured cost of converting an entry or a pending entry, and of checking the order of an id. */
const SURCHARGE = { entry: 300, id: 10 } as const;
/** The heap of an entry or a pending entry with its id, without the fields. */
export const ENTRY_HEAP_BYTES = 2 * HEAP.object;

// Reading

export type StreamVersion = 1 | 2 | 3 | 4 | 5;
export type StreamCounters = Pick<DumpedStream, 'entriesAdded' | 'lastId' | 'maxDeletedId'>;

/** A stream is read as the entries of each node, its counters, and each group. */
export type StreamPart =
  | { readonly kind: 'entries'; readonly entries: readonly StreamEntry[] }
  | { readonly kind: 'counters'; readonly counters: StreamCounters }
  | { readonly kind: 'group'; readonly group: DumpedGroup }
  /** The stream remembers the messages of idempotent producers, which Kvorum does not. */
  | { readonly kind: 'producers' };

/** The first id and the number of a stream's entries. */
interface Extent {
  firstId: StreamId | null;
  length: number;
}

/** Reads a stream whose encoding has the given version. Throws DecodeError or ElementTooLong. */
export function* readStream(reader: RdbReader, version: StreamVersion): Generator<StreamPart, void, undefined> {
  const extent: Extent = { firstId: null, length: 0 };
  let topId = MIN_ID;
  let isAscending = true;
  for (const entries of reader.each(() => readNode(reader))) {
    for (const { id } of entries) {
      reader.meter.chargeLocal(SURCHARGE.id);
      isAscending &&= compareIds(id, topId) > 0;
      extent.firstId ??= id;
      topId = id;
    }
    extent.length += entries.length;
    yield { kind: 'entries', entries };
  }
  // Checked only after all nodes are charged, because feature level 2 pins the work of a failing call.
  check(isAscending, 'ascending ids');
  check(reader.length() === extent.length || reader.ignoresCounts, 'the length of the stream');
  const lastId = readNumericId(reader);
  check(compareIds(topId, lastId) <= 0, 'a last id that no entry exceeds');
  // The first id follows from the entries.
  if (version > 1) readNumericId(reader);
  const maxDeletedId = version > 1 ? readNumericId(reader) : MIN_ID;
  const entriesAdded = version > 1 ? readUint64(reader) : extent.length;
  check(entriesAdded >= extent.length, 'no more entries than were added');
  yield { kind: 'counters', counters: { lastId, maxDeletedId, entriesAdded } };
  const names: Pick<DumpedGroup, 'name'>[] = [];
  yield* reader.each((): StreamPart => {
    const name = reader.element();
    const lastDeliveredId = readNumericId(reader);
    const read = version > 1 ? readUint64(reader) : entriesUpTo(lastDeliveredId, extent, lastId);
    const position = { lastDeliveredId, entriesRead: read === UINT64_MAX ? null : read };
    names.push({ name });
    return { kind: 'group', group: { name, position, consumers: readConsumers(reader, version) } };
  });
  checkDistinct(names, reader);
  if (version > 3 && skipProducers(reader) > 0) yield { kind: 'producers' };
}

/** Reads all parts of a stream into memory. */
export function wholeStream(parts: Iterable<StreamPart>, meter: Meter): DumpedStream {
  const nodes: (readonly StreamEntry[])[] = [];
  const groups: DumpedGroup[] = [];
  let counters: StreamCounters | undefined;
  for (const part of parts) {
    if (part.kind === 'entries') nodes.push(part.entries);
    else if (part.kind === 'counters') ({ counters } = part);
    else if (part.kind === 'group') groups.push(part.group);
  }
  const entries = concatenated(nodes, meter);
  return { type: 'stream', entries, ...assertDefined(counters, 'a stream has counters'), groups };
}

/** The read counter of a group in version 1, which Redis can derive only at the two ends of the stream. */
export function entriesUpTo(id: StreamId, { firstId, length }: Extent, lastId: StreamId): number | null {
  if (firstId === null || compareIds(id, firstId) < 0) return 0;
  if (compareIds(id, lastId) === 0) return length;
  return compareIds(id, firstId) === 0 ? 1 : null;
}

/** Passes over the state of idempotent producers, and returns their number. */
function skipProducers(reader: RdbReader): number {
  const skipPair = (): void => void readNumericId(reader);
  skipPair();
  const { length } = reader.list(() => {
    reader.element();
    reader.list(() => {
      reader.element();
      skipPair();
    });
  });
  skipPair();
  return length;
}

function readUint64(reader: RdbReader): Uint64 {
  return uint64(BigInt(reader.integer()));
}

function readNumericId(reader: RdbReader): StreamId {
  return { ms: readUint64(reader), seq: readUint64(reader) };
}

function readTime(reader: RdbReader): number {
  const ms = Number(reader.signed(8));
  check(Number.isSafeInteger(ms) && ms >= 0, 'a time since 1970');
  return ms;
}

function checkDistinct(named: readonly { readonly name: Uint8Array }[], { hasGap, meter }: RdbReader): void {
  check(
    new Set(named.map(({ name }) => memberIdentity(name, meter))).size === named.length || hasGap,
    'distinct names',
  );
}

/** Reads the entries of a node that are not marked as deleted. */
function readNode(reader: RdbReader): StreamEntry[] {
  const key = reader.string();
  check(key.length === ID_BYTES, 'the id of a node');
  const base = readId(key);
  const elements = reader.packed(readListpack);
  if (elements.length === 0 && reader.hasGap) return [];
  let at = 0;
  const take = (count: number): PackedElement[] => {
    check(count >= 0 && at + count <= elements.length, 'more elements in the node');
    return elements.slice(at, (at += count));
  };
  const integer = (): number | bigint => {
    const element = elements[at++];
    check(element !== undefined && typeof element !== 'object', 'an integer');
    return element;
  };
  const count = (): number => Number(integer());
  const strings = (length: number): Uint8Array[] => take(length).map((element) => reader.unpacked(element));

  const live = count();
  const deleted = count();
  const names = strings(count());
  check(count() === 0, 'the end of the names');
  const entries: StreamEntry[] = [];
  let read = 0;
  for (; at < elements.length; read++) {
    reader.meter.chargeLocal(SURCHARGE.entry + ELEMENT_SURCHARGE * names.length);
    const start = at;
    const flags = count();
    const id = { ms: offset(base.ms, integer()), seq: offset(base.seq, integer()) };
    const fields =
      (flags & SAME_NAMES) === 0
        ? strings(2 * count())
        : strings(names.length).flatMap((value, index) => [names[index] as Uint8Array, value]);
    check(at - start === count() && fields.length > 0, 'the element count of an entry with fields');
    if ((flags & DELETED) !== 0) continue;
    const bytes = stringsSize(fields);
    if (bytes > ENTRY_BYTES_MAX || fields.length > ENTRY_STRINGS_MAX) reader.refuse(0);
    reader.meter.charge(Math.floor(bytes / ENTRY_BYTES_PER_UNIT));
    reader.meter.hold(ENTRY_HEAP_BYTES + HEAP.object + HEAP.slot * fields.length);
    entries.push({ id, fields });
  }
  check(live === entries.length && live + deleted === read, 'the entry counts of the node');
  return entries;
}

function offset(base: Uint64, difference: number | bigint): Uint64 {
  return typeof difference === 'number' ? plus(base, difference) : uint64(BigInt(base) + difference);
}

/**
 * Reads a group's pending entries and its consumers, of which exactly one must own each entry. Entries that XNACK has
 * released go to a consumer with the empty name, under which XPENDING of Redis lists them.
 */
function readConsumers(reader: RdbReader, version: number): DumpedConsumer[] {
  const unowned = new SegmentedMap<string, DumpedPending>();
  const readKey = (): string => {
    const start = reader.skip(ID_BYTES);
    return latin1Slice(reader.source, start, reader.at);
  };
  const { length } = reader.list(() => {
    const key = readKey();
    reader.meter.chargeLocal(SURCHARGE.entry);
    reader.meter.hold(identityHeapBytes(key) + ENTRY_HEAP_BYTES);
    const id = readId(reader.source, reader.at - ID_BYTES);
    unowned.set(key, { id, deliveredMs: readTime(reader), deliveries: readUint64(reader) });
  });
  check(unowned.size === length, 'distinct pending entries');
  const readOwned = (): DumpedPending[] => {
    const pending = reader.list(() => {
      const key = readKey();
      const entry = unowned.get(key);
      check(entry !== undefined, 'a pending entry of the group without another owner');
      unowned.delete(key);
      return entry;
    });
    return sortMetered(pending, reader.meter, byId);
  };
  const consumers = reader.list((): DumpedConsumer => {
    const name = reader.element();
    const seenMs = readTime(reader);
    const givenMs = version > 2 ? Number(reader.signed(8)) : seenMs;
    const activeMs = Number.isSafeInteger(givenMs) && givenMs >= 0 ? givenMs : NEVER_ACTIVE;
    return { name, seenMs, ...(activeMs !== seenMs && { activeMs }), pending: readOwned() };
  });
  const released = version > 4 ? readOwned() : [];
  if (released.length > 0) {
    const at = consumers.findIndex(({ name }) => name.length === 0);
    const [{ pending, seenMs } = { pending: [], seenMs: 0 }] = at < 0 ? [] : consumers.splice(at, 1);
    const all = sortMetered([...pending, ...released], reader.meter, byId);
    consumers.push({ name: new Uint8Array(0), seenMs, pending: all });
  }
  check(unowned.size === 0, 'an owner for each pending entry');
  checkDistinct(consumers, reader);
  return consumers;
}

function byId(one: DumpedPending, other: DumpedPending): number {
  return compareIds(one.id, other.id);
}

// Writing

/** Writes version 2. Charges for each node before the next one is read. `isAmbiguous`: see `isAmbiguousInListpack`. */
export function writeStream(writer: RdbWriter, stream: DumpedStream, meter: Meter): { readonly isAmbiguous: boolean } {
  const nodes = new RdbWriter(writer.bytesMax);
  const listpack = new ListpackWriter();
  let nodeCount = 0;
  let length = 0;
  let firstId = MIN_ID;
  let isAmbiguous = false;
  for (const entries of inNodes(stream.entries)) {
    const { id } = entries[0] as StreamEntry;
    if (nodeCount++ === 0) firstId = id;
    length += entries.length;
    for (const { fields } of entries) meter.chargeLocal(SURCHARGE.entry + ELEMENT_SURCHARGE * fields.length);
    isAmbiguous ||= entries.some(({ fields }) => fields.some(isAmbiguousInListpack));
    writeNode(nodes, listpack, entries, meter);
  }
  writer.integer(nodeCount);
  writer.raw(nodes.lend());
  writeStreamEnd(writer, stream, { firstId, length }, meter);
  return { isAmbiguous };
}

export function writeNode(
  writer: RdbWriter,
  listpack: ListpackWriter,
  entries: readonly StreamEntry[],
  meter: Meter,
): void {
  addNode(listpack, entries);
  meter.charge(RDB_WORK.byte * listpack.bytes);
  writer.string(encodeId((entries[0] as StreamEntry).id));
  writer.string(listpack.take());
}

/** Writes all that follows the nodes. */
export function writeStreamEnd(
  writer: RdbWriter,
  stream: Omit<DumpedStream, 'entries' | 'type'>,
  { firstId, length }: Extent,
  meter: Meter,
): void {
  writer.integer(length);
  for (const id of [stream.lastId, firstId ?? MIN_ID, stream.maxDeletedId]) writeNumericId(writer, id);
  writer.integer(stream.entriesAdded);
  writer.integer(stream.groups.length);
  for (const group of stream.groups) writeGroup(writer, group, meter);
}

/** Cuts entries into the nodes of a stream. */
export function* inNodes(entries: Iterable<StreamEntry>): Generator<readonly StreamEntry[]> {
  let node: StreamEntry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    const entryBytes = stringsSize(entry.fields);
    if (node.length === SEGMENT_ENTRIES_MAX || (node.length > 0 && bytes + entryBytes > NODE_BYTES)) {
      yield node;
      node = [];
      bytes = 0;
    }
    node.push(entry);
    bytes += entryBytes;
  }
  if (node.length > 0) yield node;
}

function addNode(listpack: ListpackWriter, entries: readonly StreamEntry[]): void {
  const add = (elements: readonly PackedElement[]): void => elements.forEach((element) => listpack.add(element));
  const { fields: model, id: base } = entries[0] as StreamEntry;
  const names = model.filter((_, at) => at % 2 === 0);
  add([entries.length, 0, names.length, ...names, 0]);
  for (const { fields, id } of entries) {
    const hasSameNames =
      fields.length === model.length && names.every((name, at) => isEqual(name, fields[2 * at] as Uint8Array));
    const elements = [
      hasSameNames ? SAME_NAMES : 0,
      signedDifference(id.ms, base.ms),
      signedDifference(id.seq, base.seq),
      ...(hasSameNames ? fields.filter((_, at) => at % 2 === 1) : [fields.length / 2, ...fields]),
    ];
    add(elements);
    listpack.add(elements.length);
  }
}

function isEqual(one: Uint8Array, other: Uint8Array): boolean {
  return one === other || (one.length === other.length && one.every((byte, at) => byte === other[at]));
}

function writeNumericId(writer: RdbWriter, { ms, seq }: StreamId): void {
  writer.integer(ms);
  writer.integer(seq);
}

function writeGroup(writer: RdbWriter, { consumers, name, position }: DumpedGroup, meter: Meter): void {
  writer.string(name);
  writeNumericId(writer, position.lastDeliveredId);
  writer.integer(position.entriesRead ?? UINT64_MAX);
  const all = sortMetered(
    concatenated(
      consumers.map(({ pending }) => pending),
      meter,
    ),
    meter,
    byId,
  );
  writer.integer(all.length);
  for (const { deliveredMs, deliveries, id } of all) {
    meter.chargeLocal(SURCHARGE.entry);
    writer.raw(encodeId(id));
    writer.int64(BigInt(deliveredMs));
    writer.integer(deliveries);
  }
  writer.integer(consumers.length);
  for (const consumer of consumers) {
    meter.chargeLocal(SURCHARGE.entry);
    writer.string(consumer.name);
    writer.int64(BigInt(consumer.seenMs));
    writer.integer(consumer.pending.length);
    for (const { id } of consumer.pending) {
      meter.chargeLocal(ELEMENT_SURCHARGE);
      writer.raw(encodeId(id));
    }
  }
}
