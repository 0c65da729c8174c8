import { latin1Slice } from '../../../native-like/bytes/index.js';
import { assert } from '../../base/assert.js';
import { crc32 } from '../../base/crc32.js';
import { pinHiddenClass } from '../../base/hidden-class.js';
import { LIMITS } from '../../base/limits.js';
import { Attempts, compressWell } from '../../base/snappy/index.js';
import type { File, FileSystem } from '../file-system.js';
import { hashKey } from './filter.js';
import {
  COMPRESSED,
  copyRecord,
  enlarged,
  HEADER_BYTES,
  higher,
  lower,
  PLAIN,
  recordBytes,
  RecordView,
  successor,
  TOMBSTONE,
  UNBOUNDED,
  writeRecord,
  type Span,
} from './record.js';
import type { Slice } from './run.js';
import { encodeIndex } from './table-index.js';
import type { TableInfo } from './table.js';
import type { RunTuning } from './tuning.js';

/** Minimum size of a value for which compression is attempted. */
const COMPRESSED_BYTES_MIN = 1024;
/** Minimum size of a block relative to its separator, which keeps the index small when long keys share a prefix. */
const BLOCK_PER_SEPARATOR = 32;
/** Separator length up to which a block needs no such minimum. */
const SHORT_SEPARATOR_BYTES = 64;

/** A table file being written from front to back. The first append creates it. */
export class OutputFile {
  readonly path: string;
  file: File | null = null;
  bytes = 0;
  readonly #fs: FileSystem;
  #syncedBytes = 0;

  constructor(fs: FileSystem, path: string) {
    this.#fs = fs;
    this.path = path;
  }

  append(part: Uint8Array): void {
    this.file ??= this.#fs.openSync(this.path, 'create');
    if (part.length > 0) this.file.writevSync([part], this.bytes);
    this.bytes += part.length;
  }

  /** Returns the file if at least `bytes` were appended since it was last returned; the caller then fsyncs it. */
  takeUnsynced(bytes = 1): File | null {
    if (this.bytes - this.#syncedBytes < bytes) return null;
    this.#syncedBytes = this.bytes;
    return this.file;
  }

  close(): void {
    const { file } = this;
    this.file = null;
    file?.closeSync();
  }
}

export interface TableWriterOptions {
  readonly id: number;
  readonly tuning: RunTuning;
  readonly compresses: boolean;
  readonly output: OutputFile;
  /** Size of the blocks up to which the table is returned as an image instead of being written; -1 for never. */
  readonly imageBytesMax: number;
}

/** Encodes one table from records in ascending key order. */
export class TableWriter {
  readonly #options: TableWriterOptions;
  readonly #blockBytes: number;
  readonly #attempts = new Attempts();
  /** The bytes that are not written yet; they end with the open block. */
  #buffer = new Uint8Array(1024);
  #length = 0;
  #blockAt = 0;
  /** The last record, in `#buffer`. */
  readonly #last = new RecordView();
  readonly #encoded = new RecordView();
  #scratch = new Uint8Array(0);
  #firstKey = UNBOUNDED;
  #tombstoneBytes = 0;
  readonly #hashes: number[] = [];
  readonly #blockEnds: number[] = [];
  readonly #checksums: number[] = [];
  readonly #separators: string[] = [];

  constructor(options: TableWriterOptions) {
    this.#options = options;
    this.#blockBytes = options.tuning.blockBytes;
    pinHiddenClass(this);
  }

  get bytes(): number {
    return this.#options.output.bytes + this.#length;
  }

