import type { Clock } from '../base/clock.js';
import type { Scheduler } from '../base/scheduler.js';
import { ExecutionWindow } from './execution-window.js';
import { ReaderLane } from './reader-lane.js';

/** The time for heavy reads in one iteration of the event loop. */
const READS_MS = 25;
/** The duration from which a request is slow: other clients notice it. */
export const SLOW_MS = 250;
/** The processor time below which a request is not slow: it has only waited for a busy host. Also the sampling interval. */
const SLOW_CPU_MS = 50;
/** The pause after a slow request, as a share of its duration. A write needs several iterations, and an fsync. */
const PAUSE_SHARE = 1 / 4;
const PAUSE_MS_MAX = 1000;
/** The share of a pause in which no heavy request runs, and the one in which none of a kind that was slow runs. */
const LIGHT_SHARE = 1 / 4;
const UNSUSPECTED_SHARE = 1 / 2;
/** The kinds that are remembered as slow. */
const SUSPECTS_MAX = 16;

/** The kind of all requests that leaders execute. */
export const EXECUTED = 'executed';

export interface TimeShareOptions {
  readonly clock: Pick<Clock, 'cpuMs' | 'monotonicMs'>;
  readonly scheduler: Pick<Scheduler, 'after' | 'nextTurn'>;
  /** The option `limits.commandTimeMs`. */
  readonly commandTimeMs: number;
  /** Sends heartbeats that are due. */
  readonly keepAlive: () => void;
}

interface Waiter {
  readonly kind: string;
  readonly resume: () => void;
}

/**
 * Shares a replica's thread between heavy requests, whose cost only their run shows, and everything else. The time limit
 * holds for one request, so without this their sum would block the thread for any time.
 *
 * Heavy reads get READS_MS of each iteration of the event loop. A slow request is followed by a pause. Light requests run
 * throughout it. Heavy ones resume by their **kind**, such as a user's `EVAL_RO`: first the kinds that were never slow,
 * and last the one that has caused the pause.
 *
 * Invariant: on a clock that stands still during a request, as in the simulator, nothing waits and nothing is scheduled.
 */
export class TimeShare {
  /** The total duration of slow requests. */
  slowMs = 0;
  readonly readers = new ReaderLane();
  readonly window = new ExecutionWindow();
  readonly #options: TimeShareOptions;
  /** The time of the heavy reads in this iteration. */
  #readsMs = 0;
  #hasExceeded = false;
  /** The kinds that were slow, the most recent one last. */
  #suspects: string[] = [];
  /** The last sample of the processor time, and the time of the heavy requests since then. */
  #cpuMs = Number.NEGATIVE_INFINITY;
  #unsampledMs = 0;
  #pausedAtMs = 0;
  /** The length of the pause in progress; 0 if there is none. */
  #pauseMs = 0;
  #waiters: Waiter[] = [];
  #cancelTimer: (() => void) | null = null;
  #timerDueMs = Number.POSITIVE_INFINITY;

  constructor(options: TimeShareOptions) {
    this.#options = options;
  }

  /**
   * True if a heavy request of this kind may run now. Each iteration admits one read that `hasWaited` beyond its time:
   * reads that need a round come last in it, and local ones would starve them.
   */
  admits(kind: string, hasWaited = false): boolean {
    if (!this.#isDue(kind)) return false;
    if (this.#readsMs < READS_MS || kind === EXECUTED) return true;
    if (!hasWaited || this.#hasExceeded) return false;
    this.#hasExceeded = true;
    return true;
  }

  #isDue(kind: string): boolean {
    if (this.#pauseMs === 0) return true;
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs >= this.#pausedAtMs + this.#pauseMs) this.#pauseMs = 0;
    return nowMs >= this.#dueMs(kind);
  }

  /** True if the reads of this iteration have taken as long as one request may. */
  get isOverrun(): boolean {
    return this.#readsMs >= Math.max(SLOW_MS, this.#options.commandTimeMs);
  }

  /** True if a request of this kind has been slow. */
  suspects(kind: string): boolean {
    return this.#suspects.includes(kind);
  }

  /** Calls `resume` once, when a kind that was not admitted may ask again. */
  wait(kind: string, resume: () => void): void {
    this.#waiters.push({ kind, resume });
    if (this.#readsMs === 0) this.#resumeAt(this.#dueMs(kind));
  }

  /** Runs a heavy request, and accounts for its time. */
  run<Result>(kind: string, request: () => Result): Result {
    const { clock } = this.#options;
    const startMs = clock.monotonicMs();
    try {
      return request();
    } finally {
      this.charge(kind, clock.monotonicMs() - startMs);
    }
  }

  /** Accounts for a heavy request that has just ended. */
  charge(kind: string, elapsedMs: number): void {
    if (elapsedMs <= 0) return;
    const { clock, keepAlive, scheduler } = this.#options;
    if (kind !== EXECUTED) {
      if (this.#readsMs === 0) scheduler.nextTurn(this.#renew);
      this.#readsMs += elapsedMs;
    }
    keepAlive();
    if ((this.#unsampledMs += elapsedMs) < SLOW_CPU_MS) return;
    const beforeCpuMs = this.#cpuMs;
    this.#cpuMs = clock.cpuMs?.() ?? Number.NaN;
    this.#unsampledMs = 0;
    if (elapsedMs < SLOW_MS || this.#cpuMs - beforeCpuMs < SLOW_CPU_MS) return;
    this.slowMs += elapsedMs;
    this.#suspects = [...this.#suspects.filter((other) => other !== kind), kind].slice(-SUSPECTS_MAX);
    this.#pausedAtMs = clock.monotonicMs();
    this.#pauseMs = Math.min(elapsedMs * PAUSE_SHARE, PAUSE_MS_MAX);
  }

  #dueMs(kind: string): number {
    const rank = (this.#suspects.indexOf(kind) + 1) / this.#suspects.length;
    const share = rank > 0 ? UNSUSPECTED_SHARE + (1 - UNSUSPECTED_SHARE) * rank : LIGHT_SHARE;
    return this.#pausedAtMs + this.#pauseMs * share;
  }

  readonly #renew = (): void => {
    this.#readsMs = 0;
    this.#hasExceeded = false;
    this.#resumeDue();
  };

  /** Resumes the waiters in the order of their arrival. One that runs at once may use up the time of the others. */
  #resumeDue(): void {
    const waiters = this.#waiters;
    if (waiters.length === 0) return;
    this.#waiters = [];
    const left: Waiter[] = [];
    for (const waiter of waiters) {
      if (this.admits(waiter.kind)) waiter.resume();
      else left.push(waiter);
    }
    this.#waiters = left.concat(this.#waiters);
    if (this.#readsMs === 0) for (const { kind } of this.#waiters) this.#resumeAt(this.#dueMs(kind));
  }

  #resumeAt(dueMs: number): void {
    if (dueMs >= this.#timerDueMs) return;
    const { clock, scheduler } = this.#options;
    this.#cancelTimer?.();
    this.#timerDueMs = dueMs;
    this.#cancelTimer = scheduler.after(Math.max(0, Math.ceil(dueMs - clock.monotonicMs())), () => {
      this.#cancelTimer = null;
      this.#timerDueMs = Number.POSITIVE_INFINITY;
      this.#resumeDue();
    });
  }
}
