import { crc32 } from '../../base/crc32.js';
import { isError } from '../../base/errors/is-error.js';
import { LIMITS } from '../../base/limits.js';
import { uncompress, uncompressedBytes } from '../../base/snappy/index.js';
import { errorCode } from '../file-system.js';
import { BlockCache } from './block-cache.js';
import { CachedFile, type DescriptorCache } from './descriptor-cache.js';
import { corrupt, storageError } from './errors.js';
import { COMPRESSED, HEADER_BYTES, keyEndOf, recordEndOf, RecordView } from './record.js';
import { SparseBuffer } from './sparse-buffer.js';
import { SearchKey, TableIndex } from './table-index.js';
import type { Loan } from '../../kv/records.js';
import { decodeSnappyInto } from '../../base/snappy/decoder.js';

export const MANIFEST_NAME = 'MANIFEST';
/** Size of a read buffer; a larger block gets a buffer of its own. */
export const WINDOW_BYTES = 64 * 1024;

/**
 * The head of a block with one large record. It holds the key, and 512 bytes of the value: Snappy needs at most 6 bytes
 * for each of the `loanBytesMax` that are decoded.
 */
const HEAD = { bytes: 1024, keyEndMax: 512, loanBytesMax: 64, blockBytesMin: 8 * 1024 } as const;

/** True if the heads of large blocks can serve the loan. */
export function readsHeads(loan: Loan | undefined): boolean {
  return loan !== undefined && loan.headBytes > 0 && loan.headBytes <= HEAD.loanBytesMax;
}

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
  /** True if only the head of the block has been read. The value must then be taken with `lendValue`. */
  isHead = false;
  /** Receives the heads of compressed values. */
  readonly heads = new SparseBuffer();

  /** Returns the value: a view into the read buffer, unless it was compressed. */
  peekValue(): Uint8Array {
    const stored = this.bytes.subarray(this.keyEnd, this.end);
    return this.kind === COMPRESSED ? this.#uncompressed(stored) : stored;
  }

  /** Returns the value in a buffer of its own. */
  copyValue(): Uint8Array {
    return this.kind === COMPRESSED ? this.peekValue() : this.bytes.slice(this.keyEnd, this.end);
  }

  /** Like `peekValue`, but reads and decompresses only as much as the loan needs. */
  lendValue(loan: Loan): Uint8Array {
    if (loan.headBytes === 0 || (this.kind !== COMPRESSED && !this.isHead)) return this.peekValue();
    const stored = this.bytes.subarray(this.keyEnd, this.end);
    const head = this.kind === COMPRESSED ? this.#uncompressed(stored, loan.headBytes) : stored;
    if (!loan.needsTail(head)) return head;
    if (this.isHead) this.read((this.table as Table).readBlock(this.block, new Uint8Array(this.end)), 0);
    this.isHead = false;
    return this.peekValue();
  }

  #head(stored: Uint8Array, headBytes: number): Uint8Array {
    const value = this.heads.take(uncompressedBytes(stored));
    decodeSnappyInto(stored, value, headBytes);
    return value;
  }

  #uncompressed(stored: Uint8Array, headBytes?: number): Uint8Array {
    try {
      return headBytes === undefined ? uncompress(stored, LIMITS.frameBytes) : this.#head(stored, headBytes);
    } catch (error) {
      if (!isError(error, RangeError) || this.table === null) throw error;
      throw this.table.damage(this.block, `a value cannot be read: ${error.message}`);
    }
  }
}

/** Scratch space of this thread's point reads and index searches, none of which yields. */
const pointBlocks = new BlockCache();
const pointHead = new SparseBuffer();
const pointRecord = new TableRecord();
const bound = new SearchKey();
let tablesOpened = 0;

/** Reads one table. The index is loaded on first use; every read verifies a checksum or throws checkpoint_corrupt. */
export class Table {
  readonly info: TableInfo;
  /** Tells the tables of all stores of this thread apart. */
  readonly serial = ++tablesOpened;
  readonly #descriptors: DescriptorCache;
  readonly #file: CachedFile;
  #index: TableIndex | null;
  /** The checksums of the heads of large blocks, taken when these were verified whole; 0 for other blocks. */
  #headChecksums: Uint32Array | null = null;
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
    const bytes = this.#pointBlock(block);
    const { length } = bytes;
    for (let at = 0; at < length;) {
      const end = this.recordEnd(block, bytes, at, length);
      if (key.isAt(bytes, at + HEADER_BYTES, keyEndOf(bytes, at))) return this.#pointRecord(block, bytes, at, false);
      at = end;
    }
    return null;
  }

  /** The record at a position below `countRecords`, which is valid until the next call on any table. */
  recordAt(block: number, position: number, mayBeHead: boolean): TableRecord {
    if (mayBeHead && this.hasHead(block)) return this.#pointRecord(block, this.readHead(block, pointHead), 0, true);
    const bytes = this.#pointBlock(block);
    if (mayBeHead) this.noteHead(block, bytes);
    let at = 0;
    for (let left = position; left > 0; left--) at = this.recordEnd(block, bytes, at, bytes.length);
    this.recordEnd(block, bytes, at, bytes.length);
    return this.#pointRecord(block, bytes, at, false);
  }

  /** The number of records in a block. A large block with one record is not verified, because only its header is read. */
  countRecords(block: number): number {
    const length = this.#blockBytes(block);
    if (length >= HEAD.blockBytesMin) {
      const header = pointHead.take(HEADER_BYTES);
      this.read(header, this.index.blockStart(block));
      if (recordEndOf(header, 0) === length) return 1;
    }
    const bytes = this.#pointBlock(block);
    let count = 0;
    for (let at = 0; at < length; at = this.recordEnd(block, bytes, at, length)) count++;
    return count;
  }

  #blockBytes(block: number): number {
    const { index } = this;
    return index.blockStart(block + 1) - index.blockStart(block);
  }

  #pointBlock(block: number): Uint8Array {
    return pointBlocks.read(this, block, this.#blockBytes(block));
  }

  #pointRecord(block: number, bytes: Uint8Array, at: number, isHead: boolean): TableRecord {
    pointRecord.read(bytes, at);
    pointRecord.table = this;
    pointRecord.block = block;
    pointRecord.isHead = isHead;
    return pointRecord;
  }

  /** Reads a block into `target`, which has its length, and verifies it. */
  readBlock(block: number, target: Uint8Array): Uint8Array {
    this.read(target, this.index.blockStart(block));
    this.verify(block, target);
    return target;
  }

  /** Takes the checksum of the head of a verified block, if the block is one large record. */
  noteHead(block: number, bytes: Uint8Array): void {
    if (bytes.length < HEAD.blockBytesMin) return;
    if (recordEndOf(bytes, 0) !== bytes.length || keyEndOf(bytes, 0) > HEAD.keyEndMax) return;
    (this.#headChecksums ??= new Uint32Array(this.index.blocks))[block] = crc32(bytes.subarray(0, HEAD.bytes));
  }

  hasHead(block: number): boolean {
    return this.#headChecksums !== null && this.#headChecksums[block] !== 0;
  }

  /** Reads and verifies the head of a block that `hasHead`. The result has the block's length, and an arbitrary tail. */
  readHead(block: number, buffer: SparseBuffer): Uint8Array {
    const bytes = buffer.take(this.#blockBytes(block));
    const head = bytes.subarray(0, HEAD.bytes);
    this.read(head, this.index.blockStart(block));
    if (crc32(head) !== this.#headChecksums?.[block]) throw this.damage(block, 'a block has a wrong checksum');
    return bytes;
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
