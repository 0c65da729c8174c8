import { acquire, register, type Lock, type Registration } from '../../../../client/lock.js';
import type { Holder } from '../../checks/mixed/lock.js';
import { WatchCheck } from '../../checks/mixed/watch.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { putOf, TAGS, type ClientParts, type MixedClient } from '../mixed/client.js';
import { SimulatedLockStore } from '../mixed/lock-store.js';
import { Subscription } from '../mixed/subscription.js';

/** The time to live in request timeouts: under a third of the default, so that a run has many renewals. */
const TTL_TIMEOUTS = 0.6;
const WRITE_CHANCE = 0.2;
const HANDOVER_CHANCE = 0.03;
const POLL_MS = 50;

type Held = Lock & Holder;

/**
 * A user of the TypeScript client. It holds a lock for which another contender waits, keeps a registration, and watches
 * the registration's prefix, in which it also writes.
 */
export class Coordinator implements MixedClient {
  isSetUp = false;
  readonly #parts: ClientParts;
  readonly #store: SimulatedLockStore;
  readonly #prefix: string;
  readonly #ttlMs: number;
  #lock: Held | null = null;
  #next: Promise<Held> | null = null;
  #subscription: Subscription | null = null;
  #check: WatchCheck | null = null;
  #writes = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#store = new SimulatedLockStore(parts);
    this.#prefix = `${pick(parts.prng, TAGS)}${parts.connection.name}/`;
    this.#ttlMs = TTL_TIMEOUTS * parts.cluster.knobs.requestTimeoutMs;
  }

  async round(): Promise<void> {
    const { connection, prng } = this.#parts;
    if (!this.isSetUp) return this.#setUp();
    if (chance(prng, HANDOVER_CHANCE)) await this.#handOver();
    if (!chance(prng, WRITE_CHANCE)) return;
    await connection.write({ operations: [putOf(this.#prefix + String(++this.#writes), '1')] });
  }

  async finish(): Promise<void> {
    const { cluster, connection } = this.#parts;
    const check = this.#check;
    if (check === null) throw new Violation('watch-complete', `the watch of ${connection.name} has not begun`);
    await this.#handOver();
    const { writes } = cluster.ledger.of(check.history);
    const untilMs = cluster.nowMs + cluster.knobs.requestTimeoutMs;
    while (check.missing(writes).length > 0 && cluster.nowMs < untilMs) await cluster.sleep(POLL_MS);
    check.checkComplete(writes);
    this.#subscription?.close();
  }

  async #setUp(): Promise<void> {
    const { cluster, connection } = this.#parts;
    this.#subscription ??= this.#subscribe();
    while (this.#check === null) await cluster.sleep(POLL_MS);
    const key = `${this.#prefix}owner`;
    this.#keep(await register(this.#store.context(), key, connection.name, { ttlMs: this.#ttlMs }));
    cluster.statistics.mixed.registrations++;
    this.#next = this.#acquire();
    await this.#handOver();
    this.isSetUp = true;
  }

  #acquire(): Promise<Held> {
    const { cluster, connection } = this.#parts;
    const acquired = acquire(this.#store.context(), 'lock', connection.name, { ttlMs: this.#ttlMs }).then((lock) => {
      const held = Object.assign(lock, { client: connection.name });
      cluster.locks.acquired(0, connection.name, held);
      cluster.statistics.mixed.locksHeld++;
      this.#keep(lock);
      return held;
    });
    acquired.catch((error: unknown) => cluster.fail(error));
    return acquired;
  }

  async #handOver(): Promise<void> {
    if (this.#lock !== null) this.#parts.cluster.locks.released(this.#lock);
    await this.#lock?.release();
    this.#lock = await this.#next;
    this.#next = this.#acquire();
  }

  #keep({ lost }: Lock | Registration): void {
    lost.addEventListener('abort', () => this.#parts.cluster.fail(new Violation('lease-kept', String(lost.reason))));
  }

  #subscribe(): Subscription {
    const { cluster, connection } = this.#parts;
    const covers = (key: string): boolean => key.startsWith(this.#prefix);
    return new Subscription(
      this.#parts,
      { filter: { prefix: this.#prefix }, partition: undefined, state: false },
      {
        onOpened: ({ history }) => {
          this.#check ??= new WatchCheck({ client: connection.name, history, openedMs: cluster.nowMs, covers });
        },
        onEvent: ({ changes, revision }) => {
          cluster.statistics.mixed.watchEvents++;
          this.#check?.event(revision, changes);
          // Each key is written once, so anything else is a renewal that was not silent, or an expiry.
          const other = changes.find(({ shown }) => shown?.version !== 1);
          if (other !== undefined) throw new Violation('lease-kept', `${connection.name} sees ${other.key} change`);
        },
        onEnded: ({ message }) => {
          throw new Violation('watch-complete', `the watch of ${connection.name} ends: ${message}`);
        },
      },
    );
  }
}
