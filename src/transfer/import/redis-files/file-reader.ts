import { fstatSync, readSync } from 'node:fs';
import { KvorumError } from '../../../base/errors/error.js';
import { heapLimitBytes } from '../../../base/heap-limit.js';
import { LIMITS } from '../../../base/limits.js';
import { Crc64 } from '../../../commands/algorithms/crc64.js';
import { RdbReader } from '../../../commands/algorithms/rdb.js';
import { UNMETERED } from '../../../kv/collections/meter.js';
import { DecodeError } from '../../../kv/decode-error.js';

const WINDOW_BYTES = 256 * 1024;
/** The elements of a stream's node, which is decoded whole. Each takes up to 500 bytes of the heap. */
const PACKED_ELEMENTS_MAX = heapLimitBytes() / 1000;
const CHECKSUM_BYTES = 8;
/** The opcode that ends an RDB file. */
const END = 0xff;
/**
 * The longest string that is held in memory, which also bounds what a damaged length allocates. A listpack with the
 * largest element that Kvorum stores is far below it.
 */
export const STRING_BYTES_MAX = 64 * 1024 * 1024;

/** A regular file that stays open, so that all passes read the same one although Redis replaces it. */
export interface OpenFile {
  readonly fd: number;
  /** The name in messages. */
  readonly name: string;
}

/** Thrown when the file ends before the bytes that are asked for. */
export class Truncated extends DecodeError {}

/** Reads a file through a window. A window is never reused, so the views that the reader returns stay valid. */
export class FileReader extends RdbReader {
  readonly name: string;
  readonly size: number;
  override readonly ignoresCounts = true;
  override readonly unpacksLazily = true;
  protected override packedElementsMax = PACKED_ELEMENTS_MAX;
  protected override stringBytesMax = STRING_BYTES_MAX;
  readonly #fd: number;
  readonly #crc = new Crc64();
  /** The offset of the window in the file. */
  #start = 0;

  constructor({ fd, name }: OpenFile) {
    super(new Uint8Array(0), {
      meter: UNMETERED,
      elementBytesMax: LIMITS.valueBytesCeiling,
      acceptsShortLengths: true,
    });
    this.#fd = fd;
    this.name = name;
    this.size = fstatSync(fd).size;
  }

  get offset(): number {
    return this.#start + this.at;
  }

  /** Returns up to `count` of the next bytes, without advancing. */
  ahead(count: number): Uint8Array {
    const bytes = this.bytes(Math.min(count, this.size - this.offset));
    this.at -= bytes.length;
    return bytes;
  }

  /** Returns the CRC-64 of all bytes before the offset. */
  checksum(): Uint8Array {
    this.refill(0);
    return this.#crc.digest();
  }

  /** Judges the whole file as an RDB file that ends with its checksum, without reading its structure. */
  checksumAtEnd(hasChecksum: boolean): 'right' | 'wrong' | 'none' {
    const whole = new FileReader({ fd: this.#fd, name: this.name });
    const endAt = whole.size - 1 - (hasChecksum ? CHECKSUM_BYTES : 0);
    while (whole.offset < endAt) whole.skip(Math.min(WINDOW_BYTES, endAt - whole.offset));
    if (endAt < 0 || whole.byte() !== END) return 'wrong';
    const [computed, stored] = [whole.checksum(), whole.ahead(CHECKSUM_BYTES)];
    if (stored.every((byte) => byte === 0)) return 'none';
    return stored.every((byte, at) => byte === computed[at]) ? 'right' : 'wrong';
  }

  protected override refill(count: number): void {
    const { offset } = this;
    this.#checkLeft(count);
    this.#crc.add(this.source.subarray(0, this.at));
    const window = new Uint8Array(Math.min(Math.max(count, WINDOW_BYTES), this.size - offset));
    for (let filled = 0; filled < window.length;) {
      const read = readSync(this.#fd, window, filled, window.length - filled, offset + filled);
      if (read === 0) throw new DecodeError('expected a file that does not shrink while it is read');
      filled += read;
    }
    this.source = window;
    this.#start = offset;
    this.at = 0;
  }

  override refuse(unreadBytes: number): void {
    this.#checkLeft(unreadBytes);
    this.hasGap = true;
    for (let left = unreadBytes; left > 0; left -= WINDOW_BYTES) this.skip(Math.min(left, WINDOW_BYTES));
  }

  #checkLeft(count: number): void {
    if (count > this.size - this.offset) throw new Truncated(`expected ${count} more bytes`);
  }

  /** Gives a decoder's error the offset, and `context` as the record in which it lies. Returns others unchanged. */
  failureOf(error: unknown, context: string): unknown {
    if (!(error instanceof DecodeError)) return error;
    const fault =
      error instanceof Truncated
        ? `is truncated at offset ${this.size}, or a length before offset ${this.offset} is damaged`
        : `is damaged at offset ${this.offset}: ${error.message}`;
    return new KvorumError('source_damaged', `${this.name} ${fault}${context}`, { cause: error });
  }
}
