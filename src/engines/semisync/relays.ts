import type { ReplicaId } from '../../base/brand.js';
import { followersByRegion, nextRelayedAppend } from '../log/relays.js';
import { areSeveral } from '../regions.js';
import { onAppendRequest } from './follower.js';
import { membersOf } from './active-members.js';
import { idsOf, idsOfBoth } from './members.js';
import type { AppendRequest } from './messages.js';
import { sendAppend } from './replication.js';
import { send } from './send.js';
import type { SemisyncState } from './state.js';

/** Leader: sends the appends that followers of a remote region can share, before serving followers individually. */
export function replicateByRelays(state: SemisyncState): void {
  const { regions } = state.options;
  if (!areSeveral(regions) || state.role !== 'leader') return;
  const members = membersOf(state);
  if (state.distant?.members !== members) {
    state.distant = { members, byRegion: followersByRegion(regions, idsOf(members), state.self) };
  }
  for (const ids of state.distant.byRegion) {
    let next = nextRelayedAppend(state, ids);
    while (next !== null && sendAppend(state, next.relay, true, next.others)) next = nextRelayedAppend(state, ids);
  }
}

/** Relay: forwards the leader's append to the followers that it names. */
export function relayAppend(state: SemisyncState, message: AppendRequest): void {
  if (message.relayTo === undefined) return;
  const { relayTo, ...request } = message;
  const { self } = state;
  const leader = request.from;
  for (const to of relayTo) {
    if (to !== self && to !== leader && isKnown(state, to)) send(state, { ...request, from: self, to, leader });
  }
}

/**
 * Handles a relayed append as if it came from the leader, but only in the current epoch, from the current leader and
 * through a member. A relayed append never changes the epoch or the leader.
 */
export function onRelayed(state: SemisyncState, request: AppendRequest): void {
  const { from, leader, term } = request;
  if (leader === undefined || leader === state.self || leader !== state.leader || term !== state.term) return;
  if (isKnown(state, from)) onAppendRequest(state, { ...request, from: leader });
}

function isKnown({ quorums }: SemisyncState, id: ReplicaId): boolean {
  const members = quorums.membersOf();
  return members !== null && idsOfBoth(members).includes(id);
}
