import type { Racks } from '../racks.js';
import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import type { Prng } from '../../base/prng.js';
import type { RecoveredLog } from '../log/recovery.js';
import type { Persist } from '../raft/events.js';
import type { TermStart } from '../log/term-starts.js';
import type { MemberChange } from './members.js';
import type { PlacedQuorum, SemisyncEntry, SemisyncMessage, SnapshotChunk } from './messages.js';
import type { SemisyncStatus } from './semisync.js';
import type { LogPosition } from '../log/log.js';
import type { MemberOptions } from '../log/member.js';

export type { HardState } from '../raft/events.js';

export interface SemisyncOptions extends MemberOptions {
  /** Absent if each member is a rack of its own. */
  readonly racks?: Racks;
  /** The founding members. Empty on a replica that is to be added, which has no data even if it was a member before. */
  readonly members: readonly ReplicaId[];
  /**
   * True for a founding member that was never removed, even if `members` is empty. It needs no invitation, which
   * leaders send only to replicas that they add.
   */
  readonly isFounder?: boolean;
  /** The position that stands in for a lost log, in promises too unless the hard state is a rebuilding one (rejoin.ts). */
  readonly floor?: LogPosition;
  /** The member that leads the first epoch. */
  readonly leader: ReplicaId;
  /**
   * The group's initial write quorum in followers: 1 to F, or 0 with `allowAsync`. It must not follow later edits of
   * the topology, since the active quorum comes from the log.
   */
  readonly writeQuorum: number;
  /** Permits a write quorum of 0, with which an acknowledged write may be on the leader's disk only. */
  readonly allowAsync: boolean;
  /** The failover mode. With `manual` only an operator replaces a leader, but a restarted leader resumes by itself. */
  readonly promotion: 'auto' | 'manual';
  /** Ticks without replication progress after which a follower counts as unavailable (rule Q6). */
  readonly maxLagTicks: number;
  /** Timeout of an operator's promotion, in ticks. A forced one proceeds with the answers it has. */
  readonly promotionTicks: number;
  /**
   * True if members keep no state across restarts. Followers are then expected to return without log or promises, and
   * acknowledged writes do not outlive them.
   */
  readonly volatile?: boolean;
  /**
   * The engine's random generator. Seed it freshly at each process start, since it also offsets the freshness clock.
   */
  readonly prng: Prng;
  readonly limits: {
    readonly appendEntries: number;
    readonly appendBytes: number;
    readonly inflightMessages: number;
    readonly inflightBytes: number;
    readonly uncommittedBytes: number;
    readonly pendingReads: number;
  };
  readonly recovered: RecoveredLog<SemisyncEntry> & {
    /** The checkpoint's write quorum, active after `appliedIndex`; absent means the initial one. */
    readonly quorum?: PlacedQuorum;
  };
}

