/** The size of the token bucket, in seconds of its rate. */
const BURST_SECONDS = 0.25;

/**
 * A token bucket for the snapshot bytes that one replica sends of placed partitions, over all groups, so that clients
 * keep their bandwidth during moves.
 */
export class RateLimiter {
  readonly #bytesPerSecond: number;
  readonly #nowMs: () => number;
  #bytes: number;
  #sinceMs: number;

  constructor(bytesPerSecond: number, nowMs: () => number) {
    this.#bytesPerSecond = bytesPerSecond;
    this.#nowMs = nowMs;
    this.#bytes = bytesPerSecond * BURST_SECONDS;
    this.#sinceMs = nowMs();
  }

  /** True unless the bucket is empty. The size of a chunk is known only once it is read, so it is charged afterwards. */
  maySend(): boolean {
    const nowMs = this.#nowMs();
    const earned = ((nowMs - this.#sinceMs) / 1000) * this.#bytesPerSecond;
    this.#sinceMs = nowMs;
    this.#bytes = Math.min(this.#bytes + earned, this.#bytesPerSecond * BURST_SECONDS);
    return this.#bytes > 0;
  }

  /** Takes the bytes that were sent from the bucket. An overdraft delays the next chunk. */
  charge(bytes: number): void {
    this.#bytes -= bytes;
  }
}
