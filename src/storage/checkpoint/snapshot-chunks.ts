import { crc32 } from 'node:zlib';
import { assert } from '../../base/assert.js';
import { KvorumError } from '../../base/errors/error.js';
import { isError } from '../../base/errors/is-error.js';
import { LIMITS } from '../../base/limits.js';
import { compressWell, uncompress } from '../../base/snappy/index.js';
import type { CheckpointMark, SnapshotSource } from '../storage.js';
import { decodeMark, encodeMark } from './mark.js';

/**
 * The wire format of a snapshot: self-contained chunks (little endian). Every store reads kinds 0 to 3.
 *
 *     chunk   := u32 crc(number ++ kind ++ body) | u32 number | u8 kind | body
 *     mark    := kind 0, number 0: CheckpointMark (log.proto)
 *     pairs   := kind 1: { u16 key bytes | u32 value bytes | key | value }, keys ascending over all chunks
 *     end     := kind 2: u32 number of preceding chunks, so that a truncated snapshot is detected
 *     packed  := kind 3: the body of kind 1 as a Snappy block; needs peer protocol 5
 *
 * From feature level 4, the highest bit of a pair's value bytes is bit 16 of its key bytes.
 *
 * The format `runs` needs peer protocol 8, and has these chunks in place of the pairs:
 *
 *     manifest     := kind 4, number 1: the manifest of a run store (runs/manifest.ts)
 *     table        := kind 5: the next piece of its tables (runs/snapshot.ts)
 *     packed table := kind 6: the body of kind 5 as a Snappy block
 */
const HEADER_BYTES = 9;
const PAIR_HEADER_BYTES = 6;

const KIND = { mark: 0, pairs: 1, end: 2, packed: 3, manifest: 4, table: 5, packedTable: 6 } as const;

/** The number of the first chunk in which the formats differ. */
export const MANIFEST_CHUNK = 1;

/** Takes the chunks of the format `runs`; the bytes alias the chunk. */
export interface RunsReceiver {
  manifest(bytes: Buffer): void;
  tablePiece(bytes: Buffer): void;
}

type Pair = readonly [key: string, value: Uint8Array];

/** Streams a mark and pairs as snapshot chunks. Closing the source calls `close` exactly once. */
export function createSnapshotSource(mark: CheckpointMark, pairs: Iterator<Pair>, close: () => void): SnapshotSource {
  let number = 0;
  let ended = false;
  let closed = false;
  let waiting: Pair | null = null;
  const nextPair = (): Pair | null => {
    const pair = pairs.next();
    return pair.done === true ? null : pair.value;
  };
  return {
    mark,
    next(maxBytes) {
      assert(!closed, 'a closed snapshot is not read');
      if (ended) return null;
      if (number === 0) {
        waiting = nextPair();
        return seal(number++, KIND.mark, [encodeMark(mark)]);
      }
      if (waiting === null) {
        ended = true;
        return sealEnd(number);
      }
      const parts: Uint8Array[] = [];
      for (let bytes = 0; waiting !== null; waiting = nextPair()) {
        const pairBytes: number = PAIR_HEADER_BYTES + waiting[0].length + waiting[1].length;
        if (bytes > 0 && bytes + pairBytes > maxBytes) break;
        bytes += pairBytes;
        parts.push(pairHead(waiting), waiting[1]);
      }
      return seal(number++, KIND.pairs, parts);
    },
    close() {
      if (closed) return;
      closed = true;
      close();
    },
  };
}

/** Streams a snapshot in the format `runs`. `nextPiece` returns null after the last piece of the last table. */
export function createRunsSource(
  mark: CheckpointMark,
  manifest: Uint8Array,
  nextPiece: (maxBytes: number) => Uint8Array | null,
  close: () => void,
): SnapshotSource {
  let number = 0;
  let ended = false;
  let closed = false;
  return {
    mark,
    next(maxBytes) {
      assert(!closed, 'a closed snapshot is not read');
      if (ended) return null;
      if (number === 0) return seal(number++, KIND.mark, [encodeMark(mark)]);
      if (number === MANIFEST_CHUNK) return seal(number++, KIND.manifest, [manifest]);
      const piece = nextPiece(maxBytes);
      ended = piece === null;
      return piece === null ? sealEnd(number) : seal(number++, KIND.table, [piece]);
    },
    close() {
      if (closed) return;
      closed = true;
      close();
    },
  };
}

/** Compresses a snapshot chunk, or returns it unchanged if that saves too little. */
export function compressChunk(chunk: Uint8Array): Uint8Array {
  const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
  const kind = bytes.readUInt8(8);
  if (kind !== KIND.pairs && kind !== KIND.table) return chunk;
  const block = compressWell(bytes.subarray(HEADER_BYTES));
  return block === null
    ? chunk
    : seal(bytes.readUInt32LE(4), kind === KIND.pairs ? KIND.packed : KIND.packedTable, [block]);
}

