import { crc32 } from '../../base/crc32.js';
import { KvorumError } from '../../base/errors/error.js';
import { SnapshotChunkReader } from '../checkpoint/snapshot-chunks.js';
import type { CheckpointMark } from '../storage.js';
import { decodeManifest } from './manifest.js';
import { syncFile } from './run-host.js';
import { mapTables, tablesOf, type Run, type Slice } from './run.js';
import type { TableIndex } from './table-index.js';
import { OutputFile, TableWriter } from './table-writer.js';
import { tablePath, verifyIndex, type Table, type TableInfo } from './table.js';
import { tableBytesFor } from './tuning.js';
import type { VersionSet } from './version-set.js';
import type { Version } from './version.js';

/** The name of a received snapshot in error messages. */
const RECEIVED = 'The received snapshot';

/** Reads the table files of a version in the manifest's order: of each the index, then the blocks. */
export class TablePieces {
  /** The tables to come, last first. */
  readonly #tables: Table[];
  #sentIndexBytes = 0;
  #nextBlock = 0;

  constructor(version: Version) {
    this.#tables = [...version.tables].filter(({ info }) => info.image === null).reverse();
  }

  /** Returns about `maxBytes`, or null at the end. Blocks are verified and never split. */
  next(maxBytes: number): Uint8Array | null {
    const table = this.#tables.at(-1);
    if (table === undefined) return null;
    const { index, info } = table;
    const isIndex = this.#sentIndexBytes < info.indexBytes;
    const piece = isIndex
      ? new Uint8Array(index.buffer, this.#sentIndexBytes).subarray(0, maxBytes)
      : this.#blocks(table, maxBytes);
    if (isIndex) this.#sentIndexBytes += piece.length;
    if (this.#sentIndexBytes === info.indexBytes && this.#nextBlock === index.blocks) {
      this.#tables.pop();
      this.#sentIndexBytes = this.#nextBlock = 0;
    }
    return piece;
  }

  #blocks(table: Table, maxBytes: number): Uint8Array {
    const { index } = table;
    const from = index.blockStart(this.#nextBlock);
    let end = this.#nextBlock + 1;
    while (end < index.blocks && index.blockStart(end + 1) - from <= maxBytes) end++;
    const piece = new Uint8Array(index.blockStart(end) - from);
    table.read(piece, from);
    for (let block = this.#nextBlock; block < end; block++) {
      table.verify(block, piece.subarray(index.blockStart(block) - from, index.blockStart(block + 1) - from));
    }
    this.#nextBlock = end;
    return piece;
  }
}

/** A table file of a snapshot in the format `runs`, as far as it has arrived. */
interface IncomingTable {
  readonly info: TableInfo;
  readonly indexBytes: Uint8Array<SharedArrayBuffer>;
  receivedIndexBytes: number;
  index: TableIndex | null;
  nextBlock: number;
}

/** Stores a snapshot in either format as tables beside the current version, under temporary names. */
export class IncomingSnapshot {
  readonly #versions: VersionSet;
  readonly #reader = new SnapshotChunkReader();
  /** The files of the snapshot by table id. */
  readonly #files = new Map<number, OutputFile>();
  #output: OutputFile | null = null;
  /** The fsyncs in the background, one at a time; never rejects. */
  #syncing: Promise<void> = Promise.resolve();
  #syncFailure: { readonly error: unknown } | null = null;
  /** Format `pairs`: the tables so far, and the open one. */
  readonly #slices: Slice<TableInfo>[] = [];
  #writer: TableWriter | null = null;
  #tableBytes = 0;
  /** Format `runs`: the sender's runs with local table ids, the tables to come in reverse, and the open one. */
  #runs: readonly Run<TableInfo>[] | null = null;
  #expected: TableInfo[] = [];
  #table: IncomingTable | null = null;

  constructor(versions: VersionSet) {
    this.#versions = versions;
  }

  write(chunk: Uint8Array): void {
    if (this.#syncFailure !== null) throw this.#syncFailure.error;
    this.#reader.read(chunk, (key, value) => this.#addPair(key, value), {
      manifest: (bytes) => this.#addManifest(bytes),
      tablePiece: (piece) => this.#addPiece(piece),
    });
    const file = this.#output?.takeUnsynced(this.#versions.host.tuning.syncBytes) ?? null;
    if (file !== null) this.#inBackground(() => syncFile(file));
  }

