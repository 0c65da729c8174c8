/** The scalars of Redis' RDB format, of which DUMP payloads and RDB files consist: lengths, strings and fixed-width numbers. */
import { latin1ToBytes } from '../../../native-like/bytes/index.js';
import { ByteWriter } from '../../kv/byte-writer.js';
import { HEAP, type Meter } from '../../kv/collections/meter.js';
import { DecodeError } from '../../kv/decode-error.js';
import { parseInt64 } from '../../kv/integer.js';
import { decompressLzf } from './lzf.js';

/** The length encodings, selected by the first byte or its two highest bits. */
const LENGTH_6 = 0;
const LENGTH_14 = 1;
const LENGTH_32 = 0x80;
const LENGTH_64 = 0x81;
/** The special string encodings: integers of 1, 2 and 4 bytes, and LZF. */
const INTEGER_8 = 0xc0;
const INTEGER_16 = 0xc1;
const INTEGER_32 = 0xc2;
const COMPRESSED = 0xc3;
/** The longest decimal text of a 32-bit integer. */
const INTEGER_CHARS_MAX = 11;
/** The largest expansion of LZF: a back reference of 3 bytes copies 264. */
const LZF_RATIO_MAX = 88;

/**
 * Work units for a byte that is checksummed or decompressed in JavaScript, and for decoding an element. The latter
 * bounds a logged call of feature level 2 at a million elements.
 */
export const RDB_WORK = { byte: 1, element: 40 } as const;
/** The measured cost of decoding or encoding an element beyond RDB_WORK. */
export const ELEMENT_SURCHARGE = 60;

/** Charges for a decoded element. RESTORE has all elements of a payload in memory at once. */
export function chargeElement(meter: Meter): void {
  meter.charge(RDB_WORK.element);
  meter.chargeLocal(ELEMENT_SURCHARGE);
  meter.hold(2 * HEAP.slot);
}

export interface ReadOptions {
  readonly meter: Meter;
  readonly elementBytesMax: number;
  /** True to accept listpacks with the shortest backward lengths, too (listpack.ts). */
  readonly acceptsShortLengths?: boolean;
}

/** Thrown for a string or an element above the limit of the reader. */
export class ElementTooLong extends Error {}

/** Thrown when a payload outgrows the limit of its writer. */
export class PayloadTooLong extends Error {}

/** Throws DecodeError unless the input satisfies the condition. */
export function check(condition: boolean, expected: string): asserts condition {
  if (!condition) throw new DecodeError(`expected ${expected}`);
}

/** Reads untrusted bytes. Every method throws DecodeError instead of reading past their end. */
export class ByteReader {
  at = 0;
  source: Uint8Array;

  constructor(source: Uint8Array) {
    this.source = source;
  }

  /** Called when `source` has less than `count` bytes left. The reader of a file replaces `source` and `at`. */
  protected refill(_count: number): void {
    throw new DecodeError('expected more bytes');
  }

  /** Advances by `count` bytes, and returns their position in `source`, which must be read afterwards. */
  skip(count: number): number {
    if (count > this.source.length - this.at) this.refill(count);
    this.at += count;
    return this.at - count;
  }

  /** Returns a view of the next `count` bytes. */
  bytes(count: number): Uint8Array {
    const start = this.skip(count);
    return this.source.subarray(start, this.at);
  }

  byte(): number {
    const at = this.skip(1);
    return this.source[at] as number;
  }

  /** The next byte of `source`. It does not refill. */
  peek(): number | undefined {
    return this.source[this.at];
  }

  /** Reads an unsigned little-endian integer of up to 4 bytes. */
  unsigned(width: number): number {
    const start = this.skip(width);
    let value = 0;
    for (let at = this.at - 1; at >= start; at--) value = value * 256 + (this.source[at] as number);
    return value;
  }

  /** Reads a signed little-endian integer of up to 4 bytes, or of 8 as a bigint. */
  signed(width: number): number | bigint {
    if (width === 8) return BigInt.asIntN(64, BigInt(this.unsigned(4)) | (BigInt(this.unsigned(4)) << 32n));
    const unused = 32 - 8 * width;
    return (this.unsigned(width) << unused) >> unused;
  }

