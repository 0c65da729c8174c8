import { isKvorumError } from '../base/errors/error.js';
import { toBytes, type Bytes } from './bytes.js';
import { backoffMs, isTransient, pause, perContext, type LockContext, type LockItem } from './lock-context.js';
import { NoSharedConnection } from './multiplex.js';
import { renewerOf, type RenewedLease } from './renewer.js';

/** How long a lease is held before its key is watched. A lock that is released sooner pays for no watch. */
const WATCH_AFTER_MS = 100;
/** The most watches of one client. Each takes 8 KiB of a replica's heap, and a process may register thousands of keys. */
const WATCHES_MAX = { lock: 1024, registration: 16 };
/** Where watches cannot share a connection, all keys are read this often, for so long before a watch is tried again. */
const POLL_MS = 250;
const POLLING_MS = 5000;
/** The pause after a refused read or watch, which leaves the client's rate limit to its other calls. */
const REFUSED_MS = 5000;
/** The least time between two checks of all leases that have no watch. */
const SWEEP_MS = 100;

/** Ends a watch. One error serves all, since none is reported. */
const ENDED = new Error('the lease has ended');

export interface HeldLease extends RenewedLease {
  readonly kind: keyof typeof WATCHES_MAX;
  readonly storedKey: Bytes;
  /** Whether the key's item shows that the lease was deleted. */
  isDeleted(item: LockItem | null): boolean;
  onGone(): void;
}

/**
 * Tells the holders of one client when somebody deletes their keys. Renewals remain the authority: a read or a failed
 * watch only brings the next one forward, and without this class the holder would learn from it.
 */
export class OwnKeys {
  readonly #context: LockContext;
  /** Each lease, with the function that ends its watch or the wait for it. */
  readonly #held = new Map<HeldLease, () => void>();
  readonly #watched = { lock: new Set<HeldLease>(), registration: new Set<HeldLease>() };
  /** The leases beyond WATCHES_MAX. */
  readonly #unwatched = { lock: new Set<HeldLease>(), registration: new Set<HeldLease>() };
  readonly #polled = new Set<HeldLease>();
  #isPolling = false;
  #isSweepDue = false;

  constructor(context: LockContext) {
    this.#context = context;
  }

  add(lease: HeldLease): void {
    const isFull = this.#watched[lease.kind].size >= WATCHES_MAX[lease.kind];
    (isFull ? this.#unwatched : this.#watched)[lease.kind].add(lease);
    if (isFull) return;
    const watch = (): void => {
      const ending = new AbortController();
      this.#held.set(lease, () => ending.abort(ENDED));
      // Only the signal ends the loop with an error.
      this.#follow(lease, ending.signal).catch(() => undefined);
    };
    this.#held.set(lease, this.#context.background.after(WATCH_AFTER_MS, watch));
  }

  remove(lease: HeldLease): void {
    const unwatched = this.#unwatched[lease.kind];
    unwatched.delete(lease);
    if (!this.#watched[lease.kind].delete(lease)) return;
    this.#held.get(lease)?.();
    this.#held.delete(lease);
    const [next] = unwatched;
    if (next !== undefined && unwatched.delete(next)) this.add(next);
  }

  async #follow(lease: HeldLease, signal: AbortSignal): Promise<void> {
    const context = this.#context;
    for (let failures = 0; ; failures++) {
      let pauseMs = backoffMs(failures);
      try {
        if (await this.#untilDeleted(lease, signal)) {
          this.#sweepSoon();
          return lease.onGone();
        }
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof NoSharedConnection) {
          await this.#pollFor(lease, signal);
          continue;
        }
        // A user who may only write can register, too.
        if (isKvorumError(error) && error.code === 'forbidden') return;
        if (!isTransient(context, error)) {
          this.#suspect(lease); // The keyspace may have been dropped.
          pauseMs = REFUSED_MS;
        }
      }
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

  /** Checks the leases without a watch, since a flush or a deletion by prefix takes many keys. */
  #sweepSoon(): void {
    const unwatched = [this.#unwatched.lock, this.#unwatched.registration];
    if (this.#isSweepDue || unwatched.every(({ size }) => size === 0)) return;
    this.#isSweepDue = true;
    this.#context.background.after(SWEEP_MS, () => {
      this.#isSweepDue = false;
      for (const lease of [...unwatched, ...Object.values(this.#watched)].flatMap((set) => [...set]))
        renewerOf(this.#context).hurry(lease);
    });
  }

  async #pollFor(lease: HeldLease, signal: AbortSignal): Promise<void> {
    this.#polled.add(lease);
    if (!this.#isPolling) void this.#poll();
    try {
      await pause({ scheduler: this.#context.background }, POLLING_MS, signal);
    } finally {
      this.#polled.delete(lease);
    }
  }

  async #poll(): Promise<void> {
    const { background, store } = this.#context;
    this.#isPolling = true;
    while (this.#polled.size > 0) {
      const leases = [...this.#polled];
      const keys = leases.map(({ storedKey }) => storedKey);
      const items = await store.mget(keys, { consistency: 'strong' }).catch(() => null);
      for (const [at, lease] of leases.entries()) {
        if (items !== null && lease.isDeleted(items[at] ?? null)) this.#suspect(lease);
      }
      await new Promise<void>((resolve) => background.after(items === null ? REFUSED_MS : POLL_MS, resolve));
    }
    this.#isPolling = false;
  }
}

export const ownKeysOf = perContext((context) => new OwnKeys(context));
