import { KvorumError } from '../../../base/errors/error.js';
import { LIMITS } from '../../../base/limits.js';
import type { Scheduler } from '../../../base/scheduler.js';

interface Held {
  readonly run: () => void;
  readonly cancel: () => void;
}

/** The requests that wait for a route, in arrival order. A request that fails here has had no effect. */
export class HeldRequests {
  readonly #scheduler: Pick<Scheduler, 'after'>;
  readonly #holdMs: number;
  readonly #awaited: string;
  readonly #held = new Set<Held>();

  /** `awaited` names the event that releases the requests, for errors. */
  constructor(scheduler: Pick<Scheduler, 'after'>, holdMs: number, awaited: string) {
    this.#scheduler = scheduler;
    this.#holdMs = holdMs;
    this.#awaited = awaited;
  }

  get size(): number {
    return this.#held.size;
  }

  add(run: () => void, fail: (error: KvorumError) => void): void {
    if (this.size >= LIMITS.pendingReads)
      return fail(new KvorumError('busy', `Too many requests wait for ${this.#awaited}`));
    const cancel = this.#scheduler.after(this.#holdMs, () => {
      this.#held.delete(entry);
      fail(new KvorumError('no_leader', `The request timed out while it waited for ${this.#awaited}`));
    });
    const entry: Held = { run, cancel };
    this.#held.add(entry);
  }

  /** Runs the requests. Call it once, after the last `add`. */
  release(): void {
    for (const { cancel, run } of this.#held) {
      cancel();
      run();
    }
  }
}
