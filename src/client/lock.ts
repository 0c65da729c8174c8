import { isKvorumError, KvorumError, toKvorumError } from '../base/errors/error.js';
import { Scope, unlessAborted } from './abort.js';
import type { Bytes } from './bytes.js';
import { Lease, type LeaseOptions } from './lease.js';
import { backoffMs, isTransient, pause, type LockContext, type LockStore } from './lock-context.js';
import { headOf, predecessorOf, tokenOf, untilGone, untilJoined, waitersOf } from './lock-queue.js';

/** The default time to live: how long a dead holder blocks a lock. */
const TTL_MS = 10_000;
/** The longest time to live, almost 25 days: the limit of Node's timers, and of every duration in the client. */
const TTL_MS_MAX = 2 ** 31 - 1;
/** Consecutive leases too short for one write after which a call without `timeoutMs` gives up. */
const TOO_SHORT_MAX = 10;
const NOT_FREE = 'it was not free';

export interface LockOptions {
  /** How long the lock outlives a dead holder; 10 seconds by default. A live holder renews it automatically. */
  readonly ttlMs?: number;
  /** How long to wait for the lock; unlimited by default. With 0, the lock is taken only if it is free. */
  readonly timeoutMs?: number;
  /** A signal that cancels the wait, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

export interface ElectionOptions extends LockOptions {
  /** The value that observers of the election see for this leader. */
  readonly value?: string;
}

/** A lock that is held, or the leadership of an election that was won. */
export interface Lock extends AsyncDisposable {
  /**
   * The fencing token, higher than that of every earlier holder. A resource protected by the lock should refuse tokens
   * lower than the highest it has seen.
   */
  readonly token: number;
  /** The key that exists while the lock is held. Its `createRevision` is the token. */
  readonly key: string;
  /**
   * A signal that is aborted when the lock may belong to another client: renewal failed, the key is gone, or the
   * client was closed. Its reason is a `lock_lost` error, which has `extra.closed` once the client is closed.
   */
  readonly lost: AbortSignal;
  /** Releases the lock to the next waiter. */
  release(): Promise<void>;
}

/** A key that lives as long as its owner. */
export interface Registration extends AsyncDisposable {
  /** The revision that wrote the key. */
  readonly revision: number;
  /**
   * A signal that is aborted when the key may be gone: renewal failed, or the key was deleted or replaced. A key that has
   * outlasted an outage is still renewed after that, until `release`. Once the client is closed, the reason has `extra.closed`.
   */
  readonly lost: AbortSignal;
  /** Deletes the key, unless it has been replaced. */
  release(): Promise<void>;
}

export interface RegisterOptions {
  /** How long the key outlives a dead owner; 10 seconds by default. A live owner renews it automatically. */
  readonly ttlMs?: number;
  /** How long to wait for a cluster that is unavailable; unlimited by default. */
  readonly timeoutMs?: number;
  /** A signal that cancels the wait, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** The holder of a lock, or the leader of an election. */
export interface Leader {
  readonly value: string | null;
  readonly token: number;
}

type Kind = 'lock' | 'election';

/** The key prefix of a lock. Its hash tag puts all contenders in one partition, where revisions order them. */
function prefixOf(kind: Kind, name: string): string {
  if (name !== '' && !/[{}]/.test(name)) return `${kind}:{${name}}:`;
  throw new KvorumError('usage', `The name of a ${kind} is not empty and has no braces: ${JSON.stringify(name)}`);
}

/**
 * Acquires a lock or leadership. Each contender creates its own leased key, and the oldest key holds the lock. Every
 * other contender watches only its predecessor's key, so the queue is FIFO and a release wakes one waiter.
 */
export function acquire(context: LockContext, kind: Kind, name: string, options: ElectionOptions): Promise<Lock> {
  const { onDeleted } = waitersOf(context);
  const lease = {
    ttlMs: ttlOf(options),
    place: { prefix: prefixOf(kind, name) },
    value: options.value ?? '',
    onDeleted,
  };
  return new Waiter(context, lease, name, options).acquire();
}

/** Writes a key, and renews it until it is released. */
export async function register(
  context: LockContext,
  key: Bytes,
  value: Bytes,
  options: RegisterOptions,
): Promise<Registration> {
  const name = typeof key === 'string' ? key : 'The key';
  const lease = await new Waiter(context, { ttlMs: ttlOf(options), place: { key }, value }, name, options).acquire();
  const release = (): Promise<void> => lease.release();
  return { revision: lease.token, lost: lease.lost, release, [Symbol.asyncDispose]: release };
}

function ttlOf({ ttlMs = TTL_MS }: LockOptions): number {
  if (ttlMs <= TTL_MS_MAX) return ttlMs;
  const detail = `ttlMs is at most ${TTL_MS_MAX} (24 days). It is the time for which a holder that is gone blocks others: a living holder keeps it without limit`;
  throw new KvorumError('usage', detail);
}

/** Acquires a lock if it is free; null if another client holds it or is ahead in its queue. */
export async function tryAcquire(context: LockContext, name: string, options: LockOptions): Promise<Lock | null> {
  try {
    return await acquire(context, 'lock', name, { ...options, timeoutMs: 0 });
  } catch (error) {
    if (isKvorumError(error) && error.code === 'lock_timeout' && error.extra?.['busy'] === true) return null;
    throw error;
  }
}

/** The state of one call of `lock`, `elect` or `register`. */
class Waiter {
  readonly #context: LockContext;
  readonly #lease: LeaseOptions;
  readonly #name: string;
  readonly #options: LockOptions;
  /** The lease that has looked for its predecessor. From then on its own key may have been deleted. */
  #joined: Lease | null = null;
  /** Why the lock is not held yet: the end of the message of `lock_timeout`. */
  #obstacle = 'the cluster had not answered yet (timeoutMs: 0 waits for its answer, and for nothing else)';

