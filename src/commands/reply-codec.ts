import { latin1Slice, latin1ToBytes } from '../../native-like/bytes/index.js';
import { ByteReader } from '../kv/byte-reader.js';
import { ByteWriter } from '../kv/byte-writer.js';
import { DecodeError } from '../kv/decode-error.js';
import { isList, type Reply, type ReplyPairs } from '../lua/reply.js';
import { RangeReply } from './range-reply.js';
import { NULL_ARRAY } from './replies.js';

/**
 * Replies as bytes, from a replica that ran calls to the one that was asked:
 *
 *   reply: byte kind | null, nullArray: nothing | number, double: f64 | integer: i64
 *                    | bytes, status, error, formattedDouble: varint length | bytes
 *                    | list, set: varint count | count x reply
 *                    | map, pairs, keyed: varint count | count x (reply | reply)
 */
const KIND = {
  null: 0,
  number: 1,
  integer: 2,
  bytes: 3,
  status: 4,
  error: 5,
  list: 6,
  map: 7,
  double: 8,
  set: 9,
  pairs: 10,
  keyed: 11,
  nullArray: 12,
  formattedDouble: 13,
} as const;
/** The limit for nested replies, which scripts produce from nested tables. */
const DEPTH_MAX = 128;

const NUMBER = new Float64Array(1);
const NUMBER_BYTES = new Uint8Array(NUMBER.buffer);
/** Replies, nested ones included, between two progress reports of the decoder: a few milliseconds. */
const PROGRESS_REPLIES = 4096;

export function encodeReplies(replies: readonly (Reply | RangeReply)[], writer = new ByteWriter()): Uint8Array {
  writer.byte(KIND.list);
  writer.varint(replies.length);
  for (const reply of replies) {
    if (reply instanceof RangeReply) writeRange(writer, reply);
    else writeReply(writer, reply);
  }
  return writer.take();
}

function writeRange(writer: ByteWriter, { bounds, length, parts, shape }: RangeReply): void {
  writer.byte(KIND[shape]);
  writer.varint(length);
  parts.forEach((part, at) => {
    const start = bounds[2 * at] as number;
    const end = bounds[2 * at + 1] as number;
    if (part === null) writer.head(KIND.list, end);
    else if (typeof part === 'number') writeNumber(writer, KIND.double, part);
    else if (typeof part === 'string') writeText(writer, KIND.bytes, latin1ToBytes(part.slice(start, end)));
    else writeText(writer, KIND.bytes, part, start, end);
  });
}

function writeText(writer: ByteWriter, kind: number, bytes: Uint8Array, start = 0, end = bytes.length): void {
  writer.byte(kind);
  writer.varint(end - start);
  writer.bytes(bytes, start, end);
}

function writeNumber(writer: ByteWriter, kind: number, value: number): void {
  writer.byte(kind);
  NUMBER[0] = value;
  writer.bytes(NUMBER_BYTES, 0, NUMBER_BYTES.length);
}

function writeDouble(writer: ByteWriter, value: number, text: string | undefined): void {
  if (text === undefined) writeNumber(writer, KIND.double, value);
  else writeText(writer, KIND.formattedDouble, latin1ToBytes(text));
}

function writeList(writer: ByteWriter, kind: number, list: readonly Reply[]): void {
  writer.byte(kind);
  writer.varint(list.length);
  for (const each of list) writeReply(writer, each);
}

function writePairs(writer: ByteWriter, kind: number, pairs: ReplyPairs): void {
  writer.byte(kind);
  writer.varint(pairs.length);
  for (const pair of pairs) for (const side of pair) writeReply(writer, side);
}

function writeReply(writer: ByteWriter, reply: Reply): void {
  if (reply === null) writer.byte(KIND.null);
  else if (typeof reply === 'number') writeNumber(writer, KIND.number, reply);
  else if (typeof reply === 'bigint') {
    writer.byte(KIND.integer);
    writer.int64(reply);
  } else if (reply instanceof Uint8Array) writeText(writer, KIND.bytes, reply);
  else if (isList(reply)) writeList(writer, KIND.list, reply);
  else if ('status' in reply) writeText(writer, KIND.status, latin1ToBytes(reply.status));
  else if ('error' in reply) writeText(writer, KIND.error, latin1ToBytes(reply.error));
  else if ('map' in reply) writePairs(writer, KIND.map, reply.map);
  else if ('double' in reply) writeDouble(writer, reply.double, reply.text);
  else if ('set' in reply) writeList(writer, KIND.set, reply.set);
  else if ('pairs' in reply) writePairs(writer, KIND.pairs, reply.pairs);
  else if ('keyed' in reply) writePairs(writer, KIND.keyed, reply.keyed);
  else writer.byte(KIND.nullArray);
}

class ReplyReader extends ByteReader {
  readonly #onProgress: (() => void) | undefined;
  #replies = 0;

  constructor(bytes: Uint8Array, onProgress: (() => void) | undefined) {
    super(bytes);
    this.#onProgress = onProgress;
  }

  count(): void {
    if (++this.#replies % PROGRESS_REPLIES === 0) this.#onProgress?.();
  }
}

/** Decodes a list of replies, whose bulk strings are views of `bytes`. Throws DecodeError. */
export function decodeReplies(bytes: Uint8Array, onProgress?: () => void): readonly Reply[] {
  const reader = new ReplyReader(bytes, onProgress);
  const replies = readReply(reader, 0);
  if (!isList(replies) || !reader.done) throw new DecodeError('bytes that are no list of replies');
  return replies;
}

function readReply(reader: ReplyReader, depth: number): Reply {
  reader.count();
  if (depth > DEPTH_MAX) throw new DecodeError('replies are nested too deeply');
  const kind = reader.byte() as (typeof KIND)[keyof typeof KIND];
  switch (kind) {
    case KIND.null:
      return null;
    case KIND.number:
      return reader.float64();
    case KIND.integer:
      return reader.int64();
    case KIND.bytes: {
      const length = reader.varint();
      const start = reader.take(length);
      return reader.source.subarray(start, start + length);
    }
    case KIND.status:
      return { status: readText(reader) };
    case KIND.error:
      return { error: readText(reader) };
    case KIND.list:
      return readList(reader, depth);
    case KIND.map:
      return { map: readPairs(reader, depth) };
    case KIND.double:
      return { double: reader.float64() };
    case KIND.formattedDouble: {
      const text = readText(reader);
      return { double: Number(text.replace('inf', 'Infinity')), text };
    }
    case KIND.set:
      return { set: readList(reader, depth) };
    case KIND.pairs:
      return { pairs: readPairs(reader, depth) };
    case KIND.keyed:
      return { keyed: readPairs(reader, depth) };
    case KIND.nullArray:
      return NULL_ARRAY;
    default:
      throw new DecodeError(`reply kind ${String(kind)}`);
  }
}

function readList(reader: ReplyReader, depth: number): readonly Reply[] {
  const list: Reply[] = [];
  for (let left = reader.varint(); left > 0; left--) list.push(readReply(reader, depth + 1));
  return list;
}

function readPairs(reader: ReplyReader, depth: number): ReplyPairs {
  const pairs: [Reply, Reply][] = [];
  for (let left = reader.varint(); left > 0; left--) {
    pairs.push([readReply(reader, depth + 1), readReply(reader, depth + 1)]);
  }
  return pairs;
}

function readText(reader: ByteReader): string {
  const length = reader.varint();
  const start = reader.take(length);
  return latin1Slice(reader.source, start, start + length);
}
