import { assert } from '../../base/assert.js';
import type { LogIndex, Term } from '../../base/brand.js';
import { abstains, endsBeforeRejoinFloor } from './rejoin.js';
import { isBoundByPromise } from './lease-promise.js';
import { isQuarantined } from './lost-history.js';
import type { VoteRequest, VoteResponse } from './messages.js';
import { allVoters, isVoter, voteResult } from './quorum.js';
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from './role.js';
import { send } from './send.js';
import { diskStalled } from '../log/election-timeout.js';
import { membershipOf, type RaftState } from './state.js';

/**
 * True if this member may campaign (rules E6, R7, C4). Learners and removed members may not. An outgoing voter may
 * during joint consensus, because only the old voter set may be left to finish the change.
 */
export function mayCampaign(state: RaftState): boolean {
  if (state.role === 'leader' || !isEligible(state) || endsBeforeRejoinFloor(state, state.log)) return false;
  return state.installing === null && !isQuarantined(state) && !diskStalled(state);
}

/**
 * True if this member is a voter in the latest or the committed membership. A removed voter thus campaigns until it knows
 * that its removal is committed (Raft thesis §4.2.2).
 *
 * For example, the leader n1 removes itself from the voters n1 and n2, and crashes while only its own log has the final
 * membership. n2 is still under the joint membership, and needs the vote of n1. But n1 refuses the shorter log of n2, so
 * only n1 can win. n1 asks the new voters, does not count its own vote, and hands over when the change is done (rule M7).
 */
function isEligible({ memberships, self }: RaftState): boolean {
  const { committed, latest } = memberships;
  return isVoter(latest.membership, self) || isVoter(committed.membership, self);
}

/** Starts a pre-vote after an election timeout, to learn whether an election could be won (Raft thesis §9.6). */
export function preCampaign(state: RaftState): void {
  becomePreCandidate(state);
  state.votes.set(state.self, true); // A pre-vote promises nothing, so it needs no fsync.
  requestVotes(state, (state.term + 1) as Term, true, false);
  tally(state);
}

/**
 * Starts an election in the next term. With `transfer` the leader requested it, so voters skip stickiness (rule E4).
 */
export function campaign(state: RaftState, transfer: boolean): void {
  becomeCandidate(state);
  requestVotes(state, state.term, false, transfer);
}

function requestVotes(state: RaftState, term: Term, preVote: boolean, transfer: boolean): void {
  const { lastIndex, lastTerm } = state.log;
  for (const to of allVoters(membershipOf(state))) {
    if (to === state.self) continue;
    send(state, { type: 'voteRequest', from: state.self, to, term, preVote, lastIndex, lastTerm, transfer });
  }
}

/** Counts the candidate's own vote once it is durable, if it still campaigns in `term` (rules R1, R6). */
export function onSelfVotePersisted(state: RaftState, term: Term): void {
  if (state.role !== 'candidate' || state.term !== term) return;
  state.votes.set(state.self, true);
  tally(state);
}

/**
 * Leader stickiness (rule E4): true if this member leads, or heard from a leader within the minimum election timeout.
 */
function leaderIsActive(state: RaftState): boolean {
  if (state.role === 'leader') return true; // Check-quorum deposes a leader that has lost its majority.
  return state.leader !== null && state.electionElapsed < state.options.electionTicks[0];
}

/** True if a vote request must be dropped without adopting its term (rules E4, E9, L10). */
export function ignoresVoteRequest(state: RaftState, message: VoteRequest): boolean {
  if (message.transfer) return false;
  return isBoundByPromise(state) || leaderIsActive(state);
}

/**
 * Answers a vote request of the current term, or a pre-vote for a future term.
 *
 * Every recipient votes, even a learner or a replica without a membership (rule E5): the candidate may hold a newer
 * membership in which it is a voter, and might not win without it. This is safe because a candidate counts only voters
 * of its own membership, and a replica becomes a voter only once it holds the log (rule M6) on the disk that stores its
 * votes. The handshake refuses a replica that returns with another data directory (rule M4).
 */
export function onVoteRequest(state: RaftState, message: VoteRequest): void {
  const granted = !isQuarantined(state) && !abstains(state) && canVoteFor(state, message) && isUpToDate(state, message);
  if (granted && !message.preVote) {
    if (state.vote !== message.from) {
      assert(state.vote === null, 'one vote per term');
      state.vote = message.from;
      state.persistence.markHardState();
    }
    state.electionElapsed = 0;
  }
  // Rule E2: a granted pre-vote carries the requested term, a rejection the voter's own.
  respondToVote(state, message, granted, granted && message.preVote ? message.term : state.term);
}

function canVoteFor(state: RaftState, message: VoteRequest): boolean {
  if (message.preVote) return message.term > state.term;
  // `ignoresVoteRequest` checks the lease promise only for a request of a later term. If another message has raised
  // this member's term meanwhile, the request has passed without that check.
  if (isBoundByPromise(state) && !message.transfer) return false;
  return state.vote === message.from || (state.vote === null && state.leader === null);
}

/**
 * The up-to-date check of Raft paper §5.4.1: the later last term wins, then the longer log. A log that ends before the
 * commit index is always refused; such a candidate could otherwise win if a member has lost acknowledged entries.
 */
function isUpToDate(state: RaftState, message: VoteRequest): boolean {
  const { lastIndex, lastTerm } = state.log;
  if (message.lastIndex < state.commit || endsBeforeRejoinFloor(state, message)) return false;
  return message.lastTerm > lastTerm || (message.lastTerm === lastTerm && message.lastIndex >= lastIndex);
}

/** Rejects a candidate of an older term with the current term; otherwise it would retry for ever (rule E3). */
export function rejectStaleVote(state: RaftState, message: VoteRequest): void {
  respondToVote(state, message, false, state.term);
}

function respondToVote(state: RaftState, request: VoteRequest, granted: boolean, term: Term): void {
  const { from: to, preVote } = request;
  const acknowledged = state.acknowledged.get(to) ?? (0 as LogIndex);
  send(state, { type: 'voteResponse', from: state.self, to, term, preVote, granted, acknowledged });
}

export function onVoteResponse(state: RaftState, message: VoteResponse): void {
  if (!isVoter(membershipOf(state), message.from)) return; // Rule E7: only voters count.
  // Rule E7: only answers to the current campaign count. A granted pre-vote carries the requested term (rule E2).
  if (message.preVote) {
    if (state.role !== 'pre-candidate' || (message.granted && message.term !== state.term + 1)) return;
  } else if (state.role !== 'candidate' || message.term !== state.term) return;
  state.votes.set(message.from, message.granted);
  tally(state);
}

function tally(state: RaftState): void {
  const result = voteResult(membershipOf(state), state.votes);
  if (result === 'pending') return;
  if (result === 'lost') becomeFollower(state, state.term, null);
  else if (state.role === 'pre-candidate') campaign(state, false);
  // A majority may answer before the local fsync; the candidate leads only once its own vote is durable.
  else if (state.votes.get(state.self) === true) becomeLeader(state);
}
