import { Violation } from '../../world/types.js';

/** The time of a keyspace with a leader may run this much faster or more slowly than clocks. As documented, not as the code has it. */
const DRIFT = 0.1;
/** Instants are whole milliseconds. */
const ROUNDING_MS = 2;
/** A replica waits up to 5 s after its start to learn the other clocks. */
const LAG_MS = 6000;

export interface ExpiryRules {
  readonly isOrdered: boolean;
  /** By how much right clocks differ, or are stepped. */
  readonly skewMs: number;
  /** Replicas know each other's clocks up to the delay of a message. */
  readonly delayMs: number;
}

/** The life of one key with a time to live, in true time. */
export class ExpiryCheck {
  readonly key: string;
  /** Until then it must be there. */
  readonly earliestMs: number;
  /** From then on it must be gone, once faults have ended. */
  readonly latestMs: number;
  readonly #ttlMs: number;
  readonly #calledMs: number;
  readonly #isOrdered: boolean;
  #isGone = false;

  /** The write was sent at `calledMs`, and acknowledged at `acknowledgedMs`. */
  constructor(
    key: string,
    ttlMs: number,
    calledMs: number,
    acknowledgedMs: number,
    { delayMs, isOrdered, skewMs }: ExpiryRules,
  ) {
    this.key = key;
    this.#ttlMs = ttlMs;
    this.#calledMs = calledMs;
    this.#isOrdered = isOrdered;
    // Without a leader each replica hides keys by its own estimate of the median clock.
    const earlyMs = Math.min(skewMs + delayMs, isOrdered ? ttlMs * DRIFT : Infinity);
    this.earliestMs = calledMs + ttlMs - earlyMs - ROUNDING_MS;
    this.latestMs = acknowledgedMs + ttlMs / (1 - DRIFT) + skewMs + LAG_MS;
  }

  get isGone(): boolean {
    return this.#isGone;
  }

  /** A read that had to show the write has not found the key. Throws Violation, as the following do. */
  absent(answeredMs: number): void {
    this.#isGone = true;
    if (answeredMs >= this.earliestMs) return;
    const livedMs = Math.round(answeredMs - this.#calledMs);
    throw new Violation(
      'expires-not-early',
      `${this.key} was to live ${this.#ttlMs} ms, and is gone after ${livedMs} ms`,
    );
  }

  /** A read of the same session has found it. */
  present(): void {
    if (!this.#isGone || !this.#isOrdered) return;
    throw new Violation('expired-stays-gone', `${this.key} had expired, and is there again`);
  }

  /** A strong read, sent at `calledMs` to a healed cluster, has found it. */
  presentAfterHealing(calledMs: number): void {
    if (calledMs <= this.latestMs) return;
    const livedMs = Math.round(calledMs - this.#calledMs);
    throw new Violation('expires', `${this.key} was to live ${this.#ttlMs} ms, and is still there after ${livedMs} ms`);
  }
}
