import { assert } from '../../base/assert.js';
import type { File, FileSystem } from '../file-system.js';
import { isOutOfSpace } from '../machine-failure.js';
import { TEMPORARY_SUFFIX, segmentName } from './format.js';
import { encodableHeader, type SegmentHeader } from './unit-decoder.js';
import { UnitEncoder } from './unit-encoder.js';

/** Step in which zeros are preallocated ahead of the write position; DESIGN.md gives the savings. */
export const PREALLOCATE_BYTES = 1024 * 1024;

/** Initial buffer size for a segment header; the buffer grows for many groups. */
const HEADER_STAGING_BYTES = 4096;

/**
 * Mean size of an append from which nothing is preallocated: the zeros double the bytes written, which then costs more
 * than updating the file's size.
 */
const LARGE_APPEND_BYTES = 32 * 1024;
/** Weight of one append in that mean. */
const MEAN_WEIGHT = 1 / 16;

/** The zeros of one write. Linux caches a larger write as one folio, all of which each later append makes dirty. */
const ZEROS = Buffer.alloc(64 * 1024);

/**
 * The active segment. Zeros are preallocated beyond its last record, so that most fsyncs need not update the file size,
 * which would double the time of an fdatasync.
 */
export class SegmentWriter {
  readonly name: string;
  readonly path: string;
  readonly salt: number;
  readonly firstSeq: number;
  readonly #file: File;
  readonly #preallocateBytes: number;
  /** The segment's target size, beyond which nothing is preallocated. */
  readonly #targetBytes: number;
  #endBytes: number;
  #fileBytes: number;
  #meanAppendBytes = 0;

  constructor(options: {
    readonly name: string;
    readonly file: File;
    readonly salt: number;
    readonly firstSeq: number;
    readonly endBytes: number;
    readonly targetBytes: number;
    readonly preallocateBytes: number;
    readonly path: string;
  }) {
    this.name = options.name;
    this.path = options.path;
    this.#file = options.file;
    this.salt = options.salt;
    this.firstSeq = options.firstSeq;
    this.#endBytes = options.endBytes;
    this.#fileBytes = options.file.sizeSync();
    this.#targetBytes = options.targetBytes;
    this.#preallocateBytes = Math.min(options.preallocateBytes, PREALLOCATE_BYTES);
    assert(this.#endBytes <= this.#fileBytes, 'a segment ends within its file');
  }

  /** Offset of the end of the last record. */
  get endBytes(): number {
    return this.#endBytes;
  }

  /** Size of the file, including preallocated zeros. */
  get fileBytes(): number {
    return this.#fileBytes;
  }

  get file(): File {
    return this.#file;
  }

  /** Appends bytes without fsync; on a full disk, all or nothing. May push padding onto `parts`. */
  write(parts: Uint8Array[], bytes: number): void {
    const end = this.#endBytes + bytes;
    let padding = 0;
    this.#meanAppendBytes += MEAN_WEIGHT * (bytes - this.#meanAppendBytes);
    if (end > this.#fileBytes && this.#meanAppendBytes < LARGE_APPEND_BYTES) {
      padding = Math.max(0, Math.min(this.#preallocateBytes, this.#targetBytes - end));
      if (padding > 0) parts.push(ZEROS.subarray(0, padding));
    }
    try {
      this.#file.writevSync(parts, this.#endBytes);
      for (let at = ZEROS.length; at < padding; at += ZEROS.length) {
        this.#file.writevSync([ZEROS.subarray(0, padding - at)], end + at);
      }
    } catch (error) {
      if (isOutOfSpace(error)) this.#erase();
      throw error;
    }
    this.#endBytes = end;
    this.#fileBytes = Math.max(this.#fileBytes, end + padding);
  }

  /** Zeroes a partial write in already allocated space, or recovery would take it for a torn tail and copy it. */
  #erase(): void {
    this.#file.truncateSync(this.#fileBytes);
    this.#file.writevSync([Buffer.alloc(this.#fileBytes - this.#endBytes)], this.#endBytes);
  }

  /** Truncates the preallocated zeros when the segment is sealed. Durable with the next fsync. */
  trim(): void {
    if (this.#fileBytes === this.#endBytes) return;
    this.#file.truncateSync(this.#endBytes);
    this.#fileBytes = this.#endBytes;
  }
}

export interface NewSegment {
  readonly name: string;
  readonly path: string;
  readonly temporaryPath: string;
  readonly file: File;
  readonly salt: number;
  readonly bytes: number;
}

/**
 * Writes the header of a new segment under a temporary name. The caller must fsync the file, rename it and fsync the
 * directory, in this order (rule W4), so that a segment with its final name always has its header.
 */
export function createSegmentFile(fs: FileSystem, dir: string, header: SegmentHeader, durableSeq: number): NewSegment {
  const name = segmentName(header.firstSeq);
  const path = `${dir}/${name}`;
  const temporaryPath = `${path}${TEMPORARY_SUFFIX}`;
  const encoder = new UnitEncoder(HEADER_STAGING_BYTES);
  const salt = encoder.segmentHeader(header.firstSeq, durableSeq, encodableHeader(header));
  const file = fs.openSync(temporaryPath, 'create');
  try {
    file.writevSync(encoder.parts(), 0);
  } catch (error) {
    file.closeSync();
    fs.unlinkSync(temporaryPath);
    throw error;
  }
  return { name, path, temporaryPath, file, salt, bytes: encoder.bytes };
}
