import { assert, assertDefined } from '../../base/assert.js';
import { replicaOf, type OriginId } from '../../base/brand.js';
import { OriginLog } from './origin-log.js';
import { isLater } from './stability.js';
import { checkStart } from './start.js';
import { addOrigin, type LeaderlessState } from './state.js';
import type { Dot } from './types.js';

/**
 * Detects a rollback by comparing a peer's position in the local origin with the local log (rule G1). Reusing a lost
 * position would give two writes the same dot, and peers would drop one as a duplicate, so the replica continues under
 * a new origin.
 */
export function checkOwn(state: LeaderlessState, { origin, seq }: Dot, boot: number): void {
  if (replicaOf(origin) !== state.self || state.renewing !== null) return;
  if (origin !== state.origin) {
    const known = state.origins.has(origin);
    if (isLater(origin, state.origin))
      renew(state, `others know ${origin}, which is later than ${state.origin}`, [origin]);
    else if (!known) state.pullsDirty = true;
    return;
  }
  const { log } = assertDefined(state.origins.get(origin), 'the local origin is tracked');
  if (seq > log.durable) return renew(state, `others have ${seq} batches of ${origin}, we ${log.durable}`, []);
  const ours = log.bootOf(seq);
  if (boot > 0 && ours > 0 && boot !== ours) {
    renew(state, `batch ${seq} of ${origin} was written in run ${boot} at others, and in run ${ours} here`, []);
  }
}

export function onForeignOwnBatch(state: LeaderlessState, batch: Dot & { readonly boot: number }): void {
  state.counters.duplicates++;
  checkOwn(state, batch, batch.boot);
}

export function onOriginEnded(state: LeaderlessState): void {
  if (state.renewing === null) renew(state, `another member has retired ${state.origin}`, []);
}

function renew(state: LeaderlessState, reason: string, above: readonly OriginId[]): void {
  state.renewing = { reason, above, requested: false };
  state.outbox.changed = true;
}

/** Switches to the new writer id that the driver persisted. Its writes wait for a clock above the stable counter. */
export function onRenewed(state: LeaderlessState, origin: OriginId): void {
  assert(state.renewing !== null, 'an origin is renewed only on request');
  assert(
    replicaOf(origin) === state.self && isLater(origin, state.origin),
    'a renewed origin belongs to this replica and is later than the old one',
  );
  state.origin = origin;
  state.renewing = null;
  state.stated = new Map();
  state.counters.renewals++;
  if (!state.origins.has(origin)) addOrigin(state, new OriginLog(origin, 0, 0));
  for (const peer of state.peers.values()) peer.follows = peer.known;
  state.start = { phase: 'waiting', fresh: true };
  checkStart(state);
  for (const peer of state.peers.values()) peer.wantDigest(true);
  state.pullsDirty = true;
  state.stabilityDirty = true;
  state.outbox.changed = true;
}