  bigEndian32(): number {
    return this.byte() * 2 ** 24 + ((this.byte() << 16) | (this.byte() << 8) | this.byte());
  }
}

/** An element as the compact encodings store it: a string, or an integer that stands for its decimal text. */
export type PackedElement = Uint8Array | number | bigint;

/** Decodes one compact encoding as its elements are taken, and charges for each before it is created. Throws DecodeError. */
export type Unpack = (
  bytes: Uint8Array,
  payload: Pick<RdbReader, 'acceptsShortLengths' | 'ignoresCounts' | 'meter'>,
) => Iterable<PackedElement>;

/** The placeholder for a string that `refuse` has skipped. */
const REFUSED = new Uint8Array(0);

export function elementBytes(element: PackedElement): Uint8Array {
  return typeof element === 'object' ? element : latin1ToBytes(String(element));
}

const scratch = new DataView(new ArrayBuffer(8));
const SCRATCH_BYTES = new Uint8Array(scratch.buffer);

export class RdbReader extends ByteReader {
  readonly meter: Meter;
  readonly acceptsShortLengths: boolean;
  /** True to ignore the length of a stream and the count of a zipmap, which some old servers wrote wrongly. */
  readonly ignoresCounts: boolean = false;
  /** True to decode a compact encoding as its elements are taken. The charges of RESTORE depend on decoding it whole. */
  readonly unpacksLazily: boolean = false;
  /** True if `refuse` has passed over a part of the present value, whose counts then need not add up. */
  hasGap = false;
  /** The limit for a string that is no element, such as a listpack. */
  protected stringBytesMax = Number.POSITIVE_INFINITY;
  /** The limit for the elements of a compact encoding that is decoded whole. */
  protected packedElementsMax = Number.POSITIVE_INFINITY;
  readonly #elementBytesMax: number;

  constructor(source: Uint8Array, { acceptsShortLengths = false, elementBytesMax, meter }: ReadOptions) {
    super(source);
    this.acceptsShortLengths = acceptsShortLengths;
    this.meter = meter;
    this.#elementBytesMax = elementBytesMax;
  }

  /**
   * Called for an element above a limit, of which `unreadBytes` follow. The reader of a file passes over them and sets
   * `hasGap`, so that it reaches the next key.
   */
  refuse(_unreadBytes: number): void {
    throw new ElementTooLong();
  }

  /** Reads an unsigned 64-bit integer in the encoding of lengths. */
  integer(): number | bigint {
    return this.#integerFrom(this.byte());
  }

