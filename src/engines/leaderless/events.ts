import type { OriginId, ReplicaId } from '../../base/brand.js';
import type { Prng } from '../../base/prng.js';
import type { Regions } from '../regions.js';
import type { LeaderlessMessage } from './messages.js';
import type { Dot, OriginBatch, Vector } from './types.js';

/** The log of one origin as the storage recovered it. */
export interface RecoveredOrigin {
  readonly origin: OriginId;
  /** Last position compacted from the log, and covered by the checkpoint. */
  readonly baseSeq: number;
  readonly baseBoot: number;
  /** The retained batches, which follow `baseSeq` without a gap. */
  readonly batches: readonly OriginBatch[];
}

export interface LeaderlessOptions {
  readonly engine: 'lww' | 'causal';
  readonly self: ReplicaId;
  /** The origin that this replica writes under. */
  readonly origin: OriginId;
  /** The boot count, which increases at each start with the same data directory. */
  readonly boot: number;
  /**
   * True if the origin has never written: a new data directory or writer id. Before its first write it needs a
   * member's digest, so that its clock is not below the stable counter (rule G6), unless it is alone or the whole group
   * is new.
   */
  readonly fresh: boolean;
  /** True while this replica is joining its cluster. A majority without writes then does not show that the group is new. */
  readonly isJoining?: (() => boolean) | undefined;
  /** All members, including this one. Changed only by `members` events, never by failure detection. */
  readonly members: readonly ReplicaId[];
  /** The regions of the members, for relaying; absent if all are in one region. */
  readonly regions?: Regions | undefined;
  readonly tickMs: number;
  /** Mean gossip interval when idle, with 20 % jitter. A member that is behind gossips ten times as often. */
  readonly gossipTicks: number;
  /** True if the driver starts the regular gossip rounds by `round` events, for all its groups at once. */
  readonly sharesRounds?: boolean;
  /** Whether the driver lets a group of these members become quiescent now; without it, the group never does. */
  readonly mayQuiesce?: ((members: readonly ReplicaId[]) => boolean) | undefined;
  /** Whether the driver takes a peer's batch now. If so, the batch is accepted; otherwise it waits for `admitAgain`. */
  readonly admits?: ((batch: OriginBatch) => boolean) | undefined;
  /** Grace period after a start during which writes wait for the members' digests, to detect a rollback. */
  readonly startGraceTicks: number;
  /** True if members keep no state across restarts. */
  readonly volatile: boolean;
  readonly prng: Prng;
  /** Returns the incrementally maintained range hash of the applied state (src/kv/dotted); null to omit it. */
  root(): { readonly hash: string; readonly collectedTo: number } | null;
  readonly limits: LeaderlessLimits;
  readonly recovered: {
    readonly origins: readonly RecoveredOrigin[];
    /** The checkpoint's version vector; later batches are delivered by the first drain. */
    readonly applied: Vector;
    /** Boot count of each origin's last batch in the checkpoint. */
    readonly appliedBoots: Vector;
    /** Highest Lamport counter in the checkpoint. */
    readonly counter: number;
    /** Counter up to which tombstones were collected; no new batch may be at or below it. */
    readonly collectedTo: number;
    /** Retired origins: no replica writes under them any more, and every member has all their batches. */
    readonly retired: readonly OriginId[];
    /** Batches from the logs of a copy that was set aside. Each is accepted as soon as its predecessor is. */
    readonly salvaged?: readonly OriginBatch[];
  };
}

export interface LeaderlessLimits {
  /** Maximum number of batches, and of bytes, in one delta message. */
  readonly deltaBatches: number;
  readonly deltaBytes: number;
  /** Maximum bytes of batches in flight to one peer. */
  readonly inflightBytes: number;
  /** Limits on received but undeliverable batches, per origin because a shared pool can deadlock (rule D2). */
  readonly bufferedBatches: number;
  readonly bufferedBytes: number;
  /** Maximum bytes of local and remote batches awaiting fsync; beyond it writes are refused as `busy`. */
  readonly unpersistedBytes: number;
  /** Maximum number of waiting `awaitDots` requests. */
  readonly ensures: number;
  /** Maximum number of origins in a vector, counting members and their former writer ids. */
  readonly origins: number;
  /** Maximum advance of the local clock by one received counter, and by one member per hour (rule G2). */
  readonly clockJump: number;
  /** Highest counter accepted or issued; at the ceiling, writes are refused as `clock_exhausted`. */
  readonly clockCeiling: number;
}

