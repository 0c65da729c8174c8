import { crc32 } from '../../base/crc32.js';
import { TableIndex } from '../runs/table-index.js';
import type { TableInfo } from '../runs/table.js';
import { NO_SALT, readRecordHeader, RECORD_HEADER_BYTES } from '../wal/format.js';
import type { Fault, StoredFile } from './stored-file.js';

/** A check asks for consecutive pieces of its file. Each piece is valid until the next request. */
export type Check = Generator<{ readonly position: number; readonly bytes: number }, Fault | null, Buffer>;

/** Verifies the checksums of files piece by piece, without I/O. One check runs at a time. */
export class Verifier {
  readonly #pieceBytes: number;
  /** Holds the index of one table. It is reused, because shared memory adds no pressure on the garbage collector. */
  #index = new SharedArrayBuffer(0);

  constructor(pieceBytes: number) {
    this.#pieceBytes = pieceBytes;
  }

  check({ bytes, content }: StoredFile): Check {
    if (content.kind === 'table') return this.#table(content.info);
    if (content.kind === 'segment') return this.#segment(bytes, content.firstSeq, content.salt);
    return this.#whole(0, bytes, content.checksum, null);
  }

  *#whole(from: number, to: number, checksum: number, copy: Uint8Array | null): Check {
    let crc = 0;
    for (let position = from; position < to; position += this.#pieceBytes) {
      const piece = yield { position, bytes: Math.min(this.#pieceBytes, to - position) };
      crc = crc32(piece, crc);
      copy?.set(piece, position - from);
    }
    return crc === checksum ? null : { offset: from, what: `the ${copy ? 'index' : 'file'} has a wrong checksum` };
  }

  *#table({ dataBytes, indexBytes, indexChecksum }: TableInfo): Check {
    if (this.#index.byteLength < indexBytes) this.#index = new SharedArrayBuffer(2 * indexBytes);
    const fault = yield* this.#whole(dataBytes, dataBytes + indexBytes, indexChecksum, new Uint8Array(this.#index));
    if (fault !== null) return fault;
    const index = new TableIndex(this.#index);
    const window = new Window(this.#pieceBytes, dataBytes);
    for (let block = 0; block < index.blocks; block++) {
      const [offset, end] = [index.blockStart(block), index.blockStart(block + 1)];
      if ((yield* window.checksum(offset, end, 0)) !== index.checksum(block)) {
        return { offset, what: 'a block has a wrong checksum' };
      }
    }
    return null;
  }

  *#segment(bytes: number, firstSeq: number, salt: number): Check {
    const window = new Window(this.#pieceBytes, bytes);
    for (let offset = 0, seq = firstSeq; offset < bytes; seq++) {
      if (!window.covers(offset, offset + RECORD_HEADER_BYTES)) yield* window.moveTo(offset);
      const header = readRecordHeader(window.bytes, offset - window.position, offset === 0 ? NO_SALT : salt);
      if (typeof header === 'string') return { offset, what: header };
      if (header.seq !== seq) return { offset, what: `record ${header.seq} lies where ${seq} belongs` };
      const end = offset + RECORD_HEADER_BYTES + header.length;
      if (end > bytes) return { offset, what: 'the record runs past the end of the segment' };
      const crc = yield* window.checksum(offset + RECORD_HEADER_BYTES, end, header.headerCrc);
      if (crc !== header.payloadCrc) return { offset, what: 'the payload checksum is wrong' };
      if (offset === 0 && crc !== salt) return { offset, what: 'the segment was replaced' };
      offset = end;
    }
    return null;
  }
}

type Reading<T> = Generator<{ readonly position: number; readonly bytes: number }, T, Buffer>;

/** The last piece that a sequential check has read. */
class Window {
  bytes: Buffer = Buffer.alloc(0);
  position = 0;
  readonly #pieceBytes: number;
  readonly #end: number;

  constructor(pieceBytes: number, end: number) {
    this.#pieceBytes = pieceBytes;
    this.#end = end;
  }

  covers(from: number, to: number): boolean {
    return from >= this.position && to <= this.position + this.bytes.length;
  }

  *moveTo(position: number): Reading<void> {
    this.bytes = yield { position, bytes: Math.min(this.#pieceBytes, this.#end - position) };
    this.position = position;
  }

  *checksum(from: number, to: number, seed: number): Reading<number> {
    let crc = seed;
    for (let at = from; at < to;) {
      if (!this.covers(at, at + 1)) yield* this.moveTo(at);
      const part = this.bytes.subarray(at - this.position, to - this.position);
      crc = crc32(part, crc);
      at += part.length;
    }
    return crc;
  }
}
