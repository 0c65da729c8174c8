import type { WriteBatch } from './pending.js';

/** How long a write waits for a leader before it is answered `no_leader`: a few elections at default timings. */
export const PARKED_MS_MAX = 2000;

/** How long a write waits for a leader under the given timing: long enough for a second election after a split vote. */
export function leaderWaitMsOf(timing: { readonly electionTimeoutMs: readonly [number, number] }): number {
  return Math.max(PARKED_MS_MAX, 2 * timing.electionTimeoutMs[1]);
}

/** The bytes of writes that may wait for a leader. Further writes are answered `busy`. */
const PARKED_BYTES_MAX = 16 * 1024 * 1024;

/** Batches that wait for a leader, renewals first and the others in submission order. */
export class ParkedWrites {
  #batches: WriteBatch[] = [];
  #bytes = 0;
  readonly #waitMs: number;

  constructor(waitMs = PARKED_MS_MAX) {
    this.#waitMs = waitMs;
  }

  get count(): number {
    return this.#batches.length;
  }

  /** Queues a batch, or returns false if the queue is full. */
  park(batch: WriteBatch): boolean {
    if (this.#bytes + batch.payload.length > PARKED_BYTES_MAX) return false;
    // Batches are sorted by id, because a leader's refusal of an earlier batch may arrive after a later one was parked.
    this.#batches.splice(this.#batches.findLastIndex(({ id }) => id < batch.id) + 1, 0, batch);
    this.#bytes += batch.payload.length;
    return true;
  }

  takeAll(): readonly WriteBatch[] {
    const all = this.#batches;
    this.#batches = [];
    this.#bytes = 0;
    return all;
  }

  /** Removes the batches that have waited too long for a leader, or are past their deadline. */
  takeExpired(nowMs: number): readonly WriteBatch[] {
    // Renewals sort first, the newest one ahead, so the first batch need not be the first to expire.
    if (!this.#batches.some((batch) => this.#untilMs(batch) <= nowMs)) return [];
    const expired = this.#batches.filter((batch) => this.#untilMs(batch) <= nowMs);
    this.#batches = this.#batches.filter((batch) => this.#untilMs(batch) > nowMs);
    this.#bytes = this.#batches.reduce((sum, batch) => sum + batch.payload.length, 0);
    return expired;
  }

  #untilMs(batch: WriteBatch): number {
    return Math.min(batch.proposedMs + this.#waitMs, batch.deadlineMs);
  }
}
