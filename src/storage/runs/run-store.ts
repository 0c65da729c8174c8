import type { Seats } from '../../base/seats.js';
import { seatsIn } from './block-seats.js';
import { assert, assertDefined } from '../../base/assert.js';
import { createRunsSource, createSnapshotSource } from '../checkpoint/snapshot-chunks.js';
import type { FileSystem } from '../file-system.js';
import type {
  CheckpointBranch,
  CheckpointChange,
  CheckpointMark,
  CheckpointReader,
  CheckpointStore,
  KeyRange,
  SnapshotFormat,
  SnapshotSink,
  SnapshotSource,
  Spool,
} from '../storage.js';
import { Batch } from './batch.js';
import { Compactor } from './compactor.js';
import { StoreDirectory, type ManifestFile } from './directory.js';
import { storageError } from './errors.js';
import { fillBatch, flushBatch } from './flush.js';
import { encodeManifest } from './manifest.js';
import { garbageBytes } from './merge-policy.js';
import { PairCursor } from './pair-cursor.js';
import { spanOf, UNBOUNDED, unite, type Span } from './record.js';
import { RunCursor } from './run-cursor.js';
import type { RunHost } from './run-host.js';
import { rangesIn, tablesOf, type Run } from './run.js';
import { IncomingSnapshot, TablePieces } from './snapshot.js';
import { FileSpool } from './spool.js';
import type { RunGauges } from './stats.js';
import type { Table } from './table.js';
import { manifestOf, VersionSet } from './version-set.js';
import type { Pair, Version } from './version.js';
import { LIMITS } from '../../base/limits.js';
import type { Loan, RecordCursor } from '../../kv/records.js';

/** The checkpoint store of one group as a log-structured merge tree; see DESIGN.md. */
export class RunStore implements CheckpointStore {
  readonly #host: RunHost;
  readonly #dir: string;
  readonly #versions: VersionSet;
  readonly #compactor: Compactor;
  /** True during a write or an install, of which only one may run at a time (rule S8). */
  #isBusy = false;
  #incoming: IncomingSnapshot | null = null;
  /** Resolves when the last write or install has ended and closed its files; never rejects. */
  #work: Promise<unknown> = Promise.resolve();
  /** The size of the last batch, which predicts the next one and saves the copies of a growing buffer. */
  #lastBatchBytes = 0;
  #isClosed = false;

