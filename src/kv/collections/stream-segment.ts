/**
 * A segment is a record with consecutive entries of a stream. It holds exactly the entries that Redis, with default
 * settings, keeps in one node, so that approximate trimming removes the same entries.
 *
 * ```
 * segment  length:u8  added:u8  nodeBytes:u32  firstAdded:id  lastAdded:id  count:varint  name:string*  entry*
 * entry    id  bytes:varint  0  value:string*                          with the field names of the segment
 *          id  bytes:varint  count:varint  (name:string value:string)*  with other names
 * string   length:varint  bytes
 * ```
 *
 * `added`, `nodeBytes` and the two ids include deleted entries, because Redis only marks these in its node.
 */
import { readVarint, varintSize, writeVarint } from '../../../native-like/bytes/index.js';
import { copyBytes } from '../byte-writer.js';
import { parseInt64 } from '../integer.js';
import type { NestedSink } from './element-sink.js';
import { allocateRecord } from './record-slabs.js';
import { ID_BYTES, readId, readUint32, signedDifference, writeId, writeUint32, type StreamId } from './stream-id.js';

export interface StreamEntry {
  readonly id: StreamId;
  /** Field names and values in alternation; at least one pair. */
  readonly fields: readonly Uint8Array[];
}

/** The defaults of stream-node-max-entries and stream-node-max-bytes. A larger entry has a segment of its own. */
export const SEGMENT_ENTRIES_MAX = 100;
const NODE_BYTES_MAX = 4096;

const LENGTH_AT = 0;
const ADDED_AT = 1;
const NODE_BYTES_AT = 2;
const FIRST_ADDED_AT = 6;
const LAST_ADDED_AT = FIRST_ADDED_AT + ID_BYTES;
const NAMES_AT = LAST_ADDED_AT + ID_BYTES;

export class Segment {
  readonly bytes: Uint8Array;
  #names: readonly Uint8Array[] | null = null;
  #offsets: readonly number[] | null = null;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /** Creates a segment with one entry. */
  static of(entry: StreamEntry): Segment {
    const { fields, id } = entry;
    const count = fields.length / 2;
    const bytes = new Uint8Array(NAMES_AT + varintSize(count) + stringsSize(fields, 0, 2));
    let nodeBytes = EMPTY_NODE_BYTES + listpackIntegerSize(count);
    for (let at = 0; at < fields.length; at += 2) nodeBytes += listpackSize(fields[at] as Uint8Array);
    writeUint32(bytes, NODE_BYTES_AT, nodeBytes);
    writeId(bytes, FIRST_ADDED_AT, id);
    writeStrings(bytes, writeVarint(bytes, NAMES_AT, count), fields, 0, 2);
    return new Segment(bytes).with(entry);
  }

  /** The number of entries. */
  get length(): number {
    return this.bytes[LENGTH_AT] as number;
  }

  get firstAddedId(): StreamId {
    return readId(this.bytes, FIRST_ADDED_AT);
  }

  get lastAddedId(): StreamId {
    return readId(this.bytes, LAST_ADDED_AT);
  }

  hasRoomFor({ fields }: StreamEntry): boolean {
    let nodeBytes = readUint32(this.bytes, NODE_BYTES_AT);
    for (const { length } of fields) nodeBytes += length;
    return nodeBytes < NODE_BYTES_MAX && (this.bytes[ADDED_AT] as number) < SEGMENT_ENTRIES_MAX;
  }

  /** Returns a copy with `entry` appended. */
  with(entry: StreamEntry): Segment {
    const { fields, id } = entry;
    const old = this.bytes;
    const sharesNames = this.#hasNamesOf(fields);
    const count = sharesNames ? 0 : fields.length / 2;
    const first = sharesNames ? 1 : 0;
    const size = varintSize(count) + stringsSize(fields, first, first + 1);
    const bytes = allocateRecord(old.length + ID_BYTES + varintSize(size) + size);
    bytes.set(old);
    bytes[LENGTH_AT] = this.length + 1;
    bytes[ADDED_AT] = (old[ADDED_AT] as number) + 1;
    const nodeBytes = readUint32(old, NODE_BYTES_AT) + nodeEntrySize(entry, this.firstAddedId, sharesNames);
    writeUint32(bytes, NODE_BYTES_AT, nodeBytes);
    writeId(bytes, LAST_ADDED_AT, id);
    writeId(bytes, old.length, id);
    const at = writeVarint(bytes, writeVarint(bytes, old.length + ID_BYTES, size), count);
    writeStrings(bytes, at, fields, first, first + 1);
    return new Segment(bytes);
  }

  /** Returns a copy without the entries [from, to). */
  without(from: number, to: number): Segment {
    const start = this.#offsetOf(from);
    const end = this.#offsetOf(to);
    const bytes = allocateRecord(this.bytes.length - (end - start));
    bytes.set(this.bytes.subarray(0, start));
    bytes.set(this.bytes.subarray(end), start);
    bytes[LENGTH_AT] = this.length - (to - from);
    return new Segment(bytes);
  }

