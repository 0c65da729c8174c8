import { crc32 } from '../../base/crc32.js';
import { isError } from '../../base/errors/is-error.js';
import { LIMITS } from '../../base/limits.js';
import { uncompress, uncompressedBytes } from '../../base/snappy/index.js';
import { errorCode } from '../file-system.js';
import { CachedFile, type DescriptorCache } from './descriptor-cache.js';
import { corrupt, storageError } from './errors.js';
import { COMPRESSED, HEADER_BYTES, keyEndOf, recordEndOf, RecordView } from './record.js';
import { SearchKey, TableIndex } from './table-index.js';
import type { Loan } from '../../kv/records.js';
import { decodeSnappyInto } from '../../base/snappy/decoder.js';

export const MANIFEST_NAME = 'MANIFEST';
/** Size of a read buffer; a larger block gets a buffer of its own. */
export const WINDOW_BYTES = 64 * 1024;

/**
 * The manifest's entry for a table: an immutable file of blocks of sorted records, followed by their index. The file
 * has no header. The manifest holds the index's checksum and the index those of the blocks, so no other file passes.
 */
export interface TableInfo {
  readonly id: number;
  /** Size of all blocks, and so the offset of the index. */
  readonly dataBytes: number;
  readonly indexBytes: number;
  readonly indexChecksum: number;
  /** Number of range tombstones. They hide keys of older runs only. */
  readonly ranges: number;
  /** Size of the point and range tombstones. */
  readonly tombstoneBytes: number;
  /** Estimated size of the records in older runs that this table overwrites or deletes. */
  readonly hiddenBytes: number;
  /** The content of a table that is embedded in the manifest; null for a file. */
  readonly image: Uint8Array | null;
}

export function tablePath(dir: string, id: number): string {
  return `${dir}/${id}.run`;
}

/** A view of a record that knows its table, for error messages. */
export class TableRecord extends RecordView {
  table: Table | null = null;
  block = 0;
  /** Receives the heads of compressed values. The kernel never maps its untouched pages. */
  #heads: Uint8Array | null = null;

  /** Returns the value: a view into the read buffer, unless it was compressed. */
  peekValue(): Uint8Array {
    const stored = this.bytes.subarray(this.keyEnd, this.end);
    return this.kind === COMPRESSED ? this.#uncompressed(stored) : stored;
  }

  /** Returns the value in a buffer of its own. */
  copyValue(): Uint8Array {
    return this.kind === COMPRESSED ? this.peekValue() : this.bytes.slice(this.keyEnd, this.end);
  }

  /** Like `peekValue`, but decompresses only as much as the loan needs. */
  lendValue(loan: Loan): Uint8Array {
    if (this.kind !== COMPRESSED || loan.headBytes === 0) return this.peekValue();
    return this.#uncompressed(this.bytes.subarray(this.keyEnd, this.end), loan);
  }

  #head(stored: Uint8Array, headBytes: number): Uint8Array {
    const bytes = uncompressedBytes(stored);
    if (this.#heads === null || this.#heads.length < bytes) this.#heads = new Uint8Array(bytes);
    const value = this.#heads.subarray(0, bytes);
    decodeSnappyInto(stored, value, headBytes);
    return value;
  }

  #uncompressed(stored: Uint8Array, loan?: Loan): Uint8Array {
    try {
      if (loan !== undefined) {
        const value = this.#head(stored, loan.headBytes);
        if (!loan.needsTail(value)) return value;
      }
      return uncompress(stored, LIMITS.frameBytes);
    } catch (error) {
      if (!isError(error, RangeError) || this.table === null) throw error;
      throw this.table.damage(this.block, `a value cannot be read: ${error.message}`);
    }
  }
}

/** Scratch space of this thread's point reads and index searches, none of which yields. */
const pointBuffer = new Uint8Array(WINDOW_BYTES);
const pointRecord = new TableRecord();
/** The verified block in `pointBuffer`. Bulk commands look up neighbouring keys, which then share one read. */
const pointBlock: { table: Table | null; block: number } = { table: null, block: 0 };
const bound = new SearchKey();

/** Reads one table. The index is loaded on first use; every read verifies a checksum or throws checkpoint_corrupt. */
export class Table {
  readonly info: TableInfo;
  readonly #descriptors: DescriptorCache;
  readonly #file: CachedFile;
  #index: TableIndex | null;
  /** Receives each error of a read before it is thrown. */
  onError: ((error: unknown) => void) | null = null;

