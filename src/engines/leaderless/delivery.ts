import { replicaOf } from '../../base/brand.js';
import { decodeBatch } from './batch-codec.js';
import { onForeignOwnBatch } from './writer-id.js';
import { lastCounter } from './origin-log.js';
import type { Peer } from './peer.js';
import { ownerToNotify } from './relays.js';
import { advanceWatermark } from './stability.js';
import { acceptedOf, trackOrigin, type LeaderlessState, type TrackedOrigin } from './state.js';
import type { Dot, OriginBatch, WireBatch } from './types.js';

/** Gossip rounds before a refused batch is requested again; by then the clock may admit its counter. */
const REFUSED_ROUNDS = 4;

/** Buffers or accepts the batches that `peer` sent. They are acknowledged once durable. */
export function receiveBatches(state: LeaderlessState, peer: Peer, batches: readonly WireBatch[]): void {
  for (const wire of batches) {
    const batch = decodeBatch(wire.encoded);
    if (batch === null || batch.origin !== wire.origin || batch.seq !== wire.seq || batch.boot !== wire.boot) {
      state.counters.rejectedBatches++;
      continue;
    }
    peer.learn(batch);
    receiveBatch(state, peer, batch);
  }
}

function receiveBatch(state: LeaderlessState, peer: Peer, batch: OriginBatch): void {
  if (batch.origin === state.origin) return onForeignOwnBatch(state, batch);
  const here = trackOrigin(state, batch.origin);
  if (here === null) {
    state.counters.rejectedBatches++;
    return;
  }
  peer.acks.add(batch.origin);
  ownerToNotify(state, peer, here)?.acks.add(batch.origin);
  const { buffer, log } = here;
  if (batch.seq <= log.accepted || buffer.get(batch.seq) !== undefined) {
    state.counters.duplicates++;
    peer.ackAgain = true;
    return;
  }
  if (lastCounter(batch) > state.options.limits.clockCeiling) {
    state.counters.rejectedCounters++;
    return;
  }
  if (batch.seq > buffer.received + 1) {
    state.counters.gaps++;
    state.pullsDirty = true;
  }
  here.fromRemoteRegion = !peer.near;
  state.counters.overflows += buffer.add(batch);
  acceptReady(state, here);
}

/** Accepts every buffered batch that is ready, starting with origin `first` and continuing with those it unblocks. */
function acceptReady(state: LeaderlessState, first: TrackedOrigin): void {
  const queue = new Set([first]);
  for (const here of queue) {
    queue.delete(here);
    while (acceptNext(state, here)) {
      for (const woken of wake(state, here)) queue.add(woken);
    }
  }
}

export function acceptAllReady(state: LeaderlessState): void {
  for (const here of state.origins.values())
    if (here.buffer.count > 0 || here.salvaged !== null) acceptReady(state, here);
}

/** Buffers the origin's next batch if it was salvaged. The origin then counts as pending, so that no peer retires it. */
function bufferSalvaged(here: TrackedOrigin, salvaged: Map<number, OriginBatch>): void {
  const { buffer, log } = here;
  for (const seq of salvaged.keys()) {
    if (seq > log.accepted) break;
    salvaged.delete(seq);
  }
  const next = salvaged.get(log.accepted + 1);
  if (next !== undefined && buffer.get(next.seq) === undefined) buffer.add(next);
  if (salvaged.size === 0) here.salvaged = null;
}

function acceptNext(state: LeaderlessState, here: TrackedOrigin): boolean {
  const { log, buffer } = here;
  state.pullsDirty ||= here.isDeferred;
  here.isDeferred = false;
  if (here.salvaged !== null) bufferSalvaged(here, here.salvaged);
  const batch = buffer.get(log.accepted + 1);
  if (batch === undefined || state.sync?.isInstalling === true) return false;
  if (state.persistence.bytes >= state.options.limits.unpersistedBytes) return false; // Backpressure: retried after the next fsync.
  const missing = state.policy.waitsFor(batch, (origin) => acceptedOf(state, origin));
  waitFor(state, here, missing);
  if (missing !== null) return false;
  const wasLate = here.lateSeq === batch.seq;
  if (!admissible(state, here, batch)) {
    buffer.refuse(batch.seq);
    // A peer that keeps pushing a late batch must not postpone the full sync that fetches it.
    if (!wasLate) here.refusedUntilTick = state.tick + REFUSED_ROUNDS * state.options.gossipTicks;
    return false;
  }
  here.isDeferred = state.options.admits?.(batch) === false;
  if (here.isDeferred) return false;
  buffer.remove(batch.seq);
  log.append(batch);
  state.persistence.add(batch);
  return true;
}

function admissible(state: LeaderlessState, here: TrackedOrigin, batch: OriginBatch): boolean {
  // A batch at or below the tombstone collection point would resurrect deleted keys (rule G6).
  const isFaulty = here.log.faultOf(batch) !== null;
  if (isFaulty || batch.counter <= state.collecting) {
    if (!isFaulty) here.lateSeq = batch.seq;
    state.counters.rejectedBatches++;
    here.salvaged = null;
    return false;
  }
  if (state.clock.admit(lastCounter(batch), replicaOf(batch.origin), state.tick)) return true;
  state.counters.rejectedCounters++;
  return false;
}

function waitFor(state: LeaderlessState, here: TrackedOrigin, dot: Dot | null): void {
  const before = here.waitsFor;
  if (before !== null && before.origin !== dot?.origin) state.waiters.get(before.origin)?.delete(here);
  here.waitsFor = dot;
  if (dot === null) return;
  let waiting = state.waiters.get(dot.origin);
  if (waiting === undefined) {
    waiting = new Set();
    state.waiters.set(dot.origin, waiting);
  }
  waiting.add(here);
}

/** The origins whose next batch was waiting for a position that this origin has now reached. */
function wake(state: LeaderlessState, { origin, log }: TrackedOrigin): TrackedOrigin[] {
  const waiting = state.waiters.get(origin);
  if (waiting === undefined || waiting.size === 0) return [];
  return [...waiting].filter(({ waitsFor }) => waitsFor !== null && waitsFor.seq <= log.accepted);
}

/** Clears all dependency waits, so that they are rechecked after a full sync that may have satisfied them. */
export function forgetWaiters(state: LeaderlessState): void {
  state.waiters.clear();
  for (const here of state.origins.values()) here.waitsFor = null;
}

export function onPersisted(state: LeaderlessState, batch: number): void {
  const done = state.persistence.complete(batch);
  if (done.length === 0) return;
  for (const each of done) {
    const here = trackOrigin(state, each.origin);
    state.clock.markDurable(lastCounter(each));
    if (here === null || !here.log.markDurable(each.seq)) continue;
    state.vector.set(each.origin, each.seq);
    advanceWatermark(state, here);
    state.outbox.deliver.push(each);
  }
  state.waitsDirty = true;
  // With peers, the stable counter rises only when their digests arrive.
  if (state.peers.size === 0) state.stabilityDirty = true;
  acceptAllReady(state);
}
