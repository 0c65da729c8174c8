import type { ReplicaId } from '../../base/brand.js';
import { crc32 } from '../../base/crc32.js';
import { Peer } from './peer.js';
import { abandonPull } from './pulls.js';
import { placePeers } from './relays.js';
import { checkStart } from './start.js';
import type { LeaderlessState } from './state.js';

/** Applies a new membership, discarding the state of removed peers. */
export function setMembers(state: LeaderlessState, members: readonly ReplicaId[]): void {
  state.members = [...members];
  state.membersHash = hashOf(members);
  const others = new Set(members.filter((id) => id !== state.self));
  for (const id of state.peers.keys()) {
    if (others.has(id)) continue;
    state.peers.delete(id);
    state.clock.forget(id);
  }
  for (const id of others) {
    if (!state.peers.has(id)) state.peers.set(id, new Peer(id, expectedTicks(state, others.size), state.tick));
  }
  placePeers(state);
  checkStart(state);
  state.waitsDirty = true;
  state.pullsDirty = true;
  state.stabilityDirty = true;
  state.outbox.changed = true;
}

/** The hash that digests carry (peer.proto). It is never 0, which the wire omits. */
function hashOf(members: readonly ReplicaId[]): number {
  return crc32(new TextEncoder().encode(members.toSorted().join(' '))) + 1;
}

/** Expected interval between a peer's messages in an idle group, where each round on either side picks one member. */
function expectedTicks(state: LeaderlessState, others: number): number {
  return Math.max(1, (state.options.gossipTicks * others) / 2);
}

export function onPeerUp(state: LeaderlessState, id: ReplicaId): void {
  const peer = state.peers.get(id);
  if (peer === undefined) return;
  peer.resetLink();
  peer.up = true;
  // A full sync may have failed for lack of a link, so its backoff is reset.
  peer.syncFailures = 0;
  state.syncFailedTick = null;
  state.pullsDirty = true;
  peer.detector.pause(state.tick);
  // Exchange digests now, so that batches missed during the outage need not wait for the next write.
  peer.wantDigest(true);
  state.outbox.changed = true;
}

export function onPeerDown(state: LeaderlessState, id: ReplicaId): void {
  const peer = state.peers.get(id);
  if (peer === undefined) return;
  peer.resetLink();
  state.waitsDirty = true;
  state.pullsDirty = true;
  state.outbox.changed = true;
}

/** Handles a message refused by a live link: batches in flight count as lost. */
export function onDropped(state: LeaderlessState, id: ReplicaId): void {
  const peer = state.peers.get(id);
  if (peer === undefined || !peer.up) return;
  peer.resetInflight();
  // The pull backs off, since the congested link would drop an immediate retry too.
  abandonPull(state, peer);
}

export function onStalled(state: LeaderlessState): void {
  for (const peer of state.peers.values()) peer.detector.pause(state.tick);
}
