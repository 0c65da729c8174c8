import { assert } from '../../../base/assert.js';
import { groupLabel, type GroupId, type ReplicaId } from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { PROGRESS_CHANGES } from '../../../kv/overlay.js';
import type { FrozenState } from '../../../state-machine/index.js';
import { isDiskFull } from '../../../storage/machine-failure.js';
import type { CheckpointChange, CheckpointMark, KeyRange, LogRecord } from '../../../storage/storage.js';
import { LogRetention, type LogPosition, type LogRetentionOptions, type ReclaimOrder } from './log-retention.js';
import type { Flushable } from './memtable-budget.js';

/** The interval at which a group checks whether it blocks log compaction. A fast disk writes 20 MiB in this time. */
const CHECK_MS = 100;
/**
 * The minimum interval between checkpoints that only unblock log compaction. With many active partitions, some group
 * always blocks it.
 */
const UNBLOCK_MS = 1000;

/**
 * A checkpoint is due when the log since the last one reaches the largest of three sizes, but at most
 * `checkpointBytes`. DUE_OF_STATE is a share of the state on disk, and matters from several GiB, where longer runs save
 * merges. DUE_BYTES_PER_CHANGE spreads the cost of flushing a key over several writes, if clients overwrite their keys.
 */
const DUE_BYTES_MIN = 48 * 1024 * 1024;
const DUE_OF_STATE = 1 / 64;
const DUE_BYTES_PER_CHANGE = 1024;
/**
 * A log that grows slowly is flushed by age, once it has `bytesMin` and DUE_OF_STATE. It stays in memory until then, and
 * its entries are mostly single writes, whose objects outweigh their payloads. Each replica adds its own part of
 * `staggerMs`, so that the members of a quorum do not flush at once.
 */
const SLOW_LOG = { ageMs: 60_000, staggerMs: 15_000, bytesMin: 4 * 1024 * 1024 } as const;
/**
 * Writes stall when the unflushed changes fill this many memtables: the frozen one and the active one. The copy of a
 * split or a digest excludes checkpoints for long, and gets more room.
 */
const STALL_MEMTABLES = 2;
const STALL_MEMTABLES_WHILE_HELD = 8;
const LONG_STALL_MS = 20_000;
/** The least size of a memtable for stalls, so that a small `checkpointBytes` does not throttle writes. */
export const STALL_BYTES_MIN = 8 * 1024 * 1024;
/** The unflushed bytes below which a group ignores the replica's budget, so that small groups stay available. */
const SMALL_GROUP_BYTES = 256 * 1024;
/**
 * The bytes that an entry counts beyond its payload, for its headers on disk and its objects in memory. Below
 * AMPLE_HEAP_BYTES they rise as the heap shrinks, so that a log of tiny entries is compacted before it fills the heap.
 */
const ENTRY_OVERHEAD_BYTES = 128;
const ENTRY_OVERHEAD_BYTES_MAX = 1024;
const AMPLE_HEAP_BYTES = 1024 * 1024 * 1024;
/** The memory of a change besides the bytes that the log has for it. */
const CHANGE_OVERHEAD_BYTES = 100;

/**
 * The number of changed keys that triggers a checkpoint. A restart replays them, and small values take more memory than
 * log bytes. Writes to ever new keys gain nothing from a longer wait, unlike those that overwrite each other.
 */
const DUE_CHANGES = 110_000;
/** The changed keys of a memtable for stalls. It exceeds DUE_CHANGES, because small values arrive faster. */
const STALL_CHANGES = 200_000;

/**
 * The most records of dropped ranges that a checkpoint lists for a split, which otherwise copies the state anew. It
 * covers the tombstones of a full memtable, which a seek may have turned into a range.
 */
const LISTED_RECORDS_MAX = STALL_MEMTABLES * STALL_CHANGES;

