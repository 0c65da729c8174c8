/**
 * Lets the transactions of users who may only read into the leaders' queues one at a time. A queue keeps its order, so
 * writes would otherwise wait for the sum of their time limits.
 */
export class ReaderLane {
  #isTaken = false;
  #waiting: (() => void)[] = [];

  /** Returns false if a transaction is in the lane; `retry` is then called when it has left. */
  enter(retry: () => void): boolean {
    if (this.#isTaken) {
      this.#waiting.push(retry);
      return false;
    }
    this.#isTaken = true;
    return true;
  }

  leave(): void {
    const waiting = this.#waiting;
    this.#isTaken = false;
    this.#waiting = [];
    for (const retry of waiting) retry();
  }
}
