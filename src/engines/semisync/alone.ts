/* Recovery from the loss of a majority: an operator makes one member the only one, with the log that it has. */
import { indexAfter, type ReplicaId, type Term } from '../../base/brand.js';
import { raiseCommit } from '../log/commit.js';
import type { LogPosition } from '../log/log.js';
import { nextBallot } from './ballot.js';
import { encodeEpochHeader } from './epoch-header.js';
import { formedWith, slotOf, type Members } from './members.js';
import { declareRebuilt } from './merge.js';
import type { SemisyncEntry } from './messages.js';
import { quorumPayload } from './quorum-history.js';
import { becomeFollower, concludeCandidacy } from './role.js';
import type { SemisyncState } from './state.js';

/** The first entry of a forced epoch, by which earlier sessions learn that writes may be missing. */
export function forcedOpening(position: LogPosition): SemisyncEntry {
  return { ...position, kind: 'noop', payload: encodeEpochHeader({ lossPossible: true, writeQuorum: 0 }) };
}

/** The entry in which all members but the one in `slot` have left. */
export function othersLeft(position: LogPosition, members: Members, slot: number): SemisyncEntry {
  const left = members.slots.flatMap((_, other) => (other === slot ? [] : [other]));
  return { ...position, kind: 'quorum', payload: quorumPayload(0, { ...members, left, changing: [] }) };
}

/**
 * Appends and commits these two entries, and with them the whole local log. The driver must have cut the member off from its
 * former peers, whose logs may now contradict it.
 */
export function continueAlone(state: SemisyncState): void {
  if (state.installing !== null) return;
  const { log, quorums, self } = state;
  if (state.candidacy !== null) concludeCandidacy(state, 'replaced');
  const members = withSlot(quorums.membersOf(), self);
  const slot = slotOf(members, self);
  const term: Term = nextBallot(state.term, slot);
  becomeFollower(state, term, null);
  const opening = forcedOpening({ index: indexAfter(log.lastIndex), term });
  for (const entry of [opening, othersLeft({ index: indexAfter(opening.index), term }, members, slot)]) {
    log.append(entry);
    quorums.append(entry);
  }
  raiseCommit(state, log.lastIndex);
  state.slotMin = null;
  declareRebuilt(state);
}

/** Gives `self` a slot if its addition has not reached this log. */
export function withSlot(members: Members | null, self: ReplicaId): Members {
  if (members === null) return formedWith([self]);
  return slotOf(members, self) >= 0 ? members : { ...members, slots: [...members.slots, self] };
}
