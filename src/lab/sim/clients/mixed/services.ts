import { isKvorumError } from '../../../../base/errors/error.js';
import type { Lock } from '../../../../client/lock.js';
import { isError } from '../../../../commands/replies.js';
import type { SystemControl } from '../../../../replica/system-control.js';
import { Ledger } from '../../checks/mixed/ledger.js';
import { LockCheck } from '../../checks/mixed/lock.js';
import { flushedCopiesOf, SERVICES_KEYSPACE } from '../../plan/mixed-clients.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import type { Words } from '../collection-calls.js';
import { putOf, TAGS, type ClientParts, type MixedClient } from './client.js';
import { Connection } from './connection.js';
import { isUnknown, reconnecting } from './redis.js';
import { Contender, LOCK_NAME, Registry, Service } from './service-actors.js';

const SERVICES = 2;
const TTL_MS = [600, 1500] as const;
const HOLD_MS = [50, 400, 900] as const;
const TIMEOUT_MS = 3000;
/** The events of a round, each as often as it is listed. */
const EVENTS = ['none', 'none', 'fill', 'flush', 'delete', 'outage', 'outage', 'close', 'split'] as const;
/** Enough keys for a large flush (world/process-run.ts). They are in the lock's partition. */
const FILLED_KEYS = Array.from({ length: 20 }, (_, at) => `{${LOCK_NAME}}filler.${at}`);
const POLL_MS = 50;
/** The last lock is renewed only every 5 s. Its holder must learn of a deletion in half of that time. */
const LAST = { ttlMs: 60_000, heldMs: 300, toldMs: 2500, timeoutMs: 12_000 };
const CONVERGES_MS = 6000;

/**
 * An application in a keyspace of its own: services, a watcher of their registry, and contenders for a lock. Each round
 * may flush the keyspace, delete the holder's key, cut a service off for longer than its time to live, or close its client.
 */
