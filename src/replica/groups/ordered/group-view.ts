import type { ReplicaId, Term } from '../../../base/brand.js';
import type { Membership, MembershipPair } from '../../../engines/raft/membership.js';

/** The leader, the membership and the progress of a leader-based group as one member knows them, in either engine. */
export interface GroupView {
  /** The term or epoch; null until the member belongs to the group. */
  readonly term: Term | null;
  /** The known leader of the current term; null if none is known. */
  readonly leader: ReplicaId | null;
  /** Like `leader`, but a semisync group without a leader names the owner of its newest epoch. */
  readonly lastLeader: ReplicaId | null;
  readonly isLeader: boolean;
  /** True if this member leads, and has enough followers to commit. */
  readonly canCommit: boolean;
  /** The followers that must have a write before its acknowledgement; 0 in a raft group, which needs a majority. */
  readonly writeQuorum: number;
  /** The committed membership and the effective one. */
  readonly memberships: MembershipPair;
  /** The committed membership, with the replicas that are never added again (rule M3). */
  readonly committedMembership: Membership;
  /** False if this member cannot hand the leadership to `peer` now, as when the peer's log is too far behind. */
  mayHandOverTo(peer: ReplicaId): boolean;
}
