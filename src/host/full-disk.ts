import type { GroupId, ReplicaId } from '../base/brand.js';
import { systemClock, type Clock } from '../base/clock.js';
import type { KvorumError } from '../base/errors/error.js';
import type { Logger } from '../base/logger.js';
import { backgroundScheduler, type Scheduler } from '../base/scheduler.js';
import { DiskRooms } from '../replica/disks/disk-rooms.js';
import { DiskReportTransport } from '../replica/disks/report-transport.js';
import type { GroupMember } from '../replica/groups/group-member.js';
import type { SpaceLeft } from '../storage/disk-limits.js';
import { AMPLE_ROOM, DiskSpace } from '../storage/disk-space.js';
import type { ReserveFile } from '../storage/reserve.js';
import type { CheckpointStore, Storage } from '../storage/storage.js';
import type { Transport } from '../transport/transport.js';

/** Minimum interval between leadership handovers, which would circle endlessly among replicas with full disks. */
const HANDOVER_MS_MIN = 30_000;
/** How long the disk is nearly full before a handover, since reclaiming often ends that sooner. */
const HANDOVER_AFTER_MS = 1000;
/** Interval of the flushes that bring deletes to compaction while the disk is nearly full. */
const FLUSH_MS = 1000;
/** The pause after a round of reclaiming that has not brought the WAL and the memtables within their size. */
const RETRY_MS = 50;
const REFRESH_MS = 10;

/** Requests that outrun the reclaiming are held and released in turns, so that a long merge slows but never stops them. */
const HOLD_MS = 700;
const RELEASE_MS = 100;

/** The interval at which a room that is not ample is reported even if it has not changed. */
const REPORT_AGAIN_MS = 1000;

export interface FullDiskOptions {
  readonly self: ReplicaId;
  readonly dir: string;
  readonly storage: Pick<Storage, 'checkpoint' | 'log'>;
  readonly reserve: ReserveFile;
  readonly logger: Logger;
  /** Replacements of the system's clock, timers and statfs, for tests. */
  readonly clock?: Clock;
  readonly scheduler?: Scheduler;
  readonly measure?: () => SpaceLeft | null;
}

/**
 * Handles a disk that fills up. The replica first reclaims what its WAL and memtables take. As the data alone near
 * the headroom, it hands its leaderships to replicas with room. Then it refuses writes, and serves reads and deletes.
 */
export class FullDisk {
  readonly rooms: DiskRooms;
  readonly #options: FullDiskOptions;
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #space: DiskSpace;
  #members: ReadonlyMap<GroupId, Pick<GroupMember, 'reclaim'>> = new Map();
  #reports: DiskReportTransport | null = null;
  #handOver: () => void = () => undefined;
  /** False from a handover until this replica leads again. */
  #mayLead = true;
  #nearlyFullSinceMs: number | null = null;
  #handedOverMs = Number.NEGATIVE_INFINITY;
  /** True if a request was refused since the last round of reclaiming. */
  #hasRefused = false;
  /** True if the last update found ample room everywhere, so that the next such update has nothing to do. */
  #wasAmple = false;
  #reportedMs = Number.NEGATIVE_INFINITY;
  #isReclaiming = false;
  #reclaimedMs = Number.NEGATIVE_INFINITY;
  #notBeforeMs = 0;
  /** The time since which writes have outrun the reclaiming; null while they have not. */
  #congestedSinceMs: number | null = null;
  #stopRefresh: (() => void) | null = null;
  #isClosed = false;

