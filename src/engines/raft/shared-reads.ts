// The engine's part in read rounds that a replica shares among its groups (rule L9). The driver carries the messages;
// these functions only read the state, so a read neither steps nor wakes a group.

import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import { isQuarantined } from './lost-history.js';
import { majorityHolds } from './quorum.js';
import { membershipOf, termStartCommitted, type RaftState } from './state.js';
import { abstains } from './rejoin.js';

/**
 * Leader: the index at which reads may be served once a quorum has confirmed the term. Null on other members, and until
 * the term's first commit (rule L1).
 */
export function unconfirmedReadIndex(state: RaftState): LogIndex | null {
  return termStartCommitted(state) ? (Math.max(state.commit, state.reads.minIndex) as LogIndex) : null;
}

/** True if this member would acknowledge a heartbeat of `leader` in `term` at once. */
export function confirmsLeader(state: RaftState, leader: ReplicaId, term: Term): boolean {
  if (state.role !== 'follower' || state.term !== term || state.leader !== leader) return false;
  return state.persistence.durableTerm === term && !isQuarantined(state) && !abstains(state);
}

/** True if this member and `others` are a quorum of the active membership. */
export function isQuorumWith(state: RaftState, others: readonly ReplicaId[]): boolean {
  return majorityHolds(membershipOf(state), (voter) => voter === state.self || others.includes(voter));
}
