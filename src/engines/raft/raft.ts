import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import type { Engine, RaftStatus } from '../engine.js';
import type { RaftEffects, RaftEvent } from './events.js';
import type { LostHistory } from './lost-history.js';
import type { PlacedMembership } from './membership.js';
import type { MemberView } from '../log/member.js';

/** One member of a Raft group: `step` and `drain`, plus cheap, side-effect-free accessors for the driver. */
export interface Raft extends Engine<RaftEvent, RaftEffects, RaftStatus>, MemberView {
  /** True while requests are in flight or messages are deferred. The engine then needs every tick, whatever `dueTicks` is. */
  readonly awaitsAnswers: boolean;
  /** True if this member leads, and `peer` is close enough to the end of the log for a leadership transfer. */
  keepsUp(peer: ReplicaId): boolean;
  /** Evidence that the group lost committed entries. Final if this member is their holder. */
  readonly lostHistory: LostHistory | null;
  /** True while the member is quiescent and needs no ticks (quiescence.ts). */
  readonly quiescent: boolean;
  /** The active membership: appended, but not necessarily committed (rule M2). */
  readonly membership: PlacedMembership;
  /** The latest committed membership. */
  readonly committedMembership: PlacedMembership;
  /** The membership active at `index`, which must be applied and not precede the last checkpoint. */
  membershipAt(index: LogIndex): PlacedMembership;
  /**
   * True while the leader's lease excludes any other leader; `unconfirmedReadIndex` then needs no confirmation.
   * `uncountedTicks` have passed by the clock, and were not stepped yet (rule L6).
   */
  leaseValid(uncountedTicks?: number): boolean;
  /** Leader: the read index, valid once a quorum has confirmed the term; null if there is none (shared-reads.ts). */
  readonly unconfirmedReadIndex: LogIndex | null;
  /** True if this member would acknowledge a heartbeat of `leader` in `term` at once. */
  confirmsLeader(leader: ReplicaId, term: Term): boolean;
  /** True if this member and `others` are a quorum of the active membership. */
  isQuorumWith(others: readonly ReplicaId[]): boolean;
  /** True on a leader that heard from a quorum within an election timeout, and on a follower that knows a leader. */
  hasQuorumContact(): boolean;
  /** True if no entry commits and no leader is elected without this member. */
  readonly isInEveryQuorum: boolean;
}
