import type { Clock } from '../base/clock.js';
import type { Scheduler } from '../base/scheduler.js';

/** The estimated execution time of the heavy writes that may be in flight together. One always may. */
const WINDOW_MS = 100;

export interface WriteLaneOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly scheduler: Pick<Scheduler, 'after' | 'nextTurn'>;
  /** The longest wait. The write then joins the leader's queue, which sheds load. */
  readonly waitMsMax: number;
}

/** A heavy write from its admission to its answer. */
export interface LaneHold {
  /** May be called more than once. */
  release(): void;
}

/**
 * Admits the heavy writes of one keyspace, first come, first served. A leader executes the batches of a replica in their
 * order, so a small write passes only those heavy ones that have not entered a batch yet.
 *
 * Invariant: a waiter reserves nothing beyond two turns, so a client that has gone or stalls delays nobody.
 */
export class WriteLane {
  readonly #options: WriteLaneOptions;
  readonly #holds = new Set<LaneHold>();
  #heldMs = 0;
  /** The waiters by their callbacks, oldest first. Each connection or HTTP request has at most one. */
  readonly #waiters = new Map<() => void, { readonly costMs: number; readonly dueMs: number }>();
  /** The waiters that have been told to ask again, and have not yet. */
  #called = new Set<() => void>();
  #cancelTimer: (() => void) | null = null;

  constructor(options: WriteLaneOptions) {
    this.#options = options;
  }

  /** Returns null if the write has to wait. It must then ask again, with the same `retry`, when that is called. */
  enter(costMs: number, retry: () => void): LaneHold | null {
    const isNext = this.#waiters.size + this.#called.size === 0 && fits(this.#heldMs, costMs);
    if (this.#called.delete(retry) || isNext) return this.#hold(Math.ceil(costMs));
    const { clock, waitMsMax } = this.#options;
    if (!this.#waiters.has(retry)) this.#waiters.set(retry, { costMs, dueMs: clock.monotonicMs() + waitMsMax });
    this.#watchFirst();
    return null;
  }

  #hold(costMs: number): LaneHold {
    const hold = {
      release: (): void => {
        if (!this.#holds.delete(hold)) return;
        this.#heldMs -= costMs;
        this.#callNext();
      },
    };
    this.#holds.add(hold);
    this.#heldMs += costMs;
    return hold;
  }

  #callNext(): void {
    if (this.#called.size > 0 || this.#waiters.size === 0) return;
    const { clock, scheduler } = this.#options;
    const nowMs = clock.monotonicMs();
    const called = (this.#called = new Set<() => void>());
    let heldMs = this.#heldMs;
    for (const [retry, { costMs, dueMs }] of this.#waiters) {
      if (!fits(heldMs, costMs) && nowMs < dueMs) break;
      heldMs += costMs;
      this.#waiters.delete(retry);
      called.add(retry);
    }
    this.#watchFirst();
    if (called.size === 0) return;
    // A connection asks again at the end of this turn or the next.
    scheduler.nextTurn(() =>
      scheduler.nextTurn(() => {
        called.clear();
        this.#callNext();
      }),
    );
    for (const retry of Array.from(called)) retry();
  }

  /** Keeps a timer while anybody waits, so that a write without an answer cannot close the lane. */
  #watchFirst(): void {
    if (this.#waiters.size === 0) {
      this.#cancelTimer?.();
      this.#cancelTimer = null;
    }
    if (this.#cancelTimer !== null) return;
    const [first] = this.#waiters.values();
    if (first === undefined) return;
    const { clock, scheduler } = this.#options;
    this.#cancelTimer = scheduler.after(Math.max(1, Math.ceil(first.dueMs - clock.monotonicMs())), () => {
      this.#cancelTimer = null;
      this.#callNext();
      this.#watchFirst();
    });
  }
}

function fits(heldMs: number, costMs: number): boolean {
  return heldMs === 0 || heldMs + costMs <= WINDOW_MS;
}
