import type { ReplicaId } from '../../base/brand.js';
import { assert } from '../../base/assert.js';
import type { Membership } from './membership.js';

/**
 * All quorum arithmetic of the Raft engine, as pure functions of a Membership. During joint consensus a condition must
 * hold in a majority of both `voters` and `outgoing` (rule C5). Learners never count, nor does a leader that is in
 * neither set (rule M7).
 */

/** The size of a majority of `voters`. */
export function majorityOf(voters: readonly ReplicaId[]): number {
  return Math.floor(voters.length / 2) + 1;
}

/** True during joint consensus, when decisions need majorities of two voter sets. */
export function isJoint(membership: Membership): boolean {
  return membership.outgoing.length > 0;
}

/** True if `replica` is in the new or the outgoing voter set. */
export function isVoter(membership: Membership, replica: ReplicaId): boolean {
  return membership.voters.includes(replica) || membership.outgoing.includes(replica);
}

/** The union of the new and the outgoing voters. */
export function allVoters(membership: Membership): readonly ReplicaId[] {
  const { voters, outgoing } = membership;
  return isJoint(membership) ? [...new Set([...voters, ...outgoing])] : voters;
}

/** True if `replica` is a voter of either set or a learner. */
export function isListed(membership: Membership, replica: ReplicaId): boolean {
  return isVoter(membership, replica) || membership.learners.includes(replica);
}

/** The highest value that a quorum has reached, such as a match index or an acknowledged heartbeat round. */
export function reachedByMajority(membership: Membership, valueOf: (voter: ReplicaId) => number): number {
  const reached = reachedIn(membership.voters, valueOf);
  return isJoint(membership) ? Math.min(reached, reachedIn(membership.outgoing, valueOf)) : reached;
}

function reachedIn(voters: readonly ReplicaId[], valueOf: (voter: ReplicaId) => number): number {
  assert(voters.length > 0, 'a group has voters');
  const values = voters.map(valueOf);
  // For a few voters, counting is several times as fast as sorting.
  const majority = majorityOf(voters);
  let reached = 0;
  for (const value of values) {
    let count = 0;
    for (const other of values) if (other >= value) count++;
    if (value > reached && count >= majority) reached = value;
  }
  return reached;
}

/** True when a majority of voters satisfies `holds`. */
export function majorityHolds(membership: Membership, holds: (voter: ReplicaId) => boolean): boolean {
  return holdsIn(membership.voters, holds) && (!isJoint(membership) || holdsIn(membership.outgoing, holds));
}

function holdsIn(voters: readonly ReplicaId[], holds: (voter: ReplicaId) => boolean): boolean {
  let count = 0;
  for (const voter of voters) if (holds(voter)) count++;
  return count >= majorityOf(voters);
}

export type VoteResult = 'won' | 'lost' | 'pending';

/** Tallies an election; only the votes of the membership's voters count, each once (rule E7). */
export function voteResult(membership: Membership, votes: ReadonlyMap<ReplicaId, boolean>): VoteResult {
  const result = voteResultIn(membership.voters, votes);
  if (!isJoint(membership) || result === 'lost') return result;
  const outgoing = voteResultIn(membership.outgoing, votes);
  return result === 'won' || outgoing === 'lost' ? outgoing : 'pending';
}

function voteResultIn(voters: readonly ReplicaId[], votes: ReadonlyMap<ReplicaId, boolean>): VoteResult {
  const majority = majorityOf(voters);
  let granted = 0;
  let rejected = 0;
  for (const voter of voters) {
    const vote = votes.get(voter);
    if (vote === true) granted++;
    else if (vote === false) rejected++;
  }
  if (granted >= majority) return 'won';
  return voters.length - rejected < majority ? 'lost' : 'pending';
}