  /**
   * Opens the store in `dir`, reading only its manifest. With a `trunk`, the store is a branch of that one.
   * Throws checkpoint_corrupt, data_dir_newer or a system error.
   */
  constructor(host: RunHost, dir: string, trunk: VersionSet | null = null) {
    this.#host = host;
    this.#dir = dir;
    this.#versions = new VersionSet(host, dir, trunk);
    this.#compactor = new Compactor(this.#versions);
    if (this.#versions.inherited === null) host.stores.add(this);
    this.#compactor.start();
  }

  /** Deletes the files of a closed store, and keeps the directory. */
  static remove(fs: FileSystem, dir: string): void {
    new StoreDirectory(fs, dir).remove();
  }

  get mark(): CheckpointMark | null {
    return this.#versions.current.mark;
  }

  get bytes(): number {
    return this.#versions.current.bytes;
  }

  get dir(): string {
    return this.#dir;
  }

  /** The manifest on disk; null without one, and once the store is stopped or a commit is in doubt. */
  get manifestFile(): ManifestFile | null {
    const { directory, isStopped } = this.#versions;
    return isStopped || directory.poison !== null ? null : directory.manifestFile;
  }

  get tables(): ReadonlySet<Table> {
    return this.#versions.current.tables;
  }

  /** Replaces a damaged or missing manifest by the current version. */
  rewriteManifest(): Promise<void> {
    this.#host.fs.makeDirSync(this.#dir);
    const rewriting = this.#versions.commit((current) => (this.#versions.isStopped ? null : current));
    this.#track(rewriting);
    return rewriting;
  }

  get gauges(): RunGauges {
    const { runs, tables } = this.#versions.current;
    let memoryBytes = 0;
    for (const { info, loadedIndex } of tables)
      memoryBytes += (loadedIndex?.byteLength ?? 0) + (info.image?.length ?? 0);
    return {
      runs: runs.length,
      tables: tables.size,
      memoryBytes,
      garbageBytes: garbageBytes(runs),
    };
  }

  get(key: string): Uint8Array | undefined {
    return this.#readable.get(key, true);
  }

  peek(key: string): Uint8Array | undefined {
    return this.#readable.get(key, false);
  }

  has(key: string): boolean {
    return this.#readable.has(key);
  }

  *range(start: string, end: string | null, isReverse = false, loan?: Loan): Generator<Pair, void> {
    const version = this.#pin();
    try {
      yield* version.pairs(...spanOf(start, end), isReverse, loan);
    } finally {
      this.#versions.unpin(version);
    }
  }

  cursor(prefix: string, start: string, end: string, isReverse: boolean, loan?: Loan): RecordCursor {
    const version = this.#pin();
    const unpin = (): void => this.#versions.unpin(version);
    return new PairCursor(version.runs, prefix, spanOf(start, end), isReverse, loan, unpin);
  }

  seats(start: string, end: string, loan?: Loan): Seats<Pair> {
    return seatsIn(this.#readable.runs, ...spanOf(start, end), loan);
  }

  get #readable(): Version {
    assert(!this.#isClosed, 'a closed checkpoint is not read');
    return this.#versions.current;
  }

  #pin(): Version {
    assert(!this.#isClosed, 'a closed checkpoint is not read');
    return this.#versions.pin();
  }

  write(mark: CheckpointMark, changes: Iterable<CheckpointChange>, dropped: readonly KeyRange[] = []): Promise<void> {
    const writing = this.#write({ ...mark, meta: Uint8Array.from(mark.meta) }, changes, dropped);
    this.#track(writing);
    return writing;
  }

  async #write(mark: CheckpointMark, changes: Iterable<CheckpointChange>, dropped: readonly KeyRange[]): Promise<void> {
    this.#begin();
    const versions = this.#versions;
    const written: Run[] = [];
    try {
      await this.#compactor.throttle();
      // Rewriting an embedded run with the changes keeps a small store at one run, without any merge.
      const [newest] = versions.current.runs;
      const isEmbedded = newest?.every(({ table }) => table.info.image !== null) === true;
      const absorbed = isEmbedded && !this.#compactor.isMerging(newest) ? newest : null;
      this.#compactor.absorbed = absorbed;
      await this.#flushAll(changes[Symbol.iterator](), dropped, absorbed, written);
      versions.throwIfStopped();
      await versions.commit(({ runs }) => ({
        mark,
        runs: [...written, ...runs.filter((run) => run !== absorbed)],
      }));
    } catch (error) {
      versions.discard(written);
      throw storageError(this.#dir, error);
    } finally {
      this.#compactor.absorbed = null;
      this.#end();
    }
  }

  /** Flushes the changes batch by batch, and collects the new runs in `written`, newest first. */
  async #flushAll(
    changes: Iterator<CheckpointChange>,
    dropped: readonly KeyRange[],
    absorbed: Run | null,
    written: Run[],
  ): Promise<void> {
    const versions = this.#versions;
    const version = versions.pin();
    const committed = version.runs.filter((run) => run !== absorbed);
    const flushOne = async (isFirst: boolean): Promise<boolean> => {
      const batch = new Batch(this.#host.tuning.batchBytes, this.#lastBatchBytes);
      const ranges = isFirst ? beginBatch(batch, version, dropped, absorbed) : [];
      const hasMore = await fillBatch(versions, batch, changes);
      this.#lastBatchBytes = batch.content.length;
      const run = await flushBatch(versions, batch, {
        ranges,
        older: [...written, ...committed],
        storeBytes: [...tablesOf(written)].reduce((sum, { bytes }) => sum + bytes, version.bytes),
        mayEmbed: isFirst && !hasMore,
      });
      stack(written, run);
      return hasMore;
    };
    try {
      for (let isFirst = true; await this.#host.batches.run(() => flushOne(isFirst));) isFirst = false;
    } finally {
      versions.unpin(version);
      changes.return?.();
    }
  }

  setPaced(isPaced: boolean): void {
    this.#versions.setPaced(isPaced);
  }

  /** Aborts the current write and merge and all later ones, for shutdown. */
  interrupt(): void {
    this.#compactor.stop();
  }

  get isReclaiming(): boolean {
    return this.#compactor.isFreeing;
  }

  reclaim(): void {
    this.setPaced(false);
    this.#compactor.urge();
  }

  /** Resolves when no merge is running, and none is due or can run now. */
  compacted(): Promise<void> {
    return this.#compactor.idle();
  }

  openSnapshot(format: SnapshotFormat = 'pairs'): SnapshotSource {
    const mark = assertDefined(this.mark, 'there is a checkpoint to stream');
    const version = this.#pin();
    const runs = format === 'runs' ? this.#streamRuns(mark, version) : null;
    const source = runs ?? this.#streamPairs(mark, version);
    const { chunkBytesMax } = this.#host.tuning;
    const next = (maxBytes: number): Uint8Array | null => {
      assert(!this.#isClosed, 'a closed checkpoint is not read');
      return source.next(Math.min(maxBytes, chunkBytesMax));
    };
    return {
      mark,
      reader: format === 'pairs' ? this.#readerOf(version) : undefined,
      next,
      close: () => source.close(),
    };
  }

  /** Reads a version that the caller has pinned. */
  #readerOf(version: Version): CheckpointReader {
    const readable = (): Version => {
      assert(!this.#isClosed, 'a closed checkpoint is not read');
      return version;
    };
    return {
      get: (key) => readable().get(key, true),
      has: (key) => readable().has(key),
      range: (start, end, isReverse = false) => readable().pairs(...spanOf(start, end), isReverse),
    };
  }

  #streamPairs(mark: CheckpointMark, version: Version): SnapshotSource {
    const pairs = version.pairs('', UNBOUNDED, false);
    return createSnapshotSource(mark, pairs, () => {
      pairs.return();
      this.#versions.unpin(version);
    });
  }

  /** Returns null if the manifest, which names the first and last key of each table, is too large for one chunk. */
  #streamRuns(mark: CheckpointMark, version: Version): SnapshotSource | null {
    const manifest = encodeManifest({ ...manifestOf(version), mark: null });
    if (manifest.length > LIMITS.frameBytes / 4) return null;
    const pieces = new TablePieces(version);
    return createRunsSource(
      mark,
      manifest,
      (maxBytes) => pieces.next(maxBytes),
      () => this.#versions.unpin(version),
    );
  }

  openSpool(): Spool {
    return new FileSpool(this.#host, this.#versions.directory);
  }

  openBranch(): CheckpointBranch {
    assert(!this.#isClosed, 'a closed checkpoint is not read');
    const branch = new RunStore(this.#host, this.#dir, this.#versions);
    const promote = (): Promise<void> => {
      const promoting = this.#promote(branch);
      this.#track(promoting);
      return promoting;
    };
    return Object.assign(branch, { promote });
  }

  async #promote(branch: RunStore): Promise<void> {
    this.#begin();
    try {
      await branch.#compactor.close();
      this.#versions.throwIfStopped();
      const { mark, runs } = branch.#versions.current;
      // New identities void the running merges, some of whose inputs the branch may lack.
      await this.#versions.commit(() => ({ mark, runs: runs.map((run) => [...run]) }));
    } catch (error) {
      throw storageError(this.#dir, error);
    } finally {
      this.#end();
    }
  }

  openInstall(): SnapshotSink {
    this.#begin();
    const incoming = new IncomingSnapshot(this.#versions);
    this.#incoming = incoming;
    return {
      write: (chunk): void => {
        assert(this.#incoming === incoming, 'an install that has ended is not written');
        try {
          incoming.write(chunk);
        } catch (error) {
          throw storageError(this.#dir, error);
        }
      },
      finish: (): Promise<CheckpointMark> => {
        const installing = this.#install(incoming);
        this.#track(installing);
        return installing;
      },
      abort: (): void => {
        if (this.#incoming === incoming) this.#abortInstall(incoming);
      },
    };
  }

  async #install(incoming: IncomingSnapshot): Promise<CheckpointMark> {
    assert(this.#incoming === incoming, 'an install ends once');
    this.#incoming = null;
    try {
      const { mark, runs } = await incoming.finish();
      await this.#versions.commit(() => ({ mark, runs: this.#versions.open(runs) }));
      return mark;
    } catch (error) {
      await incoming.discard();
      throw storageError(this.#dir, error);
    } finally {
      this.#end();
    }
  }

  #abortInstall(incoming: IncomingSnapshot): void {
    this.#incoming = null;
    this.#isBusy = false;
    this.#track(incoming.discard());
  }

  async close(): Promise<void> {
    assert(!this.#isClosed, 'a checkpoint is closed once');
    if (this.#incoming !== null) this.#abortInstall(this.#incoming);
    await this.#work;
    this.#isClosed = true;
    await this.#compactor.close();
    await this.#work; // A rewrite of the manifest may have begun before the store was stopped.
    this.#host.stores.delete(this);
    this.#versions.close();
  }

  #begin(): void {
    assert(!this.#isClosed, 'a closed checkpoint is not written');
    assert(!this.#isBusy, 'one checkpoint or install at a time');
    this.#isBusy = true;
  }

  #end(): void {
    this.#isBusy = false;
    this.#compactor.start();
  }

  #track(work: Promise<unknown>): void {
    this.#work = Promise.allSettled([this.#work, work]).then(() => undefined);
  }
}

/** Fills a write's first batch with what remains of the absorbed run, and returns the batch's range tombstones. */
function beginBatch(batch: Batch, version: Version, dropped: readonly KeyRange[], absorbed: Run | null): Span[] {
  const spans =
    dropped.length === 0
      ? []
      : unite(
          dropped.map(([start, end]) => spanOf(start, end)),
          '',
          version.end,
        );
  if (absorbed === null) return spans;
  const cursor = new RunCursor(absorbed, '', UNBOUNDED);
  for (const [start, end] of [...spans, [UNBOUNDED, UNBOUNDED] as const]) {
    for (; cursor.isValid && cursor.record.compareTo(start) < 0; cursor.advance()) batch.addRecord(cursor.record);
    if (cursor.isValid && cursor.record.compareTo(end) < 0) cursor.seek(end);
  }
  cursor.close();
  return [...spans, ...rangesIn([absorbed], '', UNBOUNDED)];
}

/** Puts `run` on top of `runs`. Batches of ascending keys, as in the copy of a split, extend one run. */
function stack(runs: Run[], run: Run): void {
  const [newest] = runs;
  const [first] = run;
  if (first === undefined) return;
  if (newest !== undefined && (newest.at(-1)?.end ?? '') <= first.start) runs[0] = [...newest, ...run];
  else runs.unshift(run);
}
