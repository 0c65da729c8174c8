import { EVICTION_POLICIES, type BoundOptions, type EvictionPolicy } from '../../../../base/eviction.js';
import type { SystemControl } from '../../../../replica/system-control.js';
import { recount } from '../../checks/mixed/cache.js';
import { CACHE_KEYSPACE, flushedCopiesOf } from '../../plan/mixed-clients.js';
import { chance, pick } from '../../plan/random.js';
import { Violation, type SimProcess } from '../../world/types.js';
import { COLLECTION_CALLS, COLLECTION_TYPES, padded, partsOf, type Words } from '../collection-calls.js';
import { putOf, TAGS, type ClientParts, type MixedClient } from './client.js';
import { reconnecting, type RedisConnection } from './redis.js';
import type { KeyspaceStatus } from '../../../../replica/group-admin.js';
import type { Reply } from '../../../../commands/types.js';
import type { KeyspaceAccount } from '../../../../replica/accounts/account.js';
import { isError } from '../../../../commands/replies.js';
import type { WriteWaiter } from '../../../../replica/router.js';

const MAX_BYTES = 32_000;
/** The chance per round that the bound changes to between half of MAX_BYTES and all of it. */
const RESIZE_CHANCE = 0.03;
/** The chance per round that the policy changes, and whether the bound holds for scripts. */
const POLICY_CHANCE = 0.03;
const ADDING_SCRIPT = "return redis.call('SET', KEYS[1], ARGV[1], 'EX', ARGV[2])";
const PARTITIONS = { first: 2, max: 4, splitChance: 0.05 } as const;
/** Longer than any clock of a world is wrong, so that only eviction removes keys. */
export const TTL_SECONDS = String(100 * 365 * 86_400);
/** The names per hash tag and type. They are few, so that writes meet victims. */
const NAMES = 4;
/** The persistent keys together fit the smallest partition. */
const PERSISTENT_MAX = 40;
const LEASES = 4;
const ELEMENTS = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => padded(name, 900));
/** The time within which a healed cluster must have counted its keys and evicted. */
const SETTLE_MS = 8000;
/** Longer than the timeouts of a change that began before the cluster healed. */
const ALTER_MS = 40_000;
const POLL_MS = 250;

