import { randomInt } from 'node:crypto';
import { KvorumError } from '../base/errors/error.js';
import type { Failure } from './problems.js';

/** How long a client without failover retries a silent replica to learn the outcome of a write. */
const SETTLE_MS = 2000;
/** The minimum time for an attempt. A shorter one would only make the outcome uncertain. */
const LAST_ATTEMPT_MS = 50;
const PAUSE_MS = 10;
const PAUSE_MS_MAX = 200;

/** The retry rules of one call. */
export interface RetryRules {
  /**
   * Whether the call may try other replicas and wait out elections until its deadline. `to-connect` fails over only
   * until a member accepts the connection.
   */
  readonly failover: boolean | 'to-connect';
  readonly isRead: boolean;
  /**
   * When to retry a request that may have taken effect. `always`: the server deduplicates it. `when-broken`: it would
   * be applied again, so only after a broken connection, since a hung replica may execute it much later. `never`: the
   * caller decides.
   */
  readonly repeats: 'always' | 'when-broken' | 'never';
}

/** The client state that a retry decision depends on. */
export interface RetryContext {
  /** Whether some replica has not been tried since the last backoff. */
  readonly hasOthers: boolean;
  /** Whether any replica has ever responded, which shows that the cluster exists. */
  readonly hadContact: boolean;
  readonly isClosed: boolean;
}

/** Errors local to one replica, after which a read may succeed on another. */
const DAMAGED: ReadonlySet<string> = new Set(['checkpoint_corrupt', 'storage_failed', 'internal']);
/** Errors with which a retried write is answered when the server no longer knows its outcome. */
export const FORGOTTEN: ReadonlySet<string> = new Set([
  'session_evicted',
  'session_conflict',
  'session_rewound',
  'stale_seq',
]);

/** The retry policy of one call: decides after each attempt whether to retry, and otherwise which error to report. */
export class RetryPolicy {
  rules: RetryRules;
  readonly #untilMs: number;
  /** The first error after which the write may have taken effect. */
  #unsettled: KvorumError | null = null;
  #silentSinceMs: number | null = null;
  #attempts = 0;
  #pauses = 0;

  constructor(rules: RetryRules, untilMs: number) {
    this.rules = rules;
    this.#untilMs = untilMs;
  }

  get isUnsettled(): boolean {
    return this.#unsettled !== null;
  }

  get attempts(): number {
    return this.#attempts;
  }

  /** Returns the backoff in milliseconds before the next attempt, or throws the call's final error. */
  pauseAfter(failure: Failure, context: RetryContext, nowMs: number): number {
    const { error, noAnswer } = failure;
    this.#attempts++;
    if (!noAnswer) this.#silentSinceMs = null;
    else this.#silentSinceMs ??= nowMs;
    const atOnce = context.hasOthers && (noAnswer || error.spec.retry === 'elsewhere');
    const pauseMs = atOnce ? 0 : Math.min(PAUSE_MS * 2 ** this.#pauses++, PAUSE_MS_MAX) * (randomInt(50, 101) / 100);
    const hasTime = nowMs + pauseMs + LAST_ATTEMPT_MS <= this.#untilMs;
    const shouldRetry = hasTime && !context.isClosed && this.#shouldRetry(failure, context, nowMs);
    if (!this.rules.isRead && error.spec.retry === 'outcome-unknown') this.#unsettled ??= error;
    if (!shouldRetry) throw this.#finalError(error);
    return pauseMs;
  }

  /**
   * Rechecks the deadline after a backoff, which may have overrun. Throws the final error if too little time is left.
   */
  resume({ error }: Failure, nowMs: number): void {
    if (nowMs + LAST_ATTEMPT_MS > this.#untilMs) throw this.#finalError(error);
  }

  #shouldRetry(failure: Failure, { hadContact, hasOthers }: RetryContext, nowMs: number): boolean {
    const { error, noAnswer, timedOut, wasSent } = failure;
    const { failover, isRead, repeats } = this.rules;
    const { retry } = error.spec;
    if (failover === 'to-connect') return hasOthers && ((noAnswer && !wasSent) || error.code === 'not_member');
    if (isRead && DAMAGED.has(error.code)) return failover && hasOthers;
    // A request that caused an internal error must not be sent on to bring down the next replica.
    if (retry === 'never' || error.code === 'internal') return false;
    const settles = !noAnswer || nowMs - (this.#silentSinceMs ?? nowMs) < SETTLE_MS;
    if (retry === 'outcome-unknown') {
      if (repeats === 'never' || (repeats === 'when-broken' && (!noAnswer || timedOut))) return false;
      return failover || settles;
    }
    if (failover) return hadContact || hasOthers || this.isUnsettled;
    if (this.isUnsettled) return settles;
    // Retry a read once: the server may just have closed the keep-alive connection.
    return retry === 'safe' || (isRead && wasSent && !timedOut && this.#attempts === 1);
  }

  #finalError(error: KvorumError): KvorumError {
    const first = this.#unsettled;
    if (first === null || first === error || error.code === 'outcome_unknown') return error;
    if (error.spec.retry === 'never' && !FORGOTTEN.has(error.code)) return error;
    return new KvorumError('outcome_unknown', `${first.message}; then: ${error.message}`, { cause: error });
  }
}
