import { dirname, join } from 'node:path';
import { assert, assertDefined } from '../../base/assert.js';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { isError, messageOf } from '../../base/errors/is-error.js';
import { errorCode, syncDir, type FileSystem } from '../file-system.js';
import { CommitInDoubt } from '../machine-failure.js';
import type {
  CheckpointChange,
  CheckpointMark,
  CheckpointStore,
  KeyRange,
  SnapshotSink,
  SnapshotSource,
} from '../storage.js';
import { Generation, type Contents } from './generation.js';
import { checkLmdbFile, trimLmdbFile } from '../lock/lmdb-file.js';
import { OpenFiles, type OpenFile } from './open-files.js';
import { PairsInMemory } from './pairs-in-memory.js';
import { systemError } from './system-error.js';
import { createSnapshotSource, SnapshotChunkReader } from '../checkpoint/snapshot-chunks.js';
import { LongKeyError } from './long-keys.js';

const GENERATION_NAME = /^gen-(\d+)\.mdb$/;
/** Checkpoint files up to this size are loaded into memory, which costs less than keeping them open. */
const COPIED_BYTES_MAX = 128 * 1024;

/**
 * The checkpoint store of one group, in its own directory. The first write creates a generation file and later writes
 * update it; an installed snapshot becomes the next generation:
 *
 *     gen-7.mdb       the state (LMDB), with gen-7.mdb-lock beside it
 *     gen-8.1.tmp     attempt 1 to receive a snapshot; renamed to gen-8.mdb once complete and synced (rule S3)
 *
 * Invariant: a generation gets its final name only when complete, so the highest one is current. Other files found at
 * startup are crash leftovers and are removed.
 *
 * Small checkpoints are read from memory. Large ones are opened on demand, and closed by OpenFiles when idle.
 */
export class LmdbCheckpoint implements CheckpointStore, OpenFile {
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #files: OpenFiles;
  readonly #compresses: () => boolean;
  /** Number of the current generation; 0 before the first write. */
  #number: number;
  #mark: CheckpointMark | null = null;
  #bytes = 0;
  #contents: Contents = { pairs: 0, bytes: 0 };
  /** The in-memory copy of a small checkpoint; null if the file is too large. */
  #pairs: PairsInMemory | null = PairsInMemory.EMPTY;
  /** The current generation's file, open only while it is written or while a large checkpoint is read. */
  #current: Generation | null = null;
  #isRead = false;
  #interrupted = false;
  /** True during a write or an install, of which only one may run at a time (rule S8). */
  #busy = false;
  /** Resolves when the last write or install has ended; never rejects. */
  #work: Promise<unknown> = Promise.resolve();
  /** Resolves when all files being closed are closed. */
  #closing: Promise<unknown> = Promise.resolve();
  readonly #snapshots = new Set<SnapshotSource>();
  /** Generations replaced by an install or by runs, which a scan or snapshot still reads. */
  readonly #retired = new Set<Generation>();
  #install: Generation | null = null;
  #attempts = 0;
  #closed = false;

