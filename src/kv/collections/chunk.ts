/**
 * The logical form of a collection: a sequence of elements, cut into bounded chunks. It does not depend on how a type
 * lays out its records. Backups and the log hold encoded chunks, so the encoding (src/transfer/backup/FORMAT.md) never changes.
 */
import { latin1Slice, varintSize } from '../../../native-like/bytes/index.js';
import { unreachable } from '../../base/assert.js';
import { ByteReader } from '../byte-reader.js';
import { ByteWriter } from '../byte-writer.js';
import { DecodeError } from '../decode-error.js';
import type { CollectionType } from '../types.js';
import { compareIds, MIN_ID, uint64, type StreamId, type Uint64 } from './stream-id.js';
import { ENTRY_BYTES_MAX, ENTRY_STRINGS_MAX } from './stream.js';

/** The most elements of one chunk. Adding them to a sorted set blocks the event loop for some milliseconds. */
export const CHUNK_ELEMENTS_MAX = 1024;
/** The most bytes of a chunk with several elements, the size of a log entry. A larger element has its own chunk. */
export const CHUNK_BYTES_MAX = 256 * 1024;

/** A stream is its entries in order, its counters, and then each group with its consumers and pending entries. */
type StreamElement =
  | { readonly kind: 'entry'; readonly id: StreamId; readonly fields: readonly Uint8Array[] }
  | {
      readonly kind: 'counters';
      readonly lastId: StreamId;
      readonly entriesAdded: Uint64;
      readonly maxDeletedId: StreamId;
    }
  | {
      readonly kind: 'group';
      readonly group: Uint8Array;
      readonly lastDeliveredId: StreamId;
      readonly entriesRead: Uint64 | null;
    }
  | {
      readonly kind: 'consumer';
      readonly group: Uint8Array;
      readonly consumer: Uint8Array;
      readonly seenMs: number;
      /** See Consumer.activeMs; absent if it equals `seenMs`. */
      readonly activeMs?: number;
    }
  | {
      readonly kind: 'pending';
      readonly group: Uint8Array;
      readonly consumer: Uint8Array;
      readonly id: StreamId;
      readonly deliveredMs: number;
      readonly deliveries: Uint64;
    };

export type Element =
  /** A field of a hash. `expiresAtMs` is a positive safe integer, in milliseconds since 1970. */
  | { readonly kind: 'field'; readonly field: Uint8Array; readonly value: Uint8Array; readonly expiresAtMs?: number }
  /** An element of a list, or a member of a set. */
  | { readonly kind: 'value'; readonly value: Uint8Array }
  | { readonly kind: 'scored'; readonly member: Uint8Array; readonly score: number }
  | StreamElement;

export interface CollectionChunk {
  readonly type: CollectionType;
  /** The position among the chunks of its collection, from 0. */
  readonly index: number;
  readonly isLast: boolean;
  /** The collection's expiry time in milliseconds since 1970, or null. That of the last chunk counts. */
  readonly expiresAtMs: number | null;
  /** The encoded elements. Only a stream's only chunk may have none. */
  readonly elements: Uint8Array;
}

/** True if the chunk is its collection's only one. */
export function isWhole({ index, isLast }: CollectionChunk): boolean {
  return index === 0 && isLast;
}

/** The first byte of a stream's element is its kind's position here. */
const STREAM_KINDS: readonly Element['kind'][] = ['entry', 'counters', 'group', 'consumer', 'pending'];
const KIND_OF = { hash: 'field', list: 'value', set: 'value', zset: 'scored' } as const;
/** The field length that announces an expiry. No field is this long, so releases without expiring fields refuse it. */
const EXPIRY_MARK = 2 ** 28 - 1;
const SCORE = new DataView(new ArrayBuffer(8));
const SCORE_BYTES = new Uint8Array(SCORE.buffer);

/** Encodes elements into chunks. */
export class ChunkBuilder {
  readonly #writer = new ByteWriter();
  #count = 0;

