import { KvorumError } from '../../../../base/errors/error.js';
import { isError } from '../../../../commands/replies.js';
import { TRACKING_TICK_MS } from '../../../../replica/routing/freshness.js';
import { groupsOf } from '../../../../replica/routing/keyspace-admin.js';
import { STALE_MS, TrackingCheck } from '../../checks/mixed/tracking.js';
import { CACHE_KEYSPACE, FLUSHED_KEYSPACE } from '../../plan/mixed-clients.js';
import { chance, pick } from '../../plan/random.js';
import { MIXED_KEYSPACE } from '../../world/options.js';
import { partsOf, type Words } from '../collection-calls.js';
import { TTL_SECONDS } from './cache.js';
import { TAGS, type ClientParts, type MixedClient } from './client.js';
import { reconnecting, RedisConnection, shown } from './redis.js';

const READING_SCRIPT = "return redis.call('GET', KEYS[1])";
const WRITING_SCRIPT = "return redis.call('SET', KEYS[1], unpack(ARGV))";
const TTL_MS = [50, 400] as const;
/** The chance per round of a new connection. It is small, since that empties the cache. */
const RECONNECT_CHANCE = 0.02;
const POLL_MS = 200;

interface Session {
  readonly redis: RedisConnection;
  readonly keyspace: string;
  readonly isOptIn: boolean;
  readonly isNoLoop: boolean;
  readonly cache: TrackingCheck;
  /** Gives a connection without tracking, to any replica. */
  readonly other: () => Promise<RedisConnection>;
}