  /** Adds a key with its value, or with null a tombstone. */
  addPair(key: string, value: Uint8Array | null): void {
    this.add(this.#encode(key, value, PLAIN));
  }

  add(given: RecordView): void {
    const record = this.#options.compresses ? this.#compressed(given) : given;
    const length = record.end - record.at;
    if (this.#hashes.length === 0) {
      this.#firstKey = record.key;
      this.#separators.push('');
    } else {
      assert(record.compare(this.#last) > 0, 'the keys of a table ascend');
      if (this.#length - this.#blockAt + length > this.#blockBytes) this.#cutBefore(record);
    }
    const at = this.#length;
    if (at + length > this.#buffer.length) this.#buffer = enlarged(this.#buffer, at, 4 * at + length);
    this.#length = copyRecord(this.#buffer, at, record);
    this.#last.read(this.#buffer, at);
    this.#hashes.push(hashKey(record.bytes, record.at + HEADER_BYTES, record.keyEnd));
    if (record.kind === TOMBSTONE) this.#tombstoneBytes += length;
  }

  /** Completes the table with its range tombstones, which `unite` has ordered. Returns null for an empty table. */
  finish(ranges: readonly Span[]): Slice<TableInfo> | null {
    const { id, imageBytesMax, output } = this.#options;
    const hasRecords = this.#hashes.length > 0;
    if (!hasRecords && ranges.length === 0) return null;
    const start = lower(this.#firstKey, ranges[0]?.[0] ?? UNBOUNDED);
    const end = higher(hasRecords ? successor(this.#last.key) : '', ranges.at(-1)?.[1] ?? '');
    if (hasRecords) this.#endBlock();
    const dataBytes = this.bytes;
    const index = encodeIndex({
      hashes: this.#hashes,
      blockEnds: this.#blockEnds,
      checksums: this.#checksums,
      separators: this.#separators,
      ranges,
    });
    const rest = enlarged(this.#buffer, this.#length, this.#length + index.length);
    rest.set(index, this.#length);
    const isImage = dataBytes <= imageBytesMax;
    if (!isImage) output.append(rest);
    const table = {
      id,
      dataBytes,
      indexBytes: index.length,
      indexChecksum: crc32(index),
      ranges: ranges.length,
      tombstoneBytes: ranges.reduce((sum, [from, to]) => sum + 8 + from.length + to.length, this.#tombstoneBytes),
      hiddenBytes: 0,
      image: isImage ? rest : null,
    };
    return { table, start, end, bytes: dataBytes };
  }

  #encode(key: string, value: Uint8Array | null, kind: number): RecordView {
    const length = recordBytes(key, value);
    if (length > this.#scratch.length) this.#scratch = new Uint8Array(2 * length);
    writeRecord(this.#scratch, 0, key, value, kind);
    this.#encoded.read(this.#scratch, 0);
    return this.#encoded;
  }

  #compressed(record: RecordView): RecordView {
    const length = record.end - record.keyEnd;
    if (record.kind !== PLAIN || length < COMPRESSED_BYTES_MIN || length > LIMITS.frameBytes) return record;
    const block = this.#attempts.run(() => compressWell(record.bytes.subarray(record.keyEnd, record.end)));
    return block === null ? record : this.#encode(record.key, block, COMPRESSED);
  }

  /** Starts a new block with `record`, unless its separator would be too long for the block that ends. */
  #cutBefore({ at, bytes, end }: RecordView): void {
    const last = this.#last;
    const [from, lastFrom] = [at + HEADER_BYTES, last.at + HEADER_BYTES];
    let common = 0;
    while (lastFrom + common < last.keyEnd && last.bytes[lastFrom + common] === bytes[from + common]) common++;
    const bytesWithRecord = this.#length - this.#blockAt + end - at;
    if (common > SHORT_SEPARATOR_BYTES && bytesWithRecord < BLOCK_PER_SEPARATOR * common) return;
    this.#separators.push(latin1Slice(bytes, from, from + common + 1));
    this.#endBlock();
    const { imageBytesMax, output, tuning } = this.#options;
    if (this.#length < tuning.stepBytes || this.bytes <= imageBytesMax) return;
    output.append(this.#buffer.subarray(0, this.#length));
    this.#length = this.#blockAt = 0;
  }

  #endBlock(): void {
    this.#blockEnds.push(this.bytes);
    this.#checksums.push(crc32(this.#buffer.subarray(this.#blockAt, this.#length)));
    this.#blockAt = this.#length;
  }
}
