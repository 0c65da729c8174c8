import { replicaOf, type OriginId } from '../../base/brand.js';
import { isNextLate, wantFullSync } from './full-sync.js';
import type { Peer } from './peer.js';
import { isRelayedFrom } from './relays.js';
import type { LeaderlessState, TrackedOrigin } from './state.js';
import type { Dot } from './types.js';
import { positionOf } from './vector.js';

/**
 * Pull scheduling: chooses the peers to ask for missing batches, from their digests alone. Each origin is pulled from
 * one peer at a time, after the last position received, so that no batch is sent twice. Peers of the local region are
 * preferred, then the origin's owner. Each peer has at most one request outstanding.
 */

/** Ticks to wait for a push before pulling the batches: a fraction of the gossip interval. */
function pushGraceTicks(state: LeaderlessState): number {
  return Math.max(2, Math.ceil(state.options.gossipTicks / 5));
}

/** Timeout of a pull request, in ticks. */
function pullTicks(state: LeaderlessState): number {
  return Math.max(3, state.options.gossipTicks);
}

export interface Pull {
  readonly positions: readonly Dot[];
  readonly creditBytes: number;
}

/** Returns the pull requests to send now, by peer, and marks them as in flight. */
export function schedulePulls(state: LeaderlessState): Map<Peer, Pull> {
  state.pullsDirty = false;
  const pulls = new Map<Peer, Dot[]>();
  const { deltaBytes, unpersistedBytes } = state.options.limits;
  const creditBytes = Math.min(deltaBytes, unpersistedBytes - state.persistence.bytes);
  const asked = new Set<OriginId>();
  for (const peer of state.peers.values()) for (const origin of peer.pull?.positions.keys() ?? []) asked.add(origin);
  for (const here of state.origins.values()) {
    if (here.origin === state.origin) continue;
    const holders = holdersOf(state, here);
    here.lacksSinceTick = holders.length === 0 ? null : (here.lacksSinceTick ?? state.tick);
    const wanted = holders.length > 0 && !asked.has(here.origin) && hasBufferSpace(here);
    if (!wanted || here.refusedUntilTick > state.tick || state.sync?.isInstalling === true || creditBytes <= 0)
      continue;
    const source = chooseSource(state, here, holders, pulls);
    if (source === null || source.pull !== null) continue;
    const positions = pulls.get(source) ?? [];
    positions.push({ origin: here.origin, seq: here.buffer.received });
    pulls.set(source, positions);
  }
  const chosen = new Map<Peer, Pull>();
  for (const [peer, positions] of pulls) {
    peer.pull = { tick: state.tick, positions: new Map(positions.map(({ origin, seq }) => [origin, seq])) };
    peer.wantDigest(false);
    chosen.set(peer, { positions, creditBytes });
  }
  return chosen;
}

/** True if the origin's buffer can take batches; even a full one accepts those that fill its leading gap. */
function hasBufferSpace({ buffer, isDeferred, log }: TrackedOrigin): boolean {
  return !(buffer.full || isDeferred) || buffer.received === log.accepted;
}

/** The connected peers that have more batches of the origin than were received here. */
function holdersOf(state: LeaderlessState, { origin, buffer }: TrackedOrigin): Peer[] {
  const holders: Peer[] = [];
  for (const peer of state.peers.values()) {
    if (peer.up && peer.known && positionOf(peer.has, origin) > buffer.received) holders.push(peer);
  }
  return holders;
}

function chooseSource(
  state: LeaderlessState,
  here: TrackedOrigin,
  holders: readonly Peer[],
  pulls: ReadonlyMap<Peer, readonly Dot[]>,
): Peer | null {
  const { origin, buffer } = here;
  const owner = state.peers.get(replicaOf(origin));
  const candidates = holders.filter((peer) => (peer.pullBackoff.get(origin) ?? 0) <= state.tick);
  const sources = candidates.filter((peer) => peer.canServe(origin, buffer.received));
  if (sources.length === 0 || isNextLate(here)) {
    if (candidates.length > 0) wantFullSync(state, here, candidates);
    return null;
  }
  const near = sources.filter((peer) => peer.near);
  const nearest = near.length > 0 ? near : sources;
  if (owner !== undefined && nearest.includes(owner) && !isRelayedFrom(state, owner)) return owner;
  const streams = owner !== undefined && owner.alive(state.tick) && owner.known && owner.origin === origin;
  if (streams && state.tick - (here.lacksSinceTick ?? 0) < pushGraceTicks(state)) return null;
  // Prefer the most advanced peer, and among equals the one with the fewest requests.
  const load = (peer: Peer): number => pulls.get(peer)?.length ?? (peer.pull === null ? 0 : state.origins.size);
  return nearest.reduce((best, peer) => {
    const more = positionOf(peer.has, origin) - positionOf(best.has, origin);
    return more > 0 || (more === 0 && load(peer) < load(best)) ? peer : best;
  });
}

/**
 * Completes a pull after a delta or needFullSync from `peer`. A delta without any requested origin is a push, not the
 * answer. Origins that made no progress back off, since the same request would get the same answer.
 */
export function endPull(state: LeaderlessState, peer: Peer, origins: readonly OriginId[], more: boolean): void {
  const { pull } = peer;
  if (pull === null) return;
  const answered = new Set(origins);
  if (origins.length > 0 && ![...pull.positions.keys()].some((origin) => answered.has(origin))) return;
  peer.pull = null;
  state.pullsDirty = true;
  for (const [origin, seq] of pull.positions) {
    const moved = (state.origins.get(origin)?.buffer.received ?? 0) > seq;
    const untouched = more && !answered.has(origin);
    if (!moved && !untouched) peer.pullBackoff.set(origin, state.tick + pushGraceTicks(state));
  }
}

/** Abandons pull requests that timed out, so that other peers are asked. */
export function expirePulls(state: LeaderlessState): void {
  for (const peer of state.peers.values()) {
    if (peer.pull !== null && state.tick - peer.pull.tick >= pullTicks(state)) abandonPull(state, peer);
  }
}

/** Abandons the pull request to `peer`, which is asked again only after a backoff. */
export function abandonPull(state: LeaderlessState, peer: Peer): void {
  const { pull } = peer;
  if (pull === null) return;
  peer.pull = null;
  for (const origin of pull.positions.keys()) peer.pullBackoff.set(origin, state.tick + pullTicks(state));
  state.pullsDirty = true;
}

/** True if a connected peer has batches that were not received here. */
export function lacksAnything(state: LeaderlessState): boolean {
  for (const { lacksSinceTick } of state.origins.values()) if (lacksSinceTick !== null) return true;
  return false;
}