  constructor(context: LockContext, lease: LeaseOptions, name: string, options: LockOptions) {
    this.#context = context;
    this.#lease = lease;
    this.#name = name;
    this.#options = options;
  }

  async acquire(): Promise<Lock> {
    const { closing, scheduler } = this.#context;
    const { signal, timeoutMs = 0 } = this.#options;
    using call = new Scope(signal, closing);
    const cancel = timeoutMs > 0 ? scheduler.after(timeoutMs, () => call.abort(this.#timeout())) : null;
    try {
      return await this.#queueUntilHeld(call.signal);
    } finally {
      cancel?.();
    }
  }

  get #triesOnce(): boolean {
    return this.#options.timeoutMs === 0;
  }

  #timeout(): KvorumError {
    const { timeoutMs = 0 } = this.#options;
    const within = timeoutMs > 0 ? ` within ${timeoutMs} ms` : '';
    return new KvorumError('lock_timeout', `${this.#name} was not acquired${within}: ${this.#obstacle}`, {
      extra: { busy: this.#obstacle === NOT_FREE },
    });
  }

  /** Queues for the lock until it is held. A waiter that loses its key queues again with a new one. */
  async #queueUntilHeld(call: AbortSignal): Promise<Lock> {
    const { timeoutMs } = this.#options;
    const { place, ttlMs } = this.#lease;
    for (let tooShort = 0; ;) {
      call.throwIfAborted();
      const lease = new Lease(this.#context, this.#lease);
      try {
        using turn = new Scope(call, lease.lost);
        await this.#persist(() => lease.take(), turn.signal);
        if ('prefix' in place)
          await this.#persist(() => this.#waitForTurn(lease, place.prefix, turn.signal), turn.signal);
        lease.check();
        turn.signal.throwIfAborted();
        lease.hold();
        return lease;
      } catch (error) {
        const released = lease.release();
        // A try-once call awaits the delete, so that its key cannot block the next try. Other calls have a deadline to
        // keep.
        if (this.#triesOnce) await unlessAborted(released, call);
        call.throwIfAborted();
        if (!lease.lost.aborted) throw error;
      }
      const { tooSlowMs } = lease;
      const { cause, message } = toKvorumError(lease.lost.reason);
      if (cause !== undefined) throw toKvorumError(cause);
      tooShort = tooSlowMs === null ? 0 : tooShort + 1;
      this.#obstacle =
        tooSlowMs === null
          ? message
          : `ttlMs is ${ttlMs} (milliseconds), too short to renew the lock when a write takes ${Math.ceil(tooSlowMs)} ms`;
      if (this.#triesOnce || (timeoutMs === undefined && tooShort === TOO_SHORT_MAX)) throw this.#timeout();
      await pause(this.#context, backoffMs(tooShort), call);
    }
  }

  /** Retries `step` while the cluster is unavailable. */
  async #persist(step: () => Promise<void>, signal: AbortSignal): Promise<void> {
    for (let failures = 0; ; failures++) {
      try {
        return await unlessAborted(step(), signal);
      } catch (error) {
        signal.throwIfAborted();
        if (this.#triesOnce || !isTransient(this.#context, error)) throw error;
        this.#obstacle = toKvorumError(error).message;
      }
      await pause(this.#context, backoffMs(failures), signal);
    }
  }

  async #waitForTurn(lease: Lease, prefix: string, signal: AbortSignal): Promise<void> {
    const { store } = this.#context;
    for (;;) {
      signal.throwIfAborted();
      const isKept = async (): Promise<boolean> =>
        (await store.get(lease.key, { consistency: 'strong', signal }))?.createRevision === lease.token;
      const checksOwnKey = this.#joined === lease || !lease.isQueued;
      this.#joined = lease;
      const [before, isThere] = await Promise.all([
        predecessorOf(store, prefix, lease, signal),
        !checksOwnKey || isKept(),
      ]);
      if (!isThere) return lease.onGone();
      if (before === null) return;
      this.#obstacle = NOT_FREE;
      if (this.#triesOnce) throw this.#timeout();
      await waitersOf(this.#context).untilGone(prefix, before, signal);
    }
  }
}

/** Yields the present holder and each later one; null while there is none. Ends when the client is closed. */
export async function* holders(
  context: LockContext,
  kind: Kind,
  name: string,
  signal: AbortSignal | undefined,
): AsyncGenerator<Leader | null, void, undefined> {
  const prefix = prefixOf(kind, name);
  using call = new Scope(signal, context.closing);
  let last: Leader | null | undefined;
  for (let failures = 0; !call.signal.aborted; failures++) {
    try {
      for await (const leader of heads(context.store, prefix, call.signal)) {
        failures = 0;
        if (last === undefined || leader?.token !== last?.token) yield (last = leader);
      }
    } catch (error) {
      if (!call.signal.aborted && !isTransient(context, error)) throw error;
    }
    await pause(context, backoffMs(failures), call.signal).catch(() => undefined);
  }
  signal?.throwIfAborted();
}

/** Yields the holder of a lock, and again whenever that may have changed. Waiters that come and go cost nothing. */
async function* heads(
  store: LockStore,
  prefix: string,
  signal: AbortSignal,
): AsyncGenerator<Leader | null, void, undefined> {
  while (!signal.aborted) {
    const head = await headOf(store, prefix, signal);
    yield head && { value: head.value, token: tokenOf(head) };
    await (head === null ? untilJoined(store, prefix, signal) : untilGone(store, head, signal));
  }
}
