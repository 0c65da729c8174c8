/**
 * The payload of DUMP and RESTORE: a value in Redis' RDB format, between its type and a footer.
 *
 *   type:u8  value  RDB version:u16  CRC-64 of all that precedes it
 *
 * Collections are written in the plain encodings, which Redis converts to compact ones as it loads them.
 */
import { SegmentedMap } from '../../base/segmented-map.js';
import { identityHeapBytes, memberIdentity } from '../../kv/collections/member-identity.js';
import { concatenated, HEAP, UNMETERED, type Meter } from '../../kv/collections/meter.js';
import type { ScoredMember } from '../../kv/collections/sorted-set.js';
import { DecodeError } from '../../kv/decode-error.js';
import { looseDoubleOf } from '../arguments.js';
import { crc64 } from './crc64.js';
import { readStream, writeStream, type DumpedStream } from './dump-stream.js';
import { readIntset, readListpack, readZiplist, readZipmap, type Unpack } from './listpack.js';
import {
  check,
  ELEMENT_SURCHARGE,
  ElementTooLong,
  RDB_WORK,
  RdbReader,
  RdbWriter,
  type PackedElement,
  type ReadOptions,
} from './rdb.js';

/** The RDB version of Redis 7.0. Payloads of older versions are accepted too. */
const RDB_VERSION = 10;
/** Later versions, which only add types: those of Redis 7.2 and Valkey 8, of Redis 7.4 and 8, and of Valkey 9. */
const LATER_VERSIONS: readonly number[] = [11, 12, 80];
const FOOTER_BYTES = 10;

const TYPE = {
  string: 0,
  list: 1,
  set: 2,
  zsetWithTexts: 3,
  hash: 4,
  zset: 5,
  hashZipmap: 9,
  listZiplist: 10,
  setIntset: 11,
  zsetZiplist: 12,
  hashZiplist: 13,
  listOfZiplists: 14,
  stream1: 15,
  hashListpack: 16,
  zsetListpack: 17,
  listOfListpacks: 18,
  stream: 19,
  setListpack: 20,
  stream3: 21,
} as const;

/** The kinds of nodes of a list: one large element, or a listpack. */
const PLAIN_NODE = 1;
const PACKED_NODE = 2;
/** The lengths that stand for NaN and the infinities in a score that is stored as text. */
const SPECIAL_SCORES: ReadonlyMap<number, number> = new Map([
  [253, Number.NaN],
  [254, Number.POSITIVE_INFINITY],
  [255, Number.NEGATIVE_INFINITY],
]);

export interface HashField {
  readonly member: Uint8Array;
  readonly value: Uint8Array;
}

/** Elements that are read only as they are written, since a collection may be larger than memory. */
export interface Counted<T> extends Iterable<T> {
  readonly length: number;
}

export type DumpedCollection =
  | { readonly type: 'list' | 'set'; readonly elements: Counted<Uint8Array> }
  | { readonly type: 'hash'; readonly elements: Counted<HashField> }
  | { readonly type: 'zset'; readonly elements: Counted<ScoredMember> }
  | DumpedStream;

/** `corrupt` is a wrong version or checksum, `too_long` an element above the limit, and `other` any other fault. */
export type DumpFault = 'corrupt' | 'other' | 'too_long';

// Writing

function encode(type: number, writer: RdbWriter, meter: Meter, write: () => void): Uint8Array {
  writer.byte(type);
  write();
  writer.littleEndian(RDB_VERSION, 2);
  writer.raw(crc64(writer.buffer.subarray(0, writer.at), meter));
  return writer.take();
}

/** Encodes a string. */
export function encodeDump(value: Uint8Array, meter: Meter = UNMETERED): Uint8Array {
  const writer = new RdbWriter();
  return encode(TYPE.string, writer, meter, () => writer.string(value));
}

/** The serialized length of a string, without type and footer. */
export function dumpedBytes(value: Uint8Array): number {
  const writer = new RdbWriter();
  const isWhole = writer.stringHead(value);
  return writer.at + (isWhole ? 0 : value.length);
}

