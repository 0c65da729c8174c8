import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import { isBefore, type LogPosition } from '../log/log.js';
import type { VoteRequest } from './messages.js';
import type { Progress } from './progress.js';
import { isListed } from './quorum.js';
import type { RaftState } from './state.js';

/*
 * Rejoining a group under the same id (option `returns`). A removed member has deleted its votes and its log, while
 * messages from its earlier membership may still arrive anywhere. The *rejoin floor*, a committed entry from after its
 * removal, stands in for the deleted state. DESIGN.md explains why that suffices.
 */

const NONE: LogPosition = { index: 0 as LogIndex, term: 0 as Term };

export function rejoinFloorOf({ floor = NONE }: RaftState['options']): LogPosition {
  return floor;
}

/** True if a candidate's log ends before the rejoin floor, and so may lack entries that this member helped commit. */
export function endsBeforeRejoinFloor(
  { options }: RaftState,
  { lastIndex, lastTerm }: Pick<VoteRequest, 'lastIndex' | 'lastTerm'>,
): boolean {
  return isBefore({ index: lastIndex, term: lastTerm }, rejoinFloorOf(options));
}

/** True while a member that has lost its votes lacks the rejoin floor. It casts no vote and confirms no read (rule M10). */
export function abstains(state: RaftState): boolean {
  return state.options.hasLostVotes === true && endsBeforeRejoinFloor(state, state.log);
}

/**
 * True if this member is one of at most two voters, so that no entry commits and no leader is elected without it. The
 * member's own membership suffices to tell: a change of voters needs a quorum of the old voters, and so this member.
 * The answer is false while the log ends before the rejoin floor, because that log may show a membership from before the
 * member's removal.
 */
export function isInEveryQuorum(state: RaftState): boolean {
  const { outgoing, voters } = state.memberships.latest.membership;
  const needsSelf = (ids: readonly ReplicaId[]): boolean => ids.length <= 2 && ids.includes(state.self);
  if (state.installing !== null || endsBeforeRejoinFloor(state, state.log)) return false;
  return needsSelf(voters) && (outgoing.length === 0 || needsSelf(outgoing));
}

/** Voids the votes and acknowledgements of a peer that has lost its state (rule M10). */
export function forgetPeer(state: RaftState, peer: ReplicaId): void {
  state.votes.delete(peer);
  state.acknowledged.delete(peer);
  const progress = state.progress.get(peer);
  if (progress === undefined) return;
  progress.ackedRound = 0;
  progress.reset();
}

/**
 * True if an acknowledgement up to `index`, which a peer attributes to this member, may date from before the member's
 * removal. For example, the member acknowledged index 90, was removed, deleted its log, and has rejoined with a floor
 * of 100. Until its log reaches the floor, the lack of entry 90 is no sign of a lost disk.
 */
export function predatesRejoin({ commit, log, options, term }: RaftState, index: LogIndex): boolean {
  // An uncommitted floor may be overwritten and never arrive. An entry of this term proves that the log matches the leader's.
  if (log.termOf(index) === term) return false;
  const floor = rejoinFloorOf(options);
  return index <= floor.index && commit < floor.index && log.termOf(floor.index) !== floor.term;
}

/**
 * Leader: true once a member has acknowledged the entry that added it. Lower acknowledgements may date from before its
 * removal, after which it deleted its log.
 */
export function hasJoined({ options }: RaftState, { joinedAt, match }: Progress): boolean {
  return options.returns !== true || match >= joinedAt;
}

/**
 * The highest committed index that the leader may assume a follower holds (rules C3, C4). If members can rejoin, this
 * is 0 unless the committed membership lists the follower, so that no such index exceeds its later rejoin floor.
 */
export function acknowledgedCommit(state: RaftState, progress: Progress): LogIndex {
  const { commit, memberships, options } = state;
  const isMember = options.returns !== true || isListed(memberships.committed.membership, progress.peer);
  return (isMember && hasJoined(state, progress) ? Math.min(progress.match, commit) : 0) as LogIndex;
}