/**
 * Tombstones free disk space only once they are flushed, and the few that empty a queue fill no memtable. They wait at
 * most RECLAIM_MS, unless the state is too small to matter, and less in a memtable that is cheap to flush.
 */
const RECLAIM_MS = 15_000;
const CHEAP_RECLAIM = { waitMs: 5000, changesMax: 1000 } as const;
const RECLAIM_STATE_BYTES_MIN = 1024 * 1024;

/**
 * The growth of the memtables after which the thresholds are compared again before the next tick: `bytesMax`, or a share of
 * a small `checkpointBytes`. A lone small write then pays only for two counters.
 */
const REPORT_STEP = { bytesMax: 16 * 1024, share: 1 / 16 } as const;

/** The pause between attempts to write a checkpoint on a full disk. It ends early once the disk takes writes again. */
const FULL_PAUSE_MS = 10_000;

/** The size of a flush below which it is not worth its fsyncs on a disk that is filling up, unless it holds tombstones. */
const RECLAIMED_FLUSH_BYTES_MIN = 16 * 1024;

/** The part of a state machine that a checkpoint needs. */
export interface Freezable {
  /** The number of changes in the memtable. */
  readonly changes: number;
  /** An estimate of the heap that the memtables hold, a frozen one included. */
  readonly heapBytes: number;
  /** Bytes of large values in the memtable. Absent for a state machine whose values are all in the log. */
  readonly valueBytes?: number;
  /** An upper estimate of the bytes that flushing the memtables writes. It must not read the checkpoint, which may be damaged. */
  readonly flushBytes: number;
  /** True if the memtable holds tombstones. */
  readonly hasDeletes: boolean;
  /** False while deferred key lookups would make a freeze slow. Absent for a state machine that defers none. */
  readonly isSettled?: boolean;
  freeze(): FrozenState;
  thaw(): void;
  abandonFreeze(): void;
}

export interface CheckpointStats {
  checkpoints: number;
  checkpointMs: number;
  checkpointsFailed: number;
  /** The number of times that writes began to wait for a checkpoint. */
  writeStalls: number;
}

export interface CheckpointerOptions extends LogRetentionOptions {
  readonly stats: CheckpointStats;
  /**
   * True if entries may be applied before they are durable here. A checkpoint then waits for the WAL, so as not to get
   * ahead of it, and is recorded in the WAL.
   */
  readonly appliesAhead: boolean;
  kv(): Freezable;
  /**
   * The mark for a checkpoint of the applied state; null if that checkpoint exists. With `evenEmpty`, an empty state
   * gets one, too.
   */
  mark(evenEmpty: boolean): Omit<CheckpointMark, 'meta'> | null;
}

/**
 * Flushes a group's memtable into its checkpoint, and compacts the group's logs behind it. It owns the member's
 * maintenance lock, so a checkpoint never overlaps the installation of a snapshot (rule S8). It also decides when
 * writes stall, because checkpoints do not keep up.
 */
