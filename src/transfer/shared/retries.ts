import { setTimeout as sleep } from 'node:timers/promises';
import { isKvorumError } from '../../base/errors/error.js';

/** The time for which a backup or a restore retries a request, enough to outlast elections and restarts. */
export const RETRY_TIMEOUT_MS = 60_000;
const PAUSE_MS = { min: 50, max: 2000 };

/**
 * Retries an idempotent `task` with backoff. Gives up after `timeoutMs`, or at once if the request itself is invalid.
 */
export async function withRetries<Result>(timeoutMs: number, task: () => Promise<Result>): Promise<Result> {
  const endMs = performance.now() + timeoutMs;
  for (let pauseMs = PAUSE_MS.min; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS.max)) {
    try {
      return await task();
    } catch (error) {
      if (!isKvorumError(error) || error.spec.retry === 'never' || performance.now() + pauseMs > endMs) throw error;
      await sleep(pauseMs);
    }
  }
}
