import { KvorumError, isKvorumError, toKvorumError } from '../base/errors/error.js';
import { TIME_DRIFT_MAX } from '../base/time-drift.js';
import { backoffMs, isTransient, type LockContext } from './lock-context.js';

/** Renewals per time to live, which tolerates one failed renewal. */
const RENEWALS = 3;
/** The longest renewal interval, so that even a long lease soon notices a deleted key or keyspace. */
const RENEWAL_MS_MAX = 5000;
/** The timeout of one renewal, so that a hung replica is abandoned well before a long lease ends. */
const ATTEMPT_MS_MAX = 10_000;
/** Timers stand still while the machine is suspended, so the deadline is checked this often. */
const DEADLINE_CHECK_MS = 250;

export interface LeaseOptions {
  readonly key: string;
  readonly value: string;
  readonly ttlMs: number;
}

/**
 * A key that expires unless its owner renews it. The owner counts from the moment at which it sent a write, which is before the
 * keyspace starts to count, and allows for a keyspace whose time runs fast: so `lost` is aborted before the key expires.
 */
export class Lease implements AsyncDisposable {
  readonly key: string;
  readonly #context: LockContext;
  readonly #options: LeaseOptions;
  /** How long after a write was sent the key certainly has not expired. */
  readonly #validMs: number;
  readonly #lost = new AbortController();
  #token = 0;
  /** The key's latest known revision; null until the key is known to exist. */
  #revision: number | null = null;
  #validUntilMs = 0;
  #writeMs = 0;
  /** Settles when no write that may create the key is in flight; true if one may have created it. */
  #mayExist = Promise.resolve(false);
  #released: Promise<void> | null = null;
  #cancelRenewal: (() => void) | undefined;
  #cancelDeadline: (() => void) | undefined;

  constructor(context: LockContext, options: LeaseOptions) {
    this.#context = context;
    this.#options = options;
    this.key = options.key;
    // Slightly less than ttlMs / (1 + drift), leaving a margin for late timers and local clock drift.
    this.#validMs = options.ttlMs * (1 - TIME_DRIFT_MAX);
    context.closing.addEventListener('abort', this.#onClosed, { once: true });
  }

  readonly #onClosed = (): void => this.lose('the client was closed');

  /** The revision that created the key; 0 before `take` has succeeded. */
  get token(): number {
    return this.#token;
  }

  /** A signal that is aborted when the key may be gone. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** How long the last write took, if that leaves no time to renew the key; otherwise null. */
  get tooSlowMs(): number | null {
    return this.#writeMs > this.#validMs / 2 ? this.#writeMs : null;
  }

  /** Creates the key and starts to renew it. May be called again after a failure: the key is never created twice. */
  take(): Promise<void> {
    const before = this.#mayExist;
    const taken = this.#write();
    this.#mayExist = taken.then(
      () => true,
      (error: unknown) => toKvorumError(error).spec.retry === 'outcome-unknown' || this.#revision !== null || before,
    );
    return taken;
  }

  /** Aborts `lost` if the time is over, without waiting for a timer that is late. */
  check(): void {
    if (this.#leftMs <= 0) this.lose('it was not renewed in time');
  }

  lose(why: string, cause?: unknown): void {
    if (this.#isOver) return;
    this.#stop();
    this.#lost.abort(new KvorumError('lock_lost', `${this.key}: ${why}`, { cause }));
  }

  /** Deletes the key. Never rejects: a delete that fails is repeated in the background until the key has expired. */
  release(): Promise<void> {
    if (this.#released !== null) return this.#released;
    this.#stop();
    const untilMs = this.#context.clock.monotonicMs() + this.#options.ttlMs;
    const deleted = this.#mayExist.then((mayExist) => (mayExist ? this.#delete(untilMs, 0) : undefined));
    const leftMs = this.#leftMs;
    // The caller waits no longer than the lease would have lasted.
    this.#released = new Promise((resolve) => {
      if (leftMs <= 0) resolve();
      else void deleted.then(this.#context.background.after(leftMs, resolve)).then(resolve);
    });
    return this.#released;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  get #isOver(): boolean {
    return this.#released !== null || this.#lost.signal.aborted;
  }

  get #leftMs(): number {
    return this.#validUntilMs - this.#context.clock.monotonicMs();
  }

  async #write(): Promise<void> {
    const { clock, store } = this.#context;
    const { key, ttlMs, value } = this.#options;
    while (!this.#isOver) {
      const sentMs = clock.monotonicMs();
      const condition = this.#revision === null ? { ifAbsent: true } : { ifRevision: this.#revision };
      const limit = this.#validUntilMs > 0 && { timeoutMs: Math.min(Math.max(1, this.#leftMs), ATTEMPT_MS_MAX) };
      try {
        const { revision } = await store.put(key, value, { ttlMs, ...condition, ...limit });
        return this.#written(sentMs, revision);
      } catch (error) {
        if (!isKvorumError(error) || error.code !== 'precondition_failed') throw error;
      }
      // Either the key is gone, or an earlier write succeeded and its response was lost.
      const item = await store.get(key, { consistency: 'strong' });
      this.#token ||= item?.createRevision ?? 0;
      if (item?.createRevision !== this.#token) return this.lose('its key has expired or was deleted');
      this.#revision = item.revision;
    }
  }

  #written(sentMs: number, revision: number): void {
    if (this.#isOver) return;
    this.#token ||= revision;
    this.#revision = revision;
    this.#writeMs = this.#context.clock.monotonicMs() - sentMs;
    this.#validUntilMs = sentMs + this.#validMs;
    this.#renewAfter(Math.min(this.#options.ttlMs / RENEWALS, RENEWAL_MS_MAX) - this.#writeMs, 0);
    this.#watchDeadline();
  }

  #watchDeadline(): void {
    this.#cancelDeadline?.();
    this.check();
    if (this.#isOver) return;
    const delayMs = Math.min(Math.ceil(this.#leftMs), DEADLINE_CHECK_MS);
    this.#cancelDeadline = this.#context.scheduler.after(delayMs, () => this.#watchDeadline());
  }

  #renewAfter(delayMs: number, failures: number): void {
    this.#cancelRenewal = this.#context.scheduler.after(Math.max(0, delayMs), () => {
      this.#write().catch((error: unknown) => {
        if (this.#isOver) return;
        if (!isTransient(this.#context, error)) this.lose(toKvorumError(error).message, error);
        else this.#renewAfter(Math.min(backoffMs(failures), Math.ceil(this.#leftMs / 2)), failures + 1);
      });
    });
  }

  #stop(): void {
    this.#context.closing.removeEventListener('abort', this.#onClosed);
    this.#cancelRenewal?.();
    this.#cancelDeadline?.();
  }

  async #delete(untilMs: number, failures: number): Promise<void> {
    const { background, clock, closing, store } = this.#context;
    try {
      await store.delete(this.key);
    } catch (error) {
      if (!isTransient(this.#context, error) || clock.monotonicMs() >= untilMs) return;
      background.after(backoffMs(failures), () => {
        if (!closing.aborted) void this.#delete(untilMs, failures + 1);
      });
    }
  }
}