/** A durability requirement: for every element, `count` of its `members` must hold the writes. */
export type Requirement = readonly {
  readonly members: readonly ReplicaId[];
  readonly count: number;
  /** True if these acknowledgements are among those of another element, and only say where they must be. */
  readonly isAmongOthers?: true;
}[];

export type LeaderlessEvent =
  | { readonly type: 'tick' }
  /** `ticks` have passed while the member was quiescent. */
  | { readonly type: 'idleTicks'; readonly ticks: number }
  /** Starts a gossip round; see `sharesRounds`. */
  | { readonly type: 'round' }
  /** Nothing has arrived from `peer` for `ticks`, although its link is up. Reported to a quiescent member. */
  | { readonly type: 'silent'; readonly peer: ReplicaId; readonly ticks: number }
  | { readonly type: 'message'; readonly message: LeaderlessMessage }
  /** The link to `peer` is up, which triggers an immediate exchange of digests. */
  | { readonly type: 'peerUp'; readonly peer: ReplicaId }
  /** The link to `peer` is down: messages in flight to it are lost. */
  | { readonly type: 'peerDown'; readonly peer: ReplicaId }
  /** `peer` has lost its state, so its acknowledgements no longer count (rule M10). */
  | { readonly type: 'forget'; readonly peer: ReplicaId }
  /** The link to `peer` is up but refused a message, so batches in flight to it may be lost. */
  | { readonly type: 'dropped'; readonly peer: ReplicaId }
  /** The local event loop stalled, so the failure detector must not count the silence against the peers. */
  | { readonly type: 'stalled' }
  /** Requests a digest from every connected member at once. */
  | { readonly type: 'askAll' }
  /** The group's membership changed. */
  | { readonly type: 'members'; readonly members: readonly ReplicaId[] }
  /** Appends the next batch of the local origin. Yields exactly one `written` outcome with the same id. */
  | {
      readonly type: 'write';
      readonly id: number;
      readonly payload: Uint8Array;
      readonly commands: number;
      readonly wallMs: number;
      /** The highest counter that the sessions of this batch's clients have seen; the batch's counter exceeds it. */
      readonly seenCounter: number;
      /** Lists all dependencies, not only the new ones, because members have not waited for those of the previous batch. */
      readonly restates?: boolean;
    }
  /** All writes up to and including number `batch` are durable. */
  | { readonly type: 'persisted'; readonly batch: number }
  /**
   * Waits until all `dots` are durable at the members of `need`, pulling and pushing missing batches. Serves sessions,
   * write levels and read repair. Yields exactly one `waitOutcomes` outcome unless released.
   */
  | { readonly type: 'awaitDots'; readonly id: number; readonly dots: readonly Dot[]; readonly need: Requirement }
  | { readonly type: 'release'; readonly id: number }
  /** A checkpoint is durable, so the origin logs may be compacted up to `cut`. */
  | { readonly type: 'checkpointed'; readonly cut: Vector }
  /** The state machine has collected the tombstones up to `counter`, in response to a `collect` effect. */
  | { readonly type: 'collected'; readonly counter: number }
  /** The driver may now take a batch that `admits` has refused. */
  | { readonly type: 'admitAgain' }
  /** A full sync was received completely: the state may now reflect `vector`, which is not durable yet. */
  | { readonly type: 'fullSyncReceived'; readonly from: ReplicaId; readonly vector: Vector }
  /** The joined state is about to replace the applied one. Logs may restart, so no batch is accepted until the sync ends. */
  | { readonly type: 'fullSyncInstalling' }
  /** A full sync is durable: the state covers `vector`, and the logs of its origins restart there. */
  | {
      readonly type: 'fullSynced';
      readonly from: ReplicaId;
      readonly vector: Vector;
      readonly boots: Vector;
      readonly counter: number;
      readonly collectedTo: number;
    }
  /** A full sync failed. `whole` means that the next attempt must fetch the whole state. */
  | { readonly type: 'fullSyncFailed'; readonly from: ReplicaId; readonly whole?: boolean }
  /** The state machine treats the local origin as ended, so this replica needs a new one. */
  | { readonly type: 'originEnded' }
  /** The driver has persisted the new writer id requested by `renew`; this replica now writes as `origin`. */
  | { readonly type: 'renewed'; readonly origin: OriginId };

export interface WriteOutcome {
  readonly id: number;
  /** Position of the appended batch, which `deliver` returns once it is locally durable; null if refused. */
  readonly dot: Dot | null;
  readonly refused: 'busy' | 'starting' | 'clock_exhausted' | null;
}

