import type { Clock } from './clock.js';

/**
 * The shortest detectable suspend: os.uptime() has 10 ms steps, and the two clocks are not read at the same instant.
 */
const SUSPENDED_MS_MIN = 100;

/**
 * Notices that the machine may have been suspended: the monotonic clock of Linux does not count that time. Any jump of the
 * uptime counts, because a backward one can hide a suspension, and a false alarm only voids a lease.
 */
export class Suspensions {
  readonly #clock: Clock;
  #asleepMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#asleepMs = clock.asleepMs?.() ?? 0;
  }

  /** True when the machine may have been suspended since the last `take`. */
  get isPending(): boolean {
    return Math.abs((this.#clock.asleepMs?.() ?? 0) - this.#asleepMs) >= SUSPENDED_MS_MIN;
  }

  /** True when the machine may have been suspended since the last call. */
  take(): boolean {
    return this.takeJumpMs() !== 0;
  }

  /** By how much the uptime has jumped against the monotonic clock since the last call. */
  takeJumpMs(nowMs?: number): number {
    const jumpMs = (this.#clock.asleepMs?.(nowMs) ?? 0) - this.#asleepMs;
    if (Math.abs(jumpMs) < SUSPENDED_MS_MIN) return 0;
    this.#asleepMs += jumpMs;
    return jumpMs;
  }
}

/** The sleep that the uptime and the wall clock both show, given what each has gained on the monotonic clock. */
export function sleepMsOf(uptimeGainMs: number, wallGainMs: number): number {
  const sleepMs = Math.min(uptimeGainMs, wallGainMs);
  return sleepMs >= SUSPENDED_MS_MIN ? sleepMs : 0;
}

/** Measures the machine's sleep. The uptime alone is no proof: in a container it can switch to that of the host. */
export class SleepMeter {
  /** By how much the wall clock has stepped forward, beyond a sleep, before the last `take`. */
  steppedMs = 0;
  readonly #clock: Clock;
  readonly #suspensions: Suspensions;
  /** The wall clock minus the monotonic clock at the last reading. */
  #wallAheadMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#wallAheadMs = clock.wallMs() - clock.monotonicMs();
    this.#suspensions = new Suspensions(clock);
  }

  /** The length of the sleep since the last call. `nowMs` is the current reading of the monotonic clock. */
  take(nowMs: number): number {
    const beforeMs = this.#wallAheadMs;
    // The wall clock is read before and after the uptime, so that a sleep between two readings is not lost.
    this.#wallAheadMs = this.#clock.wallMs() - nowMs;
    const jumpMs = this.#suspensions.takeJumpMs(nowMs);
    this.steppedMs = this.#wallAheadMs - beforeMs;
    if (jumpMs <= 0) return 0;
    this.#wallAheadMs = this.#clock.wallMs() - this.#clock.monotonicMs();
    const sleptMs = sleepMsOf(jumpMs, this.#wallAheadMs - beforeMs);
    this.steppedMs = this.#wallAheadMs - beforeMs - sleptMs;
    return sleptMs;
  }
}

/**
 * Returns a monotonic clock that also counts the machine's sleep. It measures what ages meanwhile, such as a held lock.
 * Timeouts must not use it, because the peers may have been suspended too.
 */
export function elapsedMsOf(given: Clock): () => number {
  const clock = given.machine ?? given;
  const meter = new SleepMeter(clock);
  let sleptMs = 0;
  return () => {
    const nowMs = clock.monotonicMs();
    sleptMs += meter.take(nowMs);
    return nowMs + sleptMs;
  };
}