  /** Makes the tables durable under their final names, and returns the content of the next version. */
  async finish(): Promise<{ readonly mark: CheckpointMark; readonly runs: readonly Run<TableInfo>[] }> {
    const mark = this.#reader.finish();
    if (this.#table !== null || this.#expected.length > 0) throw damaged('lacks a table');
    this.#endWrittenTable();
    await this.#syncing;
    if (this.#syncFailure !== null) throw this.#syncFailure.error;
    const { directory, host } = this.#versions;
    for (const [id, { bytes, path }] of this.#files) {
      if (bytes === 0) continue;
      await this.#versions.prepareForTables();
      host.fs.renameSync(path, tablePath(directory.path, id));
    }
    return { mark, runs: this.#runs ?? [this.#slices] };
  }

  /** Deletes the files of a snapshot that was not committed. Resolves when they are closed. */
  discard(): Promise<void> {
    const { directory } = this.#versions;
    for (const [id, output] of this.#files) {
      for (const path of [output.path, tablePath(directory.path, id)]) directory.discard(path);
      this.#inBackground(async () => output.close());
    }
    return this.#syncing;
  }

  #addPair(key: string, value: Uint8Array): void {
    if (this.#runs !== null) throw damaged('mixes two formats');
    if (this.#writer !== null && this.#writer.bytes >= this.#tableBytes) this.#endWrittenTable();
    if (this.#writer === null) {
      const { directory, host } = this.#versions;
      const { tuning } = host;
      const id = directory.takeIds(1);
      const compresses = host.options.compresses === true;
      const imageBytesMax = this.#slices.length === 0 ? tuning.embeddedBytes : -1;
      this.#tableBytes = tableBytesFor(
        tuning,
        this.#slices.reduce((sum, { bytes }) => sum + bytes, 0),
      );
      this.#writer = new TableWriter({ id, tuning, compresses, output: this.#beginFile(id), imageBytesMax });
    }
    this.#writer.addPair(key, value);
  }

  #endWrittenTable(): void {
    const slice = this.#writer?.finish([]) ?? null;
    if (slice !== null) this.#slices.push(slice);
    this.#writer = null;
    this.#endFile();
  }

  #addManifest(bytes: Buffer): void {
    if (this.#runs !== null || this.#writer !== null) throw damaged('mixes two formats');
    const { hasBottom, runs } = decodeManifest(RECEIVED, bytes);
    if (hasBottom) throw damaged('lacks its bottom layer');
    const { directory } = this.#versions;
    const local = new Map([...tablesOf(runs)].map((info) => [info, { ...info, id: directory.takeIds(1) }]));
    this.#runs = mapTables(runs, (info) => local.get(info) as TableInfo);
    this.#expected = [...local.values()].filter(({ image }) => image === null).reverse();
  }

  #addPiece(piece: Uint8Array): void {
    const table = (this.#table ??= this.#beginReceivedTable());
    const { indexBytes, info } = table;
    if (table.index === null) {
      if (table.receivedIndexBytes + piece.length > indexBytes.length) throw damaged('has an index that is too long');
      indexBytes.set(piece, table.receivedIndexBytes);
      table.receivedIndexBytes += piece.length;
      if (table.receivedIndexBytes < indexBytes.length) return;
      table.index = verifyIndex(RECEIVED, info, indexBytes.buffer);
    } else {
      table.nextBlock = verifyBlocks(table.index, table.nextBlock, piece);
      this.#output?.append(piece);
    }
    if (table.nextBlock < table.index.blocks) return;
    this.#output?.append(indexBytes);
    this.#endFile();
    this.#table = null;
  }

  #beginReceivedTable(): IncomingTable {
    const info = this.#expected.pop();
    if (info === undefined) throw damaged('has more tables than its manifest');
    this.#beginFile(info.id);
    const indexBytes = new Uint8Array(new SharedArrayBuffer(info.indexBytes));
    return { info, indexBytes, receivedIndexBytes: 0, index: null, nextBlock: 0 };
  }

  #beginFile(id: number): OutputFile {
    const { directory, host } = this.#versions;
    directory.create();
    this.#output = new OutputFile(host.fs, `${directory.path}/${id}.part`);
    this.#files.set(id, this.#output);
    return this.#output;
  }

  #endFile(): void {
    const output = this.#output;
    this.#output = null;
    if (output === null) return;
    const file = output.takeUnsynced();
    this.#inBackground(async () => {
      if (file !== null) await syncFile(file);
      output.close();
    });
  }

  #inBackground(task: () => Promise<void>): void {
    this.#syncing = this.#syncing.then(task).catch((error: unknown) => {
      this.#syncFailure ??= { error };
    });
  }
}

/** Verifies that `piece` consists of whole blocks from `first` on, and returns the block after them. */
function verifyBlocks(index: TableIndex, first: number, piece: Uint8Array): number {
  const from = index.blockStart(first);
  let block = first;
  for (let at = 0; at < piece.length; block++) {
    const end = block < index.blocks ? index.blockStart(block + 1) - from : Number.POSITIVE_INFINITY;
    if (end > piece.length || crc32(piece.subarray(at, end)) !== index.checksum(block)) {
      throw damaged('has a block with a wrong checksum');
    }
    at = end;
  }
  return block;
}

function damaged(what: string): KvorumError {
  return new KvorumError('checkpoint_corrupt', `${RECEIVED} ${what}`);
}
