import { assertDefined } from '../../base/assert.js';
import type { ReplicaId } from '../../base/brand.js';
import { idsOf, idsOfBoth, isMember, slotOf, type Members } from './members.js';
import type { PlacedQuorum } from './messages.js';
import type { Progress } from './progress.js';
import type { SemisyncState } from './state.js';

/** The membership of a configuration in the log, by default the latest. A leader may replicate to more replicas. */

export function membersOf({ quorums }: SemisyncState, placed: PlacedQuorum = quorums.latest): Members {
  return assertDefined(quorums.membersOf(placed), 'a leader or candidate knows the membership');
}

/** F: the number of followers in a configuration, reachable or not. */
export function followerCount(state: SemisyncState, placed: PlacedQuorum = state.quorums.latest): number {
  return idsOf(membersOf(state, placed)).length - 1;
}

/** Leader: the progress of the followers that belong to configuration `placed`. */
export function followersIn(state: SemisyncState, placed: PlacedQuorum = state.quorums.latest): Progress[] {
  const ids = idsOf(membersOf(state, placed));
  return [...state.progress.values()].filter(({ peer }) => ids.includes(peer));
}

/** Leader: all replicas that must receive the log, including a learner and a member whose removal is pending. */
export function receivers({ commit, learner, quorums, self }: SemisyncState): ReadonlySet<ReplicaId> {
  const placed = [quorums.after(commit), ...quorums.later(commit)];
  const ids = new Set(
    placed.flatMap((each) => idsOfBoth(assertDefined(quorums.membersOf(each), 'a leader knows the membership'))),
  );
  if (learner !== null) ids.add(learner.id);
  ids.delete(self);
  return ids;
}

/** True if this replica knows nothing of the group, because no leader has invited it yet. */
export function isUninvited({ quorums, slotMin }: SemisyncState): boolean {
  return quorums.formed === null && slotMin === null;
}

/** Clears a joiner's provisional slot bound once the log shows its addition as committed. */
export function findOwnSlot(state: SemisyncState): void {
  if (state.slotMin === null || !mayBecomeLeader(state)) return;
  state.slotMin = null;
  state.persistence.markHardState();
}

/** True if this replica holds the same slot in the committed and the latest membership, and so may lead. */
export function mayBecomeLeader(state: SemisyncState): boolean {
  const { commit, quorums, self } = state;
  const before = quorums.membersOf(quorums.after(commit));
  const latest = quorums.membersOf();
  if (before === null || latest === null || !isMember(before, self) || !isMember(latest, self)) return false;
  return slotOf(latest, self) === slotOf(before, self) && slotOf(latest, self) >= (state.slotMin ?? 0);
}