  /** `index` is an index that has been verified before. */
  constructor(dir: string, info: TableInfo, descriptors: DescriptorCache, index: SharedArrayBuffer | null = null) {
    this.info = info;
    this.#descriptors = descriptors;
    this.#file = new CachedFile(info.image === null ? tablePath(dir, info.id) : `${dir}/${MANIFEST_NAME}`);
    this.#index = index === null ? null : new TableIndex(index);
  }

  get bytes(): number {
    return this.info.dataBytes + this.info.indexBytes;
  }

  get index(): TableIndex {
    return this.#index ?? this.#loadIndex();
  }

  /** The index if it is in memory. */
  get loadedIndex(): SharedArrayBuffer | null {
    return this.#index?.buffer ?? null;
  }

  #loadIndex(): TableIndex {
    const buffer = new SharedArrayBuffer(this.info.indexBytes);
    this.read(new Uint8Array(buffer), this.info.dataBytes);
    try {
      return (this.#index = verifyIndex(this.#file.path, this.info, buffer));
    } catch (error) {
      throw this.#reported(error);
    }
  }

  #reported<T>(error: T): T {
    this.onError?.(error);
    return error;
  }

  /** The only block that can hold `key`. */
  blockOf(key: string): number {
    return this.index.blockOf(bound.set(key));
  }

  /** See TableIndex.boundsUpTo. */
  boundsUpTo(key: string): number {
    return this.index.boundsUpTo(bound.set(key));
  }

  /** Reads the block of `key` and returns the key's record, which is valid until the next call on any table. */
  find(key: SearchKey): TableRecord | null {
    const { index } = this;
    if (index.blocks === 0) return null;
    const block = index.blockOf(key);
    const from = index.blockStart(block);
    const length = index.blockStart(block + 1) - from;
    const bytes = length <= WINDOW_BYTES ? pointBuffer.subarray(0, length) : new Uint8Array(length);
    if (pointBlock.table !== this || pointBlock.block !== block) {
      pointBlock.table = null;
      this.read(bytes, from);
      this.verify(block, bytes);
      if (length <= WINDOW_BYTES) pointBlock.table = this;
      pointBlock.block = block;
    }
    for (let at = 0; at < length;) {
      const end = this.recordEnd(block, bytes, at, length);
      if (key.isAt(bytes, at + HEADER_BYTES, keyEndOf(bytes, at))) {
        pointRecord.read(bytes, at);
        pointRecord.table = this;
        pointRecord.block = block;
        return pointRecord;
      }
      at = end;
    }
    return null;
  }

  /** Fills `target` from `position`, without verifying it. */
  read(target: Uint8Array, position: number): void {
    const { image } = this.info;
    if (image !== null) return target.set(image.subarray(position, position + target.length));
    const { path } = this.#file;
    let filled: number;
    try {
      filled = this.#descriptors.use(this.#file).readSync(target, position);
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') throw storageError(path, error);
      throw this.#reported(corrupt(path, position, 'the file is missing'));
    }
    if (filled < target.length) {
      throw this.#reported(corrupt(path, position + filled, `the file should have ${this.bytes} bytes`));
    }
  }

  verify(block: number, bytes: Uint8Array): void {
    if (crc32(bytes) !== this.index.checksum(block)) throw this.damage(block, 'a block has a wrong checksum');
  }

  /** The end of the record at `at`, checked against the end of its block. */
  recordEnd(block: number, bytes: Uint8Array, at: number, blockEnd: number): number {
    if (at + HEADER_BYTES <= blockEnd) {
      const end = recordEndOf(bytes, at);
      if (end <= blockEnd) return end;
    }
    throw this.damage(block, 'a record exceeds its block');
  }

  damage(block: number, what: string): Error {
    return this.#reported(corrupt(this.#file.path, this.index.blockStart(block), what));
  }

  /** See DescriptorCache.openEarly. */
  openEarly(): void {
    if (this.info.image === null) this.#descriptors.openEarly(this.#file);
  }

  /** Closes the descriptor; a later read reopens it. */
  release(): void {
    this.#descriptors.release(this.#file);
  }
}

/** Checks an index against the manifest's entry. Throws checkpoint_corrupt. */
export function verifyIndex(path: string, info: TableInfo, buffer: SharedArrayBuffer): TableIndex {
  if (crc32(new Uint8Array(buffer)) !== info.indexChecksum) {
    throw corrupt(path, info.dataBytes, 'the index has a wrong checksum');
  }
  try {
    const index = new TableIndex(buffer);
    if (index.ranges === info.ranges && index.isWellFormed(info.dataBytes)) return index;
  } catch (error) {
    if (!isError(error, RangeError)) throw error;
  }
  throw corrupt(path, info.dataBytes, 'the index is malformed');
}
