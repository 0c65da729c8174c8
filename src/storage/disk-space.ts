import { join } from 'node:path';
import { KvorumError } from '../base/errors/error.js';
import type { Scheduler } from '../base/scheduler.js';
import { DATA_DIR } from './data-directory.js';
import { headroomBytesMaxOf, reserveBytesOf, RESUME_FACTOR, spaceLeft, type SpaceLeft } from './disk-limits.js';
import { IDENTITY_FILE } from './identity.js';
import { RESERVE_FILE, type ReserveFile } from './reserve.js';

const MIB = 1024 * 1024;
/** Number of inodes kept free for new segments and checkpoint files. */
const RESERVE_FILES = 64;
/** Bounds on the interval between disk checks, which shrinks when the disk could fill up sooner. */
const CHECK_MS_MAX = 1000;
const CHECK_MS_MIN = 50;
/** Upper bound on a replica's log write rate, for estimating the time until the disk is full. */
const BYTES_PER_MS_MAX = 0.5 * MIB;
/** The shares of the headroom that the last accepted write, and requests that drain data, leave free. */
const HEADROOM_LEFT_BY_WRITES = 7 / 8;
const HEADROOM_LEFT_BY_DRAINING = 1 / 2;
/** The share of the reserve below which deletes are refused too. */
const RESERVE_LEFT_BY_DELETES = 1 / 2;
/**
 * The share of the room for writes that the WAL and the memtables may take before they are reclaimed. It is small,
 * because up to four replicas that share a disk must all be able to flush.
 */
const RECLAIM_SHARE = 1 / 4;

/** Room above this size is not counted: no request is that large. */
const AMPLE_BYTES = 1024 * MIB;

/** The bytes that a disk has for each kind of request. */
export interface Room {
  /** For any write; 0 while writes are refused. */
  readonly writeBytes: number;
  /** For requests that replace data, or take some out and add a little. */
  readonly drainBytes: number;
  /** For requests that free space. */
  readonly deleteBytes: number;
}

export const AMPLE_ROOM: Room = { writeBytes: AMPLE_BYTES, drainBytes: AMPLE_BYTES, deleteBytes: AMPLE_BYTES };
const NO_ROOM: Room = { writeBytes: 0, drainBytes: 0, deleteBytes: 0 };

export interface DiskSpaceOptions {
  readonly dir: string;
  readonly scheduler: Scheduler;
  /** The reserve file, which is refilled whenever there is enough free space. */
  readonly reserve: Pick<ReserveFile, 'make' | 'missingBytes' | 'refused'>;
  /** The size of the WAL and the checkpoints. Default: 0. */
  readonly dataBytes?: () => number;
  /** The size of the WAL, by which the free space is followed between two checks. Default: 0. */
  readonly logBytes?: () => number;
  /** Called when writes or deletes start or stop being refused. */
  readonly onChanged: (refusal: KvorumError | null) => void;
  /** Called whenever `room` was computed anew, but not by the constructor. */
  readonly onUpdated?: () => void;
  /** Replaces statfs of `dir` in tests. Returns null if the directory is gone. */
  readonly measure?: (() => SpaceLeft | null) | undefined;
}

/** The refusal of a write for lack of space. */
export function diskFull(detail: string, allowsDeletes: boolean): KvorumError {
  return new KvorumError('disk_full', detail, allowsDeletes ? { extra: { accepts_deletes: true } } : {});
}

/** True if a refusal of writes does not apply to commands that only delete. */
export function acceptsDeletes(refusal: KvorumError): boolean {
  return refusal.extra?.['accepts_deletes'] === true;
}

export function mibText(bytes: number): string {
  return `${(Math.max(0, bytes) / MIB).toFixed(1)} MiB`;
}

/** Measures the disk of a data directory; null if that is gone. A missing IDENTITY alone is damage, which is repaired. */
function spaceOf(dir: string): SpaceLeft | null {
  return spaceLeft(join(dir, IDENTITY_FILE)) ?? spaceLeft(join(dir, DATA_DIR.lock));
}

type Accepted = 'all' | 'deletes' | 'nothing' | 'gone';

/**
 * Monitors the data directory's disk, and provides the error for refusing writes when it is full or gone. The space
 * that the memtables will take when they are flushed counts as used.
 */