  /** Opens the store, or throws checkpoint_corrupt. `files` is shared per replica; `compresses` is asked per write. */
  constructor(fs: FileSystem, dir: string, files = new OpenFiles(), compresses: () => boolean = () => false) {
    this.#fs = fs;
    this.#dir = dir;
    this.#files = files;
    this.#compresses = compresses;
    fs.makeDirSync(dirname(dir)); // Surfaces a permission error at startup, not at the first checkpoint.
    this.#number = fs.existsSync(dir) ? cleanUp(fs, dir) : 0;
    if (this.#number === 0) return;
    const path = this.#path(this.#number);
    // After kill -9 the directory entries may be unsynced, yet log compaction will rely on them. The lock file is
    // created only after their fsync, so its presence proves it.
    if (!fs.existsSync(`${path}-lock`)) for (const parent of [dirname(dir), dir]) fs.syncDirSync(parent);
    this.#publish(openGeneration(path));
  }

  get mark(): CheckpointMark | null {
    return this.#mark;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get contents(): Contents {
    return this.#contents;
  }

  get(key: string): Uint8Array | undefined {
    return this.#reader.get(key);
  }

  has(key: string): boolean {
    return this.#reader.has(key);
  }

  range(start: string, end: string | null, isReverse = false): Iterable<readonly [key: string, value: Uint8Array]> {
    return this.#reader.range(start, end, isReverse);
  }

  get #reader(): PairsInMemory | Generation {
    if (this.#pairs !== null) return this.#pairs;
    this.#isRead = true;
    if (this.#current !== null) return this.#current;
    assert(!this.#closed, 'a closed checkpoint is not read');
    return this.#publish(openGeneration(this.#path(this.#number)));
  }

  /** Makes the contents of `file` visible to reads. */
  #publish(file: Generation): PairsInMemory | Generation {
    this.#mark = file.mark;
    this.#bytes = file.bytes;
    this.#contents = file.contents;
    if (this.#bytes <= COPIED_BYTES_MAX) {
      this.#pairs = new PairsInMemory(file.range('', null));
      this.#closeFile(file);
      return this.#pairs;
    }
    this.#pairs = null;
    this.#current = file;
    this.#files.add(this);
    return file;
  }

  #closeFile(file: Generation): void {
    if (this.#current === file) this.#current = null;
    this.#closing = Promise.all([this.#closing, file.close()]);
  }

  takeUse(): boolean {
    const isRead = this.#isRead;
    this.#isRead = false;
    return isRead;
  }

  tryClose(): boolean {
    const file = this.#current;
    if (file === null || this.#busy || file.inUse) return false;
    this.#closeFile(file);
    return true;
  }

  async write(
    mark: CheckpointMark,
    given: Iterable<CheckpointChange>,
    dropped: readonly KeyRange[] = [],
  ): Promise<void> {
    this.#begin();
    const changes = dropped.length === 0 ? given : this.#withDeletes(dropped, given);
    // Changes may come in any order; ascending keys take about a fifth less CPU time than random ones.
    const writing = this.#number === 0 ? this.#writeFirst(mark, changes) : this.#writeNext(mark, changes);
    this.#work = writing.catch(() => undefined);
    try {
      await writing;
    } finally {
      this.#busy = false;
    }
  }

  /** LMDB cannot drop a range, so its keys are deleted one by one. */
  *#withDeletes(dropped: readonly KeyRange[], changes: Iterable<CheckpointChange>): Generator<CheckpointChange> {
    for (const [start, end] of dropped) for (const [key] of this.range(start, end)) yield [key, null];
    yield* changes;
  }

  /** Writes the first generation like an install: under a temporary name until it is complete. */
  async #writeFirst(mark: CheckpointMark, changes: Iterable<CheckpointChange>): Promise<void> {
    const file = this.#createNext();
    try {
      await file.write(mark, changes, () => this.#interrupted);
      await this.#replaceBy(file);
    } catch (error) {
      const failure = await storageError(file.path, error);
      await this.#discard(file);
      throw failure;
    }
  }

  async #writeNext(mark: CheckpointMark, changes: Iterable<CheckpointChange>): Promise<void> {
    const file = this.#current ?? openGeneration(this.#path(this.#number));
    this.#current = file;
    file.compresses = this.#compresses();
    try {
      await file.write(mark, changes, () => this.#interrupted);
    } catch (error) {
      const failure = await storageError(file.path, error);
      trimLmdbFile(file.path);
      if (this.#pairs === null) this.#files.add(this);
      else this.#closeFile(file);
      throw failure;
    }
    this.#publish(file);
  }

  /**
   * Aborts the current write and all later ones, for shutdown. lmdb-js waits for the time slices on its own thread, and
   * the replica's thread cannot exit before that one does.
   */
  interrupt(): void {
    this.#interrupted = true;
  }

  openSnapshot(): SnapshotSource {
    assert(!this.#closed, 'a closed checkpoint is not read');
    const reader = this.#reader;
    if (reader instanceof PairsInMemory) {
      const mark = assertDefined(this.#mark, 'there is a checkpoint to stream');
      return { ...createSnapshotSource(mark, reader.range('', null), () => undefined), reader };
    }
    const { mark, pairs, close, pinned } = reader.snapshot();
    const source = createSnapshotSource(mark, pairs, () => {
      this.#snapshots.delete(source);
      close();
    });
    this.#snapshots.add(source);
    return { ...source, reader: pinned };
  }

  openInstall(): SnapshotSink {
    this.#begin();
    const generation = this.#createNext();
    const { path } = generation;
    this.#install = generation;
    const reader = new SnapshotChunkReader();
    const end = (): void => {
      this.#install = null;
      this.#busy = false;
    };
    return {
      write(chunk): void {
        const pairs: [string, Buffer][] = [];
        reader.read(chunk, (key, value) => pairs.push([key, value]));
        try {
          if (pairs.length > 0) generation.putAll(pairs);
        } catch (error) {
          throw error instanceof LongKeyError ? error : failed(path, error);
        }
      },
      finish: async (): Promise<CheckpointMark> => {
        const mark = reader.finish();
        generation.putMark(mark);
        const replacing = this.#replaceBy(generation);
        this.#work = replacing.catch(() => undefined);
        try {
          await replacing;
        } catch (error) {
          throw await storageError(path, error);
        }
        end();
        return mark;
      },
      abort: (): void => {
        if (this.#install !== generation) return;
        end();
        void this.#discard(generation);
      },
    };
  }

  /** Deletes the checkpoint, which runs have replaced, once the scans and snapshots that are open have ended. */
  retire(): void {
    this.#retireCurrent();
    this.#pairs = PairsInMemory.EMPTY;
  }

  async close(): Promise<void> {
    assert(!this.#closed, 'a checkpoint is closed once');
    this.#closed = true;
    this.#files.delete(this);
    await this.#work;
    for (const source of this.#snapshots) source.close();
    for (const generation of this.#retired) this.#drop(generation);
    if (this.#install !== null) await this.#install.close();
    if (this.#current !== null) this.#closeFile(this.#current);
    await this.#closing;
  }

  #begin(): void {
    assert(!this.#closed, 'a closed checkpoint is not written');
    assert(!this.#busy, 'one checkpoint or install at a time');
    this.#busy = true;
  }

  /** Creates the temporary file for the next generation. */
  #createNext(): Generation {
    this.#fs.makeDirSync(this.#dir, false);
    this.#attempts++;
    const file = new Generation(join(this.#dir, `gen-${this.#number + 1}.${this.#attempts}.tmp`), false);
    file.compresses = this.#compresses();
    return file;
  }

  async #discard(file: Generation): Promise<void> {
    await file.close();
    this.#removeFile(file.path);
  }

  /** Switches to a new generation: fsync, rename, fsync the directory, remove the old one. Crash-safe at each step. */
  async #replaceBy(received: Generation): Promise<void> {
    const fs = this.#fs;
    const temporary = received.path;
    const path = this.#path(this.#number + 1);
    await received.close();
    await syncFile(fs, temporary);
    fs.unlinkSync(`${temporary}-lock`);
    fs.renameSync(temporary, path);
    try {
      await syncDir(fs, this.#dir);
      if (this.#number === 0) await syncDir(fs, dirname(this.#dir));
      const opened = openGeneration(path);
      this.#retireCurrent();
      this.#number++;
      this.#publish(opened);
      await this.#closing;
    } catch (cause) {
      throw new CommitInDoubt(path, cause);
    }
  }

  #retireCurrent(): void {
    const [old, path] = [this.#current, this.#path(this.#number)];
    this.#files.delete(this);
    this.#current = null;
    if (old === null) return this.#removeAfter(this.#closing, path);
    this.#retired.add(old);
    old.whenUnused(() => this.#drop(old));
  }

  #drop(generation: Generation): void {
    if (this.#retired.delete(generation)) this.#removeAfter(generation.close(), generation.path);
  }

  /** Removes a replaced file once it is closed. A file that cannot be removed now is a leftover at the next start. */
  #removeAfter(closed: Promise<unknown>, path: string): void {
    const removed = closed.then(() => this.#removeFile(path)).catch(() => undefined);
    this.#closing = Promise.all([this.#closing, removed]);
  }

  #removeFile(path: string): void {
    removeIfThere(this.#fs, this.#dir, [path, `${path}-lock`]);
  }

  #path(number: number): string {
    return join(this.#dir, `gen-${number}.mdb`);
  }
}

/** Removes crash leftovers, and returns the number of the current generation, or 0 if there is none. */
function cleanUp(fs: FileSystem, dir: string): number {
  const names = fs.listSync(dir);
  const numbers = names.map((name) => Number(GENERATION_NAME.exec(name)?.[1] ?? 0)).filter((number) => number > 0);
  const highest = Math.max(0, ...numbers);
  const kept = [`gen-${highest}.mdb`, `gen-${highest}.mdb-lock`];
  const left = names.filter((name) => /^gen-\d+(\.\d+)?\.(mdb|tmp)(-lock)?$/.test(name) && !kept.includes(name));
  removeIfThere(
    fs,
    dir,
    left.map((name) => join(dir, name)),
  );
  return highest;
}

function removeIfThere(fs: FileSystem, dir: string, paths: readonly string[]): void {
  const existing = paths.filter((path) => fs.existsSync(path));
  for (const path of existing) fs.unlinkSync(path, true);
  if (existing.length > 0) fs.syncDirSync(dir);
}

function syncFile(fs: FileSystem, path: string): Promise<void> {
  const file = fs.openSync(path, 'write');
  return new Promise((resolve, reject) => {
    file.sync((error) => {
      file.closeSync();
      if (error === null) resolve();
      else reject(error);
    });
  });
}

function openGeneration(path: string): Generation {
  const wrong = checkLmdbFile(path);
  if (wrong !== null) throw new KvorumError('checkpoint_corrupt', `${path} cannot be opened: ${wrong}`);
  try {
    return new Generation(path, true);
  } catch (error) {
    if (isKvorumError(error)) throw error;
    const cause = systemError(path, error);
    // An errno means a system failure, not corruption; LMDB's own errors have negative codes or none.
    const code = errorCode(cause) === '' ? 'checkpoint_corrupt' : 'storage_failed';
    const reason = messageOf(cause);
    throw new KvorumError(code, `${path} cannot be opened: ${reason}`, { cause });
  }
}

/** Converts a write failure to storage_failed. lmdb-js reports the cause of a failed commit in a second promise. */
async function storageError(path: string, error: unknown): Promise<KvorumError> {
  if (isKvorumError(error)) return error;
  let cause = error;
  if (isError(error) && 'commitError' in error) {
    cause = await Promise.resolve(error.commitError).catch((reason: unknown) => reason);
  }
  return failed(path, cause);
}

function failed(path: string, error: unknown): KvorumError {
  const cause = systemError(path, error);
  const reason = messageOf(cause);
  return new KvorumError('storage_failed', `${path}: ${reason}`, { cause });
}
