import { logIndex, type GroupId, type LogIndex, type Term } from '../../../base/brand.js';
import type { MemberOptions } from './options.js';

/**
 * The WAL bytes that any group may keep from being compacted. A group may also keep as many foreign bytes as its own
 * entries have, or as many as its state has: a lagging member would otherwise be sent that state.
 */
const PINNED_LOG_BYTES_MIN = 64 * 1024 * 1024;

/**
 * The size of a state whose snapshot takes about a second. A larger state retains its log for a connected follower, up
 * to `checkpointBytes`: a write stall would otherwise cost that follower a snapshot.
 */
const CHEAP_SNAPSHOT_BYTES = 64 * 1024 * 1024;

/** How long a disk that is filling up keeps the entries that a connected follower or an outgoing snapshot still needs. */
const AWAITED_MS_MAX = 3000;

/** The log beyond `retainBytes` that is kept for an archiver. A disk that is filling up keeps none. */
export const READER_BYTES_MAX = 64 * 1024 * 1024;

/** The spacing of milestones in applied bytes, and so the granularity of log compaction. */
export const MILESTONE_BYTES_MAX = 256 * 1024;

/** The order that each group gets when the disk is filling up. */
export interface ReclaimOrder {
  /** The size to which the replica's WAL must shrink, whatever `retainBytes` says. */
  readonly logBytes: number;
  /**
   * The room of a peer that ignores entries for lack of space; 0 if there is none. A state that fits drops its whole
   * log, so that the peer gets a snapshot instead of the writes that were deleted since.
   */
  readonly snapshotBytes: number;
  /** True if the disk is nearly full, so that even a little garbage is worth a merge. */
  readonly isShort: boolean;
}

/** A position in one log of a group: groups with a leader have one log, leaderless groups one per origin. */
export interface LogPosition {
  readonly log: GroupId;
  readonly index: LogIndex;
  readonly term: Term;
}

export type LogPositions = ReadonlyMap<GroupId, LogPosition>;
type Limits = ReadonlyMap<GroupId, Pick<LogPosition, 'index'>>;

/**
 * The log positions at the time when `bytesApplied` had been applied. With one log that is one position. With several
 * it is the last position of each log that advanced before the next milestone, because a log that never advances again
 * must still be compacted.
 */
interface Milestone {
  readonly bytesApplied: number;
  readonly positions: Map<GroupId, LogPosition>;
}

export interface LogRetentionOptions {
  readonly member: MemberOptions;
  /** The spacing of milestones in bytes, for a group with several logs. */
  readonly milestoneBytes?: number;
  /** The most log bytes that are retained after an outgoing snapshot, for its receiver to catch up from. */
  readonly pinnedBytesMax: number;
  kv(): { readonly flushBytes: number };
  /** The applied position of each log. */
  positions(): LogPositions;
  termOf(log: GroupId, index: LogIndex): Term;
  /** The lowest index whose term is known. A snapshot raises it, while the WAL may keep earlier entries. Default: 0. */
  baseIndex?(): number;
  /** The log positions of the oldest outgoing snapshot; null if none is being sent. */
  pinned(): Limits | null;
  /** True if a connected follower lacks the entry at `position`. Absent for a group without a leader. */
  isAwaited?(position: LogPosition): boolean;
  /** The index after which an archiver may still read a log; null without one. */
  readerIndex?(log: GroupId): LogIndex | null;
  /** Called when a checkpoint of `applied` is durable, just before the logs are compacted up to `cut`. */
  onCheckpointed(cut: LogPositions, applied: LogPositions): void;
}

/**
 * Decides how far a group's logs are compacted behind its checkpoints. Lagging peers and outgoing snapshots need entries
 * to stay, while the shared WAL, a full disk and a damaged segment need them gone.
 */
export class LogRetention {
  readonly #options: LogRetentionOptions;
  #bytesApplied = 0;
  /** The candidate positions for log compaction, oldest first. */
  #milestones: Milestone[] = [];
  /** The value of `#bytesApplied` when the WAL last held no entry of this group; null if that never happened. */
  #emptiedAtBytes: number | null = null;
  /** The time since which a follower or a snapshot has kept an order from being carried out; null if none does. */
  #awaitedSinceMs: number | null = null;

