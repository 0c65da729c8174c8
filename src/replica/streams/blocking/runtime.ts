import type { Clock } from '../../../base/clock.js';
import type { Scheduler } from '../../../base/scheduler.js';

/** The pause before a refused request is repeated. A request without a leader has already waited for one by itself. */
const RETRY_MS = 50;
/** The default of `cutOffMs`: many elections, and twice the default request timeout. */
const CUT_OFF_MS = 10_000;

/** The time for which woken readers run in one turn. Each runs its own read, so a thousand take seconds. */
const READERS_SLICE_MS = 10;

export interface RuntimeOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** How long calls wait at a replica that cannot reach a leader. */
  readonly cutOffMs?: number | undefined;
  /** Called between the calls that one change wakes, so that the replica keeps sending heartbeats. */
  readonly onProgress?: () => void;
}

/** The time, the settings and the task queue that the blocked calls of a replica share. */
export class Runtime {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly cutOffMs: number;
  readonly onProgress: () => void;
  /** True while no call that writes is woken. */
  isPaused = false;
  readonly #tasks = new Set<() => void>();
  #isRunning = false;
  /** The time at which this turn stops waking readers; null until it wakes the first. */
  #sliceEndMs: number | null = null;
  /** The tasks that wake further readers in later turns, in the order in which they do. */
  readonly #deferred = new Set<() => void>();

  constructor({ clock, cutOffMs = CUT_OFF_MS, onProgress = () => undefined, scheduler }: RuntimeOptions) {
    this.clock = clock;
    this.scheduler = scheduler;
    this.cutOffMs = cutOffMs;
    this.onProgress = onProgress;
  }

  /**
   * Runs `task` now, or after the running and the queued tasks. Serving one queue may serve others, and a chain of
   * queues must not deepen the stack.
   */
  run(task: () => void): void {
    this.#tasks.add(task);
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      for (const next of this.#tasks) {
        this.#tasks.delete(next);
        next();
      }
    } finally {
      this.#isRunning = false;
    }
  }

  /** Tells whether this turn has time to wake another reader. If not, a later turn runs `resume`. */
  mayWakeReader(resume: () => void): boolean {
    if (this.#sliceEndMs === null) {
      this.#sliceEndMs = this.clock.monotonicMs() + READERS_SLICE_MS;
      this.scheduler.nextTurn(() => this.#resumeDeferred());
    } else if (this.#isSliceOver) {
      this.#deferred.add(resume);
      return false;
    }
    return true;
  }

  get #isSliceOver(): boolean {
    return this.#sliceEndMs !== null && this.clock.monotonicMs() >= this.#sliceEndMs;
  }

  #resumeDeferred(): void {
    this.#sliceEndMs = null;
    for (const resume of this.#deferred) {
      if (this.#isSliceOver) return;
      this.#deferred.delete(resume);
      this.run(resume);
    }
  }

  /** Schedules a retry, and returns the function that cancels it. */
  afterPause(retry: () => void): () => void {
    return this.scheduler.after(RETRY_MS, retry);
  }
}
