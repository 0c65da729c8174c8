import { assert } from '../../base/assert.js';
import type { OriginId } from '../../base/brand.js';
import { acceptAllReady } from './delivery.js';
import type { RecoveredOrigin } from './events.js';
import { OriginLog, lastCounter } from './origin-log.js';
import { addOrigin, trackOrigin, type LeaderlessState } from './state.js';
import type { OriginBatch } from './types.js';

/**
 * Initializes the state from storage. A crash after a full sync's checkpoint can leave it ahead of a log, which then
 * restarts at the checkpoint. The first drain delivers the batches beyond the checkpoint.
 */
export function recover(state: LeaderlessState): void {
  const { recovered, origin } = state.options;
  const toDeliver: OriginBatch[] = [];
  for (const each of recovered.origins) toDeliver.push(...recoverOrigin(state, each));
  for (const [each, seq] of recovered.applied) {
    if (!state.origins.has(each)) addOrigin(state, new OriginLog(each, seq, bootAt(state, each)));
  }
  const empty = state.origins.size === 0 && recovered.counter === 0;
  const own = state.origins.get(origin) ?? addOrigin(state, new OriginLog(origin, 0, 0));
  assert(own.log.boot <= state.options.boot, 'no local batch has a later boot count than this run');
  assert(!state.options.fresh || own.log.accepted === 0, 'a fresh origin has written nothing');
  // A data directory without any data counts as new, however often a replica was started with it.
  state.start = { phase: 'waiting', fresh: state.options.fresh || empty };
  // Dependencies have lower Lamport counters, so sorting by counter gives a causal order.
  toDeliver.sort((a, b) => a.counter - b.counter || (a.origin < b.origin ? -1 : 1));
  state.outbox.deliver.push(...toDeliver);
  recoverSalvaged(state);
}

function recoverSalvaged(state: LeaderlessState): void {
  for (const batch of state.options.recovered.salvaged ?? []) {
    assert(batch.origin !== state.origin, 'a member that was set aside writes under a new origin');
    const here = trackOrigin(state, batch.origin);
    if (here !== null && batch.seq > here.log.accepted) (here.salvaged ??= new Map()).set(batch.seq, batch);
  }
  acceptAllReady(state);
}

function bootAt(state: LeaderlessState, origin: OriginId): number {
  return state.options.recovered.appliedBoots.get(origin) ?? 0;
}

function recoverOrigin(state: LeaderlessState, { origin, baseSeq, baseBoot, batches }: RecoveredOrigin): OriginBatch[] {
  const applied = state.options.recovered.applied.get(origin) ?? 0;
  const last = baseSeq + batches.length;
  assert(applied >= baseSeq, () => `the checkpoint covers the compacted log of ${origin}`);
  if (applied > last) {
    addOrigin(state, new OriginLog(origin, applied, bootAt(state, origin)));
    return [];
  }
  const log = new OriginLog(origin, baseSeq, baseBoot);
  for (const batch of batches) {
    log.append(batch);
    log.markDurable(batch.seq);
    state.clock.markDurable(lastCounter(batch));
  }
  addOrigin(state, log);
  return batches.slice(applied - baseSeq);
}
