import type { Command, ScriptMessage } from '../kv/types.js';
import type { GroupId, ReplicaId } from '../base/brand.js';
import type { Clock, ClockMemory } from '../base/clock.js';
import type { Dot } from '../base/dot.js';
import type { KvorumError } from '../base/errors/error.js';
import type { Logger } from '../base/logger.js';
import type { Prng } from '../base/prng.js';
import type { Scheduler } from '../base/scheduler.js';
import type { Topology } from '../config/topology.js';
import type { EngineStatus } from '../engines/engine.js';
import type { LeaderlessLimits } from '../engines/leaderless/events.js';
import type { OriginBatch } from '../engines/leaderless/types.js';
import type { RaftOptions } from '../engines/raft/events.js';
import type { Entry } from '../engines/raft/messages.js';
import type { Discarded } from '../engines/semisync/events.js';
import type { Storage } from '../storage/storage.js';
import type { Transport } from '../transport/transport.js';
import type { FoundingNote } from './founding-note.js';
import type { DiskRooms } from './disks/disk-rooms.js';
import type { SyncTuning } from './sync-tuning.js';
import type { ScriptReplica } from '../commands/script-replica.js';
import type { Backlog } from './committed-messages.js';

export interface ReplicaOptions {
  readonly topology: Topology;
  readonly self: ReplicaId;
  readonly storage: Storage;
  readonly transport: Transport;
  /** Adds the traffic that is no business of the replica, and may flow only to admitted peers: pub/sub. */
  readonly wrapLinks?: (links: Transport) => Transport;
  /** The error if another directory has taken the place of the data directory; otherwise null. */
  exchanged?(): KvorumError | null;
  /** The room on the disks of the replica and its peers; absent if the disk is not monitored. */
  readonly disks?: DiskRooms | undefined;
  readonly prng: Prng;
  readonly logger: Logger;
  readonly clock?: Clock;
  /** Absent if the replica has no data directory. */
  readonly clockMemory?: ClockMemory | undefined;
  /** Absent if the replica has no data directory. */
  readonly note?: FoundingNote | undefined;
  readonly scheduler?: Scheduler;
  /** Whether the replica takes part in the system group, which stores the cluster metadata. */
  readonly hasSystemGroup?: boolean;
  /** Whether the replica states its addresses, and follows those that its peers state. */
  readonly exchangesAddresses?: boolean;
  /** Called once when the replica fails. All pending requests have been answered, and the owner must close it. */
  onFailed(error: KvorumError): void;
  onChanged(group: GroupId, status: EngineStatus): void;
  /** Called with a message that a script published while it served a request forwarded by another replica. */
  readonly onPublished?: (message: ScriptMessage) => void;
  /** See MemberOptions. */
  readonly scriptReplica: ScriptReplica;
  readonly backlog?: Backlog | undefined;
  /** Called for each applied entry; a hook for invariant checks only. */
  readonly onApplied?: (group: GroupId, entry: Entry) => void;
  /** A hook for invariant checks: semisync entries are being truncated, and have been saved to a lost-writes file. */
  readonly onDiscarded?: (group: GroupId, discarded: Discarded) => void;
  /** A hook for invariant checks: a leaderless group has applied a batch. */
  readonly onDelivered?: (group: GroupId, batch: OriginBatch) => void;
  /** A hook for invariant checks: a merging group has executed a batch. */
  readonly onExecuted?: (group: GroupId, dot: Dot, commands: readonly Command[], nowMs: number, stepMs: number) => void;
  /** Overrides of the Raft limits in LIMITS; tests use small ones to make rare paths common. */
  readonly engineLimits?: Partial<RaftOptions['limits']>;
  /**
   * Makes all groups, not only partitions, share read rounds and pace their batches (batch-pacer.ts). The simulator sets
   * a slow pace, so that a few clients reach these paths.
   */
  readonly sharedPace?: { readonly batchMs: number; readonly writesMin: number } | undefined;
  /** The sizes of the pieces and slices of full syncs, which the simulator shrinks. */
  readonly syncTuning?: SyncTuning | undefined;
  /** The highest feature level to offer, which is lower in a replica that stands for an older release. Default: this build's. */
  readonly supportedLevel?: number;
  /** The old-space limit of the replica's heap, which bounds its memtables and its groups' requests. Default: none. */
  readonly heapBytes?: number | undefined;
  /** Called every few milliseconds while a group replays a long entry. An exception stops the replica. */
  readonly onReplayProgress?: () => void;
  /** Called about twice per heartbeat interval from within a long command. */
  readonly onBlocked?: (blockedMs: number) => void;
  /** Memory for the change history that a keyspace keeps for watchers. Default: storage.retainBytes. */
  readonly historyBytes?: number;
  /** The most keys of a flush that the change history lists. The simulator lowers it. */
  readonly flushListedMax?: number | undefined;
  /** Whether idle Raft and leaderless groups become quiescent, without messages and ticks. Default: true. */
  readonly quiesces?: boolean;
  readonly leaderlessLimits?: Partial<LeaderlessLimits>;
}
