import type { LogIndex } from '../../base/brand.js';
import { raiseCommit } from '../log/commit.js';
import { completeChange } from './change.js';
import { reachedByMajority } from './quorum.js';
import { membershipOf, type RaftState } from './state.js';

/** Advances the commit index, and with it the committed membership (rule M2). */
export function commitTo(state: RaftState, index: LogIndex): void {
  if (raiseCommit(state, index) && state.memberships.commitTo(index)) state.persistence.markMemberships();
}

/**
 * Leader: advances the commit index to the highest index durable on a majority. Only entries of the current term are
 * committed by counting replicas; earlier ones follow implicitly (rule C1, Raft paper §5.4.2). The leader counts its
 * own persisted index (rule R2), and only while it is a voter (rule M7).
 */
export function advanceCommit(state: RaftState): void {
  if (state.role !== 'leader' || state.commit === state.log.lastIndex) return;
  const reached = reachedByMajority(membershipOf(state), (voter) =>
    voter === state.self ? state.persistence.persistedIndex : (state.progress.get(voter)?.match ?? 0),
  ) as LogIndex;
  if (reached <= state.commit || state.log.termOf(reached) !== state.term) return;
  for (const progress of state.progress.values()) progress.inCommitQuorum = progress.match >= reached;
  const { pair } = state.memberships;
  const isFirstOfTerm = state.commit < state.termStartIndex;
  commitTo(state, reached);
  if (isFirstOfTerm || state.memberships.pair !== pair) completeChange(state);
}