  /** Adds an element and returns true, unless the chunk is full. An empty chunk takes any element. */
  add(element: Element): boolean {
    if (element.kind !== 'consumer' || element.activeMs === undefined) return this.#add(element);
    // The active time is a repetition of the consumer, which releases without that time overwrite with the next one.
    const [{ at }, count] = [this.#writer, this.#count];
    if (this.#add({ ...element, seenMs: element.activeMs }) && this.#add(element)) return true;
    this.#writer.at = at;
    this.#count = count;
    // Names that fill half a chunk leave no room for the repetition.
    return count === 0 && this.#add(element);
  }

  #add(element: Element): boolean {
    if (this.#count === CHUNK_ELEMENTS_MAX) return false;
    const writer = this.#writer;
    const { at } = writer;
    const tag = STREAM_KINDS.indexOf(element.kind);
    if (tag >= 0) writer.byte(tag);
    this.#write(element);
    const fits = this.#count === 0 || writer.at <= CHUNK_BYTES_MAX;
    if (fits) this.#count++;
    else writer.at = at;
    return fits;
  }

  /** Returns the chunk's elements, and begins the next chunk. */
  take(): Uint8Array {
    this.#count = 0;
    return this.#writer.take();
  }

  #write(element: Element): void {
    const writer = this.#writer;
    if (element.kind === 'entry') {
      this.#id(element.id);
      writer.varint(element.fields.length);
    } else if (element.kind === 'field' && element.expiresAtMs !== undefined) {
      writer.varint(EXPIRY_MARK);
      writer.varint(element.expiresAtMs);
    }
    for (const bytes of stringsOf(element)) {
      writer.varint(bytes.length);
      writer.bytes(bytes, 0, bytes.length);
    }
    if (element.kind === 'scored') {
      SCORE.setFloat64(0, element.score, true);
      writer.bytes(SCORE_BYTES, 0, SCORE_BYTES.length);
    } else if (element.kind === 'counters') {
      this.#id(element.lastId);
      this.#uint64(element.entriesAdded);
      this.#id(element.maxDeletedId);
    } else if (element.kind === 'group') {
      this.#id(element.lastDeliveredId);
      writer.byte(Number(element.entriesRead !== null));
      if (element.entriesRead !== null) this.#uint64(element.entriesRead);
    } else if (element.kind === 'consumer') writer.varint(element.seenMs);
    else if (element.kind === 'pending') {
      this.#id(element.id);
      writer.varint(element.deliveredMs);
      this.#uint64(element.deliveries);
    }
  }

  #uint64(value: Uint64): void {
    this.#writer.int64(BigInt.asIntN(64, BigInt(value)));
  }

  #id({ ms, seq }: StreamId): void {
    this.#uint64(ms);
    this.#uint64(seq);
  }
}

/** The byte strings of an element, in the order of its encoding. */
function stringsOf(element: Element): readonly Uint8Array[] {
  switch (element.kind) {
    case 'field':
      return [element.field, element.value];
    case 'value':
      return [element.value];
    case 'scored':
      return [element.member];
    case 'entry':
      return element.fields;
    case 'counters':
      return [];
    case 'group':
      return [element.group];
    case 'consumer':
    case 'pending':
      return [element.group, element.consumer];
    default:
      return unreachable(element);
  }
}

/** Decodes the elements of a chunk; their byte strings are views of it. Throws DecodeError. */
export function elementsOf({ elements, type }: Pick<CollectionChunk, 'elements' | 'type'>): Element[] {
  const reader = new ByteReader(elements);
  const found: Element[] = [];
  const countMax = elements.length > CHUNK_BYTES_MAX ? 1 : CHUNK_ELEMENTS_MAX;
  for (let count = 0; !reader.done; count++) {
    if (count === countMax) throw new DecodeError('too many elements in one chunk');
    const element = readElement(reader, type === 'stream' ? STREAM_KINDS[reader.byte()] : KIND_OF[type]);
    const before = found.at(-1);
    if (element.kind === 'consumer' && before?.kind === 'consumer' && isRepetition(before, element)) {
      found[found.length - 1] = { ...element, activeMs: before.seenMs };
    } else found.push(element);
  }
  return found;
}

type ConsumerElement = Extract<Element, { kind: 'consumer' }>;

function isRepetition(first: ConsumerElement, second: ConsumerElement): boolean {
  const isEqual = (one: Uint8Array, other: Uint8Array): boolean =>
    one.length === other.length && one.every((byte, at) => byte === other[at]);
  return first.activeMs === undefined && isEqual(first.consumer, second.consumer) && isEqual(first.group, second.group);
}

