import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { addons } from '../base/addons.js';
import type { AddressEntry } from '../base/addresses.js';
import { assert, InvariantViolation } from '../base/assert.js';
import { parseOriginLog, replicaId, type GroupId, type OriginId } from '../base/brand.js';
import type { NumberClaim } from '../base/databases.js';
import { systemClock, type Clock } from '../base/clock.js';
import { isKvorumError, KvorumError } from '../base/errors/error.js';
import { messageOf } from '../base/errors/is-error.js';
import { backgroundScheduler, type Scheduler } from '../base/scheduler.js';
import { CheckpointDirectory, groupAt, groupsWithCheckpoints } from './checkpoint-directory.js';
import { DamageNotifier, DirectoryDamage, isDirectoryDamage } from './damage.js';
import { DATA_DIR, isDirectoryGone, lockDataDirectory } from './data-directory.js';
import { bytesToSpare, fileBytesMaxOf, spaceLeft, UNBOUNDED_SPACE, type SpaceLeft } from './disk-limits.js';
import { namesIn, readFileSync, type FileSystem, type DirectoryLock } from './file-system.js';
import {
  checkBootstrapStep,
  checkIdentity,
  completeIdentity,
  hasChecksum,
  IDENTITY_FILE,
  readIdentity,
  upgradedIdentity,
  withFeatureLevel,
  writeIdentity,
  type IdentityFile,
} from './identity.js';
import { layoutsAfter, type StoredKeyspace } from './layouts.js';
import { LostWritesDirectory } from './lost-writes/directory.js';
import { isDiskFull } from './machine-failure.js';
import { nodeFileSystem } from './node-file-system.js';
import { ReserveFile, START_BYTES } from './reserve.js';
import { storageError } from './runs/errors.js';
import { DEFAULT_TUNING, type RunHost, type RunTuning } from './runs/index.js';
import { SalvageDirectory } from './salvage.js';
import { SelfRepair } from './scrub/self-repair.js';
import { completeSetAside, SetAsideArea, SETTING_ASIDE } from './set-aside.js';
import type {
  CheckpointMark,
  CheckpointStore,
  BootstrapRecord,
  Damage,
  RecoveredGroup,
  Storage,
  StorageIdentity,
  WritingIdentity,
} from './storage.js';
import { SegmentedLog } from './wal/segmented-log.js';
import { checkLogOwner, segmentNames } from './wal/replay.js';
import type { StorageLogger } from './wal/recovery.js';
import { identityOf, mintedBy, nextBoot, renewed, type WritingRecord } from './writer-identity.js';
import { NO_REPAIR, type RepairRecord } from './repair-record.js';
import { queueMicrotask } from '../base/timers.js';

export interface StorageOptions {
  /** The replica's own data directory. Created, with its parents, if it is missing. */
  readonly dir: string;
  readonly identity: StorageIdentity;
  /** The topology's keyspace layouts. They are recorded, and must not change while the directory holds their data. */
  readonly layouts?: readonly StoredKeyspace[];
  readonly segmentBytes: number;
  /** Whether the log is fsynced. Without it, acknowledged writes survive a process crash but not a power loss. */
  readonly fsync: boolean;
  /** Whether checkpoint values are compressed, where that saves enough space. Default: false. */
  readonly compresses?: boolean;
  /** The bytes per second at which the scrubber reads. Default: 0, which turns it off. */
  readonly scrubRateBytes?: number;
  /** For the simulator: true during a read whose damage the replica must not learn of. */
  readonly hidesDamage?: () => boolean;
  readonly fs?: FileSystem;
  /** Measures the disk of `fs`. By default only the real disk is measured, and others count as unbounded. */
  readonly measure?: () => SpaceLeft | null;
  /** Maximum number of checkpoint files that are open at once. */
  readonly checkpointFilesMax?: number;
  /** Overrides the sizes of blocks and runs, for tests and the simulator. */
  readonly runTuning?: Partial<RunTuning>;
  /** Decorates each checkpoint store when it is opened, for tests and the simulator. */
  readonly wrapCheckpoint?: (store: CheckpointStore, group: GroupId) => CheckpointStore;
  readonly clock?: Clock;
  readonly scheduler?: Scheduler;
  readonly preallocateBytes?: number;
  readonly logger?: StorageLogger;
  /** Generates the unique id of a new data directory, as 32 hex digits. Random by default. */
  readonly mintDirectoryId?: () => string;
  /** Generates a writer id in the format of WritingIdentity. By default from the clock and random digits. */
  readonly mintWriterId?: () => string;
}

