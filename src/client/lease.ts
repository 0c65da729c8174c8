import { KvorumError, isKvorumError, toKvorumError } from '../base/errors/error.js';
import { onAbort } from '../base/on-abort.js';
import { QUEUED_MARK, queuedKey } from '../base/queued-key.js';
import { TIME_DRIFT_MAX } from '../base/time-drift.js';
import { toBytes, type Bytes } from './bytes.js';
import {
  backoffMs,
  isTransient,
  type LeaseRequest,
  type LockContext,
  type LockItem,
  type Renewal,
} from './lock-context.js';
import { ownKeysOf, type HeldLease } from './own-keys.js';
import { renewerOf } from './renewer.js';

/** Renewals per time to live, which tolerates one failed renewal. */
const RENEWALS = 3;
/** The longest renewal interval, so that even a long lease soon notices a deleted key or keyspace. */
const RENEWAL_MS_MAX = 5000;
/** The timeout of one renewal, so that a hung replica is abandoned well before a long lease ends. */
const ATTEMPT_MS_MAX = 10_000;
/** The timeout of a renewal for a lease that is lost, at least: two attempts at different replicas. */
const LOST_ATTEMPT_MS_MIN = 1000;

interface LossDetails {
  readonly cause?: unknown;
}

export interface LeaseOptions {
  /** The key of a registration, or the prefix under which a lock's contenders have their keys. */
  readonly place: { readonly key: Bytes } | { readonly prefix: string };
  readonly value: Bytes;
  readonly ttlMs: number;
  /** Reports that `release` has deleted the key. */
  readonly onDeleted?: (key: string) => void;
}

/**
 * A key that expires unless its owner renews it (kv/LEASES.md). The owner counts from the moment at which it sent a write, which is before the
 * keyspace starts to count, and allows for a keyspace whose time runs fast: so `lost` is aborted before the key expires.
 */
export class Lease implements HeldLease, AsyncDisposable {
  /** The key as text. That of a lock is final once `take` has succeeded. */
  key: string;
  readonly kind: HeldLease['kind'];
  readonly intervalMs: number;
  readonly valueBytes: number;
  readonly #context: LockContext;
  readonly #options: LeaseOptions;
  /** Null for an election whose value is too large for a queued lease, which `put` creates and renews. */
  #request: LeaseRequest | null;
  /** When the first request that may have created the key was sent; null if there is none. */
  #unsettledMs: number | null = null;
  /** How long after a write was sent the key certainly has not expired. */
  readonly #validMs: number;
  readonly #lost = new AbortController();
  #token = 0;
  /** The key's latest known revision; null until the key is known to exist. */
  #revision: number | null = null;
  /** The history that created the key. Revisions repeat in another, where the same key can be another owner's. */
  #history: string | undefined;
  #validUntilMs = 0;
  #writeMs = 0;
  #failures = 0;
  /** Settles when no write that may create the key is in flight; true if one may have created it. */
  #mayExist = Promise.resolve(false);
  #released: Promise<void> | null = null;
  /** True from the write of a registration over an existing key until `hold`. Giving it up then must not delete that key. */
  #hasReplaced = false;
  /** True once the key is no longer renewed. */
  #isOver = false;
  readonly #leaveClosing: () => void;

  constructor(context: LockContext, options: LeaseOptions) {
    const { place, ttlMs, value } = options;
    const key = 'key' in place ? place.key : place.prefix + QUEUED_MARK;
    this.kind = 'key' in place ? 'registration' : 'lock';
    this.valueBytes = toBytes(value).length;
    this.#context = context;
    this.#options = options;
    this.#request = { key, value, ttlMs, isQueued: 'prefix' in place };
    this.key = typeof key === 'string' ? key : new TextDecoder().decode(key);
    this.intervalMs = Math.min(ttlMs / RENEWALS, RENEWAL_MS_MAX);
    // Slightly less than ttlMs / (1 + drift), leaving a margin for late timers and local clock drift.
    this.#validMs = ttlMs * (1 - TIME_DRIFT_MAX);
    this.#leaveClosing = onAbort(context.closing, () => this.lose('the client was closed'));
  }

  /** The revision that created the lease; 0 before `take` has succeeded. */
  get token(): number {
    return this.#token;
  }

  /** A signal that is aborted when the key may be gone. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** True if the key sorts among the queued keys of its lock as its token does. */
  get isQueued(): boolean {
    return this.#request?.isQueued === true;
  }

