import type { Prng } from '../../../base/prng.js';
import { withJitter } from '../../../engines/leaderless/tick.js';

/**
 * The gossip schedule that all leaderless groups of a replica share. Their rounds start in the same turn, so each peer
 * gets the digests of all groups in one frame, and answers them in one.
 */
export class GossipRounds {
  readonly #intervalMs: number;
  readonly #prng: Prng;
  #startedMs = Number.NEGATIVE_INFINITY;
  #nextMs = Number.NEGATIVE_INFINITY;

  constructor(intervalMs: number, prng: Prng) {
    this.#intervalMs = intervalMs;
    this.#prng = prng;
  }

  /** The monotonic time of the next round. */
  get nextMs(): number {
    return this.#nextMs;
  }

  /** True if a round starts with the tick at `nowMs`. Every group that asks in that tick gets the same answer. */
  startsAt(nowMs: number): boolean {
    if (nowMs >= this.#nextMs) {
      this.#startedMs = nowMs;
      this.#nextMs = nowMs + withJitter(this.#intervalMs, this.#prng);
    }
    return nowMs === this.#startedMs;
  }
}
