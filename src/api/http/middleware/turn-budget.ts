import { setImmediate } from '../../../base/timers.js';

/** Watch output per turn of the event loop: encoding and sending it takes some tens of milliseconds at most. */
const BYTES_PER_TURN = 2 * 1024 * 1024;

/**
 * Bounds the bytes that all watches of a server encode in one turn of the event loop. Backpressure is not enough: a
 * socket that accepts everything reports `drain` within the same turn.
 */
export class TurnBudget {
  readonly #bytesPerTurn: number;
  readonly #waiting = new Set<() => void>();
  #spentBytes = 0;

  constructor(bytesPerTurn = BYTES_PER_TURN) {
    this.#bytesPerTurn = bytesPerTurn;
  }

  /** Returns false if this turn's budget is spent; `resume` is then called in a later turn, in FIFO order. */
  admits(resume: () => void): boolean {
    if (this.#spentBytes < this.#bytesPerTurn) return true;
    this.#waiting.add(resume);
    return false;
  }

  spend(bytes: number): void {
    if (this.#spentBytes === 0 && bytes > 0) setImmediate(() => this.#renew());
    this.#spentBytes += bytes;
  }

  #renew(): void {
    this.#spentBytes = 0;
    for (const resume of this.#waiting) {
      if (this.#spentBytes >= this.#bytesPerTurn) return;
      this.#waiting.delete(resume);
      resume();
    }
  }
}
