import type { Clock } from './clock.js';
import { TIME_DRIFT_MAX } from './time-drift.js';

/**
 * The clock behind TIME, in microseconds since 1970. Each reading is later than the one before.
 *
 * It follows a source with whole milliseconds. While it is ahead of that source, it runs slightly slower than real time.
 * Standing still instead would keep a rate limiter's window from sliding.
 */
export class RisingClock {
  /** The latest time that was read or raised to; 0 if there is none. */
  lastUs = 0;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The monotonic time of `lastUs`. */
  #lastAtMs = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Returns a time that is not before `sourceMs`, and later than `afterUs`. */
  read(sourceMs: number, afterUs = 0): number {
    const atMs = this.#clock.monotonicMs();
    // The monotonic clock supplies the digits that the source lacks, so that two replicas rarely tell the same time.
    const sourceUs = Math.floor(sourceMs) * 1000 + Math.floor((atMs % 1) * 1000);
    const passedUs = Math.floor((atMs - this.#lastAtMs) * 1000 * (1 - TIME_DRIFT_MAX));
    const ownUs = this.lastUs === 0 ? 0 : this.lastUs + Math.max(1, passedUs);
    this.#lastAtMs = atMs;
    return (this.lastUs = Math.max(sourceUs, ownUs, afterUs + 1));
  }

  /** Makes all further readings later than `timeUs`, which another clock has told. */
  raise(timeUs: number): void {
    if (timeUs <= this.lastUs) return;
    this.lastUs = timeUs;
    this.#lastAtMs = this.#clock.monotonicMs();
  }
}