export { DATA_DIR };

/**
 * Opens a replica's data directory: takes the lock, checks the identity and recovers the log. Throws data_dir_locked,
 * data_dir_mismatch, data_dir_newer, log_corrupt or storage_failed, and then leaves nothing open.
 */
export async function openStorage(options: StorageOptions): Promise<Storage> {
  for (;;) {
    try {
      return await openOnce(options);
    } catch (error) {
      if (!isDiskFull(error) || !new ReserveFile(options.fs ?? nodeFileSystem, options.dir).give()) throw error;
    }
  }
}

async function openOnce(options: StorageOptions): Promise<Storage> {
  const { dir } = options;
  const fs = options.fs ?? nodeFileSystem;
  let lock: DirectoryLock | null = null;
  try {
    fs.makeDirSync(dir);
    lock = await lockDataDirectory(fs, dir);
    return await openLocked(options, fs, lock);
  } catch (error) {
    lock?.release();
    if (isKvorumError(error)) throw error;
    const reason = messageOf(error);
    throw new KvorumError('storage_failed', `${dir} cannot be opened: ${reason}`, { cause: error });
  }
}

async function openLocked(options: StorageOptions, fs: FileSystem, lock: DirectoryLock): Promise<DiskStorage> {
  addons(); // A missing addon must refuse the start, not end a later write.
  const { dir, identity } = options;
  const logDir = join(dir, DATA_DIR.log);
  if (fs.existsSync(join(dir, SETTING_ASIDE))) completeSetAside(fs, dir, options.clock);
  const found = readOwnIdentity(options, fs);
  if (found !== null) {
    checkIdentity(dir, found, identity);
    fs.syncDirSync(dir); // After kill -9 the file may be unsynced, yet runs will rely on the format that it states.
    // IDENTITY is written after the first segment, so a directory that has it must have a log (rule F2).
    if (!fs.existsSync(logDir) || segmentNames(fs, logDir).length === 0) {
      throw new DirectoryDamage(
        'log_corrupt',
        `${logDir} holds no segment, but ${dir} was in use: the log is missing. Is the disk mounted? ` +
          'Restore it, or remove this replica from the cluster and add a new one with an empty data directory',
      );
    }
  }
  const failures = new FailureNotifier();
  const damage = new DamageNotifier();
  const stores = new Map<GroupId, CheckpointStore>();
  const reserve = new ReserveFile(fs, dir);
  const { segmentBytes, fsync, clock, scheduler, preallocateBytes } = options;
  const log = SegmentedLog.open({
    fs,
    dir: logDir,
    identity,
    segmentBytes: Math.min(segmentBytes, fileBytesMaxOf(measure(options))),
    fsync,
    ...(options.logger === undefined ? {} : { logger: options.logger }),
    ...(clock === undefined ? {} : { clock }),
    ...(scheduler === undefined ? {} : { scheduler }),
    ...(preallocateBytes === undefined ? {} : { preallocateBytes }),
    freeSpace: () => reserve.give(START_BYTES),
    onFailed: (error) => failures.notify(error),
  });
  try {
    const checkpoints = openCheckpoints(options, log, { damage, failures }, stores);
    const file = await migrate(options, fs, settleIdentity(options, fs, found, log), log, checkpoints);
    const mint = options.mintWriterId ?? mintedBy(clock ?? systemClock);
    const { wrapCheckpoint } = options;
    const opened = { fs, dir, file, fsync, mint, log, lock, reserve, failures, checkpoints, wrapCheckpoint };
    const formerKeyspaces = found?.layouts?.map(({ name }) => name) ?? [];
    const area = new SetAsideArea(fs, dir, clock);
    return new DiskStorage(
      { ...opened, formerKeyspaces, area, damage, measure: () => measure(options) },
      stores,
      options,
    );
  } catch (error) {
    await log.close();
    throw error;
  }
}

