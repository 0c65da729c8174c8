import { followersByRegion, nextRelayedAppend } from '../log/relays.js';
import { areSeveral } from '../regions.js';
import { onAppendRequest } from './follower.js';
import type { AppendRequest } from './messages.js';
import { isListed } from './quorum.js';
import { sendAppend } from './replication.js';
import { send } from './send.js';
import { membershipOf, type RaftState } from './state.js';

/** Leader: sends the appends that followers of a remote region can share, before serving followers individually. */
export function replicateByRelays(state: RaftState): void {
  const { regions } = state.options;
  if (!areSeveral(regions) || state.role !== 'leader') return;
  const members = membershipOf(state);
  if (state.distant?.members !== members) {
    const ids = members.members.map(({ id }) => id);
    state.distant = { members, byRegion: followersByRegion(regions, ids, state.self) };
  }
  for (const ids of state.distant.byRegion) {
    let next = nextRelayedAppend(state, ids);
    while (next !== null && sendAppend(state, next.relay, true, next.others)) next = nextRelayedAppend(state, ids);
  }
}

/** Relay: forwards the leader's append to the followers that it names. */
export function relayAppend(state: RaftState, message: AppendRequest): void {
  const { leader, self } = state;
  if (message.relayTo === undefined || leader !== message.from) return;
  const { relayTo, ...request } = message;
  for (const to of relayTo) {
    if (to === self || to === leader || !isListed(membershipOf(state), to)) continue;
    send(state, { ...request, from: self, to, leader });
  }
}

/**
 * Handles a relayed append as if it came from the leader, but only in the current term, from the current leader and
 * through a member. A relayed append never changes the term or the leader.
 */
export function onRelayed(state: RaftState, request: AppendRequest): void {
  const { from, leader, term } = request;
  if (leader === undefined || leader === state.self || leader !== state.leader || term !== state.term) return;
  if (isListed(membershipOf(state), from)) onAppendRequest(state, { ...request, from: leader });
}
