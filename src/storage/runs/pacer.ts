import type { Scheduler } from '../../base/scheduler.js';
import { sleep } from '../../base/timers.js';

/** The longest that a flush and its merges are paced, which bounds the delay of the memory and disk space that they free. */
const WINDOW_MS = 10_000;
/** Paced work rests this many times as long as it ran. V8 needs a part of the rest to compile it. */
const REST_FACTOR = 9;
/** The length of one sleep, and so the time in which paced work notices the end of the window. */
const SLEEP_MS_MAX = 50;

/**
 * Spreads a flush that nothing waits for, and the merges after it, over several seconds. At full speed they take whole
 * cores on all replicas at once, and requests queue behind them. The stores of a replica share the job thread and
 * the merge queue, so urgent work in one ends the window for all.
 */
export class Pacer {
  /** Nonzero during the window; in shared memory, for the job thread. */
  readonly flag = new Int32Array(new SharedArrayBuffer(4));
  readonly #timers: Pick<Scheduler, 'after'>;
  #cancel: (() => void) | null = null;

  constructor(timers: Pick<Scheduler, 'after'>) {
    this.#timers = timers;
  }

  begin(): void {
    Atomics.store(this.flag, 0, 1);
    this.#cancel ??= this.#timers.after(WINDOW_MS, () => this.end());
  }

  end(): void {
    Atomics.store(this.flag, 0, 0);
    this.#cancel?.();
    this.#cancel = null;
  }
}

/** Rests after `workMs` of work while a pacer's `flag` is set. Returns true if it has rested. */
export async function rest(flag: Int32Array | undefined, workMs: number): Promise<boolean> {
  if (flag === undefined) return false;
  let leftMs = REST_FACTOR * workMs;
  let hasRested = false;
  for (; leftMs > 0 && Atomics.load(flag, 0) !== 0; leftMs -= SLEEP_MS_MAX) {
    await sleep(Math.min(leftMs, SLEEP_MS_MAX));
    hasRested = true;
  }
  return hasRested;
}