/** Creates, alters and splits a small cache, and writes many times its bound. */
export class CacheClient implements MixedClient {
  readonly #parts: ClientParts;
  readonly #connect: () => Promise<RedisConnection>;
  /** The first and the last policy. If it is volatile, no other policy evicts persistent keys either. */
  readonly #policy: EvictionPolicy;
  /** The keys that must stay: leases, and under a volatile policy those without an expiry. */
  readonly #persistent: string[] = [];
  #persisted = 0;
  #leases = 0;
  /** For each change of the bound, whether it may still take effect. */
  readonly #changes: (() => boolean)[] = [];

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#connect = reconnecting(parts, CACHE_KEYSPACE);
    this.#policy = pick(
      parts.prng,
      EVICTION_POLICIES.filter((policy) => policy !== 'noeviction'),
    );
  }

  async round(): Promise<void> {
    const { cluster, prng } = this.#parts;
    const partitions = Math.max(
      ...cluster.replicas.map(({ served }) => served?.router.configOf(CACHE_KEYSPACE)?.partitions ?? 0),
    );
    if (partitions === 0) return this.#create();
    if (partitions < PARTITIONS.max && chance(prng, PARTITIONS.splitChance))
      this.#operate((system) => system.split(CACHE_KEYSPACE));
    if (chance(prng, RESIZE_CHANCE)) {
      const maxBytes = prng.between(MAX_BYTES / 2, MAX_BYTES);
      this.#change({ maxBytes });
    }
    if (chance(prng, POLICY_CHANCE)) {
      const isVolatile = this.#policy.startsWith('volatile-');
      const policies = EVICTION_POLICIES.filter((policy) => !isVolatile || !policy.startsWith('allkeys-'));
      const change = { eviction: pick(prng, policies), boundScripts: chance(prng, 0.5) };
      this.#change(change);
    }
    const redis = await this.#connect();
    await redis.send(Array.from({ length: 8 }, () => this.#draw()).flat());
    if (this.#leases < LEASES) this.#takeLease(this.#leases++);
    if (!this.#policy.startsWith('volatile-') || this.#persisted === PERSISTENT_MAX) return;
    const key = `${pick(prng, TAGS)}kept${++this.#persisted}`;
    const [, persisted] = await redis.send([
      ['set', key, 'x', 'ex', TTL_SECONDS],
      ['persist', key],
    ]);
    if (persisted === 1) this.#persistent.push(key);
  }

  async finish(): Promise<void> {
    const { cluster, connection } = this.#parts;
    const isAlterable = cluster.replicas.every(
      ({ served }) => served === null || served.keyspace(CACHE_KEYSPACE) !== undefined,
    );
    if (isAlterable) await this.#checkAlterations();
    await this.#untilAll('cache-bounded', 'the cache exceeds its bound', (at) => this.#isWithinBound(at));
    cluster.statistics.mixed.keysEvicted += Math.max(
      0,
      ...cluster.replicas.flatMap((at) => copiesAt(at).map(({ evictedKeys = 0 }) => evictedKeys)),
    );
    if (this.#persistent.length === 0) return;
    // A transaction is ordered in the log, whereas a deposed semisync leader may serve a stale read.
    const kept = [...this.#persistent];
    const reads = kept.flatMap((key) => [['multi'], ['exists', key], ['exec']]);
    const replies = await connection.retryUntilDone(async () => (await this.#connect()).call(...reads));
    const lost = kept.find((_, at) => partsOf(replies[3 * at + 2])[0] !== 1);
    if (lost !== undefined)
      throw new Violation('cache-keeps', `${this.#policy} has evicted ${lost}, which it must keep`);
  }

  /** Writes a lease that is never renewed. */
  #takeLease(number: number): void {
    const { replicas } = this.#parts.cluster;
    const at = replicas[number % replicas.length] as SimProcess;
    const key = `lock:{${number}}`;
    const lease = {
      ttlMs: 1000 * Number(TTL_SECONDS),
      condition: { kind: 'absent' },
      isLock: true,
    } as const;
    const keep = (): void => void this.#persistent.push(key);
    const waiter: WriteWaiter = { onPut: keep, onResult: keep, onError: () => undefined };
    at.request(() =>
      at.served?.keyspace(CACHE_KEYSPACE)?.submit({ operations: [{ ...putOf(key, ''), ...lease }] }, waiter, 0),
    );
  }

  /** A cache far below its bound keeps a value above a partition's share, and one that ceases to evict keeps all keys. */
  async #checkAlterations(): Promise<void> {
    const { connection, prng } = this.#parts;
    const call = (...calls: Words[]): Promise<readonly Reply[]> =>
      connection.retryUntilDone(async () => (await this.#connect()).call(...calls));
    const key = `${pick(prng, TAGS)}large`;
    const checkKept = async (when: string): Promise<void> => {
      await this.#parts.cluster.sleep(POLL_MS);
      if (partsOf((await call(['multi'], ['exists', key], ['exec']))[2])[0] !== 1)
        throw new Violation('cache-keeps', `${key} was evicted ${when}`);
    };
    await this.#alter({ maxBytes: MAX_BYTES, eviction: this.#policy, boundScripts: false });
    await this.#untilAll('cache-bounded', 'the cache exceeds its bound', (at) => this.#isWithinBound(at));
    await this.#alter({ maxBytes: 4 * MAX_BYTES, eviction: this.#policy, boundScripts: false });
    await call(['set', key, padded(key, 2 * MAX_BYTES), 'ex', TTL_SECONDS]);
    await checkKept('below the bound');
    await this.#alter({ maxBytes: MAX_BYTES, eviction: 'noeviction', boundScripts: true });
    await this.#untilAll('cache-bounded', 'the full cache takes writes', (at) => accountAt(at)?.scriptRefusal !== null);
    const [reply] = await connection.retryUntilDone(async () =>
      (await this.#connect()).send([['eval', ADDING_SCRIPT, '1', key + key, padded(key, 1000), TTL_SECONDS]]),
    );
    if (!isError(reply)) throw new Violation('cache-bounded', 'a script adds a key to the full cache');
    await checkKept('under noeviction');
    await this.#alter({ maxBytes: MAX_BYTES, eviction: this.#policy, boundScripts: false });
  }

  /** Repeats a change until it is in force at all replicas. */
  async #alter(change: Required<BoundOptions>): Promise<void> {
    await this.#untilAll('cache-altered', 'an earlier change is pending', () =>
      this.#changes.every((isPending) => !isPending()),
    );
    await this.#untilAll('cache-altered', `the bound is not ${JSON.stringify(change)}`, (at) => {
      const { bound, options } = accountAt(at) ?? {};
      if (options === undefined) return true;
      const isInForce =
        bound?.maxBytes === change.maxBytes &&
        bound?.policy === change.eviction &&
        (options.boundScripts !== false) === change.boundScripts;
      if (!isInForce && !this.#changes.some((isPending) => isPending())) this.#change(change);
      return isInForce;
    });
  }

  #change(change: BoundOptions): void {
    const at = pick(this.#parts.prng, this.#parts.cluster.replicas);
    const { served } = at;
    let hasEnded = served === null;
    this.#changes.push(() => !hasEnded && at.served === served);
    const end = (): void => void (hasEnded = true);
    at.request(() => void (at.system?.setBound(CACHE_KEYSPACE, change) ?? Promise.resolve()).then(end, end));
  }

  async #untilAll(check: string, failure: string, holds: (at: SimProcess) => boolean): Promise<void> {
    const { cluster } = this.#parts;
    const untilMs = cluster.nowMs + (check === 'cache-altered' ? ALTER_MS : SETTLE_MS);
    for (const at of cluster.replicas) {
      while (!holds(at)) {
        if (cluster.nowMs > untilMs) throw new Violation(check, `${failure} at ${at.id}`);
        await cluster.sleep(POLL_MS);
      }
    }
  }

  #create(): void {
    const { cluster } = this.#parts;
    const options = {
      engine: cluster.engine,
      partitions: PARTITIONS.first,
      maxBytes: MAX_BYTES,
      eviction: this.#policy,
      ...(cluster.isPlaced && { replicationFactor: flushedCopiesOf(cluster) }),
    };
    this.#operate((system) => system.create(CACHE_KEYSPACE, options));
  }

  /** Asks a replica to change the keyspace. Later rounds show the outcome, and ask again. */
  #operate(request: (system: SystemControl) => Promise<unknown>): void {
    const at = pick(this.#parts.prng, this.#parts.cluster.replicas);
    at.request(() => void (at.system && request(at.system).catch(() => undefined)));
  }

  #draw(): readonly Words[] {
    const { prng } = this.#parts;
    const name = `${pick(prng, TAGS)}${prng.between(1, NAMES)}`;
    if (chance(prng, 0.3)) return [[chance(prng, 0.8) ? 'get' : 'del', name]];
    if (chance(prng, 0.1)) return [['eval', ADDING_SCRIPT, '1', name, padded(name, 1000), TTL_SECONDS]];
    if (chance(prng, 0.75)) return [['set', name, padded(name, prng.between(10, 2000)), 'ex', TTL_SECONDS]];
    const type = pick(prng, COLLECTION_TYPES);
    const key = name + type;
    return [['multi'], ...COLLECTION_CALLS[type].add(key, ELEMENTS), ['expire', key, TTL_SECONDS], ['exec']];
  }

  /** Checks the count of each copy at a replica. Returns false until its account has the true size, within the bound. */
  #isWithinBound(at: SimProcess): boolean {
    const areCounted = copiesAt(at).every(({ bound, group }) => {
      const reader = at.served?.members.get(group)?.reader;
      if (bound?.isCounted !== true || reader === undefined) return false;
      const bytes = recount(reader);
      if (bytes === bound.storedBytes) return true;
      throw new Violation(
        'cache-counted',
        `${at.id} counts ${bound.storedBytes} bytes of ${group}, which has ${bytes}`,
      );
    });
    const maxBytes = at.served?.router.configOf(CACHE_KEYSPACE)?.maxBytes;
    if (!areCounted || maxBytes === undefined) return areCounted;
    const copies = [...this.#parts.cluster.replicas, at].flatMap(copiesAt);
    const sizes = new Map(copies.map(({ bound, partition }) => [partition, bound?.storedBytes ?? 0]));
    const bytes = [...sizes.values()].reduce((sum, each) => sum + each, 0);
    return bytes <= maxBytes && accountAt(at)?.status?.storedBytes === bytes;
  }
}

function accountAt({ served }: SimProcess): KeyspaceAccount | undefined {
  return served?.router.accounts.of(CACHE_KEYSPACE);
}

function copiesAt({ served }: SimProcess): readonly KeyspaceStatus[] {
  return (served?.keyspace(CACHE_KEYSPACE)?.partitions?.groups ?? []).flatMap(({ admin }) => admin?.status() ?? []);
}