export class Checkpointer implements Flushable {
  /** The bytes to add to the payload of each entry for `onApplied`. */
  readonly entryOverheadBytes: number;
  /** The cause of a write stall that has lasted LONG_STALL_MS without a checkpoint; otherwise null. */
  stallTrouble: string | null = null;
  readonly #options: CheckpointerOptions;
  readonly #retention: LogRetention;
  readonly #slowLogMs: number;
  #bytesAtCheckpoint = 0;
  /** The state's size on disk, which only a checkpoint or a snapshot changes much. */
  #stateBytes = 0;
  #nextCheckMs = 0;
  /** The time since which the memtable has tombstones; null while it has none that matter. */
  #deletesSinceMs: number | null = null;
  /** The time since which the log has entries after the last checkpoint; null while it has none. */
  #entriesSinceMs: number | null = null;
  /** The pause after a checkpoint has failed on a full disk, with the value of `DiskSpace.reliefs` then. A higher value ends the pause. */
  #pause: { readonly untilMs: number; readonly reliefs: number | undefined } | null = null;
  /** The keys of the checkpoint records that changed since `takeWritten`; null while they are not tracked. */
  #written: Set<string> | null = null;
  /** The order that the running checkpoint carries out; null for an ordinary checkpoint. */
  #order: ReclaimOrder | null = null;
  /** The bytes of the next flush, as the replica's disk space counts them. */
  #reportedFlushBytes = 0;
  /** The memtables' size when they were last measured, with which all thresholds are compared. */
  #changes = 0;
  #valueBytes = 0;
  /** `#unflushedBytes` at the last report, plus the step. */
  #reportAtBytes = 0;
  /** False once the growth of the memtables, a freeze or the lock calls for a report. */
  #isReported = false;
  /** True if `startIfDue` has seen the last report. */
  #isCompared = false;
  #locked = false;
  /** True while the holder of the lock writes a checkpoint, or waits for its turn to. */
  #isWriting = false;
  /** The size of the memtable that a checkpoint is writing; null if there is none. */
  #frozen: { readonly changes: number; readonly valueBytes: number } | null = null;
  #wasStalled = false;
  /** The start of the current stall, or the end of the last checkpoint within it. */
  #stalledSinceMs: number | null = null;
  #isClosed = false;
  #running: Promise<void> | null = null;
  /** Rejects on `cancel`, which releases those who wait for an append that a failed WAL will never complete. */
  readonly #cancellation: Promise<never>;
  #cancel: (error: KvorumError) => void = () => undefined;
  #cancelled = false;

  constructor(options: CheckpointerOptions) {
    this.#options = options;
    this.#retention = new LogRetention(options);
    this.#slowLogMs = SLOW_LOG.ageMs + SLOW_LOG.staggerMs * phaseOf(options.member.self);
    const scarcity = Math.max(1, AMPLE_HEAP_BYTES / (options.member.heapBytes ?? AMPLE_HEAP_BYTES));
    this.entryOverheadBytes = Math.min(ENTRY_OVERHEAD_BYTES_MAX, Math.round(ENTRY_OVERHEAD_BYTES * scarcity));
    this.#measure();
    this.#cancellation = new Promise((_resolve, reject) => (this.#cancel = reject));
    this.#cancellation.catch(() => undefined);
  }

