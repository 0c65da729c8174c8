import { assert } from '../../base/assert.js';
import { logIndex, type GroupId, type LogIndex, type Term } from '../../base/brand.js';
import { systemClock, type Clock } from '../../base/clock.js';
import { KvorumError } from '../../base/errors/error.js';
import { isError } from '../../base/errors/is-error.js';
import { backgroundScheduler, type Scheduler } from '../../base/scheduler.js';
import { queueMicrotask } from '../../base/timers.js';
import { errorCode, syncDir, type File } from '../file-system.js';
import { isOutOfSpace } from '../machine-failure.js';
import type { Log, LogRecord, RecoveredGroup, RecoveryReport } from '../storage.js';
import type { LiveGroups } from './live-groups.js';
import { markNewestSegment } from './newest-segment.js';
import { SealedSegments, type SegmentFile } from './sealed-segments.js';
import { headerFor, openSegments, writerFor, type LogOptions, type OpenedSegments } from './open-segments.js';
import { PendingUnits, sizeOf, type PendingUnit } from './pending-units.js';
import { createSegmentFile, type NewSegment, type SegmentWriter } from './segment-writer.js';
import { deleteLogsOf, isReset, resetRecord, UnitEncoder, type StoredRecord } from './unit-encoder.js';

/** Minimum segment size, unless the option is lower: each rollover costs four fsyncs. */
const SEGMENT_BYTES_MIN = 16 * 1024 * 1024;
/** Target number of segments for a long log. */
const SEGMENTS_WANTED = 4;
const IDLE_MARK_MS = 100;
/** Delay between write attempts on a full disk. */
const DISK_FULL_RETRY_MS = 250;

/**
 * A replica's write-ahead log on disk. DESIGN.md has the layout and log.proto the format.
 *
 * One write is in flight at a time. `append` writes at once if no fsync is running, and otherwise queues; all queued
 * appends then share one writev and one fdatasync (group commit). The callers bound the queue: engines stop proposing
 * at LIMITS.uncommittedBytes.
 *
 * Invariant: appends complete in order, a synced one only when it is durable, and none after a failed write or fsync.
 */
export class SegmentedLog implements Log {
  readonly report: RecoveryReport;
  readonly syncs = { count: 0, totalMs: 0 };
  /** Tells whether a deleted directory may be created again. Set by the scrubber, which repairs the missing segments. */
  mayRecreateDirectory: (() => boolean) | null = null;
  readonly #options: LogOptions;
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #recovered: Map<GroupId, RecoveredGroup>;
  readonly #groups: LiveGroups;
  readonly #encoder = new UnitEncoder();
  readonly #old: SealedSegments;
  #current: SegmentWriter;
  /** False while a full disk refuses the marker of the active segment. Appends go on, since they may free space. */
  #isMarked: boolean;
  #highest: Map<GroupId, number>;
  readonly #queue = new PendingUnits();
  /** True while an fsync or a segment rollover is in progress. */
  #busy = false;
  #lastSeq: number;
  #lastCrc: number;
  /** Sequence number of the last record known to be on disk. */
  #durableSeq: number;
  #syncStartedMs: number | null = null;
  #failed: KvorumError | null = null;
  /** Retries the write that is waiting for disk space; null if none is. */
  #retry: (() => void) | null = null;
  #closing = false;
  #closed = false;
  /** Cancels the idle timer for the sync mark; null if it is not running. */
  #stopMarkTimer: (() => void) | null = null;
  #disturbed = false;
  #endsWithMark = false;
  #idleWaiters: (() => void)[] = [];

  /** Recovers the log in the directory, or creates one. Throws log_corrupt, data_dir_mismatch or data_dir_newer. */
  static open(options: LogOptions): SegmentedLog {
    return new SegmentedLog(options, openSegments(options));
  }

  private constructor(options: LogOptions, opened: OpenedSegments) {
    assert(options.segmentBytes > 0, 'the segment size is positive');
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#scheduler = options.scheduler ?? backgroundScheduler;
    this.report = opened.report;
    this.#current = opened.current;
    this.#isMarked = opened.isMarked;
    this.#lastSeq = opened.lastSeq;
    this.#lastCrc = opened.lastCrc;
    this.#durableSeq = opened.lastSeq;
    this.#groups = opened.groups;
    this.#old = new SealedSegments(options.fs, options.dir, opened.old);
    this.#highest = opened.highest;
    this.#recovered = opened.recovered;
  }

