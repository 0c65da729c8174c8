import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import type { Prng } from '../../base/prng.js';
import type { RaftStatus } from '../engine.js';
import type { LogPosition } from '../log/log.js';
import type { RecoveredLog } from '../log/recovery.js';
import type { TermStart } from '../log/term-starts.js';
import type {
  Membership,
  MembershipChange,
  MembershipCodec,
  MembershipPair,
  MembershipRefusal,
  PlacedMembership,
} from './membership.js';
import type { Entry, ProposalRefusal, RaftMessage, SnapshotChunk } from './messages.js';
import type { MemberOptions } from '../log/member.js';

/** Raft's persistent state, which must survive a restart (rule R3). */
export interface HardState {
  readonly term: Term;
  readonly vote: ReplicaId | null;
  /** The commit index at the time of writing. May lag without affecting safety (rule C6). */
  readonly commit: LogIndex;
}

export interface RaftOptions extends MemberOptions {
  /** The group's initial membership; UNKNOWN_MEMBERSHIP for a replica that joins an existing group. */
  readonly membership: Membership;
  readonly codec: MembershipCodec;
  readonly leaseReads: boolean;
  /** The length of a tick. Lease promises travel in milliseconds, since members may tick at different rates. */
  readonly tickMs: number;
  /** The ticks for which a lease promise of the previous run, under other options, may still hold (rule E9). */
  readonly earlierPromiseTicks?: number;
  /**
   * True if members keep no state across restarts (`memory: true`). A follower that returns empty is then replicated
   * from the start, instead of being reported as having lost entries (rules C4, M4).
   */
  readonly volatile?: boolean;
  /** Lets an idle group quiesce (quiescence.ts); the driver must then step `silent` events. Default: false. */
  readonly quiesces?: boolean;
  /** Serves followers outside the last quorum less often (deferred-replication.ts). Default: false. */
  readonly thrifty?: boolean;
  /**
   * Lets a removed member rejoin under the same id once it has deleted its state (rejoin.ts). Must be equal on all
   * members from the group's creation on.
   */
  readonly returns?: boolean;
  /**
   * The rejoin floor of a former member: the committed membership entry that removed it, or any later committed entry.
   * Passed at each start; may be ahead of the log.
   */
  readonly floor?: LogPosition;
  /** True for a new incarnation of a voter, which takes part in no election until its log reaches `floor`. */
  readonly hasLostVotes?: boolean;
  /**
   * The engine's random generator. Seed it with fresh entropy at each process start: it also numbers forwarded
   * requests, and a restarted member must not accept an answer meant for its previous run (rule L2).
   */
  readonly prng: Prng;
  /**
   * Compares two batches by their commands, since a leader may annotate the batch it appends. Default: byte equality.
   */
  readonly isSameBatch?: (a: Uint8Array, b: Uint8Array) => boolean;
  /** Hash keys, of which an entry shares one with each forwarded batch that `isSameBatch` accepts. Default: one for all. */
  readonly batchKeys?: (payload: Uint8Array, isEntry: boolean) => readonly number[];
  readonly limits: {
    readonly appendEntries: number;
    readonly appendBytes: number;
    readonly inflightMessages: number;
    readonly inflightBytes: number;
    readonly uncommittedBytes: number;
    readonly pendingReads: number;
    readonly forwardedProposals: number;
  };
  readonly recovered: RecoveredLog<Entry> & {
    /** The checkpoint's membership, active at `appliedIndex`; absent means the initial membership. */
    readonly membership?: PlacedMembership;
    /** The membership pair stored with the last hard state; recovery checks it against the entries. */
    readonly memberships?: MembershipPair;
  };
}

