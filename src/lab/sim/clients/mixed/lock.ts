import type { LockContext } from '../../../../client/lock-context.js';
import { acquire, type Lock } from '../../../../client/lock.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import type { ClientParts, MixedClient } from './client.js';
import { SimulatedLockStore } from './lock-store.js';

const NAME = 'a';
const TTL_MS = [600, 1500, 1500, 3000] as const;
const TIMEOUT_MS = [300, 4000, 4000] as const;
const HOLD_MS = [0, 50, 300, 1000] as const;
/** The chance that a holder loses its network, so that the lock passes on by expiry. */
const CUT_OFF = 0.4;
/** The chance that a round takes the lock with puts, as an election with a large value does. */
const UNQUEUED = 0.3;
const POLL_MS = 20;
/** Tolerance for promise continuations, which may run a few events after their timer. */
const LATE_MS = 100;
/** Timeout of the final acquisition, which outlasts the keys of all earlier holders and waiters. */
const LAST_TIMEOUT_MS = 12_000;

/** Acquires a lock with the production client code, holds it for a while, then releases it or is cut off. */
export class LockClient implements MixedClient {
  readonly #parts: ClientParts;
  readonly #store: SimulatedLockStore;
  readonly #context: LockContext;

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#store = new SimulatedLockStore(parts);
    this.#context = this.#store.context();
  }

  async round(): Promise<void> {
    const { cluster, connection, prng } = this.#parts;
    this.#store.isUnqueued = chance(prng, UNQUEUED);
    const lock = await this.#acquire(pick(prng, TTL_MS), pick(prng, TIMEOUT_MS));
    await this.#hold(lock, async () => {
      await cluster.sleep(pick(prng, HOLD_MS));
      connection.isCutOff = !cluster.isDraining && chance(prng, CUT_OFF);
      while (connection.isCutOff && !lock.lost.aborted) await cluster.sleep(POLL_MS);
      connection.isCutOff = false;
    });
  }

  /** Checks that no key of an earlier holder or waiter blocks the lock for ever. */
  async finish(): Promise<void> {
    const lock = await this.#parts.connection.retryUntilDone(() => this.#acquire(Math.max(...TTL_MS), LAST_TIMEOUT_MS));
    await this.#hold(lock, () => Promise.resolve());
  }

  async #acquire(ttlMs: number, timeoutMs: number): Promise<Lock> {
    const { cluster, connection } = this.#parts;
    const late = new Violation('lock-timeout', `${connection.name} still waits for the lock after its ${timeoutMs} ms`);
    const cancel = cluster.after(timeoutMs + LATE_MS, () => cluster.fail(late));
    try {
      return await acquire(this.#context, 'lock', NAME, { ttlMs, timeoutMs });
    } finally {
      cancel();
    }
  }

  async #hold(lock: Lock, work: () => Promise<void>): Promise<void> {
    const { cluster, connection } = this.#parts;
    const holder = { client: connection.name, token: lock.token, lost: lock.lost };
    cluster.trace?.(connection.name, `holds the lock with token ${lock.token}`);
    const history = this.#store.histories.get(lock.key) ?? 0;
    cluster.locks.acquired(history, NAME, holder);
    cluster.recreatedTokens.issued(history, lock.token);
    cluster.statistics.mixed.locksHeld++;
    await work();
    if (lock.lost.aborted) cluster.statistics.mixed.locksLost++;
    cluster.locks.released(holder);
    await lock.release();
  }
}
