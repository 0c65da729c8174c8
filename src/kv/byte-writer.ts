import { latin1Write, varintSize, writeVarint } from '../../native-like/bytes/index.js';
import { assert } from '../base/assert.js';
import type { ValueRef } from './types.js';

/** The length up to which a copy loop beats TypedArray.set with its view (Node 20, 16 bytes: 21 ns against 55 ns). */
const COPY_LOOP_BYTES = 24;

/** Copies a value. `slice` would not do: on a Buffer it returns a view of memory that its owner may reuse. */
export function copyOfValue({ end, source, start }: ValueRef): Uint8Array {
  return new Uint8Array(source.subarray(start, end));
}

/** Copies [start, end) of `source` to `at` of `target`; returns the position after it. */
export function copyBytes(target: Uint8Array, at: number, source: Uint8Array, start: number, end: number): number {
  const length = end - start;
  if (length <= COPY_LOOP_BYTES) {
    for (let index = 0; index < length; index++) target[at + index] = source[start + index] as number;
  } else {
    // A view of an array of up to 64 bytes would first move that array off the heap.
    target.set(length === source.length ? source : source.subarray(start, end), at);
  }
  return at + length;
}

const FIRST_BYTES = 4096;
/** The largest buffer that a writer keeps between uses. It exceeds a usual batch, so the buffer grows only once. */
const RETAINED_BYTES_MAX = 1024 * 1024;

/** A growing output buffer. `take` returns an exact copy, so the result pins neither this buffer nor a shared slab. */
export class ByteWriter {
  buffer = new Uint8Array(FIRST_BYTES);
  at = 0;

  /** Ensures capacity for `bytes` more bytes. */
  reserve(bytes: number): void {
    const needed = this.at + bytes;
    if (needed <= this.buffer.length) return;
    const grown = new Uint8Array(Math.max(needed, this.buffer.length * 2));
    grown.set(this.buffer.subarray(0, this.at));
    this.buffer = grown;
  }

  byte(value: number): void {
    assert(value >= 0 && value <= 0xff, 'a byte is 0 to 255');
    this.reserve(1);
    this.buffer[this.at++] = value;
  }

  varint(value: number): void {
    assert(Number.isSafeInteger(value) && value >= 0, 'only safe non-negative integers are encoded');
    this.reserve(varintSize(value));
    this.at = writeVarint(this.buffer, this.at, value);
  }

  /** Writes the tag of a protobuf field, and its value or length. */
  head(tag: number, value: number): void {
    if (tag <= 0xff && (value & 0x7f) === value && this.at + 2 <= this.buffer.length) {
      this.buffer[this.at++] = tag;
      this.buffer[this.at++] = value;
      return;
    }
    this.byte(tag);
    this.varint(value);
  }

  /** Writes a signed 64-bit integer, little endian. */
  int64(value: bigint): void {
    assert(BigInt.asIntN(64, value) === value, 'the number fits 64 bits');
    this.reserve(8);
    new DataView(this.buffer.buffer).setBigInt64(this.at, value, true);
    this.at += 8;
  }

  bytes(source: Uint8Array, start: number, end: number): void {
    this.reserve(end - start);
    this.at = copyBytes(this.buffer, this.at, source, start, end);
  }

  /** Writes a latin1 byte string. */
  text(text: string): void {
    this.reserve(text.length);
    latin1Write(this.buffer, this.at, text);
    this.at += text.length;
  }

  /** Returns the bytes written since the last call, as a view that the next write overwrites. */
  lend(): Uint8Array {
    const view = this.buffer.subarray(0, this.at);
    this.at = 0;
    return view;
  }

  /** Returns a copy of the bytes written since the last call, preceded by `room` zero bytes. */
  take(room = 0): Uint8Array {
    const taken = room === 0 ? this.buffer.slice(0, this.at) : new Uint8Array(room + this.at);
    if (room > 0) taken.set(this.buffer.subarray(0, this.at), room);
    this.at = 0;
    if (this.buffer.length > RETAINED_BYTES_MAX) this.buffer = new Uint8Array(FIRST_BYTES);
    return taken;
  }
}

/** Encoding reports its progress after this many bytes: about a millisecond. */
const REPORTED_BYTES = 1024 * 1024;
/** Encoding a field, however short, takes as long as copying this many bytes. */
const FIELD_BYTES = 256;

/** Reports its progress, because copying the values or replies of one request can outlast a heartbeat interval. */
export class ReportingWriter extends ByteWriter {
  readonly #onProgress: (() => void) | undefined;
  #unreportedBytes = 0;

  constructor(onProgress?: () => void) {
    super();
    this.#onProgress = onProgress;
  }

  override bytes(source: Uint8Array, start: number, end: number): void {
    super.bytes(source, start, end);
    this.#unreportedBytes += FIELD_BYTES + end - start;
    if (this.#unreportedBytes < REPORTED_BYTES) return;
    this.#unreportedBytes = 0;
    this.#onProgress?.();
  }
}
