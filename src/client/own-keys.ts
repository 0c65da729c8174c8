import { isKvorumError } from '../base/errors/error.js';
import { toBytes } from './bytes.js';
import { KeyPoller, REFUSED_MS, type PolledLease } from './key-poller.js';
import { backoffMs, isTransient, pause, perContext, type LockContext } from './lock-context.js';
import { NoSharedConnection } from './multiplex.js';
import { renewerOf, type RenewedLease } from './renewer.js';

/** How long a lease is held before its key is watched or polled. A lock that is released sooner pays for neither. */
const WATCH_AFTER_MS = 100;
/** The most watches of one client for each kind of lease. They count against the replica's budget for the program's own watches. */
const WATCHES_MAX = 4;
/** The keys of one round of polls. Registrations get fewer, since a process may have many thousands, and they exclude nobody. */
const ROUND_KEYS = { lock: 1024, registration: 128 };
/** The least time between two checks of all leases. */
const SWEEP_MS = 100;

/** Ends a watch. One error serves all, since none is reported. */
const ENDED = new Error('the lease has ended');

export interface HeldLease extends RenewedLease, PolledLease {
  readonly kind: keyof typeof ROUND_KEYS;
  onGone(): void;
}

/**
 * Tells the holders of one client when somebody deletes their keys. A few keys are watched, and every key without an open
 * watch is polled. Renewals remain the authority: a read or a failed watch only brings the next one forward.
 */
export class OwnKeys {
  readonly #context: LockContext;
  /** Each lease, with the function that ends its watch or its first wait. */
  readonly #held = new Map<HeldLease, () => void>();
  /** The leases that have a watch, or try to open one. */
  readonly #watched = { lock: new Set<HeldLease>(), registration: new Set<HeldLease>() };
  readonly #pollers: Readonly<Record<HeldLease['kind'], KeyPoller<HeldLease>>>;
  #isSweepDue = false;

  constructor(context: LockContext) {
    this.#context = context;
    const onDeleted = (leases: readonly HeldLease[], isAll: boolean): void => {
      for (const lease of leases) renewerOf(context).hurry(lease);
      if (isAll) this.#sweepSoon();
    };
    this.#pollers = {
      lock: new KeyPoller(context, { roundKeys: ROUND_KEYS.lock, onDeleted }),
      // Registrations that took turns would be read hardly more often than they are renewed.
      registration: new KeyPoller(context, {
        roundKeys: ROUND_KEYS.registration,
        leasesMax: ROUND_KEYS.registration,
        onDeleted,
      }),
    };
  }

  add(lease: HeldLease): void {
    const begin = (): void => {
      this.#pollers[lease.kind].add(lease);
      if (this.#watched[lease.kind].size < WATCHES_MAX) this.#watch(lease);
    };
    this.#held.set(lease, this.#context.background.after(WATCH_AFTER_MS, begin));
  }

  remove(lease: HeldLease): void {
    const { background } = this.#context;
    const [poller, watched] = [this.#pollers[lease.kind], this.#watched[lease.kind]];
    this.#held.get(lease)?.();
    this.#held.delete(lease);
    poller.remove(lease);
    if (!watched.delete(lease) || poller.leases.size === 0) return;
    // The watch is passed on after a pause, since leases often end together.
    background.after(WATCH_AFTER_MS, () => {
      for (const next of poller.leases) {
        if (watched.size === WATCHES_MAX) break;
        if (!watched.has(next)) this.#watch(next);
      }
    });
  }

  #watch(lease: HeldLease): void {
    const ending = new AbortController();
    this.#watched[lease.kind].add(lease);
    this.#held.set(lease, () => ending.abort(ENDED));
    // Only the signal ends the loop with an error.
    this.#follow(lease, ending.signal).catch(() => undefined);
  }

  async #follow(lease: HeldLease, signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const poller = this.#pollers[lease.kind];
    for (let failures = 0; ; failures++) {
      let pauseMs = backoffMs(failures);
      try {
        if (await this.#untilDeleted(lease, signal)) {
          this.#sweepSoon();
          return lease.onGone();
        }
      } catch (error) {
        signal.throwIfAborted();
        const code = isKvorumError(error) ? error.code : null;
        // A user who may only write can register, too.
        if (code === 'forbidden') return poller.remove(lease);
        if (error instanceof NoSharedConnection || code === 'busy') pauseMs = REFUSED_MS;
        else if (!isTransient(context, error)) {
          this.#suspect(lease); // The keyspace may have been dropped.
          pauseMs = REFUSED_MS;
        }
      }
      signal.throwIfAborted();
      poller.add(lease);
      await pause({ scheduler: context.background }, pauseMs, signal);
    }
  }

  /** Resolves to false if the watch has ended for another reason. */
  async #untilDeleted(lease: HeldLease, signal: AbortSignal): Promise<boolean> {
    const { store } = this.#context;
    const key = toBytes(lease.storedKey);
    const watch = store.watch({ key, signal, isOwn: true });
    try {
      await watch.ready;
      if (lease.isDeleted(await store.get(key, { consistency: 'strong', signal }))) this.#suspect(lease);
      this.#pollers[lease.kind].remove(lease);
      for await (const { changes } of watch) if (changes.some(({ item }) => lease.isDeleted(item))) return true;
      return false;
    } finally {
      watch.close();
    }
  }

  #suspect(lease: HeldLease): void {
    renewerOf(this.#context).hurry(lease);
    this.#sweepSoon();
  }

  /** Checks all leases without waiting for their polls, since a flush or a deletion by prefix takes many keys. */
  #sweepSoon(): void {
    if (this.#isSweepDue || Object.values(this.#pollers).every(({ leases }) => leases.size === 0)) return;
    this.#isSweepDue = true;
    this.#context.background.after(SWEEP_MS, () => {
      this.#isSweepDue = false;
      for (const lease of this.#held.keys()) renewerOf(this.#context).hurry(lease);
    });
  }
}

export const ownKeysOf = perContext((context) => new OwnKeys(context));
