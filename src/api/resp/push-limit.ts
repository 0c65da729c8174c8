/** The output limits of subscribers, like the class `pubsub` of client-output-buffer-limit in Redis. */
export interface PushLimits {
  /** The hard limit for unsent bytes, beyond which the connection is closed immediately. */
  readonly pushBytes: number;
  /** The soft limit for unsent bytes. A connection that exceeds it for `pushSoftMs` is closed. */
  readonly pushSoftBytes: number;
  readonly pushSoftMs: number;
}

/** Detects a subscriber or tracking client that reads too slowly, whose unsent messages would fill the memory. */
export class PushLimit {
  /** An upper bound of the unsent bytes that are messages, not replies. */
  messageBytes = 0;
  readonly #limits: PushLimits;
  /** The time since which the soft limit has been exceeded. */
  #overSinceMs: number | null = null;

  constructor(limits: PushLimits) {
    this.#limits = limits;
  }

  /** Notes how many bytes of both kinds are still unsent. */
  onDrained(unsentBytes: number): void {
    this.messageBytes = Math.min(this.messageBytes, unsentBytes);
    if (unsentBytes <= this.#limits.pushSoftBytes) this.#overSinceMs = null;
  }

  isExceeded(unsentBytes: number, nowMs: number): boolean {
    const { pushBytes, pushSoftBytes, pushSoftMs } = this.#limits;
    if (unsentBytes <= pushSoftBytes) {
      this.#overSinceMs = null;
      return false;
    }
    this.#overSinceMs ??= nowMs;
    return unsentBytes > pushBytes || nowMs - this.#overSinceMs > pushSoftMs;
  }
}
