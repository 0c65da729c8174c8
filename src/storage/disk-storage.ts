import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { assert, InvariantViolation } from '../base/assert.js';
import { parseOriginLog, replicaId, type GroupId, type OriginId } from '../base/brand.js';
import { systemClock, type Clock } from '../base/clock.js';
import { isKvorumError, KvorumError } from '../base/errors/error.js';
import type { Scheduler } from '../base/scheduler.js';
import { LmdbCheckpoint } from './checkpoint/lmdb-checkpoint.js';
import { OpenFiles } from './checkpoint/open-files.js';
import type { FileSystem, DirectoryLock } from './file-system.js';
import {
  checkBootstrapStep,
  checkIdentity,
  completeIdentity,
  readIdentity,
  writeIdentity,
  type IdentityFile,
} from './identity.js';
import { layoutsAfter, type StoredKeyspace } from './layouts.js';
import { LostWritesDirectory } from './lost-writes/directory.js';
import { isDiskFull } from './machine-failure.js';
import { nodeFileSystem } from './node-file-system.js';
import { Reserve, START_BYTES } from './reserve.js';
import type {
  CheckpointMark,
  CheckpointStore,
  BootstrapRecord,
  RecoveredGroup,
  Storage,
  StorageIdentity,
  WritingIdentity,
} from './storage.js';
import { COMPRESSED_FORMAT_VERSION } from './wal/format.js';
import { SegmentedLog } from './wal/segmented-log.js';
import { segmentNames } from './wal/replay.js';
import type { StorageLogger } from './wal/recovery.js';
import { identityOf, mintedBy, nextBoot, renewed, type WritingRecord } from './writing.js';

export interface StorageOptions {
  /** The data directory of this replica alone. Created, with its parents, when it is missing. */
  readonly dir: string;
  readonly identity: StorageIdentity;
  /** Of the keyspaces of the topology: they are recorded, and must not change while the directory has their data. */
  readonly layouts?: readonly StoredKeyspace[];
  readonly segmentBytes: number;
  /** False: acknowledged writes may be lost with the power, not with the process. */
  readonly fsync: boolean;
  /** Values in checkpoints are compressed where that pays. Default: false. */
  readonly compresses?: boolean;
  /** For the log, the identity and the lock. Checkpoints are LMDB files on the real disk, or what is given here. */
  readonly fs?: FileSystem;
  readonly openCheckpoint?: (dir: string) => CheckpointStore;
  /** Large checkpoints that are open at once, at the most. Each takes 3 descriptors. */
  readonly checkpointFilesMax?: number;
  /** Deletes what openCheckpoint has made. */
  readonly removeCheckpoint?: (dir: string) => void;
  readonly clock?: Clock;
  readonly scheduler?: Scheduler;
  readonly preallocateBytes?: number;
  readonly logger?: StorageLogger;
  /** Names a new data directory: 32 hexadecimal digits that are never used again. Random by default. */
  readonly mintDirectoryId?: () => string;
  /** 16 hexadecimal digits, 12 of them the time in milliseconds: see WritingIdentity. Random by default. */
  readonly mintIncarnation?: () => string;
}

/** Names in a data directory. */
export const DATA_DIR = { lock: 'LOCK', log: 'log', checkpoint: 'checkpoint', lostWrites: 'lost-writes' } as const;

/**
 * Opens the data directory of a replica: lock, identity, log. Throws data_dir_locked, data_dir_mismatch, data_dir_newer,
 * log_corrupt, or storage_failed when the disk refuses; nothing stays open then.
 */
export async function openStorage(options: StorageOptions): Promise<Storage> {
  for (;;) {
    try {
      return await openOnce(options);
    } catch (error) {
      if (!isDiskFull(error) || !new Reserve(options.fs ?? nodeFileSystem, options.dir).give()) throw error;
    }
  }
}

