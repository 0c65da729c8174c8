import type { OriginId, ReplicaId } from '../../base/brand.js';
import { replicaOf } from '../../base/brand.js';
import type { Peer } from './peer.js';
import type { LeaderlessState, TrackedOrigin } from './state.js';
import type { Vector } from './types.js';
import { positionOf } from './vector.js';

/**
 * Causal stability (rule G6). Each origin announces watermarks (seq, counter), promising that all its batches after
 * `seq` have higher counters. A member that has the origin's log up to `seq` enters `counter` in its row of a matrix,
 * and gossips that row.
 *
 * Invariant: no member can receive a new write at or below the matrix's minimum, the stable counter, so tombstones up
 * to it can be collected.
 */

/** Records a watermark announced by an origin's owner: all its batches after `seq` are above `counter`. */
export function addWatermark(state: LeaderlessState, here: TrackedOrigin, seq: number, counter: number): void {
  // The oldest watermark is kept until it is reached; under steady load the newest one never would be.
  if (here.pendingWatermarks.length === 2) here.pendingWatermarks.pop();
  here.pendingWatermarks.push({ seq, counter });
  advanceWatermark(state, here);
}

export function advanceWatermark(state: LeaderlessState, here: TrackedOrigin): void {
  for (let oldest = here.pendingWatermarks[0]; oldest !== undefined; oldest = here.pendingWatermarks[0]) {
    if (here.log.durable < oldest.seq) return;
    here.pendingWatermarks.shift();
    if (oldest.counter <= here.watermark) continue;
    here.watermark = oldest.counter;
    state.stabilityDirty = true;
  }
}

/** The local matrix entry of an origin: the durable clock for the local one, else its watermark or `collectedTo`. */
export function rowOf(state: LeaderlessState, here: TrackedOrigin): number {
  if (here.origin === state.origin) return state.clock.durable;
  return Math.max(here.watermark, state.collectedTo);
}

/** The counter up to which every write is applied here and no further write can arrive. */
export function closedTo(state: LeaderlessState): number {
  for (const peer of state.peers.values())
    if (peer.row === null || hasOtherMembers(state, peer) || isWritingUnknown(state, peer)) return state.collectedTo;
  return leastOf(state, (here) => rowOf(state, here));
}

/**
 * True if the peer has reported another membership. The local one may then lack a live member, whose origin is missing from
 * the matrix or looks abandoned.
 */
function hasOtherMembers(state: LeaderlessState, { membersHash }: Peer): boolean {
  return membersHash !== null && membersHash !== state.membersHash;
}

/** True if the peer may be writing the first batches of an origin that is in no vector, and so not in the matrix. */
function isWritingUnknown({ origins }: LeaderlessState, { pending }: Peer): boolean {
  for (const origin of pending) if (!origins.has(origin)) return true;
  return false;
}

function leastOf(state: LeaderlessState, row: (here: TrackedOrigin) => number): number {
  let least = Number.POSITIVE_INFINITY;
  for (const here of state.origins.values()) {
    if (!state.retired.has(here.origin)) least = Math.min(least, row(here));
  }
  return Number.isFinite(least) ? least : 0;
}

/** The minimum of a peer's matrix row; 0 until it has sent one. */
function rowMinimum(state: LeaderlessState, peer: Peer): number {
  const { row } = peer;
  return row === null ? 0 : leastOf(state, ({ origin }) => row.get(origin) ?? 0);
}

export function updateStability(state: LeaderlessState): void {
  retireOrigins(state);
  let least = closedTo(state);
  for (const peer of state.peers.values()) least = Math.min(least, rowMinimum(state, peer));
  if (least <= state.stable) return;
  state.stable = least;
  state.stableVector = new Map([...state.origins.values()].map((here) => [here.origin, stablePosition(state, here)]));
}

/** A position after which the origin has no stable batch. The matrix says nothing about a retired origin. */
function stablePosition({ peers, retired }: LeaderlessState, { log, origin }: TrackedOrigin): number {
  if (retired.has(origin)) return log.durable;
  return Math.min(log.durable, ...[...peers.values()].map(({ has }) => positionOf(has, origin)));
}

/** True if every batch of `vector` that is missing here is known to be above `counter`. */
export function lacksOnlyAbove(state: LeaderlessState, vector: Vector, counter: number): boolean {
  return [...vector].every(([origin, seq]) => {
    const here = state.origins.get(origin);
    if (here === undefined) return counter <= state.collectedTo;
    const { log } = here;
    return (
      seq <= log.durable || counter <= Math.max(rowOf(state, here), log.accepted === log.durable ? log.counter : 0)
    );
  });
}

/**
 * The members that hold the stable counter below the local durable counter: those with the lowest matrix entry, or only
 * the origin's owner if it has announced nothing higher, and those with another membership.
 */
