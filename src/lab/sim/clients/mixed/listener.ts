import { isError } from '../../../../commands/replies.js';
import { chance, pick } from '../../plan/random.js';
import { Violation, type SimProcess } from '../../world/types.js';
import type { ClientParts, MixedClient } from './client.js';
import { reconnecting, RedisConnection } from './redis.js';

/** The keys of one round, which are spread over the partitions. */
const KEYS = 4;
/** The chance per round that the subscriber moves to another replica. */
const MOVE_CHANCE = 0.1;
/** The time within which a healed cluster delivers an event, and the rounds of which one must be heard whole. */
const DELIVERY = { ms: 500, attempts: 8 } as const;

/** Writes each key once, and subscribes to the keyspace events of those keys at any replica. */
export class Listener implements MixedClient {
  readonly #parts: ClientParts;
  readonly #prefix: string;
  readonly #writer: () => Promise<RedisConnection>;
  #subscriber: RedisConnection | null = null;
  /** The keys whose event the subscriber's present connection has heard. */
  #heard = new Set<string>();
  #written = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#prefix = `${parts.connection.name}.heard.`;
    this.#writer = reconnecting(parts);
  }

  async round(): Promise<void> {
    const { cluster, prng } = this.#parts;
    if (this.#subscriber?.isOpen !== true || chance(prng, MOVE_CHANCE))
      await this.#subscribe(pick(prng, cluster.replicas));
    await this.#write();
  }

  async finish(): Promise<void> {
    for (const at of this.#parts.cluster.replicas) await this.#checkDelivery(at);
    this.#subscriber?.close();
  }

  /** A link may still be connecting after the cluster has healed, so only events that keep staying away are a fault. */
  async #checkDelivery(at: SimProcess): Promise<void> {
    const { cluster, connection } = this.#parts;
    for (let attempt = 0; attempt < DELIVERY.attempts; attempt++) {
      if (!(await connection.retryUntilDone(() => this.#subscribe(at)))) return;
      const keys = await connection.retryUntilDone(() => this.#write());
      await cluster.sleep(DELIVERY.ms * 2 ** Math.min(attempt, 3));
      if (keys.every((key) => this.#heard.has(key))) return;
    }
    throw new Violation('event-delivery', `${at.id} misses keyspace events in each of ${DELIVERY.attempts} rounds`);
  }

  /** Resolves to false if the replica refuses, as it may beside one of an older release. */
  async #subscribe(at: SimProcess): Promise<boolean> {
    const { cluster } = this.#parts;
    this.#subscriber?.close();
    const calledMs = cluster.nowMs;
    const subscriber = (this.#subscriber = await RedisConnection.open(this.#parts, at, 'default'));
    const heard = (this.#heard = new Set());
    subscriber.onMessage = (_pattern, key) => {
      if (!key.startsWith(this.#prefix)) return;
      if (heard.has(key)) throw new Violation('event-once', `${at.id} delivers the event of ${key} twice`);
      heard.add(key);
      cluster.statistics.mixed.messagesDelivered++;
    };
    await subscriber.call(['config', 'set', 'notify-keyspace-events', 'E$']);
    const subscribe = ['psubscribe', '__keyevent@*__:set'];
    if (!cluster.mayBeOldAt(calledMs)) return (await subscriber.call(subscribe)).length > 0;
    return !(await subscriber.exchange([subscribe], cluster.attemptMs)).some(isError);
  }

  async #write(): Promise<readonly string[]> {
    const keys = Array.from({ length: KEYS }, () => `${this.#prefix}${++this.#written}`);
    await (await this.#writer()).call(...keys.map((key) => ['set', key, '1']));
    return keys;
  }
}
