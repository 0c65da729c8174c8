import type { ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import type { AttemptOutcome } from './attempts.js';
import type { Forwarder } from './forwarder.js';
import { encodeRequest, NO_GROUP } from './request.js';

const PROBE_INTERVAL_MS = 200;
/** A peer that answers later is too busy to be preferred. */
const PROBE_TIMEOUT_MS = 1000;

/**
 * The peers that have connected, and have yet to confirm that they have caught up. Such a peer would keep a forwarded
 * write waiting, and a sent write cannot be taken back. The probe is a read of no group, which fails with `starting`
 * until the peer has caught up.
 */
export class ReturningPeers {
  readonly #forwarder: Pick<Forwarder, 'askOne'>;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The time of each peer's next probe; Infinity while a probe is in flight. */
  readonly #dueMs = new Map<ReplicaId, number>();

  constructor(forwarder: Pick<Forwarder, 'askOne'>, clock: Pick<Clock, 'monotonicMs'>) {
    this.#forwarder = forwarder;
    this.#clock = clock;
  }

  has(peer: ReplicaId): boolean {
    return this.#dueMs.has(peer);
  }

  add(peer: ReplicaId): void {
    this.#dueMs.set(peer, 0);
  }

  delete(peer: ReplicaId): void {
    this.#dueMs.delete(peer);
  }

  tick(nowMs: number): void {
    for (const [peer, dueMs] of this.#dueMs) {
      if (dueMs > nowMs) continue;
      this.#dueMs.set(peer, Infinity);
      const probe = encodeRequest({ kind: 'read', consistency: 'stale', options: {} });
      this.#forwarder.askOne(NO_GROUP, peer, probe, (outcome) => this.#onOutcome(peer, outcome), PROBE_TIMEOUT_MS);
    }
  }

  #onOutcome(peer: ReplicaId, outcome: AttemptOutcome): void {
    const isBehind = typeof outcome === 'string' || (outcome.kind === 'error' && outcome.error.code === 'starting');
    if (isBehind && this.has(peer)) this.#dueMs.set(peer, this.#clock.monotonicMs() + PROBE_INTERVAL_MS);
    else this.delete(peer);
  }
}
