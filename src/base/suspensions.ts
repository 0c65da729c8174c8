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

  /** The clock's `asleepMs` at the last suspension that was taken, and so free of jitter. */
  get takenMs(): number {
    return this.#asleepMs;
  }

  /** True when the machine was suspended since the last `take`. */
  get isPending(): boolean {
    return (this.#clock.asleepMs?.() ?? 0) - this.#asleepMs >= SUSPENDED_MS_MIN;
  }

  /** True when the machine was suspended since the last call. */
  take(nowMs?: number): boolean {
    const asleepMs = this.#clock.asleepMs?.(nowMs) ?? 0;
    const suspended = asleepMs - this.#asleepMs >= SUSPENDED_MS_MIN;
    if (suspended) this.#asleepMs = asleepMs;
    return suspended;
  }
}

/**
 * Returns a monotonic clock that also counts the time for which the machine is suspended. It measures what ages
 * meanwhile, such as TTLs and locks. Timeouts must not use it, because the peers may have been suspended too.
 */
export function elapsedMsOf(clock: Clock): () => number {
  if (clock.elapsedMs !== undefined) return clock.elapsedMs;
  const suspensions = new Suspensions(clock);
  const beforeMs = suspensions.takenMs;
  return () => {
    const nowMs = clock.monotonicMs();
    suspensions.take(nowMs);
    return nowMs + (suspensions.takenMs - beforeMs);
  };
}
