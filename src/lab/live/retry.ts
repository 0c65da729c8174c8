import { setTimeout as sleep } from 'node:timers/promises';
import { toKvorumError, type KvorumError } from '../../base/errors/error.js';

const RETRY_MS = 100;

/**
 * Repeats `attempt` until it succeeds. After `withinMs` it throws the last error, or that of an attempt which may have
 * taken effect, since later refusals do not undo that one. Throws the reason of `signal`.
 */
export async function retry<Result>(
  attempt: () => Result | Promise<Result>,
  withinMs: number,
  signal: AbortSignal,
): Promise<Result> {
  const untilMs = performance.now() + withinMs;
  let unknown: KvorumError | null = null;
  for (;;) {
    signal.throwIfAborted();
    try {
      return await attempt();
    } catch (error) {
      const failure = toKvorumError(error);
      if (failure.code === 'outcome_unknown') unknown = failure;
      if (performance.now() >= untilMs) throw unknown ?? error;
    }
    await sleep(RETRY_MS, undefined, { signal });
  }
}