/** Encodes a collection, and charges for its bytes as they accumulate. Throws PayloadTooLong above `bytesMax`. */
export function encodeCollectionDump(value: DumpedCollection, meter: Meter, bytesMax: number): Uint8Array {
  const writer = new RdbWriter(bytesMax);
  return encode(TYPE[value.type], writer, meter, () => {
    const writeEach = <T>(elements: Counted<T>, write: (element: T) => void): void => {
      writer.integer(elements.length);
      for (const element of elements) {
        const start = writer.at;
        write(element);
        meter.charge(RDB_WORK.byte * (writer.at - start));
        meter.chargeLocal(ELEMENT_SURCHARGE);
      }
    };
    switch (value.type) {
      case 'list':
      case 'set':
        return writeEach(value.elements, (element) => writer.string(element));
      case 'hash':
        return writeEach(value.elements, (field) => {
          writer.string(field.member);
          writer.string(field.value);
        });
      case 'zset':
        return writeEach(value.elements, ({ member, score }) => {
          writer.string(member);
          writer.double(score);
        });
      case 'stream':
        return writeStream(writer, value, meter);
    }
  });
}

// Reading

/** Checks the footer, and reads the rest. Like Redis, it ignores bytes between the value and the footer. */
function decode<T>(
  payload: Uint8Array,
  acceptsLater: boolean,
  meter: Meter,
  read: (body: Uint8Array) => T,
): T | DumpFault {
  const end = payload.length - FOOTER_BYTES;
  if (end < 0) return 'corrupt';
  const version = (payload[end] as number) | ((payload[end + 1] as number) << 8);
  if (version > RDB_VERSION && !(acceptsLater && LATER_VERSIONS.includes(version))) return 'corrupt';
  if (crc64(payload.subarray(0, end + 2), meter).some((byte, at) => byte !== payload[end + 2 + at])) return 'corrupt';
  try {
    return read(payload.subarray(0, end));
  } catch (error) {
    if (error instanceof ElementTooLong) return 'too_long';
    if (error instanceof DecodeError) return 'other';
    throw error;
  }
}

export function isStringDump(payload: Uint8Array): boolean {
  return payload[0] === TYPE.string;
}

/** Decodes the payload of a string. With `acceptsLater`, it may come from a later version than Redis 7.0. */
export function decodeDump(
  payload: Uint8Array,
  maxBytes: number,
  acceptsLater = false,
  meter: Meter = UNMETERED,
): Uint8Array | DumpFault {
  // The caller makes the charges that logged calls depend on.
  const local: Meter = { ...UNMETERED, chargeLocal: (work) => meter.chargeLocal(work) };
  return decode(payload, acceptsLater, local, (body) => {
    const reader = new RdbReader(body, { elementBytesMax: maxBytes, meter: local });
    check(reader.byte() === TYPE.string, 'a string');
    return reader.element();
  });
}

/**
 * Decodes the payload of a collection, and charges for each step before it is taken. The result is valid: it is not
 * empty unless it is a stream, its members are distinct, and its scores are numbers.
 */
export function decodeCollectionDump(payload: Uint8Array, options: ReadOptions): DumpedCollection | DumpFault {
  const { meter } = options;
  meter.charge(RDB_WORK.byte * payload.length);
  return decode(payload, true, meter, (body) => {
    const reader = new RdbReader(body, options);
    const read = READERS.get(reader.byte());
    check(read !== undefined, 'a known type');
    const value = read(reader);
    if (value.type === 'stream') return value;
    check(value.elements.length > 0, 'an element');
    if (value.type === 'list') return value;
    const members = new SegmentedMap<string, true>();
    if (value.type !== 'set') meter.hold(HEAP.object * value.elements.length);
    for (const element of value.elements) {
      const identity = memberIdentity('member' in element ? element.member : element, meter);
      meter.hold(identityHeapBytes(identity));
      members.set(identity, true);
    }
    check(members.size === value.elements.length, 'distinct members');
    return value;
  });
}