/** Reads IDENTITY. If it is damaged, the log tells whether the directory is this replica's at all. */
function readOwnIdentity({ dir, identity }: StorageOptions, fs: FileSystem): IdentityFile | null {
  try {
    return readIdentity(fs, dir);
  } catch (error) {
    if (isDirectoryDamage(error)) checkLogOwner(fs, join(dir, DATA_DIR.log), identity);
    throw error;
  }
}

function measure({ dir, fs = nodeFileSystem, measure: given }: StorageOptions): SpaceLeft | null {
  if (given !== undefined) return given();
  return fs === nodeFileSystem ? spaceLeft(dir) : UNBOUNDED_SPACE;
}

function dataBytesOf(stores: ReadonlyMap<GroupId, CheckpointStore>, log: SegmentedLog): number {
  return [...stores.values()].reduce((sum, { bytes }) => sum + bytes, log.bytes);
}

function openCheckpoints(
  options: StorageOptions,
  log: SegmentedLog,
  { damage, failures }: Pick<Opened, 'damage' | 'failures'>,
  stores: ReadonlyMap<GroupId, CheckpointStore>,
): CheckpointDirectory {
  const { checkpointFilesMax, dir, fs = nodeFileSystem, logger = () => undefined, runTuning, scheduler } = options;
  const isRealDisk = fs === nodeFileSystem;
  const dataBytes = (): number => dataBytesOf(stores, log);
  const freeBytes = (usesHeadroom: boolean): number => bytesToSpare(measure(options), usesHeadroom, dataBytes);
  const tableBytesMax = Math.min(DEFAULT_TUNING.tableBytesMax, fileBytesMaxOf(measure(options)));
  return new CheckpointDirectory({
    fs,
    dir: join(dir, DATA_DIR.checkpoint),
    scheduler,
    // Another thread can reach only the real disk.
    jobs: isRealDisk ? 'thread' : 'inline',
    freeBytes,
    isShortOfSpace: () => freeBytes(false) < 0,
    tuning: { tableBytesMax, ...runTuning },
    filesMax: checkpointFilesMax,
    compresses: options.compresses,
    onFailed: (error) => failures.notify(error),
    onDamaged: (path, error, foundBy) => {
      if (options.hidesDamage?.() === true) return;
      if (!isDirectoryGone(fs, dir)) damage.notify({ group: groupAt(path), error, foundBy });
      else if (foundBy === 'compaction') failures.notify(error);
    },
    onMergeFailed: (error) => logger('compaction_postponed', { reason: error.message }),
  });
}

/** Brings the directory of an older release to the current format and the lowest feature level, and returns its identity. */
async function migrate(
  options: StorageOptions,
  fs: FileSystem,
  file: IdentityFile,
  log: SegmentedLog,
  checkpoints: CheckpointDirectory,
): Promise<IdentityFile> {
  const current = upgradedIdentity(file, isUsed(log));
  let written = file;
  const record = (): void => {
    if (written !== current) writeIdentity(fs, options.dir, (written = current));
  };
  await checkpoints.migrate({
    freeBytes: () => measure(options)?.freeBytes ?? 0,
    onBegin: record,
    logger: options.logger ?? (() => undefined),
  });
  record(); // Without LMDB files no copy has begun.
  return current;
}

/** Whether the log holds records on which peers may rely. */
function isUsed({ recovered }: SegmentedLog): boolean {
  return [...recovered.values()].some(
    ({ hardState, baseIndex, entries }) => hardState !== null || baseIndex > 0 || entries.length > 0,
  );
}

/** Assigns an id to a data directory that has none, and records the layouts of its keyspaces. */
function settleIdentity(
  { dir, identity, layouts: wanted, mintDirectoryId }: StorageOptions,
  fs: FileSystem,
  found: IdentityFile | null,
  log: SegmentedLog,
): IdentityFile {
  const used = isUsed(log);
  if (found === null && (used || namesIn(fs, join(dir, DATA_DIR.checkpoint)).length > 0)) {
    // IDENTITY is written before the log is used, so it was deleted, along with the id that peers know.
    throw new DirectoryDamage(
      'data_dir_mismatch',
      `${dir} was in use, but has no file IDENTITY. Restore the file, or remove this replica from the ` +
        'cluster and add a new one with an empty data directory',
    );
  }
  const named = completeIdentity(found, identity, used, mintDirectoryId ?? randomDirectoryId);
  const layouts = wanted && layoutsAfter(dir, named.layouts ?? [], keptGroups(fs, dir, log), wanted);
  const file =
    layouts === undefined || JSON.stringify(layouts) === JSON.stringify(named.layouts) ? named : { ...named, layouts };
  if (file !== found || !hasChecksum(fs, dir)) writeIdentity(fs, dir, file);
  return file;
}

