import type { Clock } from '../../../base/clock.js';

/** Execution time of one turn, far below the heartbeat interval. A single command may take longer. */
const TURN_MS = 10;
/** A turn may last for this multiple of the time that its first request has waited, within both bounds below. */
const WAITED_FACTOR = 2;
const EXTENDED_MS_MAX = 1000;
const EXTENDED_CPU_MS_MAX = 80;

/**
 * The time for which a leader executes requests in one turn. On a busy host TURN_MS pass while the thread waits for a
 * processor, and turns of one command each would never clear a backlog. So a turn grows with the backlog, by a bounded
 * amount of processor time.
 */
export class TurnAllowance {
  readonly #clock: Clock;
  readonly #endMs: number;
  readonly #extendedEndMs: number;
  /** The processor time at which the extension ends; null before it begins. */
  #endCpuMs: number | null = null;

  /** `queuedMs` is the time since which the first request has waited. */
  constructor(clock: Clock, queuedMs: number) {
    const nowMs = clock.monotonicMs();
    this.#clock = clock;
    this.#endMs = nowMs + TURN_MS;
    this.#extendedEndMs = nowMs + Math.min((nowMs - queuedMs) * WAITED_FACTOR, EXTENDED_MS_MAX);
  }

  isOver(nowMs: number): boolean {
    if (nowMs < this.#endMs) return false;
    const cpuMs = nowMs < this.#extendedEndMs ? this.#clock.cpuMs?.() : undefined;
    return cpuMs === undefined || cpuMs >= (this.#endCpuMs ??= cpuMs + EXTENDED_CPU_MS_MAX);
  }
}
