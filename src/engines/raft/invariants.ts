import { assert } from '../../base/assert.js';
import type { LogIndex, ReplicaId } from '../../base/brand.js';
import {
  checkFollowers,
  checkHistory,
  checkPointers,
  checkTail,
  createLogMemory,
  type LogMemory,
} from '../log/invariants.js';
import type { PlacedMembership } from './membership.js';
import { faultOf, mayFollow } from './membership-rules.js';
import { isSettled } from './quiescence.js';
import { isJoint, isVoter } from './quorum.js';
import { leaseValid } from './read-index.js';
import { membershipOf, type RaftState } from './state.js';

export interface InvariantMemory extends LogMemory {
  vote: ReplicaId | null;
  /** The latest membership checked, so that each is checked once; null before the first. */
  latest: PlacedMembership | null;
  committedMembership: LogIndex;
}

export function createInvariantMemory(state: RaftState): InvariantMemory {
  const committedMembership = state.memberships.committed.index;
  return { ...createLogMemory(state), vote: state.vote, latest: null, committedMembership };
}

/** Checks all invariants that hold between events; throws InvariantViolation. Constant work per peer. */
export function checkInvariants(state: RaftState, memory: InvariantMemory): void {
  checkTail(state, memory);
  checkProgress(state);
  checkMemberships(state, memory);
  checkReads(state);
  checkQuiescence(state);
  checkAlways(state, memory);
}

/**
 * Checks the cheap invariants. Runs in production too, in every drain before effects are released, so that a member in
 * an impossible state stops before it sends anything.
 */
export function checkAlways(state: RaftState, memory: InvariantMemory): void {
  checkPointers(state);
  checkRole(state);
  if (state.term === memory.term && memory.vote !== null)
    assert(state.vote === memory.vote, 'a vote is never changed within a term');
  memory.vote = state.vote;
  checkHistory(state, memory);
}

function checkRole(state: RaftState): void {
  assert((state.role === 'leader') === (state.leader === state.self), 'a leader, and only a leader, follows itself');
  if (state.role === 'candidate') assert(state.vote === state.self, 'a candidate votes for itself');
  if (state.role !== 'leader') {
    assert(state.progress.size === 0, 'only a leader tracks progress');
    assert(state.transfer === null, 'only a leader hands over leadership');
    assert(state.reads.rounds.length === 0 && state.reads.leaseTick === null, 'only a leader confirms reads');
    return;
  }
  assert(state.vote === state.self, 'a leader voted for itself');
  assert(state.persistence.durableTerm === state.term, 'R1: a leader has its term on disk');
  assert(
    state.log.termOf(state.termStartIndex) === state.term || state.log.baseIndex > state.termStartIndex,
    'C1: the leader has appended a no-op in its term',
  );
  const { latest, committed } = state.memberships;
  const leaving = !isVoter(latest.membership, state.self);
  assert(
    !leaving || latest !== committed || state.transfer !== null,
    'M7: a removed leader leads only until its removal is committed',
  );
}

/** Checks that the leader tracks exactly the current and the departing members, with consistent progress. */
function checkProgress(state: RaftState): void {
  const { members } = membershipOf(state);
  if (state.role === 'leader') {
    const others = members.filter(({ id }) => id !== state.self);
    assert(
      others.every(({ id }) => state.progress.get(id)?.leaving === null),
      'a leader tracks every other member',
    );
    const leaving = [...state.progress.values()].filter((progress) => progress.leaving !== null);
    assert(
      state.progress.size === others.length + leaving.length,
      'a leader tracks only members and departing members',
    );
  }
  checkFollowers(state, state.progress.values(), state.reads.lastRound);
}

/**
 * Checks that at most one membership change is pending (rules M1, M2): beyond the commit index lies one membership, or
 * both steps of one change, since a follower or new leader may learn late that the first step committed. Consecutive
 * memberships are compared whenever a new one becomes active, in production too, as that is rare.
 */
export function checkMemberships({ memberships, commit }: RaftState, memory: InvariantMemory): void {
  const { placed, latest, committed } = memberships;
  assert(memberships.at(commit) === committed, 'M2: the committed membership is the one at the commit index');
  assert(committed.index >= memory.committedMembership, 'M2: a committed membership is never undone');
  memory.committedMembership = committed.index;
  if (latest === memory.latest) return;
  memory.latest = latest;
  const open = placed.filter(({ index }) => index > commit);
  const steps = open.length === 2 && open[0] !== undefined && isJoint(open[0].membership);
  assert(open.length <= 1 || steps, () => `M1: ${open.length} memberships are not committed`);
  for (const [at, { index, membership }] of placed.entries()) {
    const fault = faultOf(membership);
    assert(fault === null, () => `membership ${index} is valid: ${fault}`);
    const before = placed[at - 1];
    if (before === undefined) continue;
    assert(before.index < index, 'memberships are in the order of the log');
    const known = before.membership.voters.length > 0;
    assert(
      !known || mayFollow(before.membership, membership),
      () => `M1: membership ${index} may follow membership ${before.index}`,
    );
  }
}

function checkReads({ reads, forwards, options }: RaftState): void {
  const inRounds = reads.rounds.reduce((sum, round) => sum + round.reads.length, 0);
  const total = reads.waiting.length + inRounds + (reads.request?.reads.length ?? 0);
  assert(reads.count === total, 'every pending read is counted once');
  assert(total <= options.limits.pendingReads, 'pending reads stay within their limit');
  assert(forwards.pending.size <= options.limits.forwardedProposals, 'forwarded proposals stay within their limit');
}

/** Checks that a quiescent member is in a state in which skipped ticks change nothing (rule E12). */
function checkQuiescence(state: RaftState): void {
  if (!state.quiescence.active) return;
  assert(state.options.quiesces === true, 'only a group with quiescence enabled is quiescent');
  assert(
    state.role === 'leader' || (state.role === 'follower' && state.leader !== null),
    'a quiescent group has a leader',
  );
  assert(!leaseValid(state), 'L4: a quiescent leader has no lease');
  assert(isSettled(state), 'a quiescent member is caught up and has no pending work');
}
