import type { Clock } from '../../../base/clock.js';
import { Suspensions } from '../../../base/suspensions.js';

/** The number of missed ticks at which the event loop counts as stalled. */
const LATE_TICKS = 3;

/**
 * Converts a clock into the ticks that engines count, and detects time that they have missed: a stalled event loop, or
 * a suspended machine, during which Linux's monotonic clock stands still.
 */
export class TickCounter {
  readonly #clock: Clock;
  readonly #tickMs: number;
  readonly #suspensions: Suspensions;
  #lastMs: number;
  /** The ticks from the last counted one to the timer's deadline. */
  dueTicks = 1;

  constructor(clock: Clock, tickMs: number) {
    this.#clock = clock;
    this.#tickMs = tickMs;
    this.#lastMs = clock.monotonicMs();
    this.#suspensions = new Suspensions(clock);
  }

  /** The monotonic time of the last counted tick. */
  get lastMs(): number {
    return this.#lastMs;
  }

  /**
   * True if the event loop has missed several ticks, through a process pause, a long garbage collection or an
   * overloaded machine.
   */
  isLateAt(nowMs: number): boolean {
    return nowMs - this.#lastMs > (this.dueTicks - 1 + LATE_TICKS) * this.#tickMs;
  }

  /** The ticks that have passed and were not taken yet; Infinity after a suspension that was not taken yet. */
  get uncounted(): number {
    return this.#suspensions.isPending ? Number.POSITIVE_INFINITY : this.elapsed;
  }

  /** The ticks of the monotonic clock that were not taken yet. */
  get elapsed(): number {
    return Math.floor((this.#clock.monotonicMs() - this.#lastMs) / this.#tickMs);
  }

  restart(): void {
    this.#lastMs = this.#clock.monotonicMs();
  }

  /** Returns the number of ticks that have passed since the last call, up to `ticksMax`. */
  take(nowMs: number, ticksMax = Number.POSITIVE_INFINITY): number {
    const ticks = Math.min(ticksMax, Math.floor((nowMs - this.#lastMs) / this.#tickMs));
    this.#lastMs += ticks * this.#tickMs;
    return ticks;
  }

  /** True when the machine was suspended since the last call. */
  takeSuspension(): boolean {
    return this.#suspensions.take();
  }
}

/**
 * Caps the ticks that an engine gets after a slow turn, because the local event loop stalled, not the peers. Given all
 * of them, an overloaded replica would send several heartbeat rounds per turn and time out before any answer can
 * arrive, which adds load. An election takes about ten turns, so without a leader each turn counts as one tick.
 */
export function countedTicks(ticks: number, hasLeader: boolean, heartbeatTicks: number): number {
  return Math.min(ticks, hasLeader ? heartbeatTicks : 1);
}
