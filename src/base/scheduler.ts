import { turnHold } from './accept-drain.js';
import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from './timers.js';

/** The source of turns and timers, injected so that the simulator controls them. */
export interface Scheduler {
  /** Runs `task` once, after the I/O that is ready now has been delivered, or at the end of `withTurnAtOnce`. */
  nextTurn(task: () => void): void;
  /** Runs `task` about every `intervalMs` until the returned function is called. */
  every(intervalMs: number, task: () => void): () => void;
  /** Runs `task` once after `delayMs` unless the returned function is called first. */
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
  after: (delayMs, task) => {
    const timer = setTimeout(task, delayMs);
    return () => clearTimeout(timer);
  },
};

/** A scheduler whose one-shot timers do not keep the process alive. */
export const backgroundScheduler: Scheduler = {
  ...systemScheduler,
  after: (delayMs, task) => {
    const timer = setTimeout(task, delayMs).unref();
    return () => clearTimeout(timer);
  },
};
