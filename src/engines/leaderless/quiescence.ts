import type { ReplicaId } from '../../base/brand.js';
import { isSameReport, reportOf } from './digest.js';
import { hasEffects } from './drain.js';
import type { Peer } from './peer.js';
import { lacksAnything } from './pulls.js';
import type { LeaderlessState } from './state.js';
import { phaseOf } from './status.js';
import { sameVector } from './vector.js';

/**
 * Quiescence (rule G11): a member stops gossiping once further rounds would only repeat digests. Each member decides
 * alone, and still answers the digests of others. Every event wakes it, and the next tick decides again.
 *
 * Invariant: a member whose digest has changed gossips until every connected peer has acknowledged the new one. Failure
 * detection moves from gossip to the peer links, which the driver monitors for all groups at once.
 */

export function wake(state: LeaderlessState): void {
  state.quiescent = false;
  state.quiescenceDirty = true;
}

/** True if no work is pending, and every connected peer has the same batches and knows this member's current digest. */
export function canQuiesce(state: LeaderlessState): boolean {
  if (!isSettled(state) || state.options.mayQuiesce?.(state.members) !== true) return false;
  for (const peer of state.peers.values()) {
    if (peer.up && (hasNews(state, peer) || hasOtherRoot(state, peer))) return false;
  }
  return true;
}

/** The conditions of quiescence that are cheap to check, and that only an event can end. */
export function isSettled(state: LeaderlessState): boolean {
  for (const peer of state.peers.values()) if (peer.up && !isInStep(state, peer)) return false;
  if (phaseOf(state) !== 'ready' || state.renewing !== null || state.collectUnderway) return false;
  if (state.waits.size > 0 || state.persistence.bytes > 0 || lacksAnything(state)) return false;
  for (const { buffer } of state.origins.values()) if (buffer.count > 0) return false;
  return !hasEffects(state);
}

function isInStep(state: LeaderlessState, peer: Peer): boolean {
  const { reported } = peer;
  if (reported === null || peer.answered < reported.round || reported.counter !== state.clock.durable) return false;
  if (!peer.known || !peer.follows || peer.resendDigest || peer.pull !== null) return false;
  return peer.alive(state.tick) && sameVector(peer.has, state.vector);
}

function hasNews(state: LeaderlessState, peer: Peer): boolean {
  return peer.reported === null || !isSameReport(peer.reported, reportOf(state));
}

/** True if the range hashes differ. A scrub repairs some leaves per digest, so gossip must go on (rule G7). */
function hasOtherRoot({ options }: LeaderlessState, { collectedTo, rootHash }: Peer): boolean {
  const ours = options.root();
  return ours !== null && ours.collectedTo === collectedTo && ours.hash !== rootHash;
}

/** Advances the time of a quiescent member. Connected peers count as heard, since the driver reports their silence. */
export function onIdleTicks(state: LeaderlessState, ticks: number): void {
  state.tick += ticks;
  for (const peer of state.peers.values()) {
    if (!peer.up) continue;
    peer.detector.pause(state.tick);
    peer.lastReceivedTick = state.tick;
  }
}

/** Handles a peer whose link has been silent for `ticks`: suspicion accrues from then on, until the peer answers. */
export function onSilent(state: LeaderlessState, id: ReplicaId, ticks: number): void {
  const peer = state.peers.get(id);
  if (peer === undefined || !peer.up) return;
  peer.lastReceivedTick = state.tick - ticks;
  peer.detector.pause(peer.lastReceivedTick);
  peer.probe();
}
