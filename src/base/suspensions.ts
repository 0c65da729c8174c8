import type { Clock } from './clock.js';

/**
 * The shortest detectable suspend: os.uptime() has 10 ms steps, and the two clocks are not read at the same instant.
 */
const SUSPENDED_MS_MIN = 100;

/** Notices that the machine was suspended: the monotonic clock of Linux does not count that time. */
export class Suspensions {
  readonly #clock: Clock;
  #asleepMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#asleepMs = clock.asleepMs?.() ?? 0;
  }

  /** True when the machine was suspended since the last `take`. */
  get isPending(): boolean {
    return (this.#clock.asleepMs?.() ?? 0) - this.#asleepMs >= SUSPENDED_MS_MIN;
  }

  /** True when the machine was suspended since the last call. */
  take(): boolean {
    const asleepMs = this.#clock.asleepMs?.() ?? 0;
    const suspended = asleepMs - this.#asleepMs >= SUSPENDED_MS_MIN;
    if (suspended) this.#asleepMs = asleepMs;
    return suspended;
  }
}
