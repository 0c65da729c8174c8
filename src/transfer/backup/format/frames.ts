import { Buffer } from 'node:buffer';
import { crc32 } from 'node:zlib';
import { KvorumError } from '../../../base/errors/error.js';

/**
 * The frame kinds of a backup, which is a sequence of frames (little endian):
 *
 *     frame := u32 bytes of the body | u32 crc32(kind ++ body) | u8 kind | body
 */
export const FRAME = {
  /** The file's first frame: BackupHead as JSON. */
  file: 1,
  /** Starts the data of one partition: PartHead as JSON. */
  part: 2,
  /** A batch of keys and values (items.ts). */
  items: 3,
  /** Ends the data of one partition: PartEnd as JSON. */
  partEnd: 4,
  /** The file's last frame: BackupEnd as JSON. */
  fileEnd: 5,
  /** A replica's list of unchanged keys, never stored. `kept` and `digest` occur only in increments (key-digest.ts). */
  unchanged: 6,
  kept: 7,
  digest: 8,
} as const;
export type FrameKind = (typeof FRAME)[keyof typeof FRAME];

const HEADER_BYTES = 9;
const KIND_AT = 8;
/** Target size of an items frame, which ends with the first item that exceeds it. */
export const ITEMS_BYTES = 256 * 1024;
/** Maximum frame body: above the largest value with its siblings, yet a bound on what a corrupt length allocates. */
const BODY_BYTES_MAX = 1024 * 1024 * 1024;

export interface Frame {
  readonly kind: FrameKind;
  readonly body: Buffer;
  /** The whole frame, including its header. */
  readonly bytes: Buffer;
  /** Offset of the frame in its file. */
  readonly offset: number;
}

export function sealFrame(kind: FrameKind, body: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(HEADER_BYTES + body.length);
  frame.writeUInt32LE(body.length, 0);
  frame.writeUInt8(kind, KIND_AT);
  frame.set(body, HEADER_BYTES);
  frame.writeUInt32LE(crc32(frame.subarray(KIND_AT)), 4);
  return frame;
}

export function sealJson(kind: FrameKind, document: object): Buffer {
  return sealFrame(kind, Buffer.from(JSON.stringify(document)));
}

/** Builds a `backup_damaged` error; `what` continues the sentence "The backup …". */
export function damaged(what: string, offset?: number): KvorumError {
  return new KvorumError('backup_damaged', `The backup ${what}${offset === undefined ? '' : ` at byte ${offset}`}`);
}

/** Splits a byte stream into frames and verifies their checksums. */
export class FrameDecoder {
  #chunks: Buffer[] = [];
  #bytes = 0;
  #offset: number;

  /** Creates a decoder for a stream that starts at `offset` of its file. */
  constructor(offset = 0) {
    this.#offset = offset;
  }

  /** File offset of the first byte that is not part of a complete frame. */
  get offset(): number {
    return this.#offset;
  }

  /** Number of buffered bytes of an incomplete frame. */
  get pending(): number {
    return this.#bytes;
  }

  /** Consumes a chunk and yields the frames that it completes. Throws `backup_damaged`. */
  *read(chunk: Buffer): Generator<Frame, void, undefined> {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    while (this.#bytes >= HEADER_BYTES) {
      const head = this.#joined(HEADER_BYTES);
      const length = head.readUInt32LE(0);
      const kind = kindOf(head.readUInt8(KIND_AT));
      if (kind === null || length > BODY_BYTES_MAX) throw damaged('has no frame', this.#offset);
      const end = HEADER_BYTES + length;
      if (this.#bytes < end) return;
      const all = this.#joined(end);
      const frame = all.subarray(0, end);
      if (crc32(frame.subarray(KIND_AT)) !== frame.readUInt32LE(4)) {
        throw damaged('has a frame with a wrong checksum', this.#offset);
      }
      const { offset } = this;
      this.#chunks = all.length === end ? [] : [all.subarray(end)].concat(this.#chunks.slice(1));
      this.#bytes -= end;
      this.#offset += end;
      yield { kind, body: frame.subarray(HEADER_BYTES), bytes: frame, offset };
    }
  }

  /** Returns the first buffered chunk, merging the chunks if it is shorter than `bytes`. */
  #joined(bytes: number): Buffer {
    const [first] = this.#chunks;
    if (first !== undefined && first.length >= bytes) return first;
    const all = Buffer.concat(this.#chunks);
    this.#chunks = [all];
    return all;
  }
}

function kindOf(byte: number): FrameKind | null {
  return Object.values(FRAME).find((kind) => kind === byte) ?? null;
}