async function openOnce(options: StorageOptions): Promise<Storage> {
  const { dir } = options;
  const fs = options.fs ?? nodeFileSystem;
  let lock: DirectoryLock | null = null;
  try {
    fs.makeDirSync(dir);
    lock = fs.lockSync(join(dir, DATA_DIR.lock));
    return await openLocked(options, fs, lock);
  } catch (error) {
    lock?.release();
    if (isKvorumError(error)) throw error;
    const reason = error instanceof Error ? error.message : String(error);
    throw new KvorumError('storage_failed', `${dir} cannot be opened: ${reason}`, { cause: error });
  }
}

async function openLocked(options: StorageOptions, fs: FileSystem, lock: DirectoryLock): Promise<DiskStorage> {
  const { dir, identity } = options;
  const logDir = join(dir, DATA_DIR.log);
  const found = readIdentity(fs, dir);
  if (found !== null) {
    checkIdentity(dir, found, identity);
    // The identity is written last: a data directory that has it had a log (rule F2 "missing everything").
    if (!fs.existsSync(logDir) || segmentNames(fs, logDir).length === 0) {
      throw new KvorumError(
        'log_corrupt',
        `${logDir} holds no segment, but ${dir} was in use: the log is missing. Is the disk mounted? ` +
          'Restore it, or remove this replica from the cluster and add a new one with an empty data directory',
      );
    }
  }
  const failures = new FailureNotice();
  const reserve = new Reserve(fs, dir);
  const { segmentBytes, fsync, clock, scheduler, preallocateBytes } = options;
  const log = SegmentedLog.open({
    fs,
    dir: logDir,
    identity,
    segmentBytes,
    fsync,
    ...(options.logger === undefined ? {} : { logger: options.logger }),
    ...(clock === undefined ? {} : { clock }),
    ...(scheduler === undefined ? {} : { scheduler }),
    ...(preallocateBytes === undefined ? {} : { preallocateBytes }),
    makeRoom: () => reserve.give(START_BYTES),
    onFailed: (error) => failures.notify(error),
  });
  try {
    const file = settleIdentity(options, fs, found, log);
    const files = new OpenFiles(options.checkpointFilesMax);
    // A version that cannot read them refuses such a log, and opens no checkpoint.
    const compresses = (): boolean => options.compresses === true && log.formatVersion >= COMPRESSED_FORMAT_VERSION;
    const openCheckpoint =
      options.openCheckpoint ?? ((path) => new LmdbCheckpoint(nodeFileSystem, path, files, compresses));
    const removeCheckpoint = options.removeCheckpoint ?? ((path) => rmSync(path, { recursive: true, force: true }));
    const mint = options.mintIncarnation ?? mintedBy(clock ?? systemClock);
    return new DiskStorage({
      fs,
      dir,
      file,
      fsync,
      mint,
      log,
      lock,
      reserve,
      failures,
      openCheckpoint,
      removeCheckpoint,
    });
  } catch (error) {
    await log.close();
    throw error;
  }
}

/** Names a data directory that has no name yet, and records the layouts of its keyspaces. */
function settleIdentity(
  { dir, identity, layouts: wanted, mintDirectoryId }: StorageOptions,
  fs: FileSystem,
  found: IdentityFile | null,
  log: SegmentedLog,
): IdentityFile {
  const used = [...log.recovered.values()].some(
    ({ hardState, baseIndex, entries }) => hardState !== null || baseIndex > 0 || entries.length > 0,
  );
  if (found === null && used) {
    // It was written before the log was used: it was deleted, and with it the name by which peers know this data directory.
    throw new KvorumError(
      'data_dir_mismatch',
      `${dir} has a log that was in use, but no file IDENTITY. Restore the file, or remove this replica from the ` +
        'cluster and add a new one with an empty data directory',
    );
  }
  const named = completeIdentity(found, identity, used, mintDirectoryId ?? randomDirectoryId);
  const layouts = wanted && layoutsAfter(dir, named.layouts ?? [], keptGroups(fs, dir, log), wanted);
  const file =
    layouts === undefined || JSON.stringify(layouts) === JSON.stringify(named.layouts) ? named : { ...named, layouts };
  if (file !== found) writeIdentity(fs, dir, file);
  return file;
}