function unpacked(block: Buffer): Buffer {
  try {
    const body = uncompress(block, LIMITS.frameBytes);
    return Buffer.from(body.buffer, body.byteOffset, body.length);
  } catch (error) {
    if (!isError(error, RangeError)) throw error;
    throw wrong(`cannot be read: ${error.message}`);
  }
}

/** Decodes the chunks of a snapshot in order. Throws checkpoint_corrupt for a damaged or out-of-order chunk. */
export class SnapshotChunkReader {
  #next = 0;
  #mark: CheckpointMark | null = null;
  #ended = false;
  #lastKey = '';

  /** Calls `pair` for each pair in the chunk; the values alias the chunk. Without `runs`, that format is refused. */
  read(chunk: Uint8Array, pair: (key: string, value: Buffer) => void, runs?: RunsReceiver): void {
    const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
    if (bytes.length < HEADER_BYTES) throw wrong('is too short');
    if (crc32(bytes.subarray(4)) !== bytes.readUInt32LE(0)) throw wrong('has a wrong checksum');
    const number = bytes.readUInt32LE(4);
    if (number !== this.#next || this.#ended) throw wrong(`has number ${number} where ${this.#next} belongs`);
    this.#next++;
    const kind = bytes.readUInt8(8);
    const body = bytes.subarray(HEADER_BYTES);
    if ((kind === KIND.mark) !== (number === 0)) throw wrong('is out of place');
    if (kind === KIND.mark) this.#mark = decodeMark(body);
    else if (kind === KIND.pairs) this.#pairs(body, pair);
    else if (kind === KIND.packed) this.#pairs(unpacked(body), pair);
    else if (kind === KIND.end) this.#end(body, number);
    else if (runs === undefined && kind === KIND.manifest)
      throw wrong('holds sorted runs, which this store does not keep');
    else if (runs !== undefined && kind === KIND.manifest) runs.manifest(body);
    else if (runs !== undefined && kind === KIND.table) runs.tablePiece(body);
    else if (runs !== undefined && kind === KIND.packedTable) runs.tablePiece(unpacked(body));
    else throw wrong(`has the unknown kind ${kind}`);
  }

  /** Returns the snapshot's mark. Throws checkpoint_corrupt if the snapshot is incomplete. */
  finish(): CheckpointMark {
    if (this.#mark === null || !this.#ended) throw new KvorumError('checkpoint_corrupt', 'The snapshot is incomplete');
    return this.#mark;
  }

  #pairs(body: Buffer, pair: (key: string, value: Buffer) => void): void {
    let at = 0;
    while (at < body.length) {
      if (at + PAIR_HEADER_BYTES > body.length) throw wrong('ends within a pair');
      const keyFrom = at + PAIR_HEADER_BYTES;
      const word = body.readUInt32LE(at + 2);
      const valueFrom = keyFrom + body.readUInt16LE(at) + ((word >>> 31) << 16);
      const end = valueFrom + (word & 0x7fff_ffff);
      if (end > body.length) throw wrong('ends within a pair');
      const key = body.toString('latin1', keyFrom, valueFrom);
      if (key <= this.#lastKey) throw wrong('has keys out of order');
      this.#lastKey = key;
      pair(key, body.subarray(valueFrom, end));
      at = end;
    }
  }

  #end(body: Buffer, number: number): void {
    if (body.length !== 4 || body.readUInt32LE(0) !== number) throw wrong('ends a snapshot of another length');
    this.#ended = true;
  }
}

function pairHead([key, value]: Pair): Buffer {
  assert(key.length > 0 && key.length < 2 ** 17, 'the length of a key has 17 bits');
  const head = Buffer.allocUnsafe(PAIR_HEADER_BYTES + key.length);
  head.writeUInt16LE(key.length & 0xffff, 0);
  head.writeUInt32LE(value.length + (key.length >>> 16) * 2 ** 31, 2);
  head.write(key, PAIR_HEADER_BYTES, 'latin1');
  return head;
}

function sealEnd(number: number): Buffer {
  const count = Buffer.alloc(4);
  count.writeUInt32LE(number);
  return seal(number, KIND.end, [count]);
}

function seal(number: number, kind: number, parts: readonly Uint8Array[]): Buffer {
  let length = HEADER_BYTES;
  for (const part of parts) length += part.length;
  const chunk = Buffer.allocUnsafe(length);
  chunk.writeUInt32LE(number, 4);
  chunk.writeUInt8(kind, 8);
  let at = HEADER_BYTES;
  for (const part of parts) {
    chunk.set(part, at);
    at += part.length;
  }
  chunk.writeUInt32LE(crc32(chunk.subarray(4)), 0);
  return chunk;
}

function wrong(what: string): KvorumError {
  return new KvorumError('checkpoint_corrupt', `A snapshot chunk ${what}`);
}
