import { positionOf, coversAll, dotsOf } from './vector.js';
import type { Peer } from './peer.js';
import type { LeaderlessState } from './state.js';
import { releaseParked } from './writes.js';

/**
 * Enables writes after a start once that is safe. A new origin needs the digest of one member that knows the stable
 * counter (rule G6). An origin that has written needs a digest from every member, to detect a rollback of its data
 * directory (rule G1). DESIGN.md has the table.
 */
export function checkStart(state: LeaderlessState): void {
  confirmOwnOrigin(state);
  if (state.start.phase === 'done') return;
  const isInformed = [...state.peers.values()].some(({ known, row, syncing }) => known && row !== null && !syncing);
  if (state.peers.size === 0 || (state.start.fresh ? isInformed : allReported(state, false))) finishStart(state);
}

/** Rechecks the start condition after a digest. A `syncing` sender may not know the stable counter. */
export function onDigestForStart(state: LeaderlessState, syncing: boolean): void {
  confirmOwnOrigin(state);
  if (state.start.phase === 'done') return;
  if (state.start.fresh ? !syncing || wholeGroupIsNew(state) : allReported(state, false)) finishStart(state);
}

/**
 * Confirms the local origin's position, which a rolled back replica may not know even after `expireStart`. It is
 * certain once every member has answered a digest of this run, since no earlier message can follow on that link
 * (transport.ts). By then any member with more batches has reported them, and caused a new writer id.
 */
function confirmOwnOrigin(state: LeaderlessState): void {
  state.ownOriginConfirmed ||=
    [...state.peers.values()].every((peer) => peer.answered > 0) && allReported(state, false);
}

/**
 * True if every member has reported its position in the local origin. A report that lists the origin as `pending` does
 * not count; another follows the fsync. With `onlyUp`, members that are down may be missing.
 */
function allReported(state: LeaderlessState, onlyUp: boolean): boolean {
  const peers = [...state.peers.values()];
  const hasReported = (peer: Peer): boolean => peer.known && !peer.pending.has(state.origin);
  if (peers.every(hasReported)) return true;
  return onlyUp && peers.some(hasHistory) && peers.every((peer) => hasReported(peer) || !peer.up);
}

/** False for a peer with a new data directory, which has lost the batches that it was sent earlier. */
function hasHistory({ known, syncing, origin, has }: Peer): boolean {
  return known && !(syncing && origin !== null && positionOf(has, origin) === 0);
}

/** True if no peer has written under its current origin, so that none of their writes can be stable. */
function wholeGroupIsNew(state: LeaderlessState): boolean {
  return [...state.peers.values()].every(isNew);
}

function isNew({ row, origin, has }: Peer): boolean {
  return row !== null && origin !== null && positionOf(has, origin) === 0;
}

/**
 * True if a majority has never written, which counts as a new group although some members have not started. In an old
 * group, most members have then lost their data directories or were just added; first-counter.ts allows for that.
 */
function groupSeemsNew({ options, peers }: LeaderlessState): boolean {
  if (options.isJoining?.() === true) return false;
  const reported = [...peers.values()].filter(({ known }) => known);
  return reported.every(isNew) && (reported.length + 1) * 2 > peers.size + 1;
}

/** Ends the startup wait for absent members after the grace period, or a quarter of it if all live ones reported. */
export function expireStart(state: LeaderlessState): void {
  if (state.start.phase === 'done') return;
  const grace = state.options.startGraceTicks;
  if (state.start.fresh) {
    if (state.tick >= grace && groupSeemsNew(state)) finishStart(state);
  } else if (state.tick >= grace || (state.tick >= grace / 4 && allReported(state, true))) finishStart(state);
}

function finishStart(state: LeaderlessState): void {
  state.start = { phase: 'done' };
  state.outbox.changed = true;
  for (const peer of state.peers.values()) if (peer.up) peer.wantDigest(false);
  releaseParked(state);
}

/** True while batches from the peers' first digests are missing. Clears the catch-up target once it is reached. */
export function isCatchingUp(state: LeaderlessState): boolean {
  if (state.catchUpTarget.size === 0) return false;
  if (!coversAll(state.vector, dotsOf(state.catchUpTarget))) return true;
  state.catchUpTarget.clear();
  return false;
}

/** Lowers the catch-up target, once all peers have reported, by batches that were lost with a data directory. */
export function lowerCatchUpTarget(state: LeaderlessState): void {
  const peers = [...state.peers.values()];
  if (state.catchUpTarget.size === 0 || peers.some(({ known }) => !known)) return;
  for (const [origin, seq] of state.catchUpTarget) {
    const most = peers.reduce((most, { has }) => Math.max(most, positionOf(has, origin)), 0);
    if (most < seq) state.catchUpTarget.set(origin, most);
  }
}