  #measure(): void {
    this.#stateBytes = this.#options.member.store.bytes;
  }

  /** The log size at which a checkpoint is due. */
  get #dueBytes(): number {
    const forChanges = Math.min(this.#changes, DUE_CHANGES) * DUE_BYTES_PER_CHANGE;
    const bytes = Math.max(DUE_BYTES_MIN, this.#stateBytes * DUE_OF_STATE, forChanges);
    return Math.min(this.#options.member.checkpointBytes, bytes);
  }

  /** An estimate of the state's size: the checkpoint plus the log since, in which a key may occur several times. */
  get dataBytes(): number {
    return this.#options.member.store.bytes + this.#retention.bytesApplied - this.#bytesAtCheckpoint;
  }

  get #nowMs(): number {
    return this.#options.member.clock.monotonicMs();
  }

  /** Records that the log is applied up to `position`, whose entry has `bytes`. */
  onApplied(position: LogPosition, bytes: number): void {
    this.#retention.onApplied(position, bytes);
    if (!this.#isReported) return;
    this.#takeSize();
    this.#isReported = this.#unflushedBytes < this.#reportAtBytes;
  }

  /** Resets the counters after a snapshot, which is already on disk, has replaced the applied state. */
  onReplaced(): void {
    this.#retention.onReplaced();
    this.#written = null;
    this.#bytesAtCheckpoint = this.#retention.bytesApplied;
    this.#measure();
    this.#report();
  }

  /** Returns the keys of the checkpoint records that changed since the last call, or null if they were not tracked. */
  takeWritten(): ReadonlySet<string> | null {
    const written = this.#written;
    this.#written = new Set();
    return written;
  }

  forgetWritten(): void {
    this.#written = null;
  }

  get #isPaused(): boolean {
    const pause = this.#pause;
    return pause !== null && this.#nowMs < pause.untilMs && this.#options.member.disks?.space.reliefs === pause.reliefs;
  }

  get mayStart(): boolean {
    return !this.#isPaused && !this.#locked && this.#options.kv().isSettled !== false;
  }

  get due(): boolean {
    if (!this.#isReported) this.#takeSize();
    return this.#fills(1, this.#dueBytes, DUE_CHANGES) && this.mayStart;
  }

  /** True if the changes since the last durable checkpoint fill `count` memtables, each of the given size. */
  #fills(count: number, logBytes: number, keys: number): boolean {
    if (this.#retention.bytesApplied - this.#bytesAtCheckpoint >= count * logBytes) return true;
    const valueBytesMax = Math.max(logBytes, this.#options.member.checkpointBytes);
    // One command can freeze any number of changes. They are one memtable, and the budget bounds their memory.
    const surplus = Math.max(0, (this.#frozen?.changes ?? 0) - keys);
    return this.#changes - surplus >= count * keys || this.#valueBytes >= count * valueBytesMax;
  }

  /** An estimate of the memory that the next checkpoint releases. */
  get #unflushedBytes(): number {
    const logBytes = this.#retention.bytesApplied - this.#bytesAtCheckpoint;
    return logBytes + this.#valueBytes + (this.#frozen?.valueBytes ?? 0) + this.#changes * CHANGE_OVERHEAD_BYTES;
  }

  /** True while a task other than a checkpoint holds the lock. */
  get #isHeld(): boolean {
    return this.#locked && !this.#isWriting;
  }

  /** True while the member must take no new writes, from clients or from peers: its backpressure. */
  get isStalled(): boolean {
    if (!this.#isReported) this.#takeSize();
    const isHeld = this.#isHeld;
    const count = isHeld ? STALL_MEMTABLES_WHILE_HELD : STALL_MEMTABLES;
    if (this.#fills(count, Math.max(this.#dueBytes, STALL_BYTES_MIN), STALL_CHANGES)) return true;
    if (this.#options.member.memtables?.isExhausted(isHeld) !== true) return false;
    return this.#unflushedBytes >= SMALL_GROUP_BYTES || this.#isMemoryFull;
  }

  get #isMemoryFull(): boolean {
    const { isEssential, memtables } = this.#options.member;
    return isEssential !== true && memtables?.isFull(this.#isHeld) === true;
  }

  /**
   * True while the member must apply no further commands, because the replica's memtables fill its memory. That stalls
   * every group, so all of them flush. Neither a flush nor a task that holds the lock waits for an entry to be applied.
   */
  mustWaitForFlush(): boolean {
    if (!this.#isReported) this.#report();
    return this.#isMemoryFull;
  }

  /** Like `startIfDue`, for a member whose memtables grow only by the entries that `onApplied` reports. */
  startIfGrown(): void {
    if (!this.#isReported || !this.#isCompared) this.startIfDue();
  }

  /** Starts the checkpoints that this group or the replica's budget needs. Called after entries were applied. */
  startIfDue(): void {
    this.#report();
    this.#isCompared = true;
    if (this.due) this.start();
    this.#options.member.memtables?.enforce();
    const { isStalled } = this;
    if (isStalled && !this.#wasStalled) this.#options.stats.writeStalls++;
    this.#wasStalled = isStalled;
  }

  #takeSize(): void {
    const { changes, valueBytes = 0 } = this.#options.kv();
    this.#changes = changes;
    this.#valueBytes = valueBytes;
  }

  /** Measures the memtables, and updates the replica's totals of memory and disk space. */
  #report(): void {
    this.#takeSize();
    this.#isReported = true;
    this.#isCompared = false;
    const bytes = this.#isClosed ? 0 : this.#unflushedBytes;
    this.#options.member.memtables?.set(this, bytes, this.#options.kv().heapBytes, this.#isHeld);
    const { checkpointBytes, disks } = this.#options.member;
    const stepBytes =
      disks?.areAmple === false ? 0 : Math.min(REPORT_STEP.bytesMax, checkpointBytes * REPORT_STEP.share);
    // The step ends where a checkpoint falls due by the size of the log, which `bytes` includes.
    const logBytes = this.#retention.bytesApplied - this.#bytesAtCheckpoint;
    this.#reportAtBytes = bytes + Math.min(stepBytes, checkpointBytes - logBytes);
    const change = disks === undefined ? 0 : this.#takeFlushChange();
    if (change !== 0) disks?.space.addUnflushed(change);
  }

  #takeFlushChange(): number {
    const before = this.#reportedFlushBytes;
    this.#reportedFlushBytes = this.#isClosed ? 0 : this.#options.kv().flushBytes;
    return this.#reportedFlushBytes - before;
  }

  /** Leaves the replica's budget, because the member is closed. */
  close(): void {
    this.#isClosed = true;
    this.#report();
  }

  #isReclaimDue(nowMs: number): boolean {
    if (this.#stateBytes < RECLAIM_STATE_BYTES_MIN || !this.#options.kv().hasDeletes) return false;
    const waitMs = this.#changes <= CHEAP_RECLAIM.changesMax ? CHEAP_RECLAIM.waitMs : RECLAIM_MS;
    return nowMs >= (this.#deletesSinceMs ??= nowMs) + waitMs;
  }

  #isSlowLogDue(nowMs: number): boolean {
    const logBytes = this.#retention.bytesApplied - this.#bytesAtCheckpoint;
    if (logBytes === 0 || nowMs < (this.#entriesSinceMs ??= nowMs) + this.#slowLogMs) return false;
    return logBytes >= Math.max(SLOW_LOG.bytesMin, this.#stateBytes * DUE_OF_STATE);
  }

  /**
   * Starts a checkpoint before it is due by size, if this group is stalled, has old tombstones or an old log, or blocks
   * the WAL's compaction. Called at each tick.
   */
  check(nowMs: number): void {
    this.#report();
    // A stalled member applies nothing, which would otherwise start the checkpoint that it waits for.
    const { isStalled } = this;
    this.#watchStall(isStalled, nowMs);
    const isNeeded = (isStalled || this.#options.member.memtables?.isFull(false) === true) && this.#unflushedBytes > 0;
    if (isNeeded && this.mayStart) this.start();
    else if ((this.#isReclaimDue(nowMs) || this.#isSlowLogDue(nowMs)) && this.mayStart) {
      this.start();
      this.#setPaced(true);
    }
    if (this.#locked && (isNeeded || this.#fills(1, this.#dueBytes, DUE_CHANGES))) this.#setPaced(false);
    if (nowMs < this.#nextCheckMs || !this.mayStart) return;
    if (this.#retention.isEmptied || this.#options.positions().size === 0) return;
    const isTooLong = this.#retention.blocksCompaction;
    this.#nextCheckMs = nowMs + (isTooLong ? UNBLOCK_MS : CHECK_MS);
    if (isTooLong) this.start();
  }

  /** A checkpoint that is due only by time is paced, until a write or another task waits for it. */
  #setPaced(isPaced: boolean): void {
    this.#options.member.store.setPaced?.(isPaced);
  }

  /** Reports a stall that lasts, because a checkpoint has no deadline: a hung disk or thread would go unnoticed. */
  #watchStall(isStalled: boolean, nowMs: number): void {
    const { group, logger } = this.#options.member;
    if (!isStalled) {
      if (this.stallTrouble !== null) logger.warn('write_stall_ended', { group });
      this.stallTrouble = this.#stalledSinceMs = null;
    } else if (nowMs - (this.#stalledSinceMs ??= nowMs) >= LONG_STALL_MS && this.stallTrouble === null) {
      this.stallTrouble = `writes to ${groupLabel(group)} have waited for ${LONG_STALL_MS / 1000} s for ${this.#stallCause}`;
      logger.error('write_stall_lasts', { group, detail: this.stallTrouble });
    }
  }

  get #stallCause(): string {
    if (this.#isPaused) return 'disk space for a checkpoint';
    if (this.#isHeld) return 'the copy of a split, a snapshot or a digest, which excludes checkpoints';
    return 'a checkpoint: check the disk';
  }

  /** Aborts a running checkpoint, because the replica stops or its WAL has failed. */
  cancel(): void {
    this.#cancelled = true;
    this.#options.member.store.interrupt?.();
    this.#cancel(new KvorumError('storage_failed', 'The replica stopped'));
  }

  get isCancelled(): boolean {
    return this.#cancelled;
  }

  tryLock(): boolean {
    this.#setPaced(false);
    if (this.#locked) return false;
    this.#locked = true;
    this.#isReported = false;
    return true;
  }

  unlock(): void {
    assert(this.#locked, 'only a held lock is released');
    this.#locked = this.#isReported = false;
  }

  /** Starts a checkpoint of the applied state, unless the maintenance lock is held. */
  start(evenEmpty = false): void {
    this.hold(() => this.write(evenEmpty));
  }

  /** Runs `task` under the maintenance lock. Returns false, without running it, if the lock is held. */
  hold(task: () => Promise<void>): boolean {
    if (!this.tryLock()) return false;
    this.#running = task()
      .catch((error: unknown) => {
        const { member } = this.#options;
        if (!this.#cancelled && !this.#pausesAfter(error) && member.halts?.(error) !== true) member.onFailed(error);
      })
      .finally(() => {
        this.#running = null;
        this.unlock();
        this.#report();
        if (this.#wasStalled && !this.#isClosed) this.#options.member.wake();
      });
    return true;
  }

  /**
   * Counts a failed checkpoint, and returns true if it may be repeated after a pause. The last checkpoint and the log
   * after it are intact, so nothing is lost by waiting for disk space.
   */
  #pausesAfter(error: unknown): boolean {
    this.#options.stats.checkpointsFailed++;
    if (!isDiskFull(error) || this.#options.member.log.failed !== null) return false;
    this.#pause = { untilMs: this.#nowMs + FULL_PAUSE_MS, reliefs: this.#options.member.disks?.space.reliefs };
    return true;
  }

  /** Writes a checkpoint even if none is due. Resolves when it is durable, or was not needed. */
  async now(): Promise<void> {
    await this.idle();
    if (!this.#isClosed) this.start();
    await this.#running;
  }

  /** Flushes the memtable and compacts the logs as far as `order` asks, unless another task holds the lock. */
  async reclaim(order: ReclaimOrder): Promise<void> {
    if (!this.#isHeld) await this.idle();
    if (this.#isClosed || this.#cancelled || !this.mayStart) return;
    const { flushBytes, hasDeletes } = this.#options.kv();
    const positions = [...this.#options.positions().values()];
    const holdsLog = positions.some((position) => this.#retention.reclaimedIndex(position, order) > 0);
    if (holdsLog || hasDeletes || (order.snapshotBytes === 0 && flushBytes >= RECLAIMED_FLUSH_BYTES_MIN)) {
      this.#order = order;
      this.start();
      await this.#running;
      this.#order = null;
    }
    if (!this.#isClosed && (order.isShort || order.snapshotBytes > 0)) this.#options.member.store.reclaim?.();
  }

  /** Resolves when no checkpoint is being written. */
  async idle(): Promise<void> {
    this.#setPaced(false);
    await this.#running;
  }

  /** Writes a checkpoint and compacts the logs; the caller holds the maintenance lock. */
  async write(evenEmpty = false): Promise<void> {
    const { appliesAhead, member } = this.#options;
    this.#isWriting = true;
    const turn = member.checkpoints?.enter() ?? null;
    if (turn !== null) await turn;
    let applied: ReadonlyMap<GroupId, LogPosition>;
    let bytesApplied: number;
    let isNeeded = true;
    try {
      // Without its checkpoint, no log may be compacted or restarted.
      if (this.#cancelled) throw new KvorumError('draining');
      applied = new Map(this.#options.positions());
      bytesApplied = this.#retention.bytesApplied;
      const mark = this.#options.mark(evenEmpty);
      if (mark === null) isNeeded = this.#order !== null || this.#retention.blocksCompaction;
      else await this.#writeState(mark);
    } finally {
      this.#isWriting = this.#isReported = false;
      member.checkpoints?.leave(); // Releasing the slot here lets the following append share an fsync with the next group's.
    }
    if (!isNeeded) return;
    if (appliesAhead && applied.size > 0) await this.append([...applied.values()].map(checkpointRecord));
    this.#retention.compact(applied, bytesApplied, this.#order);
  }

  async #writeState(mark: Omit<CheckpointMark, 'meta'>): Promise<void> {
    const { appliesAhead, member, stats } = this.#options;
    const startMs = this.#nowMs;
    const bytesApplied = this.#retention.bytesApplied;
    const kv = this.#options.kv();
    this.#frozen = { changes: kv.changes, valueBytes: kv.valueBytes ?? 0 };
    const endFlush = member.disks?.space.beginFlush(kv.flushBytes);
    const frozen = kv.freeze();
    this.#isReported = false;
    this.#deletesSinceMs = null;
    try {
      await (appliesAhead ? this.append([]) : Promise.resolve());
      this.#noteDropped(frozen.dropped);
      const changes = this.#written === null ? frozen.changes() : noted(frozen.changes(), this.#written);
      await member.store.write({ ...mark, meta: frozen.meta }, changes, frozen.dropped);
    } catch (error) {
      kv.abandonFreeze();
      endFlush?.(this.#takeFlushChange());
      throw error;
    } finally {
      this.#frozen = null;
      this.#isReported = false;
    }
    kv.thaw();
    endFlush?.(this.#takeFlushChange());
    this.#bytesAtCheckpoint = bytesApplied;
    this.#entriesSinceMs = null;
    this.#measure();
    this.#stalledSinceMs = null;
    stats.checkpoints++;
    stats.checkpointMs += this.#nowMs - startMs;
  }

  /** Adds the records of dropped ranges to the tracked ones, or ends the tracking if they are too many to list. */
  #noteDropped(dropped: readonly KeyRange[]): void {
    const written = this.#written;
    if (written === null) return;
    let count = 0;
    for (const [start, end] of dropped) {
      for (const [key] of this.#options.member.store.range(start, end)) {
        if (++count > LISTED_RECORDS_MAX) return this.forgetWritten();
        if (count % PROGRESS_CHANGES === 0) this.#options.member.keepAlive?.();
        written.add(key);
      }
    }
  }

  /** Resolves when `records` and all earlier WAL records are durable. */
  append(records: readonly LogRecord[]): Promise<void> {
    const durable = new Promise<void>((resolve) => this.#options.member.log.append(records, true, resolve));
    return Promise.race([durable, this.#cancellation]);
  }
}

/** A fraction for a replica's id. Multiples of the golden ratio spread consecutive ids evenly. */
function phaseOf(id: ReplicaId): number {
  let sum = 0;
  for (let at = 0; at < id.length; at++) sum += id.charCodeAt(at);
  return (sum * 0.618) % 1;
}

function* noted(changes: Iterable<CheckpointChange>, keys: Set<string>): Generator<CheckpointChange> {
  for (const change of changes) {
    keys.add(change[0]);
    yield change;
  }
}

/** The WAL record which states that the checkpoint covers a log up to the given position. */
export function checkpointRecord({ log, index, term }: LogPosition): LogRecord {
  return { kind: 'checkpoint', group: log, index, term };
}