/** Those with a checkpoint, or with something in the log when it was opened. */
function keptGroups(fs: FileSystem, dir: string, log: SegmentedLog): readonly GroupId[] {
  const path = join(dir, DATA_DIR.checkpoint);
  const kept = fs.existsSync(path) ? fs.listSync(path).map((name) => decodeURIComponent(name) as GroupId) : [];
  const logged = [...log.recovered.keys()].map((name) => parseOriginLog(name)?.group ?? name);
  return [...new Set([...kept, ...logged])];
}

function randomDirectoryId(): string {
  return randomBytes(16).toString('hex');
}

/** Remembers the first failure for listeners that come later. */
class FailureNotice {
  #error: Error | null = null;
  readonly #listeners: ((error: Error) => void)[] = [];

  notify(error: Error): void {
    if (this.#error !== null) return;
    this.#error = error;
    for (const listener of this.#listeners) listener(error);
  }

  listen(listener: (error: Error) => void): void {
    this.#listeners.push(listener);
    const error = this.#error;
    if (error !== null) queueMicrotask(() => listener(error));
  }
}

interface Opened {
  readonly fs: FileSystem;
  readonly dir: string;
  readonly file: IdentityFile;
  readonly fsync: boolean;
  readonly mint: () => string;
  readonly log: SegmentedLog;
  readonly lock: DirectoryLock;
  readonly reserve: Reserve;
  readonly failures: FailureNotice;
  readonly openCheckpoint: (dir: string) => CheckpointStore;
  readonly removeCheckpoint: (dir: string) => void;
}

class DiskStorage implements Storage {
  readonly log: SegmentedLog;
  readonly lostWrites: LostWritesDirectory;
  readonly #opened: Opened;
  #file: IdentityFile;
  readonly #checkpoints = new Map<GroupId, CheckpointStore>();
  /** Groups whose log was compared with their checkpoint. */
  readonly #compared = new Set<GroupId>();
  /** Of this run; null until beginWriting. */
  #writing: WritingIdentity | null = null;
  #closed = false;

  constructor(opened: Opened) {
    this.#opened = opened;
    this.#file = opened.file;
    this.log = opened.log;
    this.lostWrites = new LostWritesDirectory(opened.fs, join(opened.dir, DATA_DIR.lostWrites));
  }

  get reserve(): Reserve {
    return this.#opened.reserve;
  }

  get folder(): string | null {
    return this.#file.folder;
  }

  get formation(): BootstrapRecord | null {
    return this.#file.formation;
  }

  recordBootstrap(formation: BootstrapRecord): void {
    assert(!this.#closed, 'a closed storage records nothing');
    checkBootstrapStep(this.#file.formation, formation);
    this.#record({ ...this.#file, formation }, 'the bootstrap');
  }

  beginWriting(): WritingIdentity {
    if (this.#writing !== null) return this.#writing;
    const { fsync, mint } = this.#opened;
    const before = this.#file.writing;
    const record = nextBoot(before, fsync, mint);
    return this.#writeAs(record, record.incarnation !== before?.incarnation);
  }

  renewIncarnation(above: readonly OriginId[] = []): WritingIdentity {
    assert(this.#writing !== null && this.#file.writing !== null, 'a new incarnation replaces an existing one');
    return this.#writeAs(renewed(this.#file.writing, replicaId(this.#file.replica), above, this.#opened.mint), true);
  }

  #writeAs(writing: WritingRecord, fresh: boolean): WritingIdentity {
    assert(!this.#closed, 'a closed storage records nothing');
    this.#record({ ...this.#file, writing }, 'who writes');
    this.#writing = identityOf(writing, fresh);
    return this.#writing;
  }

  /** Replaces IDENTITY durably. `what` is new in it. */
  #record(file: IdentityFile, what: string): void {
    const { fs, dir, reserve } = this.#opened;
    reserve.lend(() => {
      try {
        writeIdentity(fs, dir, file);
      } catch (error) {
        const reason = error instanceof Error ? error.message : String(error);
        throw new KvorumError('storage_failed', `${dir}: ${what} cannot be recorded: ${reason}`, { cause: error });
      }
    });
    this.#file = file;
  }

  checkpoint(group: GroupId, log: 'own' | 'none' = 'own'): CheckpointStore {
    assert(!this.#closed, 'a closed storage opens nothing');
    const store = this.#checkpoints.get(group) ?? this.#open(group);
    if (log === 'none' || this.#compared.has(group)) return store;
    this.#compared.add(group);
    if (store.mark !== null && isAhead(store.mark, this.log.recovered.get(group))) {
      // A crash came between a checkpoint (an installed snapshot, or half of a group that is split) and its record in the log: entries after it
      // would leave a gap.
      const { index, term } = store.mark;
      const replaces = goesBack(store.mark, this.log.recovered.get(group));
      this.log.append([{ kind: 'checkpoint', group, index, term, replaces }], true, () => undefined);
    }
    return store;
  }

  #open(group: GroupId): CheckpointStore {
    // A group id holds a slash; a file name cannot.
    const path = join(this.#opened.dir, DATA_DIR.checkpoint, encodeURIComponent(group));
    const store = this.reserve.lend(() => this.#openCheckpoint(path));
    this.#checkpoints.set(group, store);
    return store;
  }

  #openCheckpoint(path: string): CheckpointStore {
    try {
      return this.#opened.openCheckpoint(path);
    } catch (error) {
      if (isKvorumError(error) || error instanceof InvariantViolation) throw error;
      const reason = error instanceof Error ? error.message : String(error);
      throw new KvorumError('storage_failed', `${path} cannot be opened: ${reason}`, { cause: error });
    }
  }

  groups(): readonly GroupId[] {
    const { dir, fs } = this.#opened;
    return [...new Set([...keptGroups(fs, dir, this.log), ...this.#checkpoints.keys()])];
  }

  async forget(group: GroupId): Promise<void> {
    await this.#checkpoints.get(group)?.close();
    this.#checkpoints.delete(group);
    this.#compared.delete(group);
    if (this.#closed) return;
    // The log first: one without its checkpoint would be taken for damage.
    this.log.forget(group);
    await new Promise<void>((resolve) => this.log.append([], true, resolve));
    this.#opened.removeCheckpoint(join(this.#opened.dir, DATA_DIR.checkpoint, encodeURIComponent(group)));
  }

  onFailed(listener: (error: Error) => void): void {
    this.#opened.failures.listen(listener);
  }

  async close(): Promise<void> {
    assert(!this.#closed, 'a storage is closed once');
    this.#closed = true;
    try {
      for (const store of this.#checkpoints.values()) await store.close();
      await this.log.close();
      this.#endWriting();
    } finally {
      this.#opened.lock.release();
    }
  }

  /** The log is synced to its end by now: what was written under the incarnation is there. */
  #endWriting(): void {
    const { writing } = this.#file;
    if (this.#writing === null || writing === null || writing.whole || this.log.failed !== null) return;
    this.#record({ ...this.#file, writing: { ...writing, whole: true } }, 'the end of writing');
  }
}

/** True when the log does not reach the checkpoint, or contradicts it (rule S5). */
function isAhead(mark: CheckpointMark, recovered: RecoveredGroup | undefined): boolean {
  if (recovered === undefined) return true;
  if (mark.index < recovered.baseIndex) return goesBack(mark, recovered);
  if (mark.index === recovered.baseIndex) return recovered.baseTerm !== mark.term;
  return recovered.entries[mark.index - recovered.baseIndex - 1]?.term !== mark.term;
}

/**
 * True for a leader-follower group whose log was being replaced by another history when the crash came: its hard state has no vote
 * (log.proto). In any other group a log that begins after the checkpoint lacks a checkpoint, which is for others to say.
 */
function goesBack(mark: CheckpointMark, recovered: RecoveredGroup | undefined): boolean {
  if (recovered === undefined || mark.quorum === undefined || mark.index >= recovered.baseIndex) return false;
  const { hardState } = recovered;
  return hardState !== null && hardState.term > 0 && hardState.vote === null;
}