export type RaftEvent =
  /** One tick of the group's timer has passed. */
  | { readonly type: 'tick' }
  /**
   * The replica has begun or ceased to be saturated by the small batches of many groups. Meanwhile the member saves
   * messages and log writes (deferred-replication.ts).
   */
  | { readonly type: 'saturated'; readonly isSaturated: boolean }
  /** The event loop missed ticks (pause, GC), which voids the lease before any read is served (rule L6). */
  | { readonly type: 'stalled' }
  /** The next tick is followed at once by `ticks` more, which the event loop has missed (rule L10). */
  | { readonly type: 'overdue'; readonly ticks: number }
  | { readonly type: 'message'; readonly message: RaftMessage }
  /** Appends a batch, or forwards it to the leader. Yields exactly one proposal outcome with the same id. */
  | { readonly type: 'propose'; readonly id: number; readonly payload: Uint8Array }
  /** Leader: makes all later reads wait for every entry now in the log, committed or not. */
  | { readonly type: 'holdReads' }
  /** Leader: suspends deferred replication, because a client waits for more members than a quorum. */
  | { readonly type: 'sendToAll' }
  /** Leader: a client of `peer` waits for the last entry, so `peer` gets it and its commit index without delay. */
  | { readonly type: 'expedite'; readonly peer: ReplicaId }
  /** The transport refused the `forwardProposal` message with this id, so the leader never saw it. */
  | { readonly type: 'forwardDropped'; readonly id: number }
  /** Requests the read index for a linearizable read. Yields exactly one read outcome with the same id. */
  | {
      readonly type: 'readIndex';
      readonly id: number;
      /** Allows the read to be served under the leader's lease if `leaseReads` is on, skipping the heartbeat round. */
      readonly lease: boolean;
    }
  /** The driver has served a read under the lease. The group stays awake, and so keeps its lease. */
  | { readonly type: 'leaseRead' }
  /** All writes up to and including number `batch` are durable. */
  | { readonly type: 'persisted'; readonly batch: number }
  /** The state machine has applied all entries up to `index`. */
  | { readonly type: 'applied'; readonly index: LogIndex }
  /** A durable checkpoint covers `index`; the log may be compacted up to `cutIndex` (<= index). */
  | { readonly type: 'checkpointed'; readonly index: LogIndex; readonly cutIndex: LogIndex }
  /** Transfers leadership to `target`, or to the most up-to-date follower if null. */
  | { readonly type: 'transfer'; readonly target: ReplicaId | null }
  /** Makes the preferred leader of a new group campaign without waiting for an election timeout. */
  | { readonly type: 'stand' }
  /** Makes this member the only one, with all entries of its log committed (alone.ts). */
  | { readonly type: 'continueAlone' }
  /** A link to `peer` is up. */
  | { readonly type: 'reachable'; readonly peer: ReplicaId }
  /**
   * The link to `peer` is down and its messages in flight are lost (rule A5). `directoryReplaced` means that the peer
   * returns with an empty data directory, which voids its acknowledgements. That applies to learners only: such a voter
   * is refused (rule M4).
   */
  | { readonly type: 'unreachable'; readonly peer: ReplicaId; readonly directoryReplaced?: boolean }
  /** `peer` has lost its state, so its votes and acknowledgements no longer count (rule M10). */
  | { readonly type: 'forget'; readonly peer: ReplicaId }
  /** The link to `peer` has been silent for `ticks` (0 if unknown), so quiescent members can no longer rely on it. */
  | { readonly type: 'silent'; readonly peer: ReplicaId; readonly ticks: number }
  /** The snapshot stream started by a `sendSnapshots` effect has ended. */
  | { readonly type: 'snapshotSent'; readonly peer: ReplicaId; readonly index: LogIndex; readonly ok: boolean }
  /** Changes the membership, or forwards the change to the leader. Yields exactly one outcome with the same id. */
  | { readonly type: 'changeMembership'; readonly id: number; readonly change: MembershipChange }
  /**
   * The snapshot received through `snapshotChunks` is durable, and the state machine is at (index, indexTerm).
   * Committed entries beyond `index` that were already handed out must still be applied; they are not handed out again.
   */
  | {
      readonly type: 'snapshotInstalled';
      readonly from: ReplicaId;
      readonly index: LogIndex;
      readonly indexTerm: Term;
      /** The membership active at the snapshot's index. */
      readonly membership: PlacedMembership;
      /** The term starts that the snapshot's checkpoint has stored. */
      readonly termStarts?: readonly TermStart[] | undefined;
    }
  /** A fully received snapshot could not be installed; the member may accept appends and campaign again. */
  | { readonly type: 'snapshotAborted' };

/** One atomic write to the write-ahead log: the hard state, then the entries (rule R4). */
export interface Persist<E = Entry, M = MembershipPair> {
  /** Number of this write within its group, counting from 1; the `persisted` event echoes it. */
  readonly batch: number;
  readonly hardState: HardState | null;
  /** The membership pair, written exactly when `hardState` is. */
  readonly memberships: M | null;
  /** Entries to append. If the first conflicts, stored entries from its index on are discarded (rule A1). */
  readonly entries: readonly E[];
  /** Whether the write needs an fsync; false if only the commit index changed (rule R3). */
  readonly mustSync: boolean;
}

export interface ProposalOutcome {
  readonly id: number;
  /** Position of the appended batch. The batch took effect if and only if the entry committed there has this term. */
  readonly accepted: { readonly index: LogIndex; readonly term: Term } | null;
  /** Reason for a refusal, which guarantees that nothing was appended. */
  readonly refused: ProposalRefusal | null;
}

export interface MembershipOutcome {
  readonly id: number;
  /** Position of the change's first entry. The change is done once a non-joint membership at or after it commits. */
  readonly accepted: { readonly index: LogIndex; readonly term: Term } | null;
  /** Reason for a refusal, which guarantees that nothing was appended. */
  readonly refused: MembershipRefusal | ProposalRefusal | null;
}

export interface ReadOutcome {
  readonly id: number;
  /** The read index: the read may be served once it is applied. Null if the read was refused. */
  readonly index: LogIndex | null;
  readonly refused: 'no_leader' | 'not_leader' | 'busy' | null;
  /** True for a lease read, which must be checked again with `leaseValid` before it is served (rule L6). */
  readonly lease: boolean;
}

export interface RaftEffects {
  /** Messages that may be sent at once. */
  readonly messages: readonly RaftMessage[];
  readonly persist: Persist | null;
  /** Messages held until this drain's write and all earlier ones are durable (rule R1). */
  readonly afterPersist: readonly RaftMessage[];
  /** Newly committed entries in order, without gaps; each is handed out exactly once. */
  readonly committed: readonly Entry[];
  readonly proposals: readonly ProposalOutcome[];
  readonly reads: readonly ReadOutcome[];
  readonly membershipOutcomes: readonly MembershipOutcome[];
  /** The active membership, if an append, a truncation or a snapshot changed it since the last drain. */
  readonly membership: PlacedMembership | null;
  /** Followers to which the driver must start streaming the latest checkpoint. */
  readonly sendSnapshots: readonly { readonly to: ReplicaId; readonly term: Term }[];
  /** Snapshot chunks from the current leader, which the driver stores in order and acknowledges. */
  readonly snapshotChunks: readonly SnapshotChunk[];
  /** The new status, if role, term or leader changed since the last drain. */
  readonly changed: RaftStatus | null;
}
