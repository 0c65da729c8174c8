import { createPrng, type Prng } from '../../base/prng.js';
import type { File, FileSystem } from '../file-system.js';
import { TOMBSTONE, unite, type RecordView, type Span } from './record.js';
import { bytesIn, lookUp, type Run, type Slice } from './run.js';
import { OutputFile, TableWriter } from './table-writer.js';
import { tablePath, type TableInfo } from './table.js';
import { TombstoneCoalescer } from './tombstone-coalescer.js';
import type { RunTuning } from './tuning.js';

/** Most keys sampled per table, of values and of tombstones each. The errors of a store's tables average out. */
const SAMPLES_MAX = 64;
/** Least work that a record counts for, so that tiny records do not make long steps. */
const RECORD_WORK_BYTES = 64;
/** The work of one range tombstone: two index searches in each older run. */
const RANGE_WORK_BYTES = 1024;

/** The I/O and scheduling that a thread provides to a flush or merge job. */
export interface JobEnvironment {
  readonly fs: FileSystem;
  /** Yields to other work after `bytes` were processed. Rejects if the store has stopped. */
  pause(bytes: number): Promise<void>;
  sync(file: File): Promise<void>;
}

export interface RecordSource {
  readonly record: RecordView | null;
  advance(): void;
}

export interface BuildOptions {
  readonly environment: JobEnvironment;
  readonly dir: string;
  readonly tuning: RunTuning;
  readonly tableBytes: number;
  readonly compresses: boolean;
  /** True if the table goes into the manifest instead of a file. */
  readonly isEmbedded: boolean;
  /** The runs below the table's run. */
  readonly older: readonly Run[];
  /** Returns at least those range tombstones of the input that reach into [start, end). */
  rangesIn(start: string, end: string): Iterable<Span>;
}

/** A random sample of a stream of keys of unknown length. */
class KeySample {
  #samples: { readonly key: string; readonly draw: number }[] = [];
  #count = 0;
  /** A key is sampled if its draw is below this bound, which halves whenever the sample overflows. */
  #bound = 2 ** 32;
  readonly #prng: Prng;

  constructor(seed: number) {
    this.#prng = createPrng(seed);
  }

  add(record: { readonly key: string }): void {
    const draw = this.#prng.uint32();
    this.#count++;
    if (draw >= this.#bound || this.#samples.push({ key: record.key, draw }) <= SAMPLES_MAX) return;
    this.#bound /= 2;
    this.#samples = this.#samples.filter((sample) => sample.draw < this.#bound);
  }

  /** Estimates the size of the records that all keys of the stream have in `runs`. */
  bytesIn(runs: readonly Run[]): number {
    let bytes = 0;
    for (const { key } of this.#samples) {
      const record = lookUp(runs, key);
      if (record && record.kind !== TOMBSTONE) bytes += record.end - record.at;
    }
    return bytes === 0 ? 0 : Math.round((bytes * this.#count) / this.#samples.length);
  }
}

/** Builds one durable table of a flush or merge: drops or coalesces tombstones, and estimates what the table hides. */
export class TableBuilder {
  readonly #options: BuildOptions;
  readonly #output: OutputFile;
  readonly #writer: TableWriter;
  /** True if nothing lies below the table, so that it needs no tombstones. */
  readonly #isOldest: boolean;
  readonly #coalescer: TombstoneCoalescer;
  readonly #values: KeySample;
  readonly #tombstones: KeySample;

  constructor(options: BuildOptions, id: number) {
    const { compresses, dir, environment, isEmbedded, older, tuning } = options;
    this.#options = options;
    this.#output = new OutputFile(environment.fs, tablePath(dir, id));
    const imageBytesMax = isEmbedded ? Number.POSITIVE_INFINITY : -1;
    this.#writer = new TableWriter({ id, tuning, compresses, output: this.#output, imageBytesMax });
    this.#isOldest = older.length === 0;
    this.#values = new KeySample(id);
    this.#tombstones = new KeySample(id);
    this.#coalescer = new TombstoneCoalescer(older, tuning.adjacentTombstones, (key) => {
      this.#tombstones.add({ key });
      this.#writer.addPair(key, null);
    });
  }

  /**
   * Takes the records of `source`, which lie in [start, limit), until the table is full. Returns the table unless it is
   * empty, and the key at which the next table starts.
   */
  async build(
    source: RecordSource,
    start: string,
    limit: string,
  ): Promise<{ readonly slice: Slice<TableInfo> | null; readonly next: string }> {
    const { environment, tableBytes, tuning } = this.#options;
    try {
      while (source.record !== null && this.#writer.bytes < tableBytes) {
        const workBytes = this.#step(source);
        await this.#sync(tuning.syncBytes);
        await environment.pause(workBytes);
      }
      this.#coalescer.flush();
      const next = source.record?.key ?? limit;
      const spans = this.#isOldest ? [] : [...this.#options.rangesIn(start, next), ...this.#coalescer.ranges];
      const ranges = unite(spans, start, next);
      const slice = this.#writer.finish(ranges);
      if (slice === null) return { slice, next };
      await this.#sync(1);
      const hiddenBytes = await this.#hiddenBytes(ranges);
      return { slice: { ...slice, table: { ...slice.table, hiddenBytes } }, next };
    } finally {
      this.#coalescer.close();
      this.#output.close();
    }
  }

  #step(source: RecordSource): number {
    const { tableBytes, tuning } = this.#options;
    const writer = this.#writer;
    let workBytes = 0;
    while (source.record !== null && workBytes < tuning.stepBytes && writer.bytes < tableBytes) {
      const { record } = source;
      workBytes += Math.max(RECORD_WORK_BYTES, record.end - record.at);
      if (record.kind !== TOMBSTONE) {
        this.#coalescer.flush();
        this.#values.add(record);
        writer.add(record);
      } else if (!this.#isOldest) this.#coalescer.add(record.key);
      source.advance();
    }
    return workBytes;
  }

  async #sync(unsyncedBytes: number): Promise<void> {
    const file = this.#output.takeUnsynced(unsyncedBytes);
    if (file !== null) await this.#options.environment.sync(file);
  }

  async #hiddenBytes(ranges: readonly Span[]): Promise<number> {
    const { environment, older, tuning } = this.#options;
    let bytes = this.#values.bytesIn(older) + this.#tombstones.bytesIn(older);
    let workBytes = 0;
    for (const range of ranges) {
      for (const run of older) bytes += bytesIn(run, range);
      if ((workBytes += RANGE_WORK_BYTES) < tuning.stepBytes) continue;
      await environment.pause(0);
      workBytes = 0;
    }
    return bytes;
  }
}