function readElement(reader: ByteReader, kind: Element['kind'] | undefined): Element {
  if (kind === undefined) throw new DecodeError('an unknown kind of element');
  switch (kind) {
    case 'field':
      return readField(reader);
    case 'value':
      return { kind, value: readBytes(reader) };
    case 'scored': {
      const element = { kind, member: readBytes(reader), score: reader.float64() };
      if (Number.isNaN(element.score)) throw new DecodeError('a score that is not a number');
      return element;
    }
    case 'entry':
      return { kind, id: readId(reader), fields: readFields(reader) };
    case 'counters':
      return { kind, lastId: readId(reader), entriesAdded: uint64(reader.int64()), maxDeletedId: readId(reader) };
    case 'group': {
      const [group, lastDeliveredId] = [readBytes(reader), readId(reader)];
      return { kind, group, lastDeliveredId, entriesRead: reader.byte() === 0 ? null : uint64(reader.int64()) };
    }
    case 'consumer':
      return { kind, group: readBytes(reader), consumer: readBytes(reader), seenMs: reader.varint() };
    case 'pending': {
      const [group, consumer, id] = [readBytes(reader), readBytes(reader), readId(reader)];
      return { kind, group, consumer, id, deliveredMs: reader.varint(), deliveries: uint64(reader.int64()) };
    }
    default:
      return unreachable(kind);
  }
}

function readField(reader: ByteReader): Element {
  const first = reader.varint();
  if (first !== EXPIRY_MARK) return { kind: 'field', field: readBytes(reader, first), value: readBytes(reader) };
  const expiresAtMs = reader.varint();
  if (expiresAtMs === 0) throw new DecodeError('an impossible expiry of a field');
  return { kind: 'field', field: readBytes(reader), value: readBytes(reader), expiresAtMs };
}

export function isExpiringField(element: Element): boolean {
  return element.kind === 'field' && element.expiresAtMs !== undefined;
}

/** True if the chunk has a field with an expiry. Throws DecodeError. */
export function hasExpiringFields(chunk: Pick<CollectionChunk, 'elements' | 'type'>): boolean {
  return chunk.type === 'hash' && elementsOf(chunk).some(isExpiringField);
}

function readBytes(reader: ByteReader, length = reader.varint()): Uint8Array {
  const start = reader.take(length);
  return reader.source.subarray(start, reader.at);
}

function readId(reader: ByteReader): StreamId {
  return { ms: uint64(reader.int64()), seq: uint64(reader.int64()) };
}

function readFields(reader: ByteReader): Uint8Array[] {
  const count = reader.varint();
  if (count === 0 || count % 2 === 1 || count > ENTRY_STRINGS_MAX) throw new DecodeError('an impossible stream entry');
  const fields: Uint8Array[] = [];
  while (fields.length < count) fields.push(readBytes(reader));
  return fields;
}

/** Says why a keyspace with the limit `valueBytes` cannot store the element; null if it can. */
export function sizeProblemOf(element: Element, valueBytes: number): string | null {
  const strings = stringsOf(element);
  let total = 0;
  for (const { length } of strings) {
    if (length > valueBytes) return `an element of ${length} bytes, and the limit is ${valueBytes} (limits.valueBytes)`;
    total += varintSize(length) + length;
  }
  if (element.kind !== 'entry' || (total <= ENTRY_BYTES_MAX && strings.length <= ENTRY_STRINGS_MAX)) return null;
  return `a stream entry of ${total} bytes in ${strings.length} strings, and the limits are ${ENTRY_BYTES_MAX} and ${ENTRY_STRINGS_MAX}`;
}

export const NOT_ASCENDING = 'stream ids that do not ascend';
export const WITHOUT_GROUP = 'a consumer or pending entry before its group';

/** Checks that the elements of a stream, seen in order, describe one. */
export class StreamOrder {
  #lastId = MIN_ID;
  #hasCounters = false;
  readonly #groups = new Set<string>();

  /** Takes the next element, and returns what is wrong with it, or null. */
  problemOf(element: Element): string | null {
    if (element.kind === 'entry' || element.kind === 'counters') {
      if (this.#hasCounters) return 'an entry or counters after the counters';
      this.#hasCounters = element.kind === 'counters';
      const id = element.kind === 'entry' ? element.id : element.lastId;
      const order = compareIds(id, this.#lastId);
      this.#lastId = id;
      return order > 0 || (order === 0 && element.kind === 'counters') ? null : NOT_ASCENDING;
    }
    if (!('group' in element)) return null;
    const name = latin1Slice(element.group, 0, element.group.length);
    if (element.kind === 'group') this.#groups.add(name);
    return this.#groups.has(name) ? null : WITHOUT_GROUP;
  }
}

/** Whether a type depends on one order of all writes, so that a merging keyspace cannot hold it. */
export function needsOrder(type: string): boolean {
  return type === 'list' || type === 'stream';
}
