import type { ReplicaId } from '../../base/brand.js';
import { isBefore } from '../log/log.js';
import { followersIn } from './active-members.js';
import type { SemisyncState } from './state.js';

/* A member that has lost its state, and is rebuilt in its old slot (rule M10). */

/** True while the local log ends before the rejoin floor, and so may lack entries that this member acknowledged. */
export function lacksFloor({ log, options: { floor } }: SemisyncState): boolean {
  return floor !== undefined && isBefore({ index: log.lastIndex, term: log.lastTerm }, floor);
}

/** Voids the promises and acknowledgements of a peer that has lost its state. */
export function forgetPeer(state: SemisyncState, peer: ReplicaId): void {
  if (state.candidacy?.donor === null) state.candidacy.answers.delete(peer);
  const progress = state.progress.get(peer);
  if (progress === undefined) return;
  progress.ackedRound = 0;
  progress.replaces = progress.resumes = false;
  progress.reset();
}

/**
 * Leader: true if followers other than `peer` have confirmed heartbeat round `round`. Until the epoch's first commit,
 * which may need `peer`, the active configuration is uncertain, so all other followers must have.
 */
export function isConfirmedWithout(state: SemisyncState, peer: ReplicaId, round: number): boolean {
  if (state.role !== 'leader') return false;
  const others = followersIn(state).filter((each) => each.peer !== peer);
  return state.reads.confirmedRound >= round || others.every(({ ackedRound }) => ackedRound >= round);
}