export class DiskSpace {
  /** Counts the times at which the disk has begun to take writes again. */
  reliefs = 0;
  readonly #options: DiskSpaceOptions;
  #accepted: Accepted = 'all';
  #refusal: KvorumError | null = null;
  #room = AMPLE_ROOM;
  #left: SpaceLeft | null = null;
  /** The free space at the last check plus the WAL's size then, so that appends need no check. */
  #freeWithoutLogBytes = 0;
  #dataBytes = 0;
  /** The resource that the disk lacks besides bytes, with its limit; null if there is none. */
  #lack: readonly [left: string, limit: string] | null = null;
  #unflushedBytes = 0;
  /** The part of `#unflushedBytes` that is being written, and `#freeWithoutLogBytes` before that began. */
  #flushing = { bytes: 0, freeBeforeBytes: 0 };
  #isStarted = false;
  #stop: () => void = () => undefined;

  constructor(options: DiskSpaceOptions) {
    this.#options = options;
    this.#check();
    this.#isStarted = true;
  }

  /** The error with which writes are refused; null while there is enough space. See also `acceptsDeletes`. */
  get refusal(): KvorumError | null {
    return this.#refusal;
  }

  /** Free space at the last check; null if the data directory is gone. */
  get left(): SpaceLeft | null {
    return this.#left;
  }

  get room(): Room {
    return this.#room;
  }

  /** True from one headroom before writes are refused, when garbage is worth collecting early. */
  get isNearlyFull(): boolean {
    return this.#room !== AMPLE_ROOM && this.#room.writeBytes <= this.#headroomBytes;
  }

  /** The bytes of the WAL, and those that a flush of all memtables writes. */
  get pendingBytes(): number {
    return this.#logBytes + this.#unflushedBytes;
  }

  /** The size of `pendingBytes` above which the memtables should be flushed and the WAL compacted. */
  get pendingBytesMax(): number {
    if (this.#room === AMPLE_ROOM) return Number.POSITIVE_INFINITY;
    return Math.max(this.#reserveBytes / 2, RECLAIM_SHARE * this.#room.writeBytes);
  }

  get #logBytes(): number {
    return this.#options.logBytes?.() ?? 0;
  }

  get #reserveBytes(): number {
    return reserveBytesOf(this.#left?.totalBytes ?? 0);
  }

  /** Accounts for a change of the bytes that a flush of all memtables writes. */
  addUnflushed(bytes: number): void {
    this.#unflushedBytes += bytes;
    this.#update();
  }

  /**
   * Notes that a flush of `bytes` begins, so that its tables do not count twice. The returned function ends it, given
   * the change of the unflushed bytes.
   */
  beginFlush(bytes: number): (unflushedBytes: number) => void {
    if (this.#flushing.bytes === 0) this.#addFlushing(bytes);
    else this.#flushing.bytes += bytes;
    return (unflushedBytes) => {
      this.#unflushedBytes += unflushedBytes;
      this.#addFlushing(-bytes);
    };
  }

  #addFlushing(bytes: number): void {
    this.#measure();
    this.#flushing = { bytes: this.#flushing.bytes + bytes, freeBeforeBytes: this.#freeWithoutLogBytes };
    this.#update();
  }

  /** Measures the disk before its next check is due. */
  refresh(): void {
    this.#measure();
    this.#update();
  }

  #check(): void {
    this.#measure();
    const spareMs = this.#left === null ? CHECK_MS_MAX : (this.#freeBytes - this.#reserveBytes) / BYTES_PER_MS_MAX;
    const delayMs = Math.min(CHECK_MS_MAX, Math.max(CHECK_MS_MIN, spareMs));
    this.#stop = this.#options.scheduler.after(delayMs, () => this.#check());
    this.#update();
    this.#refusal = this.#refusalNow(); // Its figures follow the disk.
  }

