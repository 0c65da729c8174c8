import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import { isBefore, type LogPosition } from '../log/log.js';
import { followersIn, mayBecomeLeader, membersOf } from './active-members.js';
import { idsOfBoth } from './members.js';
import type { Tail } from './messages.js';
import { tailOf, type SemisyncState } from './state.js';

/* A member that has lost its state, and is rebuilt in its old slot (rule M10). */

/** True while the local log ends before the rejoin floor, and so may lack entries that this member acknowledged. */
export function lacksFloor({ log, options: { floor } }: SemisyncState): boolean {
  return floor !== undefined && isBefore({ index: log.lastIndex, term: log.lastTerm }, floor);
}

/** True if the member knows its slot, and its log holds every entry that it has acknowledged. */
export function isIntact(state: SemisyncState): boolean {
  const { installing, logLost, rebuilding, slotMin } = state;
  return !rebuilding && !logLost && installing === null && slotMin === null && !lacksFloor(state);
}

/**
 * True if no write can have been acknowledged, and no epoch begun, without this member, because its group has two members.
 * With asynchronous writes the other one may have been promoted by force, so only a leader can tell.
 */
export function isInEveryQuorum(state: SemisyncState): boolean {
  const { commit, options, quorums, role } = state;
  if (!isIntact(state) || !mayBecomeLeader(state)) return false;
  return [quorums.after(commit), ...quorums.later(commit)].every(
    (placed) =>
      idsOfBoth(membersOf(state, placed)).length === 2 &&
      (role === 'leader' || (placed.writeQuorum > 0 && !options.allowAsync)),
  );
}

/** The tail that this member promises. The floor stands in for a log that has not reached it. */
export function promisedTail(state: SemisyncState): Tail {
  const { floor } = state.options;
  if (floor === undefined || !lacksFloor(state)) return tailOf(state);
  const nothing = { commit: 0 as LogIndex, writeQuorum: 0, quorums: [], forcedTerm: 0 as Term };
  return { lastIndex: floor.index, lastTerm: floor.term, ...nothing, isFloor: true };
}

/** The promised tails that describe a log. */
export function logsOf(answers: ReadonlyMap<ReplicaId, Tail>): readonly Tail[] {
  return [...answers.values()].filter(({ isFloor }) => isFloor !== true);
}

/** The promises that may count. A floor needs a promised log that reaches it, and so holds what its member acknowledged. */
export function backedPromises(answers: ReadonlyMap<ReplicaId, Tail>): readonly (readonly [ReplicaId, Tail])[] {
  const endOf = ({ lastIndex: index, lastTerm: term }: Tail): LogPosition => ({ index, term });
  const ends = logsOf(answers).map(endOf);
  return [...answers].filter(([, tail]) => ends.some((end) => !isBefore(end, endOf(tail))));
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
