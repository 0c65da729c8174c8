import { replicaOf } from '../../base/brand.js';
import { stream } from './deltas.js';
import type { ReplicationWaitOutcome, LeaderlessEvent, Requirement } from './events.js';
import { hasReportedAll, isAbandoned } from './stability.js';
import { acceptedOf, type ReplicationWait, type LeaderlessState } from './state.js';
import type { Dot, Vector } from './types.js';
import { coversAll, notCovered, positionOf } from './vector.js';
import { isWritable } from './writes.js';

/**
 * Waits until given members durably hold given writes. This one mechanism serves sessions (need: self), write levels
 * (need: others) and read repair (need: the members read). Missing batches are pulled or pushed at once, always as
 * ranges of origin logs, so that the original writes are replicated and never new ones.
 */
export function awaitDots(
  state: LeaderlessState,
  event: Extract<LeaderlessEvent, { readonly type: 'awaitDots' }>,
): void {
  const { id, dots, need } = event;
  if (state.waits.size >= state.options.limits.ensures) {
    state.outbox.waitOutcomes.push(outcome(state, id, dots, 'busy'));
    return;
  }
  const request: ReplicationWait = { id, dots, need, sinceRound: state.round };
  if (settle(state, request)) return;
  state.waits.set(id, request);
  if (dots.every(({ origin, seq }) => (state.origins.get(origin)?.buffer.received ?? 0) >= seq)) return;
  if (dots.every((dot) => dot.origin === state.origin)) return;
  // Fresh digests show which member has the missing batches, or that none does.
  for (const peer of state.peers.values()) if (peer.up) peer.wantDigest(true);
}

export function settleWaits(state: LeaderlessState): void {
  state.waitsDirty = false;
  for (const request of state.waits.values()) if (settle(state, request)) state.waits.delete(request.id);
}

function settle(state: LeaderlessState, request: ReplicationWait): boolean {
  const { id, dots, need } = request;
  if (isSatisfied(state, dots, need)) {
    state.outbox.waitOutcomes.push(outcome(state, id, dots, 'covered'));
    return true;
  }
  const missing = notCovered(state.vector, dots);
  if (missing.some((dot) => isLost(state, dot, request))) {
    state.outbox.waitOutcomes.push(outcome(state, id, dots, 'lost'));
    return true;
  }
  supply(state, dots, need);
  return false;
}

function outcome(
  state: LeaderlessState,
  id: number,
  dots: readonly Dot[],
  result: ReplicationWaitOutcome['result'],
): ReplicationWaitOutcome {
  return { id, result, missing: notCovered(state.vector, dots) };
}

function isSatisfied(state: LeaderlessState, dots: readonly Dot[], need: Requirement): boolean {
  for (const { members, count } of need) {
    let covered = 0;
    for (const id of members) {
      const vector: Vector | undefined = id === state.self ? state.vector : state.peers.get(id)?.has;
      if (vector !== undefined && coversAll(vector, dots)) covered++;
    }
    if (covered < count) return false;
  }
  return true;
}

/** Sends the members of `need` the third-party batches that they lack. Local batches are pushed or pulled anyway. */
function supply(state: LeaderlessState, dots: readonly Dot[], need: Requirement): void {
  for (const { members } of need) {
    for (const id of members) {
      const peer = state.peers.get(id);
      if (peer === undefined || !peer.up || !peer.known) continue;
      for (const { origin, seq } of dots) {
        const log = state.origins.get(origin)?.log;
        if (log === undefined || origin === state.origin || log.durable < seq || peer.owns(origin)) continue;
        stream(state, peer, log, seq);
      }
    }
  }
}

/**
 * True if no member can ever supply `dot` (rule D4): each has answered a digest sent after the request began, and
 * reported less. Four kinds of report do not count, because `dot` may still turn up:
 *
 * - from an owner, including this member, that may have been rolled back and has not yet heard from every member;
 * - from a member without a digest of the owner's current origin, to which older messages may be in flight;
 * - from a member that holds more of the origin in memory than on disk;
 * - from a member with another membership, which may list the owner.
 */
function isLost(state: LeaderlessState, { origin, seq }: Dot, { sinceRound }: ReplicationWait): boolean {
  if (state.retired.has(origin)) return true;
  const peers = [...state.peers.values()];
  if (acceptedOf(state, origin) >= seq || peers.some((peer) => positionOf(peer.has, origin) >= seq)) return false;
  if (origin === state.origin) return isWritable(state) && state.ownOriginConfirmed;
  const owner = state.peers.get(replicaOf(origin));
  const isSettled = owner?.origin === origin ? !owner.syncing : isAbandoned(state, origin);
  return (
    isSettled &&
    peers.every((peer) => {
      return peer.up && peer.known && peer.answered > sinceRound && hasReportedAll(state, peer, origin);
    })
  );
}
