import { Violation } from '../../world/types.js';
import type { ClockError, ClockLimits } from './clocks.js';

/** The documented bound on how much a leader-based keyspace's time may run fast or slow; deliberately not imported. */
const DRIFT = 0.1;
/** Tolerance for timestamps being rounded to whole milliseconds. */
const ROUNDING_MS = 2;
/** A replica waits up to 5 s after its start to learn the other clocks. */
const LAG_MS = 6000;

export interface ExpiryRules {
  readonly isOrdered: boolean;
  /** The maximum offset or step of correct clocks. */
  readonly skewMs: number;
  /** The message delay, which bounds the error in a replica's estimate of other clocks. */
  readonly delayMs: number;
  readonly clocks: Pick<ClockLimits, 'errorSince' | 'followedMs' | 'hasSlewed' | 'wokeMs'>;
}

/** Checks the expiry of one key with a TTL against true time. */
export class ExpiryCheck {
  readonly key: string;
  /** The time from which the key must be gone, once faults have ended. */
  readonly latestMs: number;
  readonly #ttlMs: number;
  readonly #calledMs: number;
  readonly #rules: ExpiryRules;
  /** The error of the clock that gave the key its expiry. */
  readonly #error: ClockError;
  #isGone = false;

  /** The write was sent at `calledMs`, and acknowledged at `acknowledgedMs`. */
  constructor(key: string, ttlMs: number, calledMs: number, acknowledgedMs: number, rules: ExpiryRules) {
    this.key = key;
    this.#ttlMs = ttlMs;
    this.#calledMs = calledMs;
    this.#rules = rules;
    this.#error = rules.isOrdered ? { earlyMs: 0, lateMs: 0 } : rules.clocks.errorSince(calledMs);
    const endMs = Math.max(acknowledgedMs + ttlMs / (1 - DRIFT), rules.clocks.followedMs);
    this.latestMs = endMs + rules.skewMs + LAG_MS + this.#error.lateMs;
  }

  /** The time until which the key must exist, for a read that was sent at `calledMs`. */
  earliestMs(calledMs: number): number {
    const { clocks, delayMs, isOrdered, skewMs } = this.#rules;
    if (this.#calledMs < clocks.wokeMs) return this.#calledMs; // The pause counts towards the TTL.
    // Without a leader each replica hides keys by its own estimate of the median clock.
    const earlyMs = isOrdered
      ? Math.min(clocks.hasSlewed ? Infinity : skewMs + delayMs, this.#ttlMs * DRIFT)
      : skewMs + delayMs + this.#error.earlyMs + clocks.errorSince(calledMs).earlyMs;
    return this.#calledMs + this.#ttlMs - earlyMs - ROUNDING_MS;
  }

  get isGone(): boolean {
    return this.#isGone;
  }

  /** Records that a read which had to see the write found no key. Throws Violation if that is too early. */
  absent(calledMs: number, answeredMs: number): void {
    this.#isGone = true;
    if (answeredMs >= this.earliestMs(calledMs)) return;
    const livedMs = Math.round(answeredMs - this.#calledMs);
    throw new Violation(
      'expires-not-early',
      `${this.key} has a TTL of ${this.#ttlMs} ms, but expired after ${livedMs} ms`,
    );
  }

  /** Records that a read of the same session found the key. Throws Violation if it had already expired. */
  present(): void {
    if (!this.#isGone || !this.#rules.isOrdered) return;
    throw new Violation('expired-stays-gone', `${this.key} reappeared after it had expired`);
  }

  /** Throws Violation if a strong read, sent to the healed cluster at `calledMs`, found the key after its deadline. */
  presentAfterHealing(calledMs: number): void {
    const { clocks, isOrdered } = this.#rules;
    if (calledMs <= this.latestMs + (isOrdered ? 0 : clocks.errorSince(calledMs).lateMs)) return;
    const livedMs = Math.round(calledMs - this.#calledMs);
    throw new Violation('expires', `${this.key} has a TTL of ${this.#ttlMs} ms, but still exists after ${livedMs} ms`);
  }
}
