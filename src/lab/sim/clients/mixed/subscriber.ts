import { chance, pick } from '../../plan/random.js';
import { Violation, type SimProcess } from '../../world/types.js';
import type { ClientParts, MixedClient } from './client.js';
import { reconnecting, RedisConnection } from './redis.js';

/** The time within which a healed replica delivers a message or closes its subscriber, and the interval of the checks. */
const VERDICT = { ms: 3000, pollMs: 50 } as const;

interface Subscription {
  readonly connection: RedisConnection;
  /** The acknowledged messages that were published after the subscription's confirmation, and have not arrived. */
  readonly owed: Set<string>;
  readonly heard: Set<string>;
}

/**
 * Keeps a subscriber at every replica through all faults, as a cache that is invalidated by messages does, and publishes at any.
 * A subscriber whose connection stays open must get every message.
 */
export class SubscriberClient implements MixedClient {
  readonly #parts: ClientParts;
  readonly #channel: string;
  readonly #publisher: () => Promise<RedisConnection>;
  readonly #subscriptions = new Map<SimProcess, Subscription>();
  #published = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#channel = `${parts.connection.name}.changed`;
    this.#publisher = reconnecting(parts, 'default');
  }

  async round(): Promise<void> {
    const { cluster, prng } = this.#parts;
    const at = pick(prng, cluster.replicas);
    if (this.#subscriptions.get(at)?.connection.isOpen !== true && chance(prng, 0.5)) return await this.#subscribe(at);
    const publisher = await this.#publisher();
    const [text, calledMs] = [String(++this.#published), cluster.nowMs];
    const subscriptions = [...this.#subscriptions.values()];
    await publisher.call(['publish', this.#channel, text]);
    // A replica of the last release neither reports a loss nor takes a report.
    if (cluster.mayBeOldAt(calledMs)) return;
    for (const { heard, owed } of subscriptions) if (!heard.delete(text)) owed.add(text);
  }

  async #subscribe(at: SimProcess): Promise<void> {
    const connection = await RedisConnection.open(this.#parts, at, 'default');
    const subscription = { connection, owed: new Set<string>(), heard: new Set<string>() };
    connection.onMessage = (_channel, text) => {
      if (!subscription.owed.delete(text)) subscription.heard.add(text);
      this.#parts.cluster.statistics.mixed.messagesDelivered++;
    };
    await connection.call(['subscribe', this.#channel]);
    this.#subscriptions.set(at, subscription);
  }

  async finish(): Promise<void> {
    const { cluster } = this.#parts;
    const hasGap = ({ connection, owed }: Subscription): boolean => connection.isOpen && owed.size > 0;
    const all = [...this.#subscriptions.values()];
    for (let waitedMs = 0; waitedMs < VERDICT.ms && all.some(hasGap); waitedMs += VERDICT.pollMs)
      await cluster.sleep(VERDICT.pollMs);
    // The connection to a replica that has crashed ends only when it is used.
    for (const { connection } of all.filter(hasGap)) await connection.exchange([['ping']], cluster.attemptMs);
    const { connection, owed } = all.find(hasGap) ?? {};
    if (connection !== undefined) {
      const detail = `a subscriber at ${connection.at.id} is still connected, and has missed ${[...(owed ?? [])].join(' ')}`;
      throw new Violation('pubsub-gap', detail);
    }
    for (const each of all) each.connection.close();
  }
}