  idAt(index: number): StreamId {
    return readId(this.bytes, this.#offsetOf(index));
  }

  /** The number of leading entries whose ids satisfy `isBefore`. */
  rank(isBefore: (id: StreamId) => boolean): number {
    let low = 0;
    for (let high = this.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (isBefore(this.idAt(middle))) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Decodes an entry. Its fields are views of the segment. */
  entryAt(index: number): StreamEntry {
    const { bytes } = this;
    const cursor = { at: this.#offsetOf(index) + ID_BYTES };
    readVarint(bytes, cursor);
    const count = readVarint(bytes, cursor);
    const fields: Uint8Array[] = [];
    if (count === 0) for (const name of this.#readNames()) fields.push(name, readString(bytes, cursor));
    for (let left = 2 * count; left > 0; left--) fields.push(readString(bytes, cursor));
    return { id: this.idAt(index), fields };
  }

  /** Passes an entry to `sink` as a list of its id and its fields. */
  emit(index: number, sink: NestedSink): void {
    const { bytes } = this;
    const { ms, seq } = this.idAt(index);
    const id = `${ms}-${seq}`;
    sink.list(2);
    sink.bytes(id, 0, id.length);
    const values = { at: this.#offsetOf(index) + ID_BYTES };
    readVarint(bytes, values);
    const ownCount = readVarint(bytes, values);
    const names = ownCount === 0 ? { at: NAMES_AT } : values;
    const count = ownCount === 0 ? readVarint(bytes, names) : ownCount;
    sink.list(2 * count);
    for (let at = 0; at < 2 * count; at++) {
      const cursor = at % 2 === 0 ? names : values;
      const length = skipString(bytes, cursor);
      sink.bytes(bytes, cursor.at - length, cursor.at);
    }
  }

  #readNames(): readonly Uint8Array[] {
    const cursor = { at: NAMES_AT };
    return (this.#names ??= Array.from({ length: readVarint(this.bytes, cursor) }, () =>
      readString(this.bytes, cursor),
    ));
  }

  #hasNamesOf(fields: readonly Uint8Array[]): boolean {
    const { bytes } = this;
    const cursor = { at: NAMES_AT };
    if (2 * readVarint(bytes, cursor) !== fields.length) return false;
    for (let index = 0; index < fields.length; index += 2) {
      const name = fields[index] as Uint8Array;
      if (readVarint(bytes, cursor) !== name.length) return false;
      for (let at = 0; at < name.length; at++) if (bytes[cursor.at++] !== name[at]) return false;
    }
    return true;
  }

  /** The offset of an entry; for `length`, the end of the segment. */
  #offsetOf(index: number): number {
    return (this.#offsets ??= this.#findOffsets())[index] as number;
  }

  #findOffsets(): number[] {
    const { bytes } = this;
    const cursor = { at: NAMES_AT };
    for (let names = readVarint(bytes, cursor); names > 0; names--) skipString(bytes, cursor);
    const offsets = [cursor.at];
    while (cursor.at < bytes.length) {
      cursor.at += ID_BYTES;
      skipString(bytes, cursor);
      offsets.push(cursor.at);
    }
    return offsets;
  }
}

/** The encoded size of every `step`th string from `first` on. */
export function stringsSize(strings: readonly Uint8Array[], first = 0, step = 1): number {
  let size = 0;
  for (let index = first; index < strings.length; index += step) {
    const { length } = strings[index] as Uint8Array;
    size += varintSize(length) + length;
  }
  return size;
}

function writeStrings(
  target: Uint8Array,
  start: number,
  strings: readonly Uint8Array[],
  first: number,
  step: number,
): void {
  let at = start;
  for (let index = first; index < strings.length; index += step) {
    const string = strings[index] as Uint8Array;
    at = copyBytes(target, writeVarint(target, at, string.length), string, 0, string.length);
  }
}

/** Advances the cursor past a string, and returns the string's length. */
function skipString(source: Uint8Array, cursor: { at: number }): number {
  const length = readVarint(source, cursor);
  cursor.at += length;
  return length;
}

function readString(source: Uint8Array, cursor: { at: number }): Uint8Array {
  const length = skipString(source, cursor);
  return source.subarray(cursor.at - length, cursor.at);
}

// The size of Redis' node, which is a listpack. Sizes above NODE_BYTES_MAX need not be exact.

/** The listpack's header and terminator, and three small integers of the node's own header. */
const EMPTY_NODE_BYTES = 7 + 3 * 2;

function nodeEntrySize({ fields, id }: StreamEntry, base: StreamId, sharesNames: boolean): number {
  const count = fields.length / 2;
  const flags = listpackIntegerSize(0);
  const deltas =
    listpackIntegerSize(signedDifference(id.ms, base.ms)) + listpackIntegerSize(signedDifference(id.seq, base.seq));
  const counts = sharesNames
    ? listpackIntegerSize(count + 3)
    : listpackIntegerSize(count) + listpackIntegerSize(2 * count + 4);
  let size = flags + deltas + counts;
  const step = sharesNames ? 2 : 1;
  for (let at = step - 1; at < fields.length; at += step) size += listpackSize(fields[at] as Uint8Array);
  return size;
}

function listpackSize(string: Uint8Array): number {
  const integer = parseInt64(string, 0, string.length);
  if (integer !== null) return listpackIntegerSize(Number(integer));
  const size = string.length + (string.length < 64 ? 1 : 2);
  return size + (size < 128 ? 1 : 2);
}

function listpackIntegerSize(value: number | bigint): number {
  if (value >= 0 && value < 2 ** 7) return 2;
  if (value >= -(2 ** 12) && value < 2 ** 12) return 3;
  if (value >= -(2 ** 15) && value < 2 ** 15) return 4;
  if (value >= -(2 ** 23) && value < 2 ** 23) return 5;
  return value >= -(2 ** 31) && value < 2 ** 31 ? 6 : 10;
}
