import { followersByRegion, nextShared } from '../log/relays.js';
import { onAppendRequest } from './follower.js';
import type { AppendRequest } from './messages.js';
import { isListed } from './quorum.js';
import { sendAppend } from './replication.js';
import { send } from './send.js';
import { membershipOf, type RaftState } from './state.js';

/** Leader, before it serves each follower by itself: appends that followers of another region share (../log/relays.ts). */
export function replicateByRelays(state: RaftState): void {
  const { regions } = state.options;
  if (regions === undefined || state.role !== 'leader') return;
  const members = membershipOf(state);
  if (state.distant?.members !== members) {
    const ids = members.members.map(({ id }) => id);
    state.distant = { members, byRegion: followersByRegion(regions, ids, state.self) };
  }
  for (const ids of state.distant.byRegion) {
    let next = nextShared(state, ids);
    while (next !== null && sendAppend(state, next.relay, true, next.others)) next = nextShared(state, ids);
  }
}

/** Relay: passes on a request of the leader. */
export function passOn(state: RaftState, message: AppendRequest): void {
  const { leader, self } = state;
  if (message.relayTo === undefined || leader !== message.from) return;
  const { relayTo, ...request } = message;
  for (const to of relayTo) {
    if (to === self || to === leader || !isListed(membershipOf(state), to)) continue;
    send(state, { ...request, from: self, to, leader });
  }
}

/**
 * A request that another member passed on. It counts as the leader's own, but only in the term that we are in, from the leader that we
 * follow, and by a member of the group: it never makes us follow another member.
 */
export function onRelayed(state: RaftState, request: AppendRequest): void {
  const { from, leader, term } = request;
  if (leader === undefined || leader === state.self || leader !== state.leader || term !== state.term) return;
  if (isListed(membershipOf(state), from)) onAppendRequest(state, { ...request, from: leader });
}