  /** How long the last write took, if that leaves no time to renew the key; otherwise null. */
  get tooSlowMs(): number | null {
    return this.#writeMs > this.#validMs / 2 ? this.#writeMs : null;
  }

  get renewal(): Renewal | null {
    const history = this.#history;
    return this.#request && { key: this.storedKey, revision: this.#revision ?? 0, ttlMs: this.#options.ttlMs, history };
  }

  get deadlineMs(): number {
    return this.lost.aborted ? Infinity : this.#validUntilMs;
  }

  get attemptMs(): number {
    const leftMs = this.lost.aborted ? Math.max(this.intervalMs, LOST_ATTEMPT_MS_MIN) : this.#leftMs;
    return Math.min(Math.max(1, leftMs), ATTEMPT_MS_MAX);
  }

  get #isRegistration(): boolean {
    return this.kind === 'registration';
  }

  get storedKey(): Bytes {
    const { place } = this.#options;
    return 'key' in place ? place.key : this.key;
  }

  get #leftMs(): number {
    return this.#validUntilMs - this.#context.clock.monotonicMs();
  }

  /** Creates the key and starts to renew it. May be called again after a failure: the key is never created twice. */
  take(): Promise<void> {
    const before = this.#mayExist;
    const taken = this.#create();
    this.#mayExist = taken.then(
      () => true,
      (error: unknown) => isUnsettled(error) || this.#revision !== null || before,
    );
    return taken;
  }

  /** Hands the lease to its owner, who from now on learns at once if the key is deleted. */
  hold(): void {
    this.#hasReplaced = false;
    ownKeysOf(this.#context).add(this);
  }

  async #create(): Promise<void> {
    const { place } = this.#options;
    if (this.#request === null) return await this.#put();
    try {
      if (this.#revision === null) await this.#lease(this.#request);
      return await this.#confirm();
    } catch (error) {
      if (!isKvorumError(error)) throw error;
      if ('key' in place || this.#isOver || error.code !== 'value_too_large') throw error;
      this.#request = null;
      this.key = place.prefix + this.#context.uniqueName();
      return await this.#put();
    }
  }

  async #lease(request: LeaseRequest): Promise<void> {
    const { clock, store } = this.#context;
    let sentMs = this.#unsettledMs;
    const onSending = (): void => {
      if (sentMs === null && this.#isOver) throw new KvorumError('lock_lost', `${this.key}: it was given up`);
      sentMs ??= clock.monotonicMs();
    };
    try {
      const { history, result, revision } = await store.lease(request, onSending);
      this.#history = history;
      this.#hasReplaced = result === 'replaced';
      if (request.isQueued) this.key = queuedKey(request.key as string, revision);
      this.#token = this.#revision = revision;
      this.#onWritten(sentMs ?? 0);
    } catch (error) {
      if (isUnsettled(error)) this.#unsettledMs = sentMs;
      throw error;
    }
  }

  /** Starts the renewals, unless the answer is too old for a registration, which `#confirm` then renews. */
  #onWritten(sentMs: number): void {
    const writeMs = this.#context.clock.monotonicMs() - sentMs;
    if (this.#isRegistration && writeMs >= this.#validMs) this.#writeMs = writeMs;
    else this.onRenewed(sentMs);
  }

  /** Renews a registration whose write was answered late, as after an outage. The key is alive, and watchers list it. */
  async #confirm(): Promise<void> {
    const { clock, store } = this.#context;
    while (this.#validUntilMs === 0 && !this.#isOver) {
      const sentMs = clock.monotonicMs();
      const timeoutMs = Math.max(this.intervalMs, LOST_ATTEMPT_MS_MIN);
      const [result] = await store.renew([this.renewal as Renewal], timeoutMs);
      if (result === 'renewed') this.#onWritten(sentMs);
      else if (result === 'gone') this.onGone();
      else throw new KvorumError('outcome_unknown');
    }
  }

  /** Creates or renews the key with a conditional put. `isOutdated` means that the key has another revision, or is gone. */
  async #put(isOutdated = false): Promise<void> {
    const { clock, store } = this.#context;
    const { ttlMs, value } = this.#options;
    if (isOutdated) await this.#reread();
    while (!this.#isOver) {
      const sentMs = clock.monotonicMs();
      const condition = this.#revision === null ? { ifAbsent: true } : { ifRevision: this.#revision };
      const limit = this.#validUntilMs > 0 && { timeoutMs: this.attemptMs };
      try {
        const { revision } = await store.put(this.key, value, {
          ttlMs,
          history: this.#history,
          ...condition,
          ...limit,
        });
        this.#token ||= revision;
        this.#revision = revision;
        return this.onRenewed(sentMs);
      } catch (error) {
        if (!isKvorumError(error) || error.code !== 'precondition_failed') throw error;
      }
      await this.#reread();
    }
  }

  /** Reads a lock's key, which is gone, or was written by its holder's own call or by a put whose response was lost. */
  async #reread(): Promise<void> {
    const item = await this.#context.store.get(this.key, { consistency: 'strong' });
    this.#token ||= item?.createRevision ?? 0;
    if (item?.createRevision === this.#token) this.#revision = item.revision;
    else this.onGone();
  }

  /** A registration that is replaced learns that from its renewal, so that two owners of one key do not take turns at full speed. */
  isDeleted(item: LockItem | null): boolean {
    return item === null || (!this.#isRegistration && (item.createRevision ?? item.revision) !== this.#token);
  }

  /** Any write replaces a registration. A lock lasts as long as its key, which a put makes a lease again. */
  onRefused(): void {
    if (this.#isRegistration) this.onGone();
    else if (!this.#isOver) this.#put(true).catch((error: unknown) => this.onFailed(error));
  }

  rewrite(): void {
    this.#put().catch((error: unknown) => this.onFailed(error));
  }

  onRenewed(sentMs: number): void {
    if (this.#isOver) return;
    this.#failures = 0;
    this.#writeMs = this.#context.clock.monotonicMs() - sentMs;
    this.#validUntilMs = sentMs + this.#validMs;
    renewerOf(this.#context).schedule(this, sentMs + this.intervalMs);
    this.check();
  }

  onGone(): void {
    this.lose(
      this.#isRegistration ? 'its key has expired, or was deleted or replaced' : 'its key has expired or was deleted',
    );
  }

  onFailed(error: unknown): void {
    if (this.#isOver) return;
    if (!isTransient(this.#context, error)) return this.lose(toKvorumError(error).message, { cause: error });
    // After an outage, a registration has most of its time to live left.
    const pauseMsMax = this.lost.aborted ? this.intervalMs / 4 : this.#leftMs / 2;
    const pauseMs = Math.min(backoffMs(this.#failures++), Math.ceil(pauseMsMax));
    renewerOf(this.#context).schedule(this, this.#context.clock.monotonicMs() + pauseMs);
  }

  /**
   * Aborts `lost` if the time is over, without waiting for a timer that is late. A registration is still renewed: its
   * owner cannot tell whether it was cut off, or the key has outlasted an outage.
   */
  check(): void {
    if (this.#leftMs > 0 || this.#isOver) return;
    if (!this.#isRegistration) this.#stop();
    this.#abort('it was not renewed in time');
  }

  lose(why: string, details: LossDetails = {}): void {
    if (this.#isOver) return;
    this.#stop();
    this.#abort(why, details);
  }

  #abort(why: string, details: LossDetails = {}): void {
    ownKeysOf(this.#context).remove(this);
    if (this.lost.aborted) return;
    const { closing } = this.#context;
    const reason = new KvorumError('lock_lost', `${this.key}: ${why}`, details);
    // The client may be closed between the loss and the owner's look at it. An owner that went on would reopen the client.
    const get = (): KvorumError['extra'] => (closing.aborted ? { closed: true } : undefined);
    this.#lost.abort(Object.defineProperty(reason, 'extra', { get }));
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

  #stop(): void {
    this.#isOver = true;
    this.#leaveClosing();
    renewerOf(this.#context).remove(this);
    ownKeysOf(this.#context).remove(this);
  }

  async #delete(untilMs: number, failures: number): Promise<void> {
    const { background, clock, closing, store } = this.#context;
    try {
      if (this.#hasReplaced) return;
      if (this.#request !== null && this.#revision === null) {
        // Only the answer names a queued key. A registration expires instead, since its repetition could replace a later one.
        if (this.#isRegistration) return;
        await this.#lease(this.#request);
      }
      await store.delete(this.storedKey, {
        history: this.#history,
        ...(this.#isRegistration && { ifRevision: this.#token }),
      });
      this.#options.onDeleted?.(this.key);
    } catch (error) {
      if (!isTransient(this.#context, error) || clock.monotonicMs() >= untilMs) return;
      background.after(backoffMs(failures), () => {
        if (!closing.aborted) void this.#delete(untilMs, failures + 1);
      });
    }
  }
}

/** True for an error after which a write may have taken effect. */
function isUnsettled(error: unknown): boolean {
  return toKvorumError(error).spec.retry === 'outcome-unknown';
}