/** The groups that have a checkpoint, or had log records when the log was opened. */
function keptGroups(fs: FileSystem, dir: string, log: SegmentedLog): readonly GroupId[] {
  const kept = groupsWithCheckpoints(fs, join(dir, DATA_DIR.checkpoint));
  const logged = [...log.recovered.keys()].map((name) => parseOriginLog(name)?.group ?? name);
  return [...new Set([...kept, ...logged])];
}

function randomDirectoryId(): string {
  return randomBytes(16).toString('hex');
}

/** Broadcasts the first storage failure, also to listeners that register later. */
class FailureNotifier {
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
  readonly formerKeyspaces: readonly string[];
  readonly fsync: boolean;
  readonly mint: () => string;
  readonly log: SegmentedLog;
  readonly lock: DirectoryLock;
  readonly reserve: ReserveFile;
  readonly failures: FailureNotifier;
  readonly damage: DamageNotifier;
  readonly area: SetAsideArea;
  readonly measure: () => SpaceLeft | null;
  readonly checkpoints: CheckpointDirectory;
  readonly wrapCheckpoint: StorageOptions['wrapCheckpoint'];
}

class DiskStorage implements Storage {
  readonly log: SegmentedLog;
  readonly lostWrites: LostWritesDirectory;
  readonly salvage: SalvageDirectory;
  readonly #opened: Opened;
  readonly scrubber: SelfRepair | undefined;
  #file: IdentityFile;
  /** The content of the IDENTITY file, against which the scrubber checks it. */
  #fileBytes: Buffer;
  readonly #checkpoints: Map<GroupId, CheckpointStore>;
  /** The result of each store's `close`, which may be called only once. */
  readonly #closing = new WeakMap<CheckpointStore, Promise<void>>();
  /** Groups whose log has been reconciled with their checkpoint. */
  readonly #compared = new Set<GroupId>();
  /** The writer identity of this run; null until `beginWriting`. */
  #writing: WritingIdentity | null = null;
  #closed = false;

  constructor(opened: Opened, stores: Map<GroupId, CheckpointStore>, options: StorageOptions) {
    this.#checkpoints = stores;
    this.#opened = opened;
    this.#file = opened.file;
    this.log = opened.log;
    this.lostWrites = new LostWritesDirectory(opened.fs, join(opened.dir, DATA_DIR.lostWrites));
    this.salvage = new SalvageDirectory(opened.fs, opened.dir);
    this.#fileBytes = readFileSync(opened.fs, join(opened.dir, IDENTITY_FILE));
    this.scrubber = this.#startScrubber(options);
  }