  constructor(options: FullDiskOptions) {
    const { clock = systemClock, dir, logger, measure, reserve, scheduler = backgroundScheduler, storage } = options;
    this.#options = options;
    this.#clock = clock;
    this.#scheduler = scheduler;
    this.#space = new DiskSpace({
      dir,
      reserve,
      scheduler,
      measure,
      dataBytes: () => this.#stores.reduce((sum, { bytes }) => sum + bytes, storage.log.bytes),
      logBytes: () => storage.log.bytes,
      onChanged: (refusal) => {
        if (refusal === null) logger.warn('disk_has_room', { detail: 'Writes are accepted again' });
        else logger.error(refusal.code, { detail: refusal.message });
      },
      onUpdated: () => this.#onUpdated(),
    });
    this.rooms = new DiskRooms({
      self: options.self,
      clock,
      space: this.#space,
      onRefused: () => (this.#hasRefused = true),
      onLagging: (isLagging) =>
        logger.warn(isLagging ? 'left_for_full_disk' : 'back_with_room', {
          detail: isLagging
            ? 'The other replicas keep writing: this replica stops replicating until its disk has space. Add space, or replace the replica'
            : 'The disk has space again: this replica is catching up',
        }),
    });
  }

  /** The error with which writes are refused while the disk is full; null while there is space. */
  get refusal(): KvorumError | null {
    return this.#space.refusal;
  }

  /** Free and total disk space; null if unknown. */
  get left(): { readonly dir: string; readonly freeBytes: number; readonly totalBytes: number } | null {
    const { left } = this.#space;
    return left === null || left.totalBytes === 0 ? null : { ...left, dir: this.#options.dir };
  }

  /** Wraps a transport so that the replica and its peers know each other's room. */
  reportOver(transport: Transport): Transport {
    return (this.#reports = new DiskReportTransport(transport, this.rooms));
  }

  /** Sets the members whose WAL and memtables are reclaimed. */
  watch(members: ReadonlyMap<GroupId, Pick<GroupMember, 'reclaim'>>): void {
    this.#members = members;
  }

  /** Registers the callback that hands over all leaderships of this replica. */
  onHandOver(handOver: () => void): void {
    this.#handOver = handOver;
  }

  /** Called when this replica becomes a leader; with a full disk, it hands over again. */
  onLeading(): void {
    this.#mayLead = true;
  }

  #onUpdated(): void {
    const { rooms } = this;
    if (this.#isClosed) return;
    if (this.#wasAmple && rooms.areAmple) return this.#report();
    this.#wasAmple = rooms.areAmple;
    rooms.settle();
    if (rooms.areAmple) rooms.isCongested = false;
    else {
      const nowMs = this.#clock.monotonicMs();
      this.#handOverIfDue(nowMs);
      if (!this.#isReclaiming && this.#isReclaimDue(nowMs)) void this.#reclaim();
      this.#congestedSinceMs = this.#isOutrun ? (this.#congestedSinceMs ?? nowMs) : null;
      const sinceMs = this.#congestedSinceMs;
      rooms.isCongested = sinceMs !== null && (nowMs - sinceMs) % (HOLD_MS + RELEASE_MS) < HOLD_MS;
      if (sinceMs !== null) this.#refreshSoon();
    }
    this.#report();
  }

  /** Repeats lost reports: a link may drop one, and a peer forgets the last one whenever it dials this replica anew. */
  #report(): void {
    const nowMs = this.#clock.monotonicMs();
    const isDue = this.#space.room !== AMPLE_ROOM && nowMs >= this.#reportedMs + REPORT_AGAIN_MS;
    if (isDue) this.#reportedMs = nowMs;
    this.#reports?.report(isDue);
  }

  /** True if requests take space faster than flushes and merges give it back. Even pops do, by the nodes they rewrite. */
  get #isOutrun(): boolean {
    const { pendingBytes, pendingBytesMax, room } = this.#space;
    if (pendingBytes > 2 * pendingBytesMax) return true;
    if (room.writeBytes > 0 || room.drainBytes > pendingBytesMax) return false;
    return this.#isReclaiming || this.#stores.some(({ isReclaiming }) => isReclaiming === true);
  }

  get #stores(): readonly CheckpointStore[] {
    return [...this.#members.keys()].map((group) => this.#options.storage.checkpoint(group, 'none'));
  }

  /** Hands over before writes are refused: a leader without room for large values would refuse them for all. */
  #handOverIfDue(nowMs: number): void {
    const { rooms } = this;
    const { isNearlyFull, pendingBytesMax, room } = this.#space;
    const sinceMs = (this.#nearlyFullSinceMs = isNearlyFull ? (this.#nearlyFullSinceMs ?? nowMs) : null);
    if (sinceMs === null || !this.#mayLead) return;
    if (nowMs < Math.max(sinceMs + HANDOVER_AFTER_MS, this.#handedOverMs + HANDOVER_MS_MIN)) return;
    // Replicas with equal disks fill up together, and gain nothing from a handover.
    const bytesMin = 2 * (room.writeBytes + pendingBytesMax);
    if (![...rooms.connected].some((peer) => rooms.bytesOf(peer, 'writeBytes') > bytesMin)) return;
    this.#mayLead = false;
    this.#handedOverMs = nowMs;
    this.#scheduler.nextTurn(() => this.#handOver());
  }

  /** The most room for a snapshot that a lagging peer has; 0 if none lags. */
  get #snapshotBytes(): number {
    const lagging = [...this.rooms.peers.values()].filter(({ isLagging }) => isLagging);
    return Math.max(0, ...lagging.map(({ deleteBytes }) => deleteBytes));
  }

  get #isShort(): boolean {
    return this.#hasRefused || this.#space.isNearlyFull;
  }

  #isReclaimDue(nowMs: number): boolean {
    if (this.#space.left === null || nowMs < this.#notBeforeMs) return false;
    if (this.#space.pendingBytes > this.#space.pendingBytesMax) return true;
    return nowMs - this.#reclaimedMs >= FLUSH_MS && (this.#isShort || this.#snapshotBytes > 0);
  }

  /** Flushes the memtables of all groups, and compacts the WAL behind them. */
  async #reclaim(): Promise<void> {
    const space = this.#space;
    const order = { logBytes: space.pendingBytesMax / 2, snapshotBytes: this.#snapshotBytes, isShort: this.#isShort };
    this.#isReclaiming = true;
    this.#hasRefused = false;
    await Promise.resolve(); // The caller may be in the middle of a turn.
    await this.#syncLog(); // Seals a segment that one large entry has filled.
    for (const member of this.#members.values()) if (!this.#isClosed) await member.reclaim(order);
    await this.#syncLog(); // Segments are deleted once their cuts are durable.
    this.#reclaimedMs = this.#clock.monotonicMs();
    if (this.#options.storage.log.bytes > space.pendingBytesMax) this.#notBeforeMs = this.#reclaimedMs + RETRY_MS;
    this.#isReclaiming = false;
    this.#refreshSoon();
  }

  /** Looks at the disk again shortly, because segments and tables are deleted in the background. */
  #refreshSoon(): void {
    if (this.#isClosed) return;
    this.#stopRefresh ??= this.#scheduler.after(REFRESH_MS, () => {
      this.#stopRefresh = null;
      this.#space.refresh();
    });
  }

  #syncLog(): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => this.#options.storage.log.append([], true, resolve));
  }

  close(): void {
    this.#isClosed = true;
    this.#stopRefresh?.();
    this.#space.close();
  }
}