export type SemisyncEvent =
  /** One tick of the group's timer has passed. */
  | { readonly type: 'tick' }
  /** The event loop missed ticks, which voids this member's bound on its staleness. */
  | { readonly type: 'stalled' }
  | { readonly type: 'message'; readonly message: SemisyncMessage }
  /** Leader only: appends a batch. Yields exactly one proposal outcome with the same id. */
  | { readonly type: 'propose'; readonly id: number; readonly payload: Uint8Array }
  /** Leader only: changes the write quorum. Yields exactly one outcome in `quorumChanges` with the same id. */
  | { readonly type: 'setQuorum'; readonly id: number; readonly writeQuorum: number }
  /** Leader only: adds or removes a member. Yields exactly one outcome in `memberChanges` with the same id. */
  | { readonly type: 'changeMembers'; readonly id: number; readonly change: MemberChange }
  /** Requests a strong read, for which the leader confirms its ballot. Yields one read outcome with the same id. */
  | { readonly type: 'readIndex'; readonly id: number }
  /**
   * An operator's request that this member lead; yields exactly one promotion outcome with the same id. With `force` it
   * proceeds with the members that answer in time, even if that may lose acknowledged writes. A forced promotion may
   * set a new write quorum, also on the current leader. With `yields`, a pre-vote that learns of a higher ballot ends as `yielded`.
   */
  | {
      readonly type: 'promote';
      readonly id: number;
      readonly force: boolean;
      readonly writeQuorum?: number;
      readonly yields?: boolean;
    }
  /** Makes this member the only one, with all entries of its log committed (alone.ts). */
  | { readonly type: 'continueAlone' }
  /** A forced promotion has replaced this member's history by that of `leader`, which reuses one of its epochs. */
  | { readonly type: 'replaced'; readonly leader: ReplicaId; readonly term: Term }
  /** All writes up to and including number `batch` are durable. */
  | { readonly type: 'persisted'; readonly batch: number }
  /** The state machine has applied all entries up to `index`. */
  | { readonly type: 'applied'; readonly index: LogIndex }
  /** A durable checkpoint covers `index`; the log may be compacted up to `cutIndex` (<= index). */
  | { readonly type: 'checkpointed'; readonly index: LogIndex; readonly cutIndex: LogIndex }
  /** The link to `peer` is down, and its messages in flight are lost. */
  | { readonly type: 'unreachable'; readonly peer: ReplicaId }
  /** `peer` has lost its state, so its promises and acknowledgements no longer count (rule M10). */
  | { readonly type: 'forget'; readonly peer: ReplicaId }
  /** The snapshot stream started by a `sendSnapshots` effect has ended. */
  | { readonly type: 'snapshotSent'; readonly peer: ReplicaId; readonly index: LogIndex; readonly ok: boolean }
  /**
   * The snapshot received through `snapshotChunks` is durable, and the state machine is at (index, indexTerm). That is
   * an advance, unless the snapshot `replaces` a divergent history.
   */
  | {
      readonly type: 'snapshotInstalled';
      readonly index: LogIndex;
      readonly indexTerm: Term;
      /** The `replaces` flag of the snapshot's chunks. */
      readonly replaces: boolean;
      /** The write quorum active after the snapshot's index. */
      readonly quorum: PlacedQuorum;
      /** The term starts that the snapshot's checkpoint has stored. */
      readonly termStarts?: readonly TermStart[] | undefined;
    }
  /** A fully received snapshot could not be installed. */
  | { readonly type: 'snapshotAborted' };

/** Reasons for refusing a write; a refusal guarantees that nothing was appended. */
export type WriteRefusal =
  | { readonly reason: 'not_leader' | 'busy' | 'invalid' }
  /** Fewer followers are available than the write quorum requires (rule Q1). */
  | { readonly reason: 'not_enough_replicas'; readonly available: number; readonly required: number };

export interface ProposalOutcome {
  readonly id: number;
  /** Position of the appended batch. The batch took effect if and only if the entry committed there has this term. */
  readonly accepted: { readonly index: LogIndex; readonly term: Term } | null;
  readonly refused: WriteRefusal | null;
}

export interface QuorumOutcome extends ProposalOutcome {
  /** The previous write quorum, which commits the change's own entry; later entries need the new one. */
  readonly before: number;
}

/** Reasons for refusing a membership change; a refusal guarantees that nothing was appended. */
export type MembersRefusal =
  | 'not_leader'
  /** Another change is pending, or the leader's no-op is not committed yet. Retryable. */
  | 'change_pending'
  | 'already_member'
  | 'unknown_member'
  /** The new member is still receiving the log. Retry until it has caught up. */
  | 'not_caught_up'
  /** After the change, fewer followers would be available than the write quorum requires. */
  | 'would_lose_quorum'
  /** The leader cannot be removed; another member must be promoted first. */
  | 'is_leader'
  /** The group has used up its member slots. */
  | 'too_many_members';

export interface MembersOutcome {
  readonly id: number;
  /** Position of the change's first entry. The change is done once it is committed with nothing `changing`. */
  readonly accepted: { readonly index: LogIndex; readonly term: Term } | null;
  readonly refused: MembersRefusal | null;
}

