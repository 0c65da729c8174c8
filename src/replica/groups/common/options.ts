import type { GroupId, ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { Logger } from '../../../base/logger.js';
import type { Libraries } from '../../../commands/libraries.js';
import type { EngineMessage } from '../../../engines/messages.js';
import type { CacheBudget } from '../../../kv/cache.js';
import type { CheckpointStore, Log } from '../../../storage/storage.js';
import type { WritableLevel } from '../ordered/group-level.js';
import type { AgreedTime } from './agreed-time.js';
import type { CheckpointQueue } from './checkpoint-queue.js';
import type { MemtableBudget } from './memtable-budget.js';
import type { RateLimiter } from './rate-limiter.js';
import type { DiskRooms } from '../../disks/disk-rooms.js';
import type { FairShare } from '../../fair-share.js';
import type { ScriptReplica } from '../../../commands/script-replica.js';
import type { Backlog } from '../../committed-messages.js';

/** The services and settings that a replica gives to each member, for every engine. */
export interface MemberOptions {
  readonly group: GroupId;
  readonly self: ReplicaId;
  readonly store: CheckpointStore;
  readonly log: Log;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly requestTimeoutMs: number;
  /** The option `limits.commandTimeMs`. Default: that of DEFAULT_POLICY. */
  readonly commandTimeMs?: number;
  /** How long a write waits for a leader. Default: PARKED_MS_MAX. */
  readonly leaderWaitMs?: number;
  /** The default and maximum time that a request waits for the state that its session token has seen. */
  readonly sessionWaitMs: number;
  /** The applied bytes since the last checkpoint that trigger the next one at the latest. */
  readonly checkpointBytes: number;
  /** The log bytes that are retained behind a checkpoint for lagging members (rule S2). */
  readonly retainBytes: number;
  /**
   * The entry bytes whose changes stay in memory for watches: this partition's share of its keyspace's. Default:
   * `retainBytes`.
   */
  readonly historyBytes?: number;
  /** The most keys of a flush that the change history lists. The simulator lowers it. */
  readonly flushListedMax?: number | undefined;
  /**
   * The WAL size beyond which one group may not block compaction; unlimited by default. A group that rarely writes
   * never reaches its own checkpoint threshold, and would pin whole segments of the others.
   */
  readonly logBytesMax?: number;
  /** The replica's budget for caching checkpoint records. Without it nothing is cached. */
  readonly cacheBudget?: CacheBudget;
  /** The replica's budget for the unflushed changes of all groups. Without it only each group's own are bounded. */
  readonly memtables?: MemtableBudget;
  /** True for the system group, which never waits for the memory of others: splits and moves end through it. */
  readonly isEssential?: boolean;
  /** This replica's old-space limit; unlimited by default. */
  readonly heapBytes?: number | undefined;
  /** The room on the disks of the replica and its peers. Without it no request is checked against it. */
  readonly disks?: DiskRooms | undefined;
  /** The cluster time, by which keys expire in groups with a leader. Default: the local clock. */
  readonly agreedTime?: AgreedTime;
  /** The feature level of the cluster. Default: the highest level of this build. */
  readonly clusterLevel?: WritableLevel;
  /** The rate limit for outgoing snapshots; unlimited by default. */
  readonly rateLimiter?: RateLimiter;
  /** The queue that serializes the checkpoints of the replica's groups. Without it a checkpoint starts at once. */
  readonly checkpoints?: CheckpointQueue;
  /**
   * The smallest old-space limit among this replica and the members of the group, including those that are down.
   * Infinity if none is known.
   */
  smallestHeapBytes?(): number;
  /** The function libraries that this replica has applied. */
  readonly libraries?: () => Libraries;
  /** Whether an archiver may read this group's log, and so needs a timestamp in every batch. */
  readonly isArchived?: () => boolean;
  readonly scriptReplica?: ScriptReplica | undefined;
  /** Publishes the messages of committed entries. Without it they are part of their command's result. */
  readonly backlog?: Backlog | undefined;
  /** Whether large batches and snapshot chunks are compressed; false if absent. */
  readonly compresses?: boolean;
  isUp(peer: ReplicaId): boolean;
  /** Schedules a turn that drains this member. */
  wake(): void;
  /** Sends heartbeats during long work that blocks the event loop (loop/keep-alive.ts). */
  keepAlive?(): void;
  /** Makes a leader pause after a slow request. */
  readonly share?: FairShare;
  /** The time with which request deadlines are compared, which long commands hold back (loop/deadline-delay.ts). */
  dueMs?(nowMs: number): number;
  /** Called every few milliseconds of a long entry, until the member has caught up. An exception stops the replica. */
  onReplayProgress?(): void;
  /**
   * Reports an exception that has interrupted a change of the state. Returns true if it is damage for which the repair
   * has halted the member (GroupMember.halt); otherwise it must be thrown on.
   */
  halts?(error: unknown): boolean;
  send(message: EngineMessage): void;
  onFailed(error: unknown): void;
}
