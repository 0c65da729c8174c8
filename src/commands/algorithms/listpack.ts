/**
 * The compact encodings in which Redis dumps small collections and the nodes of large ones: listpack, its predecessors
 * ziplist and zipmap, and intset. The decoders check all redundant fields, as `sanitize-dump-payload yes` does.
 */
import { HEAP, type Meter } from '../../kv/collections/meter.js';
import { parseInt64 } from '../../kv/integer.js';
import { ByteReader, chargeElement, check, RDB_WORK, RdbWriter, type PackedElement, type Unpack } from './rdb.js';

const END = 0xff;
/** The element count of a listpack or ziplist with too many elements for its header. */
const UNKNOWN_COUNT = 0xffff;

/** Yields the elements up to the end marker, which must be the last byte. Returns their count. */
function* readUntilEnd(reader: ByteReader, meter: Meter, read: () => PackedElement): Generator<PackedElement, number> {
  let count = 0;
  for (; reader.peek() !== END; count++) {
    chargeElement(meter);
    meter.expect({ heapBytes: HEAP.view * count });
    yield read();
  }
  check(reader.at === reader.source.length - 1, 'no bytes after the end marker');
  return count;
}

// listpack:  bytes:u32  count:u16  (encoding  data  backward length)*  0xff

const LISTPACK_HEADER_BYTES = 6;
/** The bytes of a listpack besides its elements. */
export const LISTPACK_FRAME_BYTES = LISTPACK_HEADER_BYTES + 1;
const STRING_6 = 0x80;
const INTEGER_13 = 0xc0;
const STRING_12 = 0xe0;
const STRING_32 = 0xf0;
/** The widths of the integers that follow the encodings from 0xf1 on. */
const LISTPACK_INTEGER_WIDTHS = [2, 3, 4, 8];

/**
 * The bytes of an element's backward length, which has 7 bits in each. The bounds of Redis 7.0 are one below the powers
 * of 2, so such a length begins with a zero byte. Valkey 9.1 leaves that byte out.
 */
function backwardLengthBytes(length: number): number {
  if (length <= 127) return 1;
  return length < 2 ** 14 - 1 ? 2 : length < 2 ** 21 - 1 ? 3 : length < 2 ** 28 - 1 ? 4 : 5;
}

/** The bytes that a string takes in a listpack of Redis, which stores the text of an integer as a number. */
export function listpackElementBytes(text: Uint8Array): number {
  const { length } = text;
  const integer = parseInt64(text, 0, length);
  if (integer === null) {
    const bytes = length + (length < 2 ** 6 ? 1 : length < 2 ** 12 ? 2 : 5);
    return bytes + backwardLengthBytes(bytes);
  }
  if (integer >= 0 && integer < STRING_6) return 2;
  return fitsBits(integer, 13) ? 3 : 2 + integerWidth(integer);
}

function fitsBits(value: number | bigint, bits: number): boolean {
  return value >= -(2 ** (bits - 1)) && value < 2 ** (bits - 1);
}

function integerWidth(value: number | bigint): number {
  return LISTPACK_INTEGER_WIDTHS.find((bytes) => fitsBits(value, 8 * bytes)) ?? 8;
}

function readListpackElement(reader: ByteReader): PackedElement {
  const first = reader.byte();
  if (first < STRING_6) return first;
  if (first < INTEGER_13) return reader.bytes(first - STRING_6);
  if (first < STRING_12) return ((((first - INTEGER_13) << 8) | reader.byte()) << 19) >> 19;
  if (first < STRING_32) return reader.bytes(((first - STRING_12) << 8) | reader.byte());
  if (first === STRING_32) return reader.bytes(reader.unsigned(4));
  const width = LISTPACK_INTEGER_WIDTHS[first - STRING_32 - 1];
  check(width !== undefined, 'an encoding of a listpack');
  return reader.signed(width);
}

export const readListpack: Unpack = function* (bytes, { acceptsShortLengths, meter }) {
  const reader = new ByteReader(bytes);
  check(reader.unsigned(4) === bytes.length, 'the size of the listpack');
  const count = reader.unsigned(2);
  const found = yield* readUntilEnd(reader, meter, () => {
    const start = reader.at;
    const element = readListpackElement(reader);
    const length = reader.at - start;
    let backward = 0;
    let left = backwardLengthBytes(length);
    if (acceptsShortLengths && length < 2 ** (7 * (left - 1)) && reader.peek() !== 0) left--;
    for (; left > 0; left--) backward = backward * 128 + (reader.byte() & 0x7f);
    check(backward === length, 'the length of the element');
    return element;
  });
  check(count === UNKNOWN_COUNT || count === found, 'the count of the listpack');
};

/** True for a string whose backward length Redis 7.0 and Valkey 9.1 encode in ways that exclude each other. */
export function isAmbiguousInListpack({ length }: Uint8Array): boolean {
  return length + 5 === 2 ** 14 - 1 || length + 5 === 2 ** 21 - 1;
}

export class ListpackWriter {
  readonly #writer = new RdbWriter();
  readonly #hasShortLengths: boolean;
  #count = 0;

  /** `hasShortLengths` selects the backward lengths of Valkey 9.1. */
  constructor(hasShortLengths = false) {
    this.#hasShortLengths = hasShortLengths;
  }

  /** The size of the elements that were added since the last `take`. */
  get bytes(): number {
    return this.#writer.at;
  }