export class ServicesClient implements MixedClient {
  readonly #parts: ClientParts;
  readonly #ledger = new Ledger(true);
  readonly #locks = new LockCheck();
  readonly #own: Connection;
  readonly #redis: ReturnType<typeof reconnecting>;
  readonly #registry: Registry;
  readonly #contenders: readonly [Contender, Contender];
  readonly #services: Service[] = [];
  #contending: Promise<void>[] | null = null;
  #held: Lock | null = null;
  /** When the last deletion ended; Infinity once one has had an unknown outcome, since it may take effect at any time. */
  #deletedUntilMs = Number.NEGATIVE_INFINITY;
  #actors = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#own = this.#actorParts().connection;
    this.#redis = reconnecting(parts, SERVICES_KEYSPACE);
    this.#registry = new Registry(this.#actorParts(), pick(parts.prng, ['', '{']));
    this.#contenders = [new Contender(this.#actorParts()), new Contender(this.#actorParts())];
  }

  #actorParts(): ClientParts {
    const { cluster, connection } = this.#parts;
    const name = `${connection.name}.${++this.#actors}`;
    const prng = this.#parts.prng.fork(name);
    const scope = { keyspace: SERVICES_KEYSPACE, ledger: this.#ledger };
    return { cluster, prng, connection: new Connection(name, cluster, prng.fork('connection'), scope) };
  }

  get #partitions(): number {
    const { replicas } = this.#parts.cluster;
    return Math.max(...replicas.map(({ served }) => served?.router.configOf(SERVICES_KEYSPACE)?.partitions ?? 0));
  }

  async round(): Promise<void> {
    const { cluster, prng } = this.#parts;
    if (this.#partitions === 0) {
      const options = {
        engine: cluster.engine,
        ...(cluster.isPlaced && { replicationFactor: flushedCopiesOf(cluster) }),
      };
      return this.#operate((system) => system.create(SERVICES_KEYSPACE, options));
    }
    if (this.#contending === null) {
      void this.#spawn(this.#registry.run());
      this.#contending = this.#contenders.map((contender) => this.#spawn(this.#contend(contender)));
    }
    while (this.#services.length < SERVICES) this.#startService();
    const event = pick(prng, EVENTS);
    if (event === 'fill') await this.#fill();
    else if (event === 'flush') await this.#delete(['flushdb']);
    else if (event === 'delete' && this.#held !== null) await this.#delete(['del', this.#held.key]);
    else if (event === 'outage') await this.#cutOff(pick(prng, this.#services));
    else if (event === 'close') this.#services.shift()?.close();
    else if (event === 'split' && this.#partitions === 1) this.#operate((system) => system.split(SERVICES_KEYSPACE));
  }

  #operate(request: (system: SystemControl) => Promise<unknown>): void {
    const at = pick(this.#parts.prng, this.#parts.cluster.replicas);
    at.request(() => void (at.system && request(at.system).catch(() => undefined)));
  }

  #spawn(work: Promise<void>): Promise<void> {
    return work.catch((error: unknown) => this.#parts.cluster.fail(error));
  }

  #startService(): void {
    const { prng } = this.#parts;
    const parts = this.#actorParts();
    const service = new Service(parts, `${pick(prng, TAGS)}${parts.connection.name}`, pick(prng, TTL_MS));
    this.#services.push(service);
    void this.#spawn(service.run());
  }

  /** The outage outlasts the registration, and the first attempt to register again. */
  async #cutOff({ parts: { cluster, connection }, ttlMs }: Service): Promise<void> {
    connection.isCutOff = true;
    for (let leftMs = 2.2 * ttlMs; leftMs > 0 && !cluster.isDraining; leftMs -= POLL_MS) await cluster.sleep(POLL_MS);
    connection.isCutOff = false;
  }

  async #fill(): Promise<void> {
    for (const key of FILLED_KEYS) this.#ledger.mayVanish(key);
    await this.#own.write({ operations: FILLED_KEYS.map((key) => putOf(key, 'x')) });
  }

  /** Resolves to true if the command has taken effect. */
  async #delete(command: Words): Promise<boolean> {
    const redis = await this.#redis();
    const before = this.#deletedUntilMs;
    this.#deletedUntilMs = Number.POSITIVE_INFINITY;
    const [reply] = await redis.send([command]);
    if (!isError(reply) || !isUnknown(reply)) this.#deletedUntilMs = Math.max(before, this.#parts.cluster.nowMs);
    return !isError(reply);
  }

  async #contend(contender: Contender): Promise<void> {
    const { cluster, prng } = contender.parts;
    while (!cluster.isDraining) {
      try {
        await this.#holdOnce(contender, pick(prng, TTL_MS));
      } catch (error) {
        if (!isKvorumError(error)) throw error;
      }
      await cluster.sleep(POLL_MS);
    }
  }

  async #holdOnce(contender: Contender, ttlMs: number): Promise<void> {
    const { cluster, connection, prng } = contender.parts;
    const calledMs = cluster.nowMs;
    const lock = (this.#held = await contender.acquire(ttlMs, TIMEOUT_MS));
    // Amid faults, the news of a deletion may be late. `finish` checks that it comes at once otherwise.
    const isExcused = (): boolean => lock.lost.aborted || this.#deletedUntilMs >= calledMs;
    const lost = {
      get aborted(): boolean {
        return isExcused();
      },
    };
    const holder = { client: connection.name, token: lock.token, lost };
    this.#locks.acquired(0, LOCK_NAME, holder);
    try {
      if (chance(prng, 0.5)) await contender.overwrite(lock, 2 * ttlMs);
      await cluster.sleep(pick(prng, HOLD_MS));
      await contender.checkLoss(lock);
    } finally {
      this.#locks.released(holder);
      await lock.release();
    }
  }

  /** In the healed cluster, the registry has the living services before and after a large flush, of which a holder learns at once. */
  async finish(): Promise<void> {
    if (this.#contending === null) return;
    await Promise.all(this.#contending);
    await this.#checkDeletion(({ key }) => ['del', key]);
    await this.#checkDeletion(() => ['flushdb']);
    for (const actor of [this.#registry, ...this.#services]) actor.close();
  }

  async #checkDeletion(commandOf: (lock: Lock) => Words): Promise<void> {
    const { cluster } = this.#parts;
    const own = this.#own;
    await own.retryUntilDone(() => this.#fill());
    const [first, second] = this.#contenders;
    const lock = await own.retryUntilDone(() => first.acquire(LAST.ttlMs, LAST.timeoutMs));
    const next = own.retryUntilDone(() => second.acquire(Math.max(...TTL_MS), LAST.timeoutMs));
    await cluster.sleep(LAST.heldMs);
    await this.#converge();
    const { restarts } = this.#registry;
    const command = commandOf(lock);
    while (!(await own.retryUntilDone(() => this.#delete(command)))) await cluster.sleep(POLL_MS);
    for (const untilMs = cluster.nowMs + LAST.toldMs; !lock.lost.aborted; await cluster.sleep(POLL_MS)) {
      if (cluster.nowMs > untilMs)
        throw new Violation('holder-told', `${lock.key} is still held ${LAST.toldMs} ms after ${command.join(' ')}`);
    }
    await (await next).release();
    await this.#converge();
    if (this.#registry.restarts > restarts)
      throw new Violation('watch-survives-flush', `a watch that was up to date ends after ${command.join(' ')}`);
  }

  /** Waits until the keyspace lists the living services, and the watcher's copy equals the keyspace. */
  async #converge(): Promise<void> {
    const { cluster } = this.#parts;
    const { copy, prefix } = this.#registry;
    const textOf = (entries: Iterable<readonly [string, number]>): string =>
      // A lock in an older cluster gets a new revision with each renewal.
      Array.from(entries, ([key, revision]) => (key.startsWith('lock:') ? key : `${key}@${revision}`))
        .sort()
        .join(' ');
    for (const untilMs = cluster.nowMs + CONVERGES_MS; ; await cluster.sleep(POLL_MS)) {
      const { items } = await this.#own.retryUntilDone(() => this.#own.list('strong', prefix));
      const missing = this.#services.find(({ key }) => !items.has(key));
      const [stored, copied] = [textOf(Array.from(items, ([key, { revision }]) => [key, revision])), textOf(copy)];
      if (missing === undefined && stored === copied && this.#registry.isSynced) return;
      if (cluster.nowMs < untilMs) continue;
      if (missing !== undefined) throw new Violation('living-owner-listed', `${missing.key} lives, and is not listed`);
      throw new Violation('copy-converges', `a watcher has "${copied}", and the keyspace "${stored}"`);
    }
  }
}