  #measure(): void {
    const { dataBytes, dir, measure, reserve } = this.#options;
    this.#left = measure === undefined ? spaceOf(dir) : measure();
    if (this.#left === null) return;
    const { freeBytes, freeFiles = Number.POSITIVE_INFINITY, totalBytes } = this.#left;
    this.#freeWithoutLogBytes = freeBytes - reserve.missingBytes + this.#logBytes;
    const boundBytes = headroomBytesMaxOf(totalBytes);
    // Measuring the data visits every group.
    this.#dataBytes = freeBytes < 2 * AMPLE_BYTES + boundBytes ? (dataBytes?.() ?? 0) : boundBytes;
    this.#lack = null;
    if (freeFiles < RESERVE_FILES * this.#factor) {
      this.#lack = [`${freeFiles} inodes`, `${RESERVE_FILES} (df -i shows them)`];
    } else if (this.#freeBytes >= this.#reserveBytes * this.#factor) {
      void reserve.make();
      // Quotas and blocks reserved by the file system do not show in statfs, but make the refill fail.
      if (reserve.refused) this.#lack = [`no room for the file ${RESERVE_FILE}`, 'that (is there a quota?)'];
    }
  }

  get #freeBytes(): number {
    return this.#freeWithoutLogBytes - this.#logBytes;
  }

  /** The hysteresis of the limits below which deletes are refused. */
  get #factor(): number {
    return this.#accepted === 'nothing' ? RESUME_FACTOR : 1;
  }

  /** The free space once all memtables are flushed. */
  get #spareBytes(): number {
    const { bytes, freeBeforeBytes } = this.#flushing;
    const writtenBytes = freeBeforeBytes > this.#freeWithoutLogBytes ? freeBeforeBytes - this.#freeWithoutLogBytes : 0;
    return this.#freeBytes - this.#unflushedBytes + Math.min(bytes, writtenBytes);
  }

  get #headroomBytes(): number {
    return Math.min(headroomBytesMaxOf(this.#left?.totalBytes ?? 0), this.#dataBytes + this.#unflushedBytes);
  }

  #update(): void {
    const accepted = this.#acceptedNow();
    const hasChanged = accepted !== this.#accepted;
    this.#accepted = accepted;
    this.#room = this.#roomNow();
    if (hasChanged) {
      if (accepted === 'all') this.reliefs++;
      this.#refusal = this.#refusalNow();
      this.#options.onChanged(this.#refusal);
    }
    if (this.#isStarted) this.#options.onUpdated?.();
  }

  #acceptedNow(): Accepted {
    if (this.#left === null) return 'gone';
    const reserveBytes = this.#reserveBytes;
    // Unflushed data does not keep deletes out, since they may be what makes it fit.
    if (this.#lack !== null || this.#freeBytes < RESERVE_LEFT_BY_DELETES * reserveBytes * this.#factor)
      return 'nothing';
    const factor = this.#accepted === 'all' ? 1 : RESUME_FACTOR;
    return this.#spareBytes < reserveBytes * factor + this.#headroomBytes ? 'deletes' : 'all';
  }

  #roomNow(): Room {
    if (this.#accepted === 'gone' || this.#accepted === 'nothing') return NO_ROOM;
    const [headroomBytes, aboveBytes] = [this.#headroomBytes, this.#spareBytes - this.#reserveBytes];
    const writeBytes = this.#accepted === 'all' ? aboveBytes - HEADROOM_LEFT_BY_WRITES * headroomBytes : 0;
    if (writeBytes >= AMPLE_BYTES) return AMPLE_ROOM;
    return {
      writeBytes: Math.floor(writeBytes),
      drainBytes: Math.max(0, Math.floor(aboveBytes - HEADROOM_LEFT_BY_DRAINING * headroomBytes)),
      deleteBytes: Math.floor(this.#freeBytes - RESERVE_LEFT_BY_DELETES * this.#reserveBytes),
    };
  }

  #refusalNow(): KvorumError | null {
    const { dir } = this.#options;
    if (this.#accepted === 'all') return null;
    if (this.#accepted === 'gone') {
      const detail = `${dir} was removed while the replica runs: writes are refused, reads go on`;
      return new KvorumError('data_dir_gone', detail);
    }
    const allowsDeletes = this.#accepted === 'deletes';
    const [left, limit] = this.#lack ?? [mibText(this.#spareBytes), mibText(this.#reserveBytes + this.#headroomBytes)];
    const needed = this.#lack === null ? ` (${mibText(this.#reserveBytes * RESUME_FACTOR + this.#headroomBytes)})` : '';
    const detail =
      `The disk of ${dir} has ${left} left, and writes stop below ${limit}: they are refused until ` +
      `there is room${needed}, and reads ${allowsDeletes ? 'and deletes ' : ''}go on`;
    return diskFull(detail, allowsDeletes);
  }

  close(): void {
    this.#stop();
  }
}
