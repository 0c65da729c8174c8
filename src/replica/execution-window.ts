/** The execution time that the pending scripts of one connection may take up in a leader's queue. */
const QUEUED_MS = 100;
/** The smallest window, which still lets a pipeline share an fsync. */
const WINDOW_MIN = 5;
/** The number of recent commands that the moving average covers. */
const SAMPLES = 64;
/** The age at which the average is discarded: the replica may no longer lead. */
const STALE_MS = 5000;

/**
 * Bounds a connection's pipeline by the measured execution time of commands. A leader's queue is first in, first out, so
 * on an overloaded replica pipelining producers would fill it and starve the consumers, which wait for each reply. The
 * window keeps a backlog in the connection that causes it. It uses wall time, because a busy host delays the queue too.
 */
export class ExecutionWindow {
  #meanMs = 0;
  #samples = 0;
  #sampledAtMs = Number.NEGATIVE_INFINITY;

  onExecuted(elapsedMs: number, nowMs: number): void {
    this.#samples = nowMs - this.#sampledAtMs > STALE_MS ? 1 : Math.min(this.#samples + 1, SAMPLES);
    this.#meanMs += (elapsedMs - this.#meanMs) / this.#samples;
    this.#sampledAtMs = nowMs;
  }

  /** True if a connection with `pending` unanswered scripts and transactions may start another. */
  admits(pending: number, nowMs: number): boolean {
    return pending < WINDOW_MIN || pending * this.#meanMs < QUEUED_MS || nowMs - this.#sampledAtMs > STALE_MS;
  }
}
