/**
 * The one place where a replica's requests wait for a route: during a split, a move, a repair or a change of leader.
 * Each partition has a hold of its own, so a partition without a route delays no other.
 */
import { KvorumError } from '../base/errors/error.js';
import { LIMITS } from '../base/limits.js';
import type { Scheduler } from '../base/scheduler.js';

interface Held {
  readonly run: () => void;
  readonly cancel: () => void;
}

interface Wait {
  readonly isDone: () => boolean;
  readonly proceed: () => void;
}

/** The requests that wait for one route, in arrival order. A request that fails here has had no effect. */
export interface Hold {
  readonly size: number;
  add(run: () => void, fail: (error: KvorumError) => void): void;
  /** Runs the requests. Call it once, after the last `add`. */
  release(): void;
}

export class HeldRequests {
  readonly #scheduler: Pick<Scheduler, 'after' | 'nextTurn'>;
  readonly #waits = new Set<Wait>();
  #isScheduled = false;

  constructor(scheduler: Pick<Scheduler, 'after' | 'nextTurn'>) {
    this.#scheduler = scheduler;
  }

  /** Begins a hold, in which each request waits for at most `holdMs`. `awaited` names its cause, for errors. */
  hold(holdMs: number, awaited: string): Hold {
    const queue = new Set<Held>();
    return {
      get size() {
        return queue.size;
      },
      add: (run, fail) => {
        if (queue.size >= LIMITS.pendingReads)
          return fail(new KvorumError('busy', `Too many requests wait for ${awaited}`));
        const cancel = this.#scheduler.after(holdMs, () => {
          queue.delete(entry);
          fail(new KvorumError('no_leader', `The request timed out while it waited for ${awaited}`));
          this.wake();
        });
        const entry: Held = { run, cancel };
        queue.add(entry);
      },
      release: () => {
        for (const { cancel, run } of queue) {
          cancel();
          run();
        }
      },
    };
  }

  /**
   * Calls `proceed` after the first event that leaves `isDone` true, and never from within this call or a turn. Returns
   * the function that ends the wait.
   */
  when(isDone: () => boolean, proceed: () => void): () => void {
    const wait = { isDone, proceed };
    this.#waits.add(wait);
    this.wake();
    return () => void this.#waits.delete(wait);
  }

  /** Reports an event that may have opened a route: a turn, a peer's message, a lost link, or a deadline. */
  wake(): void {
    if (this.#waits.size === 0 || this.#isScheduled) return;
    this.#isScheduled = true;
    this.#scheduler.nextTurn(() => this.#check());
  }

  #check(): void {
    this.#isScheduled = false;
    const waits = [...this.#waits]; // Copied, because `proceed` may begin another wait.
    for (const wait of waits) {
      if (!this.#waits.has(wait) || !wait.isDone()) continue;
      this.#waits.delete(wait);
      wait.proceed();
    }
  }
}