/** Caches its reads under CLIENT TRACKING, while it and a connection to another replica change the keys. */
export class TrackingClient implements MixedClient {
  readonly #parts: ClientParts;
  readonly #keys: readonly string[];
  readonly #others = new Map<string, Session['other']>();
  #session: Session | null = null;
  #writes = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#keys = TAGS.map((tag) => `${parts.connection.name}:${tag}`);
  }

  async round(): Promise<void> {
    const { prng } = this.#parts;
    const isWaiting = this.#keys.some((key) => this.#session?.cache.isStale(key));
    if (!isWaiting && chance(prng, RECONNECT_CHANCE)) this.#session?.redis.close();
    const session = await this.#connect();
    const key = pick(prng, this.#keys);
    // A second change would make up for a missed invalidation.
    if (session.cache.isStale(key)) return this.#fill(session);
    if (chance(prng, 0.25)) await this.#fill(session, key);
    else await Promise.all([this.#write(session, await session.other(), [key]), this.#fill(session)]);
  }

  /** Audits the cache that has survived the faults, and then new ones until one keeps values for longer than a tick. */
  async finish(): Promise<void> {
    const { cluster, connection, prng } = this.#parts;
    const { mixed } = cluster.statistics;
    await connection.retryUntilDone(async () => {
      const session = await this.#connect();
      const survivors = await this.#audit(session);
      mixed.cachedThroughFaults += survivors;
      await this.#fill(session);
      const written = this.#keys.filter(() => chance(prng, 0.6));
      await this.#write(session, await session.other(), written);
      await this.#fill(session);
      await cluster.sleep(TRACKING_TICK_MS + POLL_MS);
      const compared = await this.#audit(session);
      mixed.cachedCompared += compared;
      if (compared === 0) throw new KvorumError('busy');
      session.redis.close();
    });
  }

  async #connect(): Promise<Session> {
    const { cluster, connection, prng } = this.#parts;
    if (this.#session?.redis.isOpen === true) return this.#session;
    const at = pick(prng, cluster.replicas);
    const created = [CACHE_KEYSPACE, FLUSHED_KEYSPACE].filter((name) => at.served?.keyspace(name) !== undefined);
    const keyspace = pick(prng, [MIXED_KEYSPACE, MIXED_KEYSPACE, ...created]);
    const mode = pick<Words>(prng, [[], [], ['optin'], ['bcast', 'prefix', `${connection.name}:`]]);
    const redis = await RedisConnection.open(this.#parts, at, keyspace);
    const cache = new TrackingCheck();
    redis.onInvalidate = (keys) => {
      cluster.trace?.(connection.name, `${at.id}: invalidate ${keys?.join(' ') ?? 'all'}`);
      const count = cache.invalidate(keys);
      if (keys !== null) cluster.statistics.mixed.cachedInvalidated += count;
    };
    const isNoLoop = chance(prng, 0.4);
    await redis.call(
      ['hello', '3'],
      ['client', 'tracking', 'on', ...mode, ...(isNoLoop ? ['noloop'] : [])],
      ...(cluster.isOrdered && chance(prng, 0.5) ? [['readonly']] : []),
    );
    const other = this.#others.get(keyspace) ?? reconnecting(this.#parts, keyspace);
    this.#others.set(keyspace, other);
    return (this.#session = { redis, keyspace, cache, other, isNoLoop, isOptIn: mode[0] === 'optin' });
  }

  /** Reads the keys that the cache lacks, in one pipeline behind an optional write of `written`. */
  async #fill(session: Session, written?: string): Promise<void> {
    const { cache, isNoLoop, isOptIn, keyspace, redis } = session;
    const commands: Words[] = written === undefined ? [] : [this.#drawWrite(keyspace, written), ['ping']];
    if (written !== undefined && isNoLoop) cache.invalidate([written]);
    const keyAt = new Map<number, string>();
    for (const key of this.#keys.filter((each) => each === written || !cache.keys.includes(each))) {
      if (isOptIn) commands.push(['client', 'caching', 'yes']);
      keyAt.set(commands.push(...this.#drawRead(key)) - 1, key);
    }
    let at = 0;
    let isAcknowledged = false;
    redis.onReply = (reply) => {
      if (written !== undefined && isAcknowledged) cache.afterOwnWrite(written);
      isAcknowledged = at === 0 && !isError(reply) && reply !== 0;
      const key = keyAt.get(at++);
      if (key === undefined || isError(reply) || (Array.isArray(reply) && partsOf(reply).some(isError))) return;
      const served = redis.served?.keyspace(keyspace);
      const isLocal = served !== undefined && groupsOf(served).every(({ isRemote }) => isRemote !== true);
      cache.store(key, shown(reply), isLocal ? STALE_MS.local : STALE_MS.remote);
    };
    await this.#send(session, commands);
    if (redis.error !== null && cache.keys.length === 0) redis.close();
  }

  /** Sends a pipeline with a final PING. The client outwaits a cut-off replica, since leaving would empty the cache. */
  async #send({ cache, redis }: Session, commands: readonly Words[]): Promise<void> {
    const { cluster } = this.#parts;
    const sentMs = cluster.nowMs;
    await redis.send([...commands, ['ping']], 2 * cluster.attemptMs);
    if (redis.isOpen) cache.answered(sentMs, redis.at.resumedAtMs);
    else cache.invalidate(null);
  }

  async #write({ cache, keyspace, redis }: Session, other: RedisConnection, keys: readonly string[]): Promise<void> {
    const { cluster } = this.#parts;
    const acknowledge = keys.map((key) => cache.beforeWrite(key));
    const replies = await other.send(keys.map((key) => this.#drawWrite(keyspace, key)));
    if (!cluster.isOrdered || other.history !== redis.history) return;
    for (const [at, reply] of replies.entries()) if (!isError(reply) && reply !== 0) acknowledge[at]?.(cluster.nowMs);
  }

  /** Waits until each cached value is current or invalidated, and returns the number of current ones. */
  async #audit(session: Session): Promise<number> {
    const { cluster } = this.#parts;
    const { cache } = session;
    for (let { keys } = cache; keys.length > 0; { keys } = cache) {
      const replies = await (await session.other()).call(...keys.map((key) => ['get', key]));
      for (const [at, key] of keys.entries()) cache.compare(key, shown(replies[at]), cluster.nowMs);
      await this.#send(session, []);
      if (!keys.some((key) => cache.isStale(key))) break;
      await cluster.sleep(POLL_MS);
    }
    return cache.keys.length;
  }

  /** Draws commands whose last reply shows the key's value. */
  #drawRead(key: string): readonly Words[] {
    const { cluster, prng } = this.#parts;
    if (chance(prng, 0.75)) return [[pick(prng, ['get', 'mget']), key]];
    if (!cluster.isOrdered || chance(prng, 0.4)) return [['multi'], ['get', key], ['exec']];
    return [[pick(prng, ['eval', 'eval_ro']), READING_SCRIPT, '1', key]];
  }

  #drawWrite(keyspace: string, key: string): Words {
    const { cluster, prng } = this.#parts;
    if (chance(prng, 0.15)) return ['del', key];
    const lasting = keyspace === CACHE_KEYSPACE ? ['ex', TTL_SECONDS] : [];
    const rest = [String(++this.#writes), ...(chance(prng, 0.3) ? ['px', String(prng.between(...TTL_MS))] : lasting)];
    return cluster.isOrdered && chance(prng, 0.2) ? ['eval', WRITING_SCRIPT, '1', key, ...rest] : ['set', key, ...rest];
  }
}