  #integerFrom(first: number): number | bigint {
    if (first >> 6 === LENGTH_6) return first;
    if (first >> 6 === LENGTH_14) return ((first & 0x3f) << 8) | this.byte();
    if (first === LENGTH_32) return this.bigEndian32();
    check(first === LENGTH_64, 'a length');
    return (BigInt(this.bigEndian32()) << 32n) | BigInt(this.bigEndian32());
  }

  length(): number {
    return Number(this.integer());
  }

  /** Reads a count, and yields that many items. Each item takes a byte at least, so a false count ends with the input. */
  *each<T>(read: () => T): Generator<T, void, undefined> {
    const count = this.length();
    if (count <= this.source.length - this.at) this.meter.expect({ heapBytes: count * HEAP.view });
    for (let done = 0; done < count; done++) {
      chargeElement(this.meter);
      yield read();
    }
  }

  list<T>(read: () => T): T[] {
    return [...this.each(read)];
  }

  /** Reads a string in a compact encoding. Returns no elements for one that `refuse` has passed over. */
  eachPacked(unpack: Unpack): Iterable<PackedElement> {
    const bytes = this.string();
    return bytes === REFUSED ? [] : unpack(bytes, this);
  }

  /** Like `eachPacked`, but decodes all elements at once. */
  packed(unpack: Unpack): PackedElement[] {
    const elements: PackedElement[] = [];
    for (const element of this.eachPacked(unpack)) {
      if (elements.push(element) <= this.packedElementsMax) continue;
      this.refuse(0);
      return [];
    }
    return elements;
  }

  double(): number {
    SCRATCH_BYTES.set(this.bytes(8));
    return scratch.getFloat64(0, true);
  }

  /** Reads a string that will be stored as a value or an element. */
  element(): Uint8Array {
    return this.#held(this.string(this.#elementBytesMax));
  }

  /** Converts an element of a compact encoding to the bytes that will be stored. */
  unpacked(element: PackedElement): Uint8Array {
    const bytes = elementBytes(element);
    if (bytes.length > this.#elementBytesMax) this.refuse(0);
    this.meter.chargeLocal(ELEMENT_SURCHARGE);
    return this.#held(bytes);
  }

  /** Accounts for the object of an element, which is a view of the payload unless it was an integer or compressed. */
  #held(bytes: Uint8Array): Uint8Array {
    this.meter.hold(bytes.byteOffset === 0 ? HEAP.bytes : HEAP.view);
    return bytes;
  }

  /** Reads a string. Without a limit, the meter bounds what is decompressed. */
  string(bytesMax = this.stringBytesMax): Uint8Array {
    const kind = this.byte();
    if (kind === INTEGER_8 || kind === INTEGER_16 || kind === INTEGER_32) {
      return elementBytes(this.signed(1 << (kind - INTEGER_8)));
    }
    const stored = kind === COMPRESSED ? this.length() : Number(this.#integerFrom(kind));
    const length = kind === COMPRESSED ? this.length() : stored;
    if (length > bytesMax) {
      this.refuse(stored);
      return REFUSED;
    }
    const bytes = this.bytes(stored);
    if (kind !== COMPRESSED) return bytes;
    check(length <= LZF_RATIO_MAX * stored, 'a length that LZF can reach');
    this.meter.charge(RDB_WORK.byte * length);
    const decompressed = decompressLzf(bytes, length, this.meter);
    check(decompressed !== null, 'valid LZF');
    return decompressed;
  }
}

/** Writes without compression. */
export class RdbWriter extends ByteWriter {
  readonly bytesMax: number;

  constructor(bytesMax = Number.POSITIVE_INFINITY) {
    super();
    this.bytesMax = bytesMax;
  }

  override reserve(bytes: number): void {
    if (this.at + bytes > this.bytesMax) throw new PayloadTooLong();
    super.reserve(bytes);
  }

  /** Writes a little-endian integer of up to 4 bytes, signed or unsigned. */
  littleEndian(value: number, width: number): void {
    for (let at = 0; at < width; at++) this.byte((value >> (8 * at)) & 0xff);
  }

  raw(bytes: Uint8Array): void {
    this.bytes(bytes, 0, bytes.length);
  }

  /** Writes a length, or any unsigned 64-bit integer. */
  integer(value: number | bigint): void {
    if (value < 0x40) return this.byte(Number(value));
    scratch.setBigUint64(0, BigInt(value));
    if (value < 0x4000) {
      this.byte((LENGTH_14 << 6) | scratch.getUint8(6));
      return this.byte(scratch.getUint8(7));
    }
    const isShort = value < 2 ** 32;
    this.byte(isShort ? LENGTH_32 : LENGTH_64);
    this.bytes(SCRATCH_BYTES, isShort ? 4 : 0, 8);
  }

  double(value: number): void {
    scratch.setFloat64(0, value, true);
    this.raw(SCRATCH_BYTES);
  }

  string(value: Uint8Array): void {
    if (!this.stringHead(value)) this.raw(value);
  }

  /** Writes the length of a string. Writes the whole string, and returns true, if it is a 32-bit integer. */
  stringHead(value: Uint8Array): boolean {
    const integer = value.length <= INTEGER_CHARS_MAX ? parseInt64(value, 0, value.length) : null;
    if (integer === null || BigInt.asIntN(32, integer) !== integer) {
      this.integer(value.length);
      return false;
    }
    const size = BigInt.asIntN(8, integer) === integer ? 0 : BigInt.asIntN(16, integer) === integer ? 1 : 2;
    this.byte(INTEGER_8 + size);
    this.littleEndian(Number(integer), 1 << size);
    return true;
  }
}