  /** Adds a string, or a signed 64-bit integer. */
  add(element: PackedElement): void {
    const writer = this.#writer;
    const start = writer.at;
    if (typeof element === 'object') this.#addString(element);
    else this.#addInteger(element);
    const length = writer.at - start;
    let last = backwardLengthBytes(length) - 1;
    if (this.#hasShortLengths && length < 2 ** (7 * last)) last--;
    for (let at = last; at >= 0; at--) writer.byte(((length >>> (7 * at)) & 0x7f) | (at === last ? 0 : 0x80));
    this.#count++;
  }

  /** Returns the listpack, and starts the next one. */
  take(): Uint8Array {
    this.#writer.byte(END);
    const listpack = this.#writer.take(LISTPACK_HEADER_BYTES);
    const header = new DataView(listpack.buffer);
    header.setUint32(0, listpack.length, true);
    header.setUint16(4, Math.min(this.#count, UNKNOWN_COUNT), true);
    this.#count = 0;
    return listpack;
  }

  #addString(text: Uint8Array): void {
    const writer = this.#writer;
    const { length } = text;
    if (length < 2 ** 6) writer.byte(STRING_6 | length);
    else if (length < 2 ** 12) {
      writer.byte(STRING_12 | (length >> 8));
      writer.byte(length & 0xff);
    } else {
      writer.byte(STRING_32);
      writer.littleEndian(length, 4);
    }
    writer.raw(text);
  }

  #addInteger(value: number | bigint): void {
    const writer = this.#writer;
    if (value >= 0 && value < STRING_6) return writer.byte(Number(value));
    if (fitsBits(value, 13)) {
      writer.byte(INTEGER_13 | ((Number(value) >> 8) & 0x1f));
      return writer.byte(Number(value) & 0xff);
    }
    const width = integerWidth(value);
    writer.byte(STRING_32 + 1 + LISTPACK_INTEGER_WIDTHS.indexOf(width));
    if (width === 8) writer.int64(BigInt(value));
    else writer.littleEndian(Number(value), width);
  }
}

// ziplist:  bytes:u32  offset of the last element:u32  count:u16  (previous length  encoding  data)*  0xff

/** The first byte of a length of ziplists and zipmaps that continues with four more. */
const LONG_LENGTH = 0xfe;
const ZIPLIST_INTEGER_WIDTHS: ReadonlyMap<number, number> = new Map([
  [0xfe, 1],
  [0xc0, 2],
  [0xf0, 3],
  [0xd0, 4],
  [0xe0, 8],
]);
/** The encoding of the integer 0. Those of 1 to 12 follow it. */
const ZIPLIST_ZERO = 0xf1;

function readZipLength(reader: ByteReader): number {
  const first = reader.byte();
  check(first !== END, 'a length');
  return first === LONG_LENGTH ? reader.unsigned(4) : first;
}

function readZiplistElement(reader: ByteReader): PackedElement {
  const first = reader.byte();
  if (first < 0x40) return reader.bytes(first);
  if (first < 0x80) return reader.bytes(((first & 0x3f) << 8) | reader.byte());
  if (first < 0xc0) return reader.bytes(reader.bigEndian32());
  const width = ZIPLIST_INTEGER_WIDTHS.get(first);
  if (width !== undefined) return reader.signed(width);
  check(first >= ZIPLIST_ZERO && first !== END, 'an encoding of a ziplist');
  return first - ZIPLIST_ZERO;
}

export const readZiplist: Unpack = function* (bytes, { meter }) {
  const reader = new ByteReader(bytes);
  check(reader.unsigned(4) === bytes.length, 'the size of the ziplist');
  const lastAt = reader.unsigned(4);
  const count = reader.unsigned(2);
  let previousAt = reader.at;
  const found = yield* readUntilEnd(reader, meter, () => {
    const start = reader.at;
    check(readZipLength(reader) === start - previousAt, 'the length of the previous element');
    previousAt = start;
    return readZiplistElement(reader);
  });
  check(lastAt === previousAt, 'the offset of the last element');
  check(count === UNKNOWN_COUNT || count === found, 'the count of the ziplist');
};

// zipmap:  count:u8  (length  field  length  unused bytes:u8  value  unused)*  0xff

export const readZipmap: Unpack = function* (bytes, { ignoresCounts, meter }) {
  const reader = new ByteReader(bytes);
  const count = reader.byte();
  let isValue = true;
  const found = yield* readUntilEnd(reader, meter, () => {
    isValue = !isValue;
    const length = readZipLength(reader);
    const unused = isValue ? reader.byte() : 0;
    const element = reader.bytes(length);
    reader.skip(unused);
    return element;
  });
  check(ignoresCounts || count === LONG_LENGTH || 2 * count === found, 'the count of the zipmap');
};

// intset:  width:u32  count:u32  ascending integers

export const readIntset: Unpack = function* (bytes, { meter }) {
  const reader = new ByteReader(bytes);
  const width = reader.unsigned(4);
  const count = reader.unsigned(4);
  check(width === 2 || width === 4 || width === 8, 'the width of an integer');
  check(reader.at + width * count === bytes.length, 'the size of the intset');
  meter.charge(RDB_WORK.element * count);
  meter.hold((HEAP.slot + HEAP.string) * count);
  let previous: number | bigint = Number.NEGATIVE_INFINITY;
  for (let left = count; left > 0; left--) {
    meter.chargeLocal(RDB_WORK.element);
    const integer = reader.signed(width);
    check(integer > previous, 'ascending integers');
    previous = integer;
    yield integer;
  }
};
