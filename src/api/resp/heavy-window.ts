import type { CallSpec } from '../../commands/definition.js';

type Work = NonNullable<CallSpec['work']>;

/** The units that a command takes in the window. */
const UNITS: Readonly<Record<Work, number>> = { value: 1, unbounded: 16 };
const WINDOW_MIN = UNITS.unbounded;
const WINDOW_MAX = 16 * UNITS.unbounded;
/** A read that takes longer per unit is slow. So a full window of fast reads takes at most 32 ms. */
const FAST_MS_PER_UNIT = 0.125;

/**
 * Backpressure on one connection's pipeline of potentially heavy commands. Pending reads are served together in one
 * turn, and their cost is known only afterwards. So their window starts at one command of unbounded work, doubles with
 * each fast read, and falls back after a slow one. Writes get the largest window, because the log spreads them.
 */
export class HeavyWindow {
  #size = WINDOW_MIN;
  /** The units taken since the connection last had no pending command. */
  #taken = 0;

  /** Returns false if the command has to wait for the `pending` ones. */
  admit(work: Work, isRead: boolean, pending: number): boolean {
    if (pending === 0) this.#taken = 0;
    if (this.#taken + UNITS[work] > (isRead ? this.#size : WINDOW_MAX)) return false;
    this.#taken += UNITS[work];
    return true;
  }

  onRead(work: Work, elapsedMs: number): void {
    this.#size = elapsedMs > FAST_MS_PER_UNIT * UNITS[work] ? WINDOW_MIN : Math.min(2 * this.#size, WINDOW_MAX);
  }
}
