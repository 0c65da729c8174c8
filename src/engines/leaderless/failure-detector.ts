import { assert } from '../../base/assert.js';

const LOG10_E = Math.LOG10E;
const SAMPLES = 1000;
/** Minimum number of samples for a measured mean; with fewer, the expected interval is used. */
const SAMPLES_MIN = 5;

/**
 * A phi-accrual failure detector as in Cassandra (rule G8), measured in ticks. Message intervals are modelled as
 * exponential, so phi = silence / mean x log10(e), and a silence of 18.4 mean intervals reaches 8. Suspicion only
 * affects which peers are preferred and which requests are expected to succeed, never the membership.
 */
export class FailureDetector {
  readonly #expectedTicks: number;
  readonly #intervals: number[] = [];
  #next = 0;
  #sum = 0;
  #lastTick: number;
  #discard = true;

  /**
   * `expectedTicks` is the initial and the minimum mean interval, so that a burst does not make later silence suspect.
   */
  constructor(expectedTicks: number, tick: number) {
    assert(expectedTicks > 0, 'the expected message interval is positive');
    this.#expectedTicks = expectedTicks;
    this.#lastTick = tick;
  }

  get samples(): number {
    return this.#intervals.length;
  }

  get mean(): number {
    const count = this.#intervals.length;
    return count < SAMPLES_MIN ? this.#expectedTicks : Math.max(this.#expectedTicks, this.#sum / count);
  }

  onMessage(tick: number): void {
    const interval = tick - this.#lastTick;
    this.#lastTick = tick;
    if (this.#discard) {
      this.#discard = false;
      return;
    }
    if (interval === 0) return; // Messages within one tick count as one sample.
    this.#sum += interval - (this.#intervals[this.#next] ?? 0);
    this.#intervals[this.#next] = interval;
    this.#next = (this.#next + 1) % SAMPLES;
  }

  /** Discards the silence so far and the next interval, after a local stall or a time without a link. */
  pause(tick: number): void {
    this.#lastTick = tick;
    this.#discard = true;
  }

  phi(tick: number): number {
    return ((tick - this.#lastTick) / this.mean) * LOG10_E;
  }
}
