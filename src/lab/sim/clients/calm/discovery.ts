/** The ways in which Redis clients find a replica. */
import type { ReplicaId } from '../../../../base/brand.js';
import type { Reply } from '../../../../commands/index.js';
import { chance, pick } from '../../plan/random.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import { MIXED_KEYSPACE } from '../../world/options.js';
import { isReady } from '../../world/served.js';
import { hostOf } from '../../world/topology.js';
import type { SimProcess } from '../../world/types.js';
import type { Words } from '../collection-calls.js';
import type { ClientParts } from '../mixed/client.js';
import { RedisConnection, shown } from '../mixed/redis.js';

/** The health check of the manual's HAProxy configuration. */
const PROBE = { intervalMs: 1000, fall: 2 } as const;

/** The behaviour of a client library, with its way to a replica. */
export interface Library {
  /** The replica for a new connection; undefined if none is found. `onSwitch` is called if that choice is revoked. */
  find(onSwitch: () => void): Promise<SimProcess | undefined>;
  /** The command with which the library names itself on a data connection. */
  readonly greeting?: readonly string[];
  /** The pause before a retry, counted from 1; null if the library gives up. */
  backoffMs(retry: number): number | null;
  /** Whether a new connection is dropped unless the replica reports the role master. */
  readonly checksRole: boolean;
  /** Whether READONLY counts as a broken connection, and not as the command's error. */
  readonly retriesReadOnly: boolean;
}

const ioredisBackoffMs = (retry: number): number | null => (retry > 20 ? null : 50 * retry);

/** ioredis with `sentinels`. Half of the clients set `failoverDetector`. */
export function ioredis(parts: ClientParts): Library {
  const sentinels = new Sentinels(parts);
  const detectsFailover = chance(parts.prng, 0.5);
  return {
    async find(onSwitch) {
      const master = await sentinels.ask(['get-master-addr-by-name', MIXED_KEYSPACE], ([host]) => shown(host));
      if (detectsFailover && master !== undefined) sentinels.listen(onSwitch);
      return master;
    },
    backoffMs: ioredisBackoffMs,
    checksRole: true,
    retriesReadOnly: false,
  };
}

/** The `master_for` of redis-py, with three retries after a connection error. */
export function redisPy(parts: ClientParts): Library {
  const sentinels = new Sentinels(parts);
  const field = (master: Reply | undefined, name: string): string | undefined => {
    const words = shown(master).split(' ');
    return words[words.indexOf(name) + 1];
  };
  const isWanted = (master: Reply): boolean =>
    field(master, 'name') === MIXED_KEYSPACE && field(master, 'flags') === 'master';
  return {
    find: () => sentinels.ask(['masters'], (masters) => field(masters.find(isWanted), 'ip')),
    backoffMs: (retry) => (retry > 3 ? null : parts.cluster.knobs.heartbeatMs * 2 ** retry),
    checksRole: false,
    retriesReadOnly: true,
  };
}

/** The JedisSentinelPool of Jedis. It asks each sentinel once per connection, and otherwise only listens for `+switch-master`. */
export function jedis(parts: ClientParts): Library {
  const { cluster, prng } = parts;
  const listeners = new Map<SimProcess, RedisConnection>();
  let master: SimProcess | undefined;
  const greeting = ['client', 'setinfo', 'lib-name', 'jedis'];
  let onMoved = (): void => undefined;
  const moveTo = (host: string | undefined): void => {
    const named = cluster.replicas.find(({ id }) => hostOf(id) === host) ?? master;
    if (named !== master) onMoved();
    master = named;
  };
  const listen = async (sentinel: SimProcess): Promise<void> => {
    const connection = new RedisConnection(parts, sentinel);
    listeners.set(sentinel, connection);
    connection.onMessage = (_channel, text) => {
      const [name, , , host] = text.split(' ');
      if (name === MIXED_KEYSPACE) moveTo(host);
    };
    const [, address] = await connection.exchange(
      [greeting, ['sentinel', 'get-master-addr-by-name', MIXED_KEYSPACE]],
      null,
    );
    moveTo(shown(address).split(' ')[0]);
    await connection.exchange([['subscribe', '+switch-master']], null);
  };
  return {
    async find(onSwitch) {
      await Promise.all(
        shuffled(prng, cluster.replicas)
          .filter((each) => listeners.get(each)?.isOpen !== true)
          .map(listen),
      );
      onMoved = onSwitch;
      return master;
    },
    greeting,
    backoffMs: () => null,
    checksRole: false,
    retriesReadOnly: false,
  };
}

/** ioredis behind a load balancer that polls readiness. Like a Kubernetes Service, the balancer closes no connection. */
export function balanced({ cluster, prng }: ClientParts): Library {
  const failures = new Map<ReplicaId, number>();
  const failuresOf = ({ id }: SimProcess): number => failures.get(id) ?? PROBE.fall;
  const probe = (): void => {
    for (const each of cluster.replicas) {
      each.served?.router.departure.onProbe();
      failures.set(each.id, isReady(each) ? 0 : failuresOf(each) + 1);
    }
    cluster.after(PROBE.intervalMs, probe);
  };
  return {
    find() {
      if (failures.size === 0) probe();
      const healthy = cluster.replicas.filter((each) => failuresOf(each) < PROBE.fall);
      return Promise.resolve(healthy.length === 0 ? undefined : pick(prng, healthy));
    },
    backoffMs: ioredisBackoffMs,
    checksRole: false,
    retriesReadOnly: false,
  };
}

/** A client's list of sentinels. New replicas are appended once they are ready, and removed ones stay listed. */
class Sentinels {
  readonly #parts: ClientParts;
  #list: readonly SimProcess[];
  #listening: readonly RedisConnection[] = [];

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#list = shuffled(parts.prng, parts.cluster.replicas);
  }

  /** Asks one sentinel after the other. The first that names a master moves to the front. */
  async ask(question: Words, hostIn: (reply: readonly Reply[]) => string | undefined): Promise<SimProcess | undefined> {
    const { cluster } = this.#parts;
    for (const connection of this.#listening) connection.close();
    this.#list = [...new Set([...this.#list, ...cluster.replicas.filter(isReady)])];
    for (const sentinel of this.#list) {
      const connection = new RedisConnection(this.#parts, sentinel);
      const [reply] = await connection.exchange([['sentinel', ...question]], null);
      connection.close();
      const host = Array.isArray(reply) ? hostIn(reply as readonly Reply[]) : undefined;
      const master = [...this.#list, ...cluster.replicas].find(({ id }) => hostOf(id) === host);
      if (master === undefined) continue;
      this.#list = [...new Set([sentinel, ...this.#list])];
      return master;
    }
    return undefined;
  }

  /** Subscribes to `+switch-master` at every sentinel, until the next question. */
  listen(onSwitch: () => void): void {
    this.#listening = this.#list.map((sentinel) => {
      const connection = new RedisConnection(this.#parts, sentinel);
      connection.onMessage = onSwitch;
      void connection.exchange(
        [
          ['client', 'setinfo', 'lib-name', 'ioredis'],
          ['subscribe', '+switch-master'],
        ],
        null,
      );
      return connection;
    });
  }
}
