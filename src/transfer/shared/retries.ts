import pRetry from 'p-retry';
import { isKvorumError } from '../../base/errors/error.js';

/** The time for which a backup or a restore retries a request, enough to outlast elections and restarts. */
export const RETRY_TIMEOUT_MS = 60_000;

/**
 * Retries an idempotent `task` with backoff. Gives up after `timeoutMs`, or at once if the request itself is invalid.
 */
export function withRetries<Result>(timeoutMs: number, task: () => Promise<Result>): Promise<Result> {
  return pRetry(task, {
    retries: Infinity,
    minTimeout: 50,
    maxTimeout: 2000,
    maxRetryTime: timeoutMs,
    shouldRetry: ({ error }) => isKvorumError(error) && error.spec.retry !== 'never',
  });
}
