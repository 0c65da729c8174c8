import { assert } from '../../base/assert.js';
import type { ReplicaId } from '../../base/brand.js';
import { isVoter } from './quorum.js';
import { becomeFollower } from './role.js';
import { send } from './send.js';
import { membershipOf, recentlyActive, type RaftState } from './state.js';

/**
 * Starts a leadership transfer (Raft thesis §3.10): refuse proposals, wait until the target has the whole log, then
 * tell it to campaign. Aborts after an election timeout. The target must be in `voters`, not merely outgoing.
 */
export function startTransfer(state: RaftState, wanted: ReplicaId | null): void {
  if (state.role !== 'leader') return;
  const target = wanted ?? mostAdvanced(state);
  if (target === null || !isTarget(state, target)) return;
  if (state.transfer?.target === target) return;
  state.transfer = { target, sinceTick: state.tick, timeoutNowSent: false };
  state.reads.leaseTick = null; // Rule L5: the lease ends when the transfer starts.
  continueTransfer(state);
}

/**
 * True if a transfer to `peer` would hold up writes only briefly. Under steady writes a follower beyond the quorum never
 * has the commit index, so the lag of two deferred appends is accepted (deferred-replication.ts).
 */
export function keepsUp(state: RaftState, peer: ReplicaId): boolean {
  const progress = state.progress.get(peer);
  if (progress?.leaving !== null || !recentlyActive(state, peer)) return false;
  if (progress.match >= state.commit) return true;
  return (
    progress.state === 'replicate' && state.tick - progress.currentAtTick <= 2 * (state.options.heartbeatTicks + 1)
  );
}

function isTarget(state: RaftState, target: ReplicaId): boolean {
  return state.progress.has(target) && membershipOf(state).voters.includes(target);
}

function mostAdvanced(state: RaftState): ReplicaId | null {
  let best: ReplicaId | null = null;
  let bestMatch = -1;
  for (const progress of state.progress.values()) {
    if (!recentlyActive(state, progress.peer) || !isTarget(state, progress.peer)) continue;
    if (progress.match <= bestMatch) continue;
    best = progress.peer;
    bestMatch = progress.match;
  }
  return best;
}

/** Sends timeoutNow once the transfer's target holds the leader's last entry. */
export function continueTransfer(state: RaftState): void {
  const { transfer } = state;
  if (transfer === null || transfer.timeoutNowSent) return;
  assert(state.role === 'leader', 'only a leader hands over leadership');
  if (state.progress.get(transfer.target)?.match !== state.log.lastIndex) return;
  transfer.timeoutNowSent = true;
  state.reads.leaseForbidden = true;
  send(state, { type: 'timeoutNow', from: state.self, to: transfer.target, term: state.term });
  stepDownWhenRemoved(state);
}

/** Steps down if the committed membership no longer lists the leader as a voter (rule M7). */
function stepDownWhenRemoved(state: RaftState): void {
  if (!isVoter(state.memberships.committed.membership, state.self)) becomeFollower(state, state.term, null);
}

export function tickTransfer(state: RaftState): void {
  const { transfer, tick, options } = state;
  if (transfer === null || tick - transfer.sinceTick < options.electionTicks[1]) return;
  state.transfer = null;
  stepDownWhenRemoved(state);
}
