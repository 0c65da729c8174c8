import { replicaOf } from '../../base/brand.js';
import { areSeveral, isSameRegion, preferredTo } from '../regions.js';
import type { Peer } from './peer.js';
import type { LeaderlessState, TrackedOrigin } from './state.js';

/**
 * Cross-region relaying: an origin pushes its batches to one member of each remote region, the relay, which forwards
 * them within that region. Nothing here applies without regions, or with one member per region.
 */

/** Recomputes each peer's region and relay preferences after a membership change. */
export function placePeers(state: LeaderlessState): void {
  const { members, options, peers, self } = state;
  const { regions } = options;
  if (!areSeveral(regions)) return;
  const known = (ids: readonly string[]): Peer[] => [...peers.values()].filter(({ id }) => ids.includes(id));
  for (const peer of peers.values()) {
    peer.near = isSameRegion(regions, self, peer.id);
    peer.relaysThere = known(preferredTo(regions, members, self, peer.id));
    peer.relaysHere = known(preferredTo(regions, members, peer.id, self));
  }
}

/** True if another member of `peer`'s region relays the local origin's new batches to it. */
export function isRelayedTo(state: LeaderlessState, { id, relaysThere }: Peer): boolean {
  if (relaysThere.length === 0 || state.options.regions?.relays(id) !== true) return false;
  return relaysThere.some((relay) => relay.known && relay.follows && isRelay(state, relay));
}

/** True if another member of the local region relays the new batches of `owner` to this member. */
export function isRelayedFrom(state: LeaderlessState, owner: Peer): boolean {
  return owner.relaysHere.some((relay) => isRelay(state, relay));
}

function isRelay(state: LeaderlessState, peer: Peer): boolean {
  return peer.alive(state.tick) && state.options.regions?.relays(peer.id) === true;
}

/** True if this member relays the origin's new batches to `peer`, because they entered the region here. */
export function relaysTo(state: LeaderlessState, peer: Peer, { fromRemoteRegion, origin }: TrackedOrigin): boolean {
  return fromRemoteRegion && peer.near && !peer.owns(origin) && state.options.regions?.relays(peer.id) === true;
}

/** The remote owner of a batch relayed by `peer`, which needs an acknowledgement too for write levels; or null. */
export function ownerToNotify(state: LeaderlessState, peer: Peer, { origin }: TrackedOrigin): Peer | null {
  if (!peer.near) return null;
  const owner = state.peers.get(replicaOf(origin));
  return owner === undefined || owner.near || !owner.up ? null : owner;
}
