import { WireError } from './wire-error.js';

/** Wire types of protobuf that matter here (https://protobuf.dev/programming-guides/encoding). */
export const VARINT = 0;
const FIXED64 = 1;
export const LENGTH_DELIMITED = 2;
const FIXED32 = 5;

/**
 * Walks over protobuf fields of one buffer. Nothing is allocated, every length is checked against `end` before use, and
 * every read moves forward: no input makes it loop or allocate.
 */
export class FieldReader {
  readonly buffer: Uint8Array;
  at = 0;
  end: number;

  constructor(buffer: Uint8Array) {
    this.buffer = buffer;
    this.end = buffer.length;
  }

  /** Reads a varint, which must be a safe integer. */
  varint(): number {
    const { buffer, end } = this;
    let at = this.at;
    if (at >= end) throw truncated();
    let byte = buffer[at++] as number;
    if (byte < 0x80) {
      this.at = at;
      return byte;
    }
    let value = byte & 0x7f;
    let scale = 128;
    for (let count = 1; count < 10; count++) {
      if (at >= end) throw truncated();
      byte = buffer[at++] as number;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (!Number.isSafeInteger(value)) throw new WireError('out_of_range', 'a number above 2^53 - 1');
        this.at = at;
        return value;
      }
      scale *= 128;
    }
    throw new WireError('malformed', 'a varint of more than 10 bytes');
  }

  /** The length of a length-delimited field, checked to lie within the buffer. */
  length(): number {
    const length = this.varint();
    if (length > this.end - this.at) throw truncated();
    return length;
  }

  /** The bytes of a length-delimited field, as a view. */
  bytes(): Uint8Array {
    const length = this.length();
    const start = this.at;
    this.at += length;
    return this.buffer.subarray(start, this.at);
  }

  /** A field's tag; its number is `tag >>> 3`, its wire type `tag & 7`. */
  tag(): number {
    const tag = this.varint();
    if (tag < 8 || tag > 0xffff_ffff) throw new WireError('malformed', 'a field number out of range');
    return tag >>> 0;
  }

  /** Skips an unknown field. */
  skip(wireType: number): void {
    switch (wireType) {
      case VARINT:
        this.skipVarint();
        return;
      case FIXED64:
        this.advance(8);
        return;
      case LENGTH_DELIMITED:
        this.advance(this.varint());
        return;
      case FIXED32:
        this.advance(4);
        return;
      default:
        // Protobuf groups (wire types 3 and 4) are refused: proto3 does not use them, and they would nest.
        throw new WireError('malformed', `wire type ${wireType}`);
    }
  }

  /** Skips a varint, which unlike a decoded one may use all 64 bits. */
  private skipVarint(): void {
    for (let count = 0; count < 10; count++) {
      if (this.at >= this.end) throw truncated();
      if ((this.buffer[this.at++] as number) < 0x80) return;
    }
    throw new WireError('malformed', 'a varint of more than 10 bytes');
  }

  private advance(bytes: number): void {
    if (bytes > this.end - this.at) throw truncated();
    this.at += bytes;
  }
}

function truncated(): WireError {
  return new WireError('malformed', 'the message ends inside a field');
}
