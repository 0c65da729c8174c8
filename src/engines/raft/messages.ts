import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import type { Entry } from '../entry.js';
import type { MembershipRefusal } from './membership.js';

export type { Entry, EntryKind } from '../entry.js';

interface Base {
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** The sender's term; for pre-vote requests and granted pre-vote responses the *future* term (rule E2). */
  readonly term: Term;
}

/** Raft's AppendEntries request (Raft paper §5.3). Without entries it is a probe or a commit notice. */
export interface AppendRequest extends Base {
  readonly type: 'appendRequest';
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  readonly commit: LogIndex;
  readonly entries: readonly Entry[];
  /** Followers to which the receiver must relay this request (relays.ts). */
  readonly relayTo?: readonly ReplicaId[];
  /** The leader that issued this request, set only when `from` is a relay. */
  readonly leader?: ReplicaId;
  /** Marks a commit notice, which is answered only if it is rejected. */
  readonly isNotice?: boolean;
}

/**
 * Raft's AppendEntries response, sent only once the acknowledged entries are durable (rule R1). If accepted, `index` is
 * the last index known to match the leader. If rejected, `index` is the request's prevIndex, and (hintIndex, hintTerm)
 * is the follower's last entry with index <= prevIndex and term <= prevTerm (rule A2).
 */
export interface AppendResponse extends Base {
  readonly type: 'appendResponse';
  readonly rejected: boolean;
  readonly index: LogIndex;
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
  /**
   * Marks a rejection because the leader lacks the follower's committed entry at (hintIndex, hintTerm); see
   * lost-history.ts.
   */
  readonly diverged?: boolean;
  /** Set by the driver of a follower whose clients wait for changes, and so for the commit of these entries. */
  readonly wantsCommit?: boolean;
}

/**
 * The leader's heartbeat. `commit` is capped at the follower's match index (rule C3); `readRound` is the leader's own
 * round counter (rule L2).
 */
export interface Heartbeat extends Base {
  readonly type: 'heartbeat';
  readonly commit: LogIndex;
  readonly readRound: number;
  /** True if the leader offers quiescence (quiescence.ts). */
  readonly quiesce?: boolean;
}

export interface HeartbeatResponse extends Base {
  readonly type: 'heartbeatResponse';
  /** The heartbeat round being acknowledged; 0 requests a heartbeat from a quiescent leader. */
  readonly readRound: number;
  /** True if the follower accepts the heartbeat's offer of quiescence. */
  readonly quiesce?: boolean;
  /** The time for which the follower withholds its vote (lease-promise.ts); absent if it promises nothing. */
  readonly promiseMs?: number;
}

export interface VoteRequest extends Base {
  readonly type: 'voteRequest';
  readonly preVote: boolean;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** True if the election results from a leadership transfer, which bypasses leader stickiness (rule E4). */
  readonly transfer: boolean;
}

export interface VoteResponse extends Base {
  readonly type: 'voteResponse';
  readonly preVote: boolean;
  readonly granted: boolean;
  /**
   * The committed index that `to` acknowledged while `from` led; 0 or absent if unknown. A recipient with a shorter log
   * was rolled back (rule C4). A message with `term` 0 carries only this field.
   */
  readonly acknowledged?: LogIndex;
}

/** Tells the target of a leadership transfer to campaign immediately. */
export interface TimeoutNow extends Base {
  readonly type: 'timeoutNow';
}

/** A follower's request for a read index. `id` is the follower's own counter, never a client's token (rules L2, L7). */
export interface ReadIndexRequest extends Base {
  readonly type: 'readIndexRequest';
  readonly id: number;
}

export interface ReadIndexResponse extends Base {
  readonly type: 'readIndexResponse';
  readonly id: number;
  /** True if `index` is a valid read index; false if the responder is not the leader or cannot answer now. */
  readonly ok: boolean;
  readonly index: LogIndex;
}

/** A follower's request that the leader append a batch of commands or begin an encoded membership change. */
export interface ForwardProposal extends Base {
  readonly type: 'forwardProposal';
  readonly id: number;
  readonly kind: 'commands' | 'membership';
  readonly payload: Uint8Array;
}

export type ProposalRefusal = 'not_leader' | 'no_leader' | 'busy' | 'transferring';

/** The leader's answer to a forwarded proposal: appended at (index, entryTerm), or refused and not appended. */
export interface ForwardProposalResponse extends Base {
  readonly type: 'forwardProposalResponse';
  readonly id: number;
  readonly refused: ProposalRefusal | MembershipRefusal | null;
  readonly index: LogIndex;
  readonly entryTerm: Term;
}

/** One chunk of the checkpoint at (index, indexTerm), for a follower whose next entry was compacted. */
export interface SnapshotChunk extends Base {
  readonly type: 'snapshotChunk';
  /** Id of the snapshot stream; chunks of an older stream are dropped (rule S11). */
  readonly streamId: number;
  readonly index: LogIndex;
  readonly indexTerm: Term;
  /** Position of the chunk in its stream, counting from 0 without gaps. */
  readonly sequence: number;
  readonly last: boolean;
  readonly data: Uint8Array;
}

/** Acknowledges snapshot chunk `sequence`; for the last chunk, that the snapshot is durable and installed. */
export interface SnapshotChunkResponse extends Base {
  readonly type: 'snapshotChunkResponse';
  readonly streamId: number;
  readonly sequence: number;
  readonly ok: boolean;
}

export type RaftMessage =
  | AppendRequest
  | AppendResponse
  | Heartbeat
  | HeartbeatResponse
  | VoteRequest
  | VoteResponse
  | TimeoutNow
  | ReadIndexRequest
  | ReadIndexResponse
  | ForwardProposal
  | ForwardProposalResponse
  | SnapshotChunk
  | SnapshotChunkResponse;

export type RaftMessageType = RaftMessage['type'];