export interface ReplicationWaitOutcome {
  readonly id: number;
  /** The outcome; `lost` means that a dot can never arrive: its origin is gone or never wrote it (rule D4). */
  readonly result: 'covered' | 'lost' | 'busy';
  readonly missing: readonly Dot[];
}

export interface LeaderlessEffects {
  /** Messages that may be sent at once. */
  readonly messages: readonly LeaderlessMessage[];
  /** Messages held until the pending write is durable; always empty in this engine. */
  readonly afterPersist: readonly LeaderlessMessage[];
  /** Local and remote batches to append to the log as one atomic unit, in order within each origin. */
  readonly persist: { readonly batch: number; readonly batches: readonly OriginBatch[] } | null;
  /** Durable batches whose dependencies are met. The driver applies them in order before answering anything. */
  readonly deliver: readonly OriginBatch[];
  readonly written: readonly WriteOutcome[];
  readonly waitOutcomes: readonly ReplicationWaitOutcome[];
  /**
   * Tells the driver to fetch the state from `from`, because no log holds the missing batches. The fullSyncRequest
   * lists the local vector in `have`, or nothing if `whole`. Answered by exactly one fullSynced or fullSyncFailed.
   *
   * A whole sync is needed if the sender may have collected tombstones that this replica never saw (a new or rolled
   * back data directory). Such a delete shows only as an absent item, so the driver then drops every local item that
   * was not sent although the sender's vector covers its dot. An incremental sync must end in fullSyncFailed with `whole`
   * unless `have` covers the sender's `stableVector`, or `lacksOnlyAbove` holds for its `collectedTo`.
   */
  readonly fullSync: { readonly from: ReplicaId; readonly whole: boolean } | null;
  /** Tells the driver to collect tombstones and expired items up to this counter, which is stable. */
  readonly collect: number | null;
  /**
   * Tells the driver to persist a new writer id and step `renewed`, because peers hold batches of the local origin
   * that a rollback of the data directory lost. Writes wait until then (rule G1).
   */
  readonly renew: { readonly reason: string; readonly above: readonly OriginId[] } | null;
  /** A peer with the same vector but another range hash, which means bit rot or a bug, never lag (rule G7). */
  readonly mismatch: { readonly peer: ReplicaId } | null;
  /** The new status, if this member's phase or the set of live members changed. */
  readonly changed: LeaderlessStatus | null;
}

/** The state of one leaderless member, as shown by `/status`. */
export interface LeaderlessStatus {
  readonly engine: 'lww' | 'causal';
  /** The phase. `starting`: may not write yet; `syncing`: in a full sync; `behind`: lacks its peers' initial data. */
  readonly state: 'starting' | 'syncing' | 'behind' | 'ready';
  readonly origin: OriginId;
  readonly boot: number;
  /** Current value of the Lamport clock. */
  readonly counter: number;
  readonly vector: Vector;
  /** Number of batches by which this member lags the most advanced peer, for each origin with a lag. */
  readonly behind: readonly Dot[];
  /** Number of received but undeliverable batches, per origin. */
  readonly buffered: readonly Dot[];
  /** The stable counter: every member has applied all writes up to it, so their tombstones may be collected. */
  readonly stable: number;
  /** Members that keep the stable counter from rising; empty if none does. */
  readonly stableBlockedBy: readonly ReplicaId[];
  readonly members: readonly MemberView[];
  readonly counters: LeaderlessCounters;
}

/** This member's local view of a peer. It is never gossiped and never changes the membership (rule G8). */
export interface MemberView {
  readonly id: ReplicaId;
  readonly alive: boolean;
  /** Phi-accrual suspicion level, which grows with the peer's silence. Above 8 the peer counts as down. */
  readonly phi: number;
  readonly lastHeardMs: number | null;
  /** The peer's current origin; null until its first digest in this run. */
  readonly origin: OriginId | null;
  /** Number of local batches that the peer lacks. */
  readonly lag: number;
  readonly syncing: boolean;
}

/** Event counters of a leaderless member, read when metrics are scraped. */
export interface LeaderlessCounters {
  readonly rounds: number;
  readonly deltasSent: number;
  readonly batchesSent: number;
  readonly bytesSent: number;
  readonly duplicates: number;
  readonly gaps: number;
  readonly overflows: number;
  readonly rejectedCounters: number;
  readonly rejectedBatches: number;
  readonly fullSyncsStarted: number;
  readonly fullSyncsDone: number;
  readonly renewals: number;
  readonly mismatches: number;
}
