import type { ReplicaId } from '../../../base/brand.js';
import { unreachable } from '../../../base/assert.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { RaftStatus } from '../../../engines/engine.js';
import type { MemberInfo, Membership, MembershipRefusal } from '../../../engines/raft/membership.js';
import type { ProposalRefusal } from '../../../engines/raft/messages.js';
import type { MembershipRequest } from '../../router.js';

/**
 * A replica's role in a membership. It only advances from left to right (rule M3), except in groups that removed
 * members may rejoin, where it returns to `unknown`.
 */
export type MembershipStatus = 'unknown' | 'learner' | 'voter' | 'removed';
export type Refusal = MembershipRefusal | ProposalRefusal;

export function membershipStatusOf(
  id: ReplicaId,
  { learners, outgoing, removed, voters }: Membership,
): MembershipStatus {
  if (voters.includes(id) || outgoing.includes(id)) return 'voter';
  if (learners.includes(id)) return 'learner';
  return removed.includes(id) ? 'removed' : 'unknown';
}

export function targetOf(request: MembershipRequest): ReplicaId {
  return request.op === 'add' ? request.member.id : request.replica;
}

/**
 * Tells from a non-joint membership whether a change has taken effect. `undone` means that the replica is removed, so
 * its addition or promotion is void. With `returns`, removed members leave no trace.
 */
export function effectOf(
  request: MembershipRequest,
  membership: Membership,
  returns: boolean,
): 'none' | 'done' | 'undone' {
  const status = membershipStatusOf(targetOf(request), membership);
  if (request.op === 'remove') return status === 'removed' || (returns && status === 'unknown') ? 'done' : 'none';
  if (status === 'removed') return 'undone';
  if (status === 'voter') return 'done';
  return request.op === 'add' && status === 'learner' ? 'done' : 'none';
}

/**
 * True if the membership lists the member with the addresses of `info`. Addresses that `info` omits are not compared,
 * nor are the client addresses and the region if the membership lacks them.
 */
export function sameAddresses(info: MemberInfo, membership: Membership): boolean {
  const there = membership.members.find(({ id }) => id === info.id);
  // A field that the addition omitted is stated by the replica itself, so a repeated request may carry it.
  const same = (given: string | null, present: string | null): boolean =>
    given === null || present === null || given === present;
  return (
    there !== undefined &&
    (info.peer === null || info.peer === there.peer) &&
    same(info.http, there.http) &&
    same(info.redis, there.redis) &&
    same(info.region, there.region)
  );
}

/** The operator's error for a refused change. `status` is this member's, and has the most detail at the leader. */
export function refusalError(refusal: Refusal, request: MembershipRequest, status: RaftStatus): KvorumError {
  const id = targetOf(request);
  switch (refusal) {
    case 'not_leader':
    case 'no_leader':
      return new KvorumError('no_leader');
    case 'transferring':
      return new KvorumError('no_leader', 'Leadership is being handed over');
    case 'busy':
      return new KvorumError('busy', 'Too many writes are waiting to be committed');
    case 'change_pending':
      return new KvorumError('change_pending');
    case 'unknown_member':
      return new KvorumError('unknown_member', `There is no member ${id}`);
    case 'already_member':
      return alreadyMember(id, status.membership.membership);
    case 'id_removed':
      return idRemoved(id);
    case 'not_caught_up':
      return notCaughtUp(id, status);
    case 'would_lose_quorum':
      return wouldLoseQuorum(id, status);
    case 'last_voter':
      return new KvorumError('last_voter', `${id} is the only voter: add and promote another replica first`);
    default:
      return unreachable(refusal);
  }
}

export function idRemoved(id: ReplicaId): KvorumError {
  return new KvorumError('id_removed', `${id} was removed from the cluster: ids are never used again, choose another`);
}

export function alreadyMember(id: ReplicaId, { members }: Membership): KvorumError {
  const info = members.find((member) => member.id === id);
  const { http = null, peer = null, redis = null, region = null } = info ?? {};
  return new KvorumError(
    'already_member',
    `${id} is a member already, with other addresses (peer ${peer ?? 'as in the topology'}): to change them, start it at its new address`,
    { extra: { member: { id, peer, http, redis, region } } },
  );
}

/** The error for promoting a lagging learner. Only the leader can include the lag. */
export function notCaughtUp(id: ReplicaId, { lastIndex, progress }: RaftStatus): KvorumError {
  const peer = progress.find((candidate) => candidate.peer === id);
  if (peer === undefined) return new KvorumError('not_caught_up', `${id} has not caught up with the leader yet`);
  const lag = Math.max(0, lastIndex - peer.matchIndex);
  const inactive = peer.recentlyActive ? '' : ', and has not responded recently';
  return new KvorumError(
    'not_caught_up',
    `${id} has ${peer.matchIndex} of ${lastIndex} log entries (lag ${lag})${inactive}`,
    { extra: { match_index: peer.matchIndex, last_index: lastIndex, lag, active: peer.recentlyActive } },
  );
}

function wouldLoseQuorum(id: ReplicaId, { membership, progress }: RaftStatus): KvorumError {
  const { voters } = membership.membership;
  const silent = progress
    .filter(({ peer, recentlyActive }) => !recentlyActive && voters.includes(peer))
    .map(({ peer }) => peer);
  const who = silent.length === 0 ? '' : ` (no response from ${silent.join(', ')})`;
  return new KvorumError(
    'would_lose_quorum',
    `Without ${id} fewer than a majority of the voters would be reachable${who}`,
    silent.length === 0 ? undefined : { extra: { silent } },
  );
}