  constructor(options: LogRetentionOptions) {
    this.#options = options;
    // The entries recovered at startup may be compacted once enough new ones have followed.
    if (options.milestoneBytes !== undefined) {
      this.#milestones.push({ bytesApplied: 0, positions: new Map(options.positions()) });
    }
  }

  /** The size of all entries that were applied in this run. */
  get bytesApplied(): number {
    return this.#bytesApplied;
  }

  /** True if the WAL holds no applied entry of this group. */
  get isEmptied(): boolean {
    return this.#emptiedAtBytes === this.#bytesApplied;
  }

  get #pinnedLogBytesMax(): number {
    const { logBytesMax = Number.POSITIVE_INFINITY, store } = this.#options.member;
    const ownBytes = this.#bytesApplied - (this.#milestones[0]?.bytesApplied ?? this.#bytesApplied);
    const bytes = Math.min(logBytesMax, Math.max(PINNED_LOG_BYTES_MIN, store.bytes, 2 * ownBytes));
    const isRead = [...this.#options.positions().keys()].some((log) => this.#readerIndex(log) < Infinity);
    return isRead ? bytes + READER_BYTES_MAX : bytes;
  }

  #readerIndex(log: GroupId): number {
    return this.#options.readerIndex?.(log) ?? Infinity;
  }

  /** The index up to which a log that blocks the WAL is compacted. */
  #unblockingIndex(log: GroupId): number {
    const { log: wal, retainBytes } = this.#options.member;
    const [index, readerIndex] = [wal.heldBefore(log, retainBytes), this.#readerIndex(log)];
    return index <= readerIndex ? index : Math.max(readerIndex, wal.heldBefore(log, retainBytes + READER_BYTES_MAX));
  }

  /** Records that the log is applied up to `position`, whose entry has `bytes`. */
  onApplied(position: LogPosition, bytes: number): void {
    const { milestoneBytes } = this.#options;
    this.#bytesApplied += bytes;
    const bytesApplied = this.#bytesApplied;
    const latest = this.#milestones.at(-1);
    if (latest === undefined || bytesApplied - latest.bytesApplied >= (milestoneBytes ?? MILESTONE_BYTES_MAX)) {
      this.#milestones.push({ bytesApplied, positions: new Map([[position.log, position]]) });
    } else if (milestoneBytes !== undefined) latest.positions.set(position.log, position);
  }

  /** Notes that a snapshot has replaced the applied state. */
  onReplaced(): void {
    if (this.#options.milestoneBytes === undefined) this.#milestones = []; // The log restarts at the snapshot.
  }

  /** True if this group's entries keep the replica's WAL from being compacted to its allowed size. */
  get blocksCompaction(): boolean {
    const { log } = this.#options.member;
    const bytesMax = this.#pinnedLogBytesMax;
    if (log.bytes <= bytesMax) return false;
    return [...this.#options.positions().keys()].some((id) => log.heldBytes(id) > bytesMax);
  }

  /** The index up to which `order` compacts a log that is checkpointed up to `position`; 0 if it leaves the log alone. */
  reclaimedIndex({ index, log }: LogPosition, { logBytes, snapshotBytes }: ReclaimOrder): number {
    const { member } = this.#options;
    if (!this.isEmptied && member.store.bytes + this.#options.kv().flushBytes < snapshotBytes) return index;
    return Math.min(index, member.log.heldBeyond(log, logBytes));
  }

  /** Compacts the logs behind a durable checkpoint, which was taken at `bytesApplied` and may carry out an order. */
  compact(checkpointed: LogPositions, bytesApplied: number, order: ReclaimOrder | null): void {
    const pinned = this.#options.pinned();
    const cut = this.#takeCut(checkpointed, pinned);
    const held = this.blocksCompaction && (pinned === null || !isBeyond(checkpointed, pinned));
    let isEmpty = held && this.#extendCut(cut, checkpointed, ({ log }) => this.#unblockingIndex(log));
    if (order !== null && !this.#waitsForPeers(order, checkpointed, pinned)) {
      isEmpty = this.#extendCut(cut, checkpointed, (position) => this.reclaimedIndex(position, order));
    }
    if (isEmpty) this.#emptiedAtBytes = bytesApplied;
    this.#options.onCheckpointed(cut, checkpointed);
    for (const { log, index, term } of cut.values()) this.#options.member.log.cut(log, index, term);
  }

  /**
   * True while `order` would drop entries that a peer is about to get. Such a peer would need a snapshot instead, for
   * which a disk as full as this one has no room.
   */
  #waitsForPeers(order: ReclaimOrder, checkpointed: LogPositions, pinned: Limits | null): boolean {
    const isAwaited = [...checkpointed.values()].some((position) => {
      const index = logIndex(this.reclaimedIndex(position, order));
      if (pinned !== null && index > (pinned.get(position.log)?.index ?? 0)) return true;
      return index > 0 && this.#options.isAwaited?.({ ...position, index }) === true;
    });
    if (!isAwaited) this.#awaitedSinceMs = null;
    const { clock } = this.#options.member;
    return isAwaited && clock.monotonicMs() - (this.#awaitedSinceMs ??= clock.monotonicMs()) < AWAITED_MS_MAX;
  }

  /** The highest positions up to which the logs may be compacted, leaving about `retainBytes` behind the checkpoint. */
  #takeCut(checkpointed: LogPositions, pinned: Limits | null): Map<GroupId, LogPosition> {
    const { member, milestoneBytes = 0, pinnedBytesMax } = this.#options;
    const cut = new Map<GroupId, LogPosition>();
    const lagBytesMax = Math.min(member.checkpointBytes, member.store.bytes - CHEAP_SNAPSHOT_BYTES);
    let drop = 0;
    for (const { bytesApplied, positions } of this.#milestones) {
      const behindBytes = this.#bytesApplied - bytesApplied - milestoneBytes;
      const isPinned = pinned !== null && behindBytes < pinnedBytesMax && isBeyond(positions, pinned);
      if (behindBytes < member.retainBytes || isPinned || isBeyond(positions, checkpointed)) break;
      if (behindBytes < lagBytesMax && [...positions.values()].some((at) => this.#options.isAwaited?.(at))) break;
      const isUnread = [...positions.values()].some(({ index, log }) => index > this.#readerIndex(log));
      if (isUnread && behindBytes < member.retainBytes + READER_BYTES_MAX) break;
      for (const position of positions.values()) if (position.index > 0) cut.set(position.log, position);
      drop++;
    }
    this.#milestones.splice(0, drop);
    return cut;
  }

  /**
   * Extends `cut` to the index that `wanted` gives for each log, as far as the checkpoint covers it. Returns true if no entry of the group remains.
   */
  #extendCut(
    cut: Map<GroupId, LogPosition>,
    checkpointed: LogPositions,
    wanted: (position: LogPosition) => number,
  ): boolean {
    let isEmpty = true;
    for (const position of checkpointed.values()) {
      const { log: id } = position;
      const asked = wanted(position);
      const lowest = asked === 0 ? 0 : (this.#options.baseIndex?.() ?? 0);
      const index = logIndex(Math.min(position.index, Math.max(asked, lowest)));
      const behind = cut.get(id)?.index ?? 0;
      if (index > behind) {
        const isAll = index === position.index;
        cut.set(id, isAll ? position : { log: id, index, term: this.#options.termOf(id, index) });
      }
      isEmpty &&= Math.max(index, behind) === position.index;
    }
    this.#milestones = this.#milestones.filter(({ positions }) => isBeyond(positions, cut));
    return isEmpty;
  }
}

/** True if any log is further in `positions` than in `limits`. */
function isBeyond(positions: LogPositions, limits: Limits): boolean {
  return [...positions.values()].some(({ log, index }) => index > (limits.get(log)?.index ?? 0));
}