  /** The recovered log of each group, released at the group's first `cut` so that its entries can be collected. */
  get recovered(): ReadonlyMap<GroupId, RecoveredGroup> {
    return this.#recovered;
  }

  get failed(): Error | null {
    return this.#failed;
  }

  get bytes(): number {
    return this.#current.fileBytes + this.#old.bytes;
  }

  heldBytes(group: GroupId): number {
    const bytes = this.#old.heldBytes(group, this.#groups);
    return bytes === 0 ? 0 : bytes + this.#current.fileBytes;
  }

  heldBefore(group: GroupId, bytes: number): number {
    return this.#old.heldBefore(group, this.#groups, bytes - this.#current.endBytes);
  }

  heldBeyond(group: GroupId, bytes: number): number {
    return this.#old.heldBeyond(group, this.#groups, bytes - this.#current.fileBytes);
  }

  /** The segments as they are now, oldest first. */
  get segments(): readonly (SegmentFile & { readonly isActive: boolean })[] {
    return [...this.#old.files, this.#current].map(({ endBytes, firstSeq, path, salt }) => {
      return { endBytes, firstSeq, path, salt, isActive: path === this.#current.path };
    });
  }

  get damagedSegments(): number {
    return this.#old.damaged.size;
  }

  /** True if the log counts on the file `path` to be an intact segment. */
  reliesOn(path: string): boolean {
    if (this.#closing || this.#failed !== null || this.#old.damaged.has(path)) return false;
    return path === this.#current.path || this.#old.files.some((segment) => segment.path === path);
  }

  /**
   * Notes that a segment is damaged or missing. If it is active, the next append rolls over, and the new header repeats
   * the hard states. It stays in place, where a restart finds the damage, until all groups have compacted past it. Then
   * `retire` may move it away.
   */
  condemn(path: string, retire: () => void): void {
    assert(this.reliesOn(path), 'only a segment of the log is condemned');
    this.#options.fs.makeDirSync(this.#options.dir);
    this.#old.damaged.set(path, retire);
    this.append([], true, () => void this.#removeSegments());
  }

  stalledMs(): number {
    return this.#syncStartedMs === null ? 0 : this.#clock.monotonicMs() - this.#syncStartedMs;
  }

  /** Writes an empty record first, because the fsync of an unchanged file may not reach the disk. */
  probe(): void {
    if (this.#busy || this.#closing || this.#failed !== null || !this.#options.fsync) return;
    try {
      this.#endsWithMark = false;
      this.#writeMark();
      this.#endsWithMark = false; // The record confirms only what was durable before this fsync.
    } catch (error) {
      return this.#fail(error);
    }
    this.append([], true, () => undefined);
  }

  append(records: readonly LogRecord[], sync: boolean, done: () => void): void {
    this.#enqueue({ records, sync, done });
  }

  cut(group: GroupId, index: LogIndex, term: Term): void {
    if (this.#failed !== null || index <= this.#groups.baseIndex(group)) return;
    this.#recovered.delete(group);
    const done = (): void => {
      // Segments are deleted only after the cut is durable, or recovery would report them missing.
      this.#groups.markDurable(group, index);
      void this.#removeSegments();
    };
    this.#enqueue({ records: [{ kind: 'cut', group, index, term }], sync: true, done });
  }

  /** Compacts away all entries of a dropped group, including the logs of its origins. Calls `done` once that is durable. */
  forget(group: GroupId, done: () => void): void {
    // The end of a log is known only once its queued entries are written.
    this.append([], false, () => {
      const ends = this.#groups.endsOf(group).map(({ index, log, term }) => {
        // Entries that were overwritten may lie beyond the end, and would keep their segments for ever.
        const highest = logIndex(Math.max(index, this.#highest.get(log) ?? 0, this.#old.highestOf(log)));
        this.cut(log, highest, term);
        return { log, highest };
      });
      this.append([], true, () => {
        // A log that starts at an unsynced checkpoint record has needed no cut.
        for (const { log, highest } of ends) this.#groups.markDurable(log, highest);
        void this.#removeSegments();
        done();
      });
    });
  }

  /** Voids the logs and the hard state of a group. Calls `done` once that is durable, before later appends complete. */
  reset(group: GroupId, done: () => void): void {
    deleteLogsOf(group, this.#recovered);
    const onDurable = (): void => {
      this.#old.release(group);
      done();
      void this.#removeSegments();
    };
    this.#enqueue({ records: [resetRecord(group)], sync: true, isForced: true, done: onDurable });
  }

  async close(): Promise<void> {
    assert(!this.#closing, 'a log is closed once');
    this.#closing = true;
    this.#retry?.();
    while (this.#failed === null && (this.#busy || this.#old.removing || this.#queue.length > 0)) {
      await new Promise<void>((resolve) => this.#idleWaiters.push(resolve));
    }
    this.#closed = true;
    this.#stopMarkTimer?.();
    try {
      if (this.#failed === null) {
        if (this.#durableSeq < this.#lastSeq) await this.#sync(this.#current.file);
        this.#durableSeq = this.#lastSeq;
        this.#writeMark();
        this.#current.trim();
        await this.#sync(this.#current.file);
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#current.file.closeSync();
    }
  }

  #enqueue(unit: PendingUnit): void {
    assert(!this.#closed, 'a closed log accepts no appends');
    // A poisoned log never calls `done`, so the append is never reported durable (rule F1).
    if (this.#failed !== null) return;
    this.#queue.push(unit);
    if (!this.#busy) this.#flush();
  }

  /** Writes the queued appends, first rolling over to a new segment if the active one is full. */
  #flush(): void {
    assert(!this.#busy, 'one write at a time');
    if (this.#failed !== null) return;
    if (this.#queue.length === 0) return this.#idle();
    this.#busy = true;
    const units = this.#queue.take();
    if (this.#mustRoll(units)) this.#rollFor(units);
    else if (this.#isMarked) this.#write(units);
    else
      this.#markNewest(this.#current.firstSeq).then(
        () => this.#write(units),
        (error: unknown) => this.#fail(error),
      );
  }

  /** Rolls over, then writes. On a full disk the active segment grows instead. */
  #rollFor(units: readonly PendingUnit[]): void {
    this.#roll().then(
      () => this.#write(units),
      (error: unknown) => this.#fail(error),
    );
  }

  #write(units: readonly PendingUnit[]): void {
    let wantsSync = false;
    this.#encoder.reset();
    for (const unit of units) {
      wantsSync ||= unit.sync;
      if (unit.records.length === 0) continue;
      for (const record of unit.records) this.#track(record);
      this.#lastSeq++;
      this.#lastCrc = this.#encoder.unit(this.#lastSeq, this.#durableSeq, this.#current.salt, unit.records);
    }
    this.#put(units, wantsSync);
  }

  /**
   * Writes the encoded batch and starts its fsync. On a full disk the write is undone and retried; the log lives on.
   */
  #put(units: readonly PendingUnit[], wantsSync: boolean): void {
    const { bytes } = this.#encoder;
    if (bytes > 0) {
      try {
        this.#current.write(this.#encoder.parts(), bytes);
      } catch (error) {
        if (!isOutOfSpace(error)) return this.#fail(error);
        if (this.#options.freeSpace?.() === true) return this.#put(units, wantsSync);
        if (this.#closing) return this.#fail(error);
        return this.#retryOnSpace(() => this.#put(units, wantsSync));
      }
      this.#endsWithMark = false;
    }
    const writtenSeq = this.#lastSeq;
    const maySync = this.#options.fsync || units.some(({ isForced }) => isForced === true);
    if (wantsSync && maySync && writtenSeq > this.#durableSeq) {
      this.#syncStartedMs = this.#clock.monotonicMs();
      this.#current.file.sync((error) => this.#onSynced(error, writtenSeq, units));
    } else {
      this.#scheduler.nextTurn(() => this.#finish(units));
    }
  }

  #retryOnSpace(write: () => void): void {
    const stop = this.#scheduler.after(DISK_FULL_RETRY_MS, () => this.#retry?.());
    this.#retry = () => {
      stop();
      this.#retry = null;
      write();
    };
  }

  #onSynced(error: Error | null, writtenSeq: number, units: readonly PendingUnit[]): void {
    this.syncs.count++;
    this.syncs.totalMs += this.#clock.monotonicMs() - (this.#syncStartedMs ?? 0);
    this.#syncStartedMs = null;
    if (error !== null) return this.#fail(error);
    assert(writtenSeq >= this.#durableSeq, 'the durable sequence number never decreases');
    this.#durableSeq = writtenSeq;
    this.#finish(units);
  }

  /** Completes a write. The next one starts before the callbacks run, to keep the disk busy. */
  #finish(units: readonly PendingUnit[]): void {
    if (this.#failed !== null) return;
    this.#busy = false;
    this.#flush();
    this.#forgetVoid(units);
    for (const unit of units) unit.done();
  }

  /** Treats a durable checkpoint beyond a group's log as a cut, since no higher cut may ever follow. */
  #forgetVoid(units: readonly PendingUnit[]): void {
    let moved = false;
    for (const { records, sync } of units) {
      if (!sync) continue;
      for (const record of records) {
        if (record.kind !== 'checkpoint' || this.#groups.baseIndex(record.group) < record.index) continue;
        this.#groups.markDurable(record.group, record.index);
        moved = true;
      }
    }
    if (moved) void this.#removeSegments();
  }

  #track(record: StoredRecord): void {
    this.#groups.apply(record);
    if (isReset(record)) deleteLogsOf(record.group, this.#highest);
    if (record.kind !== 'entry') return;
    const highest = this.#highest.get(record.group) ?? 0;
    if (record.entry.index > highest) this.#highest.set(record.group, record.entry.index);
  }

  #mustRoll(units: readonly PendingUnit[]): boolean {
    if (this.#old.damaged.has(this.#current.path)) return true;
    if (this.#current.firstSeq === this.#lastSeq) return false;
    return units.reduce((sum, unit) => sum + sizeOf(unit), this.#current.endBytes) > this.#segmentBytes;
  }

  /** The rollover size. Space is reclaimed per segment, so a short log uses small ones. */
  get #segmentBytes(): number {
    return Math.min(this.#options.segmentBytes, Math.max(SEGMENT_BYTES_MIN, this.#old.bytes / SEGMENTS_WANTED));
  }

  /**
   * Rolls over to a new segment, in this order (rule W4): the old one is durable before the new one gets its name, and
   * the name is durable before the first record is written.
   */
  async #roll(): Promise<void> {
    const { fs, dir, identity } = this.#options;
    const old = this.#current;
    old.trim();
    await this.#sync(old.file);
    this.#durableSeq = this.#lastSeq;
    const previous = { lastSeq: this.#lastSeq, bytes: old.endBytes, lastCrc: this.#lastCrc };
    const firstSeq = this.#lastSeq + 1;
    let created: NewSegment;
    try {
      created = createSegmentFile(fs, dir, headerFor(identity, firstSeq, previous, this.#groups), this.#durableSeq);
    } catch (error) {
      if (isOutOfSpace(error)) return;
      if (this.#recreatesDirectory(error)) return await this.#roll();
      throw error;
    }
    await this.#sync(created.file);
    fs.renameSync(created.temporaryPath, created.path);
    await this.#syncDir();
    await this.#markNewest(firstSeq);
    old.file.closeSync();
    const { endBytes, path, salt } = old;
    this.#old.push({ path, firstSeq: old.firstSeq, salt, endBytes, bytes: old.fileBytes, highest: this.#highest });
    this.#current = writerFor(this.#options, created, firstSeq);
    this.#highest = new Map();
    this.#lastSeq = firstSeq;
    this.#lastCrc = created.salt;
    this.#durableSeq = firstSeq;
    this.#options.logger?.('log_segment_begun', { file: created.path, firstSeq });
    if (this.#old.damaged.has(path)) void this.#removeSegments();
  }

  async #markNewest(firstSeq: number): Promise<void> {
    this.#isMarked = markNewestSegment(this.#options.fs, this.#options.dir, firstSeq);
    if (this.#isMarked) await this.#syncDir();
  }

  async #syncDir(): Promise<void> {
    this.#syncStartedMs = this.#clock.monotonicMs();
    await syncDir(this.#options.fs, this.#options.dir);
    this.#syncStartedMs = null;
  }

  #sync(file: File): Promise<void> {
    this.#syncStartedMs = this.#clock.monotonicMs();
    return new Promise((resolve, reject) => {
      file.sync((error) => {
        this.#syncStartedMs = null;
        if (error === null) resolve();
        else reject(error);
      });
    });
  }

  async #removeSegments(): Promise<void> {
    try {
      await this.#old.removeCut(this.#groups, (file) => this.#options.logger?.('log_segment_removed', { file }));
    } catch (error) {
      if (this.#recreatesDirectory(error)) return await this.#removeSegments();
      this.#fail(error);
    }
    if (!this.#busy) this.#idle();
  }

  /** Creates the directory again if `error` stems from its deletion, which a busy log meets before the scrubber does. */
  #recreatesDirectory(error: unknown): boolean {
    const { dir, fs } = this.#options;
    try {
      if (errorCode(error) !== 'ENOENT' || fs.existsSync(dir) || this.mayRecreateDirectory?.() !== true) return false;
      fs.makeDirSync(dir);
      return true;
    } catch (failure) {
      if (errorCode(failure) === '') throw failure;
      return false; // The caller fails the log with `error`.
    }
  }

  /** Handles an empty queue: wakes `close`, and starts the idle timer for a sync mark. */
  #idle(): void {
    const waiters = this.#idleWaiters;
    this.#idleWaiters = [];
    for (const resolve of waiters) resolve();
    if (this.#failed !== null) return;
    if (this.#endsWithMark || this.#closed || this.#durableSeq < this.#lastSeq) return;
    if (this.#stopMarkTimer === null) this.#watchSilence();
    else this.#disturbed = true;
  }

  /** Runs the idle timer. Restarting it on expiry if there was work is cheaper than resetting it on every append. */
  #watchSilence(): void {
    this.#disturbed = false;
    this.#stopMarkTimer = this.#scheduler.after(this.#options.idleMarkMs ?? IDLE_MARK_MS, () => {
      this.#stopMarkTimer = null;
      if (this.#disturbed) this.#watchSilence();
      else this.#onSilence();
    });
  }

  #onSilence(): void {
    if (this.#busy || this.#closed || this.#failed !== null || this.#durableSeq < this.#lastSeq) return;
    try {
      this.#writeMark();
    } catch (error) {
      this.#fail(error);
    }
  }

  /**
   * Writes a sync mark: an empty record whose durableSeq confirms all earlier ones. It needs no fsync itself, since
   * losing it loses only that proof.
   */
  #writeMark(): void {
    if (this.#endsWithMark || this.#current.firstSeq === this.#lastSeq) return;
    this.#encoder.reset();
    const crc = this.#encoder.unit(this.#lastSeq + 1, this.#durableSeq, this.#current.salt, []);
    try {
      this.#current.write(this.#encoder.parts(), this.#encoder.bytes);
    } catch (error) {
      if (isOutOfSpace(error)) return;
      throw error;
    }
    this.#lastSeq++;
    this.#lastCrc = crc;
    this.#endsWithMark = true;
  }

  /** Poisons the log. A failed write or fsync leaves the disk's content unknown (fsyncgate), so it is never retried. */
  #fail(error: unknown): void {
    if (this.#failed !== null) return;
    const cause = isError(error) ? error : new Error(String(error));
    const full = isOutOfSpace(error) ? ' (the disk is full: make room before the next start)' : '';
    this.#failed = new KvorumError('storage_failed', `${this.#current.path}: ${cause.message}${full}`, { cause });
    this.#queue.clear();
    this.#options.logger?.('log_failed', { file: this.#current.path, error: cause.message });
    const failed = this.#failed;
    queueMicrotask(() => this.#options.onFailed?.(failed));
    this.#idle();
  }
}