export function blockers(state: LeaderlessState): ReplicaId[] {
  if (state.stable >= state.clock.durable) return [];
  const blocking = new Set<ReplicaId>();
  let least = Number.POSITIVE_INFINITY;
  for (const here of state.origins.values()) {
    if (state.retired.has(here.origin)) continue;
    const entries = entriesOf(state, here);
    const lowest = Math.min(...entries.values());
    if (lowest > least) continue;
    if (lowest < least) blocking.clear();
    least = lowest;
    const owner = replicaOf(here.origin);
    const announced = isAbandoned(state, here.origin) ? Number.POSITIVE_INFINITY : (entries.get(owner) ?? 0);
    if (announced <= lowest) blocking.add(owner);
    else for (const [id, entry] of entries) if (entry === lowest) blocking.add(id);
  }
  for (const peer of state.peers.values()) if (hasOtherMembers(state, peer)) blocking.add(peer.id);
  return [...blocking];
}

/** One origin's column of the stability matrix, by member. */
function entriesOf(state: LeaderlessState, here: TrackedOrigin): Map<ReplicaId, number> {
  const entries = new Map([[state.self, rowOf(state, here)]]);
  for (const { id, row } of state.peers.values()) entries.set(id, row?.get(here.origin) ?? 0);
  return entries;
}

/**
 * Retires abandoned origins, which would hold the stable counter back for ever (rule G1), once all members have the
 * same position in them. The owner's old messages may still be in flight, so each member must first have received a
 * digest of the owner's current origin; no older message can follow it on that link (transport.ts).
 */
function retireOrigins(state: LeaderlessState): void {
  for (const here of state.origins.values()) {
    const { origin, log } = here;
    dropUndeliverable(state, here);
    if (state.retired.has(origin) || !isAbandoned(state, origin) || !isQuiet(state, here)) continue;
    const isAtAllPeers = [...state.peers.values()].every((peer) => {
      const isSame = positionOf(peer.has, origin) === log.durable;
      return isSame && hasReportedAll(state, peer, origin);
    });
    if (!isAtAllPeers) continue;
    state.retired.add(origin);
    here.buffer.clear();
    here.salvaged = null;
  }
}

/**
 * Undoes the retirement of an origin under which a member gossips: an earlier membership has lacked that member. An
 * origin with a successor stays retired, because its owner runs on a rolled back data directory.
 */
export function reinstate({ origins, retired }: LeaderlessState, origin: OriginId): void {
  const isSuccessor = (other: OriginId): boolean => replicaOf(other) === replicaOf(origin) && isLater(other, origin);
  if (retired.has(origin) && ![...origins.keys(), ...retired].some(isSuccessor)) retired.delete(origin);
}

/**
 * True if no batch of the origin in memory can still become durable. Batches after a gap do not count: when all members
 * are quiet at one position, none has the missing batch.
 */
export function isQuiet({ sync }: LeaderlessState, { origin, log, buffer }: TrackedOrigin): boolean {
  if (positionOf(sync?.received ?? NOTHING, origin) > log.durable) return false;
  return log.durable === log.accepted && buffer.received === log.accepted;
}

const NOTHING: Vector = new Map();

/** Drops an origin's next batch if it depends on a batch that no member has, since it can never be delivered. */
function dropUndeliverable(state: LeaderlessState, here: TrackedOrigin): void {
  const { buffer, log, waitsFor } = here;
  if (waitsFor === null || !state.retired.has(waitsFor.origin)) return;
  buffer.refuse(log.accepted + 1);
  here.salvaged = null;
}

/** True if no batch of the origin beyond the peer's reported position can still turn up at that peer. */
export function hasReportedAll(state: LeaderlessState, peer: Peer, origin: OriginId): boolean {
  return hasReceivedFromCurrent(state, peer, origin) && !peer.pending.has(origin) && !hasOtherMembers(state, peer);
}

/** True if the peer has a digest of the owner's current origin, so that the owner's older messages cannot reach it. */
function hasReceivedFromCurrent(state: LeaderlessState, { row }: Peer, origin: OriginId): boolean {
  const current = currentOriginOf(state, replicaOf(origin));
  return row !== null && (current === null || row.has(current));
}

/** The origin that `replica` currently writes under; null if unknown or not a member. */
function currentOriginOf(state: LeaderlessState, replica: ReplicaId): OriginId | null {
  return replica === state.self ? state.origin : (state.peers.get(replica)?.origin ?? null);
}

/** True if this member owns the origin, or has received a digest from its owner under it. */
export function isAnnounced(state: LeaderlessState, { watermark, origin }: TrackedOrigin): boolean {
  return watermark > 0 || currentOriginOf(state, replicaOf(origin)) === origin;
}

/** True if no replica writes under `origin` any more: its owner was removed or has a later writer id. */
export function isAbandoned(state: LeaderlessState, origin: OriginId): boolean {
  const owner = replicaOf(origin);
  if (owner === state.self) return origin !== state.origin;
  const peer = state.peers.get(owner);
  if (peer === undefined) return true;
  return peer.origin !== null && peer.origin !== origin && isLater(peer.origin, origin);
}

/** True if origin `a` of a replica was created after its origin `b`; writer ids start with a timestamp. */
export function isLater(a: OriginId, b: OriginId): boolean {
  return a > b;
}
