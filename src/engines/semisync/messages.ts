import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import type { Members } from './members.js';

/**
 * The kinds of semisync entry. `noop` starts an epoch, and earlier entries commit only with it; its payload is empty,
 * or records a forced promotion or a new write quorum (epoch-header.ts). `commands` is one opaque batch of client
 * commands. `quorum` is a new write quorum of one byte, 0 to F (rule Q3), followed by the membership if that changes
 * too (members.ts).
 */
export type SemisyncEntryKind = 'noop' | 'commands' | 'quorum';

/** One entry of a semisync log; `term` is the epoch in which it was appended. */
export interface SemisyncEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: SemisyncEntryKind;
  readonly payload: Uint8Array;
}

/**
 * Common fields of the semisync messages. `term` is the sender's epoch: the highest ballot that it has promised,
 * durably if the message acknowledges anything. A ballot has one owner (ballot.ts), so a term identifies its leader. A
 * request of a lower epoch is answered with `fenced`; a higher epoch makes the receiver step down (rule Q4).
 */
interface Base {
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  readonly term: Term;
}

/** The leader's AppendEntries request, with its commit index. Without entries it is a probe. */
export interface AppendRequest extends Base {
  readonly type: 'appendRequest';
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  readonly commit: LogIndex;
  readonly entries: readonly SemisyncEntry[];
  /** Followers to which the receiver must relay this request (relays.ts). */
  readonly relayTo?: readonly ReplicaId[];
  /** The leader that issued this request, set only when `from` is a relay. */
  readonly leader?: ReplicaId;
}

/**
 * The follower's cumulative acknowledgement, sent only once the entries are durable. If accepted, `index` is the last
 * index known to match the leader. If rejected, `index` is the request's prevIndex, and (hintIndex, hintTerm) is where
 * the logs may still match: the follower's last entry with index <= prevIndex and term <= prevTerm (one probe per
 * epoch, rule Q2). A hintIndex above `index` is the follower's log base, before which it cannot compare.
 */
export interface AppendResponse extends Base {
  readonly type: 'appendResponse';
  readonly rejected: boolean;
  readonly index: LogIndex;
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
  /**
   * Marks a rejection because the follower has applied entries that the leader lacks, which takes a forced promotion.
   * Only a full sync that replaces its state can repair that.
   */
  readonly diverged: boolean;
}

/** The leader's heartbeat. Each broadcast is a numbered round, whose answers confirm the ballot. */
export interface Heartbeat extends Base {
  readonly type: 'epochHeartbeat';
  readonly round: number;
  /** The leader's commit index, which a follower adopts only as far as its log is known to match. */
  readonly commit: LogIndex;
  /** The index that this follower has acknowledged. A shorter log means that its disk lost entries (rule C4). */
  readonly acked: LogIndex;
  /**
   * Staleness bound in the follower's own time: when its clock read `freshClock`, nothing beyond `freshCommit` was
   * committed. A heartbeat round confirmed this, so a deposed leader cannot claim it. 0 means no bound.
   */
  readonly freshCommit: LogIndex;
  readonly freshClock: number;
}

/**
 * The leader's permission for an empty, joining replica to take part from this epoch on. Its slot is at least `slot`;
 * lower slots with its id belong to a former member.
 */
export interface Invitation extends Base {
  readonly type: 'invitation';
  readonly slot: number;
}

/** Confirms that the follower is in epoch `term`, and says nothing of its log. `clock` is echoed as `freshClock`. */
export interface HeartbeatResponse extends Base {
  readonly type: 'epochHeartbeatResponse';
  readonly round: number;
  readonly clock: number;
}

/** The configuration set by the entry at `index` (0 for the initial one) and active after it. Stored in checkpoints. */
export interface PlacedQuorum {
  readonly index: LogIndex;
  readonly writeQuorum: number;
  /** The latest forced epoch up to `index`, or 0. Entries of earlier epochs may have been discarded. */
  readonly forcedTerm: Term;
  /** The membership; absent or null means the founding one, or within a Tail the preceding one. */
  readonly members?: Members | null;
}

/** The summary of its log that a member sends with a promise: all that a candidate needs (rule Q3). */
export interface Tail {
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly commit: LogIndex;
  /** The write quorum active after `commit`. */
  readonly writeQuorum: number;
  /** Configuration changes after `commit`, oldest first, omitting those undercut by a later write quorum. */
  readonly quorums: readonly PlacedQuorum[];
  /** The latest forced epoch in the log; logs that differ in it are separate histories. */
  readonly forcedTerm: Term;
  /** The membership active after `commit`; absent or null means the founding one. */
  readonly members?: Members | null;
  /** Lower bound on the slot of a joining member that is not in its own log yet. */
  readonly slotMin?: number;
  /** True if the position is the rejoin floor of a member that is being rebuilt. The other fields then say nothing. */
  readonly isFloor?: boolean;
}

/**
 * A candidate's request to promise ballot `term`. With `ask` it is a pre-vote for that ballot, and promises nothing.
 * `wanted` marks an operator's promotion, which a live leader is no reason to refuse.
 */
export interface PromiseRequest extends Base {
  readonly type: 'promiseRequest';
  readonly ask: boolean;
  readonly wanted: boolean;
  readonly lastTerm: Term;
}

/**
 * The answer to a promise request. A granted pre-vote carries the requested ballot; a granted promise is durable, and
 * the member acknowledges no lower ballot again. Only pre-votes are refused, with the member's own term, if it has an
 * active leader or knows a newer epoch.
 */
export interface PromiseResponse extends Base {
  readonly type: 'promiseResponse';
  readonly ask: boolean;
  readonly granted: boolean;
  readonly tail: Tail;
}

/** A candidate's request to the donor, the promiser with the best log, for the entries after (prevIndex, prevTerm). */
export interface FetchRequest extends Base {
  readonly type: 'fetchRequest';
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
}

/** The donor's answer to a fetch: the entries after prevIndex, or a rejection with a hint as in AppendResponse. */
export interface FetchResponse extends Base {
  readonly type: 'fetchResponse';
  readonly rejected: boolean;
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
  readonly entries: readonly SemisyncEntry[];
}

/** Rejects a message of a lower epoch, and carries the higher `term` that the sender has promised. */
export interface Fenced extends Base {
  readonly type: 'fenced';
}

/** One checkpoint chunk from the leader, or a candidate's donor, for a member whose next entry was compacted. */
export interface SnapshotChunk extends Base {
  readonly type: 'snapshotChunk';
  /** Id of the snapshot stream; chunks of an older stream are dropped. */
  readonly streamId: number;
  readonly index: LogIndex;
  readonly indexTerm: Term;
  /** True if the snapshot replaces a divergent history, and is installed even below the applied index. */
  readonly replaces: boolean;
  /** The latest forced epoch in the sender's log; entries of earlier epochs may belong to another history. */
  readonly forcedTerm: Term;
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

export type SemisyncMessage =
  | AppendRequest
  | AppendResponse
  | Heartbeat
  | HeartbeatResponse
  | Invitation
  | PromiseRequest
  | PromiseResponse
  | FetchRequest
  | FetchResponse
  | Fenced
  | SnapshotChunk
  | SnapshotChunkResponse;