export interface ReadOutcome {
  readonly id: number;
  /** The read index: the read may be served once it is applied. Null if the read was refused. */
  readonly index: LogIndex | null;
  /** Reason for refusing the read; `unconfirmed` means that too few followers answered in time. */
  readonly refused: 'not_leader' | 'busy' | 'unconfirmed' | null;
}

/** The result of an operator's promotion. */
export interface PromotionOutcome {
  readonly id: number;
  /** The first position of the new epoch, if this member became leader. */
  readonly accepted: { readonly term: Term; readonly index: LogIndex } | null;
  /**
   * Reason for refusing the promotion:
   *
   * - `not_enough_promises`: only `promised` of `required` answered; nothing changed unless the ballot was taken.
   * - `diverged`: this member applied entries that the others lack, and needs a full sync first.
   * - `replaced`: a higher ballot won.
   * - `busy`: a full sync, a stalled disk or another promotion is in the way.
   * - `invalid`: the write quorum is out of range, or was given without force.
   * - `not_member`: this replica is not a member, or is being removed.
   */
  readonly refused:
    | 'not_enough_promises'
    | 'diverged'
    | 'replaced'
    | 'yielded'
    | 'busy'
    | 'already_leader'
    | 'invalid'
    | 'not_member'
    | null;
  readonly promised: readonly ReplicaId[];
  /** The promise quorum P: with this many promises, some promised log holds every acknowledged write (rule Q4). */
  readonly required: number;
  /** True if a forced promotion had fewer than P promises, so that the adopted log may lack acknowledged writes. */
  readonly lossPossible: boolean;
}

/**
 * Entries being rolled back from this member's log. The driver must save them in a lost-writes file before it persists
 * anything of this or a later drain (rule Q5).
 */
export interface Discarded {
  /** The epoch whose log replaces the discarded entries. */
  readonly epoch: Term;
  readonly entries: readonly SemisyncEntry[];
  /** This member's commit index. If it reaches into the discarded entries, acknowledged writes are lost. */
  readonly commit: LogIndex;
  /** False if the other log was compacted and could not be compared, so that it may contain some of the entries. */
  readonly certain: boolean;
  /**
   * True if the applied state diverges before the first entry. Those writes exist only in the checkpoint that a full
   * sync replaces, so their loss is reported but they are saved in no file.
   */
  readonly beforeLog: boolean;
}

export interface SemisyncEffects {
  /** Messages that may be sent at once. */
  readonly messages: readonly SemisyncMessage[];
  readonly persist: SemisyncPersist | null;
  /** Messages held until this drain's write and all earlier ones are durable (rule R1). */
  readonly afterPersist: readonly SemisyncMessage[];
  /** Newly committed entries in order, without gaps; each is handed out exactly once. */
  readonly committed: readonly SemisyncEntry[];
  readonly proposals: readonly ProposalOutcome[];
  readonly quorumChanges: readonly QuorumOutcome[];
  readonly memberChanges: readonly MembersOutcome[];
  readonly reads: readonly ReadOutcome[];
  readonly promotions: readonly PromotionOutcome[];
  readonly discarded: readonly Discarded[];
  /** Snapshot streams of the latest checkpoint to start; each chunk carries the fields of its order. */
  readonly sendSnapshots: readonly SnapshotOrder[];
  /**
   * Snapshot chunks that the driver stores in order and acknowledges. A snapshot with `replaces` is installed only once
   * all writes up to this drain's are durable, so that the member's rebuilding state survives a crash.
   */
  readonly snapshotChunks: readonly SnapshotChunk[];
  /** The new status, if role, term or leader changed since the last drain. */
  readonly changed: SemisyncStatus | null;
}

export interface SnapshotOrder {
  readonly to: ReplicaId;
  readonly term: Term;
  readonly replaces: boolean;
  readonly forcedTerm: Term;
}

/**
 * One atomic write to the write-ahead log, as in Raft. `term` is the promised ballot and `vote` its owner; a null vote
 * marks a log being rebuilt after a forced promotion, whose promises do not count (vote.ts).
 */
export type SemisyncPersist = Omit<Persist<SemisyncEntry>, 'memberships'>;