function unpack(reader: RdbReader, decoder: Unpack): Uint8Array[] {
  return decoder(reader.string(), reader).map((element) => reader.unpacked(element));
}

function unpackPairs<T>(reader: RdbReader, decoder: Unpack, pair: (member: Uint8Array, next: PackedElement) => T): T[] {
  const elements = decoder(reader.string(), reader);
  check(elements.length % 2 === 0, 'pairs of elements');
  return Array.from({ length: elements.length / 2 }, (_, at) =>
    pair(reader.unpacked(elements[2 * at] as PackedElement), elements[2 * at + 1] as PackedElement),
  );
}

function readListNode(reader: RdbReader): Uint8Array[] {
  const kind = reader.length();
  check(kind === PLAIN_NODE || kind === PACKED_NODE, 'the kind of a node');
  return kind === PLAIN_NODE ? [reader.element()] : unpack(reader, readListpack);
}

function scored(member: Uint8Array, given: PackedElement): ScoredMember {
  const score = typeof given === 'object' ? looseDoubleOf(given) : Number(given);
  check(score !== null && !Number.isNaN(score), 'a score');
  return { member, score };
}

function readTextScore(reader: RdbReader): PackedElement {
  const length = reader.byte();
  return SPECIAL_SCORES.get(length) ?? reader.bytes(length);
}

type Read = (reader: RdbReader) => DumpedCollection;

function strings(type: 'list' | 'set', read: (reader: RdbReader) => Uint8Array[]): Read {
  return (reader) => ({ type, elements: read(reader) });
}

function packedHash(decoder: Unpack): Read {
  return (reader) => ({
    type: 'hash',
    elements: unpackPairs(reader, decoder, (member, value) => ({ member, value: reader.unpacked(value) })),
  });
}

function packedSortedSet(decoder: Unpack): Read {
  return (reader) => ({ type: 'zset', elements: unpackPairs(reader, decoder, scored) });
}

function plainSortedSet(readScore: (reader: RdbReader) => PackedElement): Read {
  return (reader) => ({ type: 'zset', elements: reader.list(() => scored(reader.element(), readScore(reader))) });
}

const plainHash: Read = (reader) => ({
  type: 'hash',
  elements: reader.list(() => ({ member: reader.element(), value: reader.element() })),
});

const READERS: ReadonlyMap<number, Read> = new Map<number, Read>([
  [TYPE.list, strings('list', (reader) => reader.list(() => reader.element()))],
  [TYPE.listZiplist, strings('list', (reader) => unpack(reader, readZiplist))],
  [
    TYPE.listOfZiplists,
    strings('list', (reader) =>
      concatenated(
        reader.list(() => unpack(reader, readZiplist)),
        reader.meter,
      ),
    ),
  ],
  [
    TYPE.listOfListpacks,
    strings('list', (reader) =>
      concatenated(
        reader.list(() => readListNode(reader)),
        reader.meter,
      ),
    ),
  ],
  [TYPE.set, strings('set', (reader) => reader.list(() => reader.element()))],
  [TYPE.setIntset, strings('set', (reader) => unpack(reader, readIntset))],
  [TYPE.setListpack, strings('set', (reader) => unpack(reader, readListpack))],
  [TYPE.hash, plainHash],
  [TYPE.hashZipmap, packedHash(readZipmap)],
  [TYPE.hashZiplist, packedHash(readZiplist)],
  [TYPE.hashListpack, packedHash(readListpack)],
  [TYPE.zset, plainSortedSet((reader) => reader.double())],
  [TYPE.zsetWithTexts, plainSortedSet(readTextScore)],
  [TYPE.zsetZiplist, packedSortedSet(readZiplist)],
  [TYPE.zsetListpack, packedSortedSet(readListpack)],
  [TYPE.stream1, (reader) => readStream(reader, 1)],
  [TYPE.stream, (reader) => readStream(reader, 2)],
  [TYPE.stream3, (reader) => readStream(reader, 3)],
]);
