/** The fields that the encodings of this directory share. All readers throw DecodeError. */
import { latin1Slice, latin1ToBytes } from '../../../native-like/bytes/index.js';
import type { OriginId } from '../../base/brand.js';
import { LIMITS } from '../../base/limits.js';
import type { ByteReader } from '../byte-reader.js';
import type { ByteWriter } from '../byte-writer.js';
import { DecodeError } from '../decode-error.js';
import { Origins, readOrigin } from '../dotted/origins.js';
import { recentString } from '../recent-strings.js';
import type { KeyString } from '../types.js';
import { PARTS, type ElementType, type RegisterPart } from './generation.js';
import { NONE } from './stamp.js';

export const NO_BYTES = new Uint8Array(0);

export interface OriginCodec {
  write(writer: ByteWriter, origin: OriginId): void;
  read(reader: ByteReader): OriginId;
}

/** Encodes an origin by its number in the checkpoint's meta. */
export function numberedOrigins(origins: Origins): OriginCodec {
  return {
    write: (writer, origin) => writer.varint(origins.number(origin)),
    read: (reader) => origins.id(reader.varint()),
  };
}

/** Encodes an origin by its number within one message. The name follows the first use of a number. */
export class InlineOrigins implements OriginCodec {
  readonly #origins = new Origins();

  get ids(): readonly OriginId[] {
    return this.#origins.ids;
  }

  write(writer: ByteWriter, origin: OriginId): void {
    const known = this.#origins.ids.length;
    const number = this.#origins.number(origin);
    writer.varint(number);
    if (number === known) writeText(writer, origin);
  }

  read(reader: ByteReader): OriginId {
    const number = reader.varint();
    if (number === this.#origins.ids.length) this.#origins.number(readOrigin(reader));
    return this.#origins.id(number);
  }
}

export function writeText(writer: ByteWriter, text: string): void {
  writer.varint(text.length);
  writer.text(text);
}

/** Reads a key, or another short name. */
export function readName(reader: ByteReader): KeyString {
  const length = reader.varint();
  if (length === 0 || length > LIMITS.keyBytesCeiling) throw new DecodeError('a key beyond its limits');
  return recentString(reader.source, reader.take(length), reader.at);
}

export function writeBytes(writer: ByteWriter, bytes: Uint8Array): void {
  writer.varint(bytes.length);
  writer.bytes(bytes, 0, bytes.length);
}

/** Returns a view of the reader's buffer. */
export function readBytes(reader: ByteReader): Uint8Array {
  const length = reader.varint();
  return length === 0 ? NO_BYTES : reader.source.subarray(reader.take(length), reader.at);
}

/** Reads a count, and as many entries of at least one byte. */
export function readList<T>(reader: ByteReader, read: () => T): readonly T[] {
  const count = reader.varint();
  if (count === 0) return NONE;
  const list = [read()];
  while (list.length < count) list.push(read());
  return list;
}

export function writePart(writer: ByteWriter, part: RegisterPart): void {
  writer.byte(PARTS.indexOf(part));
}

export function readPart(reader: ByteReader): RegisterPart {
  const part = PARTS[reader.byte()];
  if (part === undefined || part === 'hyperloglog') throw new DecodeError('a type without registers');
  return part;
}

export function readElementType(reader: ByteReader): ElementType {
  const part = readPart(reader);
  if (part === 'string') throw new DecodeError('a type without elements');
  return part;
}

/** A score as the value of a register: its shortest decimal text. Negative zero becomes zero. */
export function valueOfScore(score: number): Uint8Array {
  return latin1ToBytes(String(score));
}

export function scoreOf(value: Uint8Array): number {
  return Number(latin1Slice(value, 0, value.length)) + 0;
}

export function checkValue(type: ElementType, value: Uint8Array): Uint8Array {
  if (type === 'zset' && Number.isNaN(scoreOf(value))) throw new DecodeError('a score that is no number');
  return value;
}
