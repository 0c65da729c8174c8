import { turnHold } from './accept-drain.js';
import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from './timers.js';

/** The source of turns and timers, injected so that the simulator controls them. */
export interface Scheduler {
  /** Runs `task` once, after the I/O that is ready now has been delivered, or at the end of `withTurnAtOnce`. */
  nextTurn(task: () => void): void;
  /** Runs `task` about every `intervalMs` until the returned function is called. */
  every(intervalMs: number, task: () => void): () => void;
  /** Runs `task` once after `delayMs`, which may be of any length, unless the returned function is called first. */
  after(delayMs: number, task: () => void): () => void;
}

/** The tasks of `nextTurn` that wait for the end of the poll phase. */
let waitingTasks = 0;
/** The tasks of `nextTurn` that `withTurnAtOnce` will run; null outside of it. */
let promptTasks: (() => void)[] | null = null;

/**
 * Handles an event, and runs the turn that it asks for at once, as if no other I/O were ready. That saves a lone request
 * a pass through the event loop. If an earlier event has already asked for a turn, both share that one.
 */
export function withTurnAtOnce(handle: () => void): void {
  if (waitingTasks > 0 || promptTasks !== null) return handle();
  const tasks: (() => void)[] = (promptTasks = []);
  try {
    handle();
  } catch (error) {
    // The replica must get to stop before it sends or writes anything.
    promptTasks = null;
    for (const task of tasks) systemScheduler.nextTurn(task);
    throw error;
  }
  promptTasks = null;
  for (const task of tasks) turnHold.run(task);
}

/** Node.js fires a timer with a longer delay at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Builds `Scheduler.after` on timers with a bounded delay, of which a longer delay takes several in a row. */
export function chained(after: Scheduler['after']): Scheduler['after'] {
  const start: Scheduler['after'] = (delayMs, task) => {
    if (!(delayMs > TIMER_MS_MAX)) return after(delayMs, task);
    let cancel = after(TIMER_MS_MAX, () => (cancel = start(delayMs - TIMER_MS_MAX, task)));
    return () => cancel();
  };
  return start;
}

export const systemScheduler: Scheduler = {
  nextTurn: (task) => {
    if (promptTasks !== null) {
      promptTasks.push(task);
      return;
    }
    waitingTasks++;
    setImmediate(() => {
      waitingTasks--;
      turnHold.run(task);
    });
  },
  every: (intervalMs, task) => {
    const timer = setInterval(task, intervalMs);
    return () => clearInterval(timer);
  },
  after: chained((delayMs, task) => {
    const timer = setTimeout(task, delayMs);
    return () => clearTimeout(timer);
  }),
};

/** A scheduler whose one-shot timers do not keep the process alive. */
export const backgroundScheduler: Scheduler = {
  ...systemScheduler,
  after: chained((delayMs, task) => {
    const timer = setTimeout(task, delayMs).unref();
    return () => clearTimeout(timer);
  }),
};