  #startScrubber({
    logger = () => undefined,
    scheduler = backgroundScheduler,
    scrubRateBytes = 0,
  }: StorageOptions): SelfRepair | undefined {
    if (scrubRateBytes === 0) return undefined;
    const { area, checkpoints, damage, dir, failures, fs, log } = this.#opened;
    return new SelfRepair({
      fs,
      dir,
      scheduler,
      logger,
      log,
      area,
      damage,
      rateBytes: scrubRateBytes,
      host: checkpoints.host,
      identity: () => ({ folder: this.#file.folder, bytes: this.#fileBytes }),
      rewriteIdentity: () => this.#record(this.#file, 'the identity'),
      onFailed: (error) => failures.notify(error),
    });
  }

  get reserve(): ReserveFile {
    return this.#opened.reserve;
  }

  runStats(): RunHost['stats'] {
    return this.#opened.checkpoints.host.stats;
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

  get history(): string | null {
    return this.#file.history ?? null;
  }

  recordHistory(history: string | null): void {
    assert(!this.#closed, 'a closed storage records nothing');
    const { history: _before, ...file } = this.#file;
    this.#record(history === null ? file : { ...file, history }, 'the id of the history');
  }

  get featureLevel(): number {
    return this.#file.featureLevel ?? 0;
  }

  recordFeatureLevel(level: number): void {
    assert(!this.#closed, 'a closed storage records nothing');
    assert(level > this.featureLevel, 'a feature level only rises');
    this.#record(withFeatureLevel(this.#file, level), 'the feature level');
  }

  get repair(): RepairRecord {
    return this.#file.repair ?? NO_REPAIR;
  }

  recordRepair(repair: RepairRecord): void {
    assert(!this.#closed, 'a closed storage records nothing');
    this.#record({ ...this.#file, repair }, 'the state of the repair');
  }

  get promiseMs(): number {
    return this.#file.promiseMs ?? 0;
  }

  recordPromise(promiseMs: number): void {
    assert(!this.#closed, 'a closed storage records nothing');
    this.#record({ ...this.#file, promiseMs }, 'the length of lease promises');
  }

  get peerHeapsMiB(): Readonly<Record<string, number>> {
    return this.#file.peerHeapsMiB ?? {};
  }

  recordPeerHeaps(peerHeapsMiB: Readonly<Record<string, number>>): void {
    assert(!this.#closed, 'a closed storage records nothing');
    this.#record({ ...this.#file, peerHeapsMiB }, 'the heap limits of the peers');
  }

  get formerKeyspaces(): readonly string[] {
    return this.#opened.formerKeyspaces;
  }

  get numberClaims(): readonly NumberClaim[] {
    return this.#file.numberClaims ?? [];
  }

  recordNumberClaims(numberClaims: readonly NumberClaim[]): void {
    assert(!this.#closed, 'a closed storage records nothing');
    this.#record({ ...this.#file, numberClaims }, 'the database numbers');
  }

  get addresses(): readonly AddressEntry[] {
    return this.#file.addresses ?? [];
  }

  recordAddresses(addresses: readonly AddressEntry[]): void {
    assert(!this.#closed, 'a closed storage records nothing');
    this.#record({ ...this.#file, addresses }, 'the addresses of the replicas');
  }

  beginWriting(): WritingIdentity {
    if (this.#writing !== null) return this.#writing;
    const { fsync, mint } = this.#opened;
    const before = this.#file.writing;
    const record = nextBoot(before, fsync, mint);
    return this.#writeAs(record, record.incarnation !== before?.incarnation);
  }

  renewWriterId(above: readonly OriginId[] = []): WritingIdentity {
    assert(this.#writing !== null && this.#file.writing !== null, 'a new writer id replaces an existing one');
    return this.#writeAs(renewed(this.#file.writing, replicaId(this.#file.replica), above, this.#opened.mint), true);
  }

  #writeAs(writing: WritingRecord, fresh: boolean): WritingIdentity {
    assert(!this.#closed, 'a closed storage records nothing');
    this.#record({ ...this.#file, writing }, 'the writer identity');
    this.#writing = identityOf(writing, fresh);
    return this.#writing;
  }

  /** Durably replaces the IDENTITY file. `what` names the change for the error message. */
  #record(file: IdentityFile, what: string): void {
    const { fs, dir, reserve } = this.#opened;
    reserve.lend(() => {
      try {
        this.#fileBytes = writeIdentity(fs, dir, file);
      } catch (error) {
        const reason = messageOf(error);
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
      // A crash came between a checkpoint (an installed snapshot or a split's child) and its log record. Append the
      // record now, or later entries would leave a gap.
      const { index, term } = store.mark;
      const replaces = goesBack(store.mark, this.log.recovered.get(group));
      this.log.append([{ kind: 'checkpoint', group, index, term, replaces }], true, () => undefined);
    }
    return store;
  }

  #open(group: GroupId): CheckpointStore {
    const store = this.reserve.lend(() => this.#openCheckpoint(group));
    this.#checkpoints.set(group, store);
    return store;
  }

  #openCheckpoint(group: GroupId): CheckpointStore {
    const { checkpoints, wrapCheckpoint } = this.#opened;
    try {
      const store = checkpoints.open(group);
      return wrapCheckpoint?.(store, group) ?? store;
    } catch (error) {
      if (isKvorumError(error) || error instanceof InvariantViolation) throw error;
      const reason = messageOf(error);
      const path = checkpoints.pathOf(group);
      throw new KvorumError('storage_failed', `${path} cannot be opened: ${reason}`, { cause: error });
    }
  }

  groups(): readonly GroupId[] {
    const { dir, fs } = this.#opened;
    try {
      return [...new Set([...keptGroups(fs, dir, this.log), ...this.#checkpoints.keys()])];
    } catch (error) {
      throw storageError(`${join(dir, DATA_DIR.checkpoint)} cannot be listed`, error);
    }
  }

  async forget(group: GroupId): Promise<void> {
    await this.closeCheckpoint(group);
    this.#compared.delete(group);
    this.#opened.damage.clear(group);
    if (this.#closed) return;
    // Drop the log first: a compacted log without its checkpoint would look like corruption.
    await new Promise<void>((resolve) => this.log.forget(group, resolve));
    const { checkpoints } = this.#opened;
    try {
      checkpoints.remove(group);
      this.salvage.write(group, []);
    } catch (error) {
      throw storageError(`${checkpoints.pathOf(group)} cannot be deleted`, error);
    }
  }

  async closeCheckpoint(group: GroupId): Promise<void> {
    const store = this.#checkpoints.get(group);
    if (store === undefined) return;
    const closing = this.#closing.get(store) ?? store.close();
    this.#closing.set(store, closing);
    await closing;
    if (this.#checkpoints.get(group) === store) this.#checkpoints.delete(group);
  }

  setAside(group: GroupId): void {
    assert(!this.#closed, 'a closed storage sets nothing aside');
    const { area, checkpoints, damage, failures } = this.#opened;
    assert((this.#checkpoints.get(group)?.mark ?? null) === null, 'a store is closed before it is set aside');
    void this.closeCheckpoint(group); // A store without a mark has no tables, so closing it changes no file.
    this.#checkpoints.delete(group);
    const failure = (error: unknown): Error => storageError(`${checkpoints.pathOf(group)} cannot be set aside`, error);
    this.reserve.lend(() => {
      try {
        checkpoints.beginSetAside(group, area);
      } catch (error) {
        throw failure(error);
      }
    });
    this.#compared.delete(group);
    damage.clear(group);
    this.log.reset(group, () => {
      try {
        checkpoints.endSetAside(group);
      } catch (error) {
        failures.notify(failure(error));
      }
    });
  }

  pruneSetAside(wantedBytes = 0, keepsDirectories = false): void {
    const { area, dir, measure } = this.#opened;
    const space = measure();
    if (space === null) return;
    try {
      const lackingBytes = -bytesToSpare(space, false, () => dataBytesOf(this.#checkpoints, this.log));
      area.prune(space, Math.max(wantedBytes, lackingBytes), keepsDirectories);
    } catch (error) {
      throw storageError(join(dir, DATA_DIR.setAside), error);
    }
  }

  get setAsideBytes(): number {
    return this.#opened.area.bytes;
  }

  onDamaged(listener: (damage: Damage) => void): void {
    this.#opened.damage.listen(listener);
  }

  onFailed(listener: (error: Error) => void): void {
    this.#opened.failures.listen(listener);
  }

  async close(): Promise<void> {
    assert(!this.#closed, 'a storage is closed once');
    this.#closed = true;
    this.scrubber?.close();
    try {
      for (const store of this.#checkpoints.values()) await (this.#closing.get(store) ?? store.close());
      await this.#opened.checkpoints.close();
      await this.log.close();
      this.#endWriting();
    } finally {
      this.#opened.lock.release();
    }
  }

  /** Records a clean shutdown after the log's final fsync, so that the next run can keep the writer id. */
  #endWriting(): void {
    const { writing } = this.#file;
    if (this.#writing === null || writing === null || writing.whole || this.log.failed !== null) return;
    this.#record({ ...this.#file, writing: { ...writing, whole: true } }, 'the clean shutdown');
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
 * True if a semisync group crashed while its log was being replaced by a shorter history, which a hard state without a
 * vote marks (log.proto). In any other group, a log that starts after the checkpoint means a missing checkpoint, which
 * the caller reports.
 */
function goesBack(mark: CheckpointMark, recovered: RecoveredGroup | undefined): boolean {
  if (recovered === undefined || mark.quorum === undefined || mark.index >= recovered.baseIndex) return false;
  const { hardState } = recovered;
  return hardState !== null && hardState.term > 0 && hardState.vote === null;
}
