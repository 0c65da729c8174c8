import { assert } from '../../base/assert.js';
import type { LeaderlessEvent } from './events.js';
import { checkOwn } from './writer-id.js';
import { forgetWaiters, acceptAllReady } from './delivery.js';
import type { Peer } from './peer.js';
import { closedTo, advanceWatermark } from './stability.js';
import { addOrigin, trackOrigin, type LeaderlessState, type TrackedOrigin } from './state.js';
import { OriginLog } from './origin-log.js';
import { positionOf } from './vector.js';

/** Cap on the exponential backoff after failed full syncs from one peer, in gossip intervals. */
const BACKOFF_ROUNDS_MAX = 32;

/** True if the origin's next batch lies below the collection point, so that only a full sync can bring its writes. */
export function isNextLate({ lateSeq, log }: TrackedOrigin): boolean {
  return lateSeq > log.accepted;
}

/** Starts a full sync from one of `holders`, whose logs cannot supply the missing batches of this origin. */
export function wantFullSync(state: LeaderlessState, { origin }: TrackedOrigin, holders: readonly Peer[]): void {
  if (state.sync !== null || state.renewing !== null) return;
  // A link can stay open after its host failed, so suspected peers are skipped.
  const whole = holders.filter((peer) => !peer.syncing && peer.alive(state.tick));
  const [first, ...others] = whole;
  if (first === undefined) return;
  const best = others.reduce((a, b) => {
    const nearer = Number(b.near) - Number(a.near);
    const more = positionOf(b.has, origin) - positionOf(a.has, origin);
    return (a.syncFailures - b.syncFailures || nearer || more) > 0 ? b : a;
  }, first);
  if (isBackingOff(state, best)) return;
  const knows = best.collectedTo !== null && best.collectedTo <= closedTo(state);
  // A member that has kept its data has held collection back, although a restart forgets how far. The sync's end tells.
  const isNew = state.options.fresh && state.stable === 0 && state.counters.fullSyncsDone === 0;
  state.sync = {
    from: best.id,
    whole: state.syncWhole || (isNew && !knows),
    requested: false,
    received: null,
    isInstalling: false,
  };
  state.counters.fullSyncsStarted++;
  state.outbox.changed = true;
}

/**
 * True while a full sync from this peer must wait after a failure. Even a peer without failures waits one gossip
 * interval.
 */
function isBackingOff({ options, syncFailedTick, tick }: LeaderlessState, { syncFailures }: Peer): boolean {
  if (syncFailedTick === null) return false;
  return tick < syncFailedTick + options.gossipTicks * Math.min(2 ** syncFailures, BACKOFF_ROUNDS_MAX);
}

/**
 * Records a full sync that has arrived but is not durable, so that digests list its origins as `pending`. Otherwise a
 * rolled back owner of such an origin would take the durable positions for all that exists.
 */
export function onFullSyncReceived(
  state: LeaderlessState,
  event: Extract<LeaderlessEvent, { readonly type: 'fullSyncReceived' }>,
): void {
  assert(state.sync?.from === event.from, 'only a requested full sync is received');
  state.sync.received = event.vector;
  for (const origin of event.vector.keys()) trackOrigin(state, origin);
}

export function onFullSyncInstalling({ sync }: LeaderlessState): void {
  assert(sync !== null && sync.received !== null, 'only a received full sync is installed');
  sync.isInstalling = true;
}

export function onFullSynced(
  state: LeaderlessState,
  event: Extract<LeaderlessEvent, { readonly type: 'fullSynced' }>,
): void {
  assert(state.sync?.from === event.from, 'only a requested full sync ends');
  for (const [origin, seq] of event.vector) {
    checkOwn(state, { origin, seq }, 0);
    const here = state.origins.get(origin) ?? addOrigin(state, new OriginLog(origin, 0, 0));
    const { log } = here;
    if (seq > log.accepted) log.reset(seq, event.boots.get(origin) ?? 0);
    else log.overtake(seq);
    if (log.durable > 0) state.vector.set(origin, log.durable);
    here.buffer.skipTo(log.accepted);
    advanceWatermark(state, here);
  }
  state.clock.markDurable(event.counter);
  state.collectedTo = Math.max(state.collectedTo, event.collectedTo);
  state.collecting = Math.max(state.collecting, event.collectedTo);
  if (event.collectedTo > state.stable) state.stableVector = event.vector;
  state.stable = Math.max(state.stable, event.collectedTo);
  state.counters.fullSyncsDone++;
  state.syncWhole = false;
  end(state);
  for (const peer of state.peers.values()) {
    peer.syncFailures = 0;
    if (peer.up) peer.wantDigest(true);
  }
}

export function onFullSyncFailed(
  state: LeaderlessState,
  event: Extract<LeaderlessEvent, { readonly type: 'fullSyncFailed' }>,
): void {
  assert(state.sync?.from === event.from, 'only a requested full sync fails');
  state.syncWhole ||= event.whole ?? false;
  state.syncFailedTick = state.tick;
  const peer = state.peers.get(event.from);
  if (peer !== undefined) peer.syncFailures++; // The peer may have been removed meanwhile.
  end(state);
}

function end(state: LeaderlessState): void {
  state.sync = null;
  forgetWaiters(state);
  acceptAllReady(state);
  state.pullsDirty = true;
  state.waitsDirty = true;
  state.stabilityDirty = true;
  state.outbox.changed = true;
}
