import { TIME_DRIFT_MAX } from '../../../../base/time-drift.js';
import { register, type Registration } from '../../../../client/lock.js';
import type { HistoryId } from '../../checks/mixed/ledger.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { TAGS, type ClientParts, type MixedClient } from './client.js';
import { SimulatedLockStore } from './lock-store.js';

const TTL_MS = [600, 1500, 3000] as const;
const TIMEOUT_MS = 2000;
const OWNERS_MAX = 3;
/** The chances that a round ends an owner, and that this owner dies instead of releasing its key. */
const ENDS = 0.15;
const DIES = 0.7;
const POLL_MS = 100;
/** The time for a renewal that is still on its way, and for the entry that removes the key. */
const LATE_MS = 500;

interface Owner {
  readonly key: string;
  readonly ttlMs: number;
  readonly history: HistoryId;
  readonly registration: Registration;
  /** Ends the owner's renewals, as its death would. */
  readonly life: AbortController;
}

/** Registers keys with the production client code, and lets their owners release them or die. */
export class RegistrationClient implements MixedClient {
  readonly #parts: ClientParts;
  readonly #store: SimulatedLockStore;
  readonly #alive: Owner[] = [];
  readonly #dead: Owner[] = [];
  #keys = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#store = new SimulatedLockStore(parts);
  }

  async round(): Promise<void> {
    const { prng } = this.#parts;
    if (this.#alive.length < OWNERS_MAX) return this.#register();
    await this.#isPresent(pick(prng, this.#alive));
    if (!chance(prng, ENDS)) return;
    const owner = this.#alive.shift() as Owner;
    this.#dead.push(owner);
    if (!chance(prng, DIES)) await owner.registration.release();
    owner.life.abort();
  }

  /**
   * All owners die. In the healed cluster, no key may then outlast its time to live, whatever outages it has been credited with.
   * A healed cluster still has write stalls, and hands partitions to their preferred leaders. Both are outages, so a key's time
   * counts from the last one in its partition (kv/LEASES.md).
   */
  async finish(): Promise<void> {
    const { cluster, connection } = this.#parts;
    for (const { life } of this.#alive) life.abort();
    const owners = [...this.#dead, ...this.#alive].toSorted((one, other) => one.ttlMs - other.ttlMs);
    const counts = new Map<Owner, { readonly tenure: string | null; readonly fromMs: number }>();
    for (const owner of owners) {
      for (;;) {
        const calledMs = cluster.nowMs;
        for (const each of owners) {
          const tenure = cluster.tenureOf(each.key);
          if (tenure === null || tenure !== counts.get(each)?.tenure) counts.set(each, { tenure, fromMs: calledMs });
        }
        const passedMs = calledMs - (counts.get(owner)?.fromMs ?? 0);
        if (!(await connection.retryUntilDone(() => this.#isPresent(owner)))) break;
        if (passedMs > owner.ttlMs / (1 - TIME_DRIFT_MAX) + LATE_MS) {
          const detail = `${owner.key} has ${owner.ttlMs} ms to live, and exists ${Math.round(passedMs)} ms after its owner's death and the last outage`;
          throw new Violation('dead-owner-gone', detail);
        }
        await cluster.sleep(POLL_MS);
      }
    }
  }

  async #register(): Promise<void> {
    const { cluster, connection, prng } = this.#parts;
    const key = `${pick(prng, TAGS)}${connection.name}.${++this.#keys}`;
    const ttlMs = pick(prng, TTL_MS);
    const life = new AbortController();
    const registration = await register(this.#store.context(life.signal), key, key, { ttlMs, timeoutMs: TIMEOUT_MS });
    this.#alive.push({ key, ttlMs, history: this.#store.histories.get(key) ?? 0, registration, life });
    cluster.statistics.mixed.registrations++;
  }

  /** Reads a key. Throws Violation if it is gone although its owner has not been told. */
  async #isPresent(owner: Owner): Promise<boolean> {
    const { cluster, connection } = this.#parts;
    const { history, items } = await connection.read('strong', [owner.key]);
    if (items.has(owner.key)) return true;
    const isOwned = !owner.registration.lost.aborted && !this.#dead.includes(owner);
    if (!isOwned || history !== owner.history || cluster.isDropped(history)) return false;
    throw new Violation('lost-before-gone', `${owner.key} is gone, and its owner has not been told`);
  }
}
