import { KvorumError } from '../../../../base/errors/error.js';
import { chance, pick } from '../../plan/random.js';
import { Violation, type SimProcess } from '../../world/types.js';
import type { ClientParts, MixedClient } from './client.js';
import { RedisConnection } from './redis.js';

/** The time within which a healed cluster delivers a message. */
const DELIVERY_MS = 500;
const POLL_MS = 20;

/**
 * Subscribes to a new channel at one replica, and publishes numbered messages at another as soon as that is confirmed.
 * They must arrive in order and at most once. All must arrive within one replica, and in a healed cluster.
 */
export function pubSubClient(parts: ClientParts): MixedClient {
  const { cluster, connection, prng } = parts;
  let channels = 0;
  const exchange = async (from: SimProcess, to: SimProcess, isHealed: boolean): Promise<void> => {
    const channel = `${connection.name}.${++channels}:`;
    const broken = (invariant: string, detail: string): Violation =>
      new Violation(invariant, `on the channel ${channel} from ${from.id} to ${to.id}, ${detail}`);
    const received: number[] = [];
    const opened: RedisConnection[] = [];
    try {
      for (const at of [from, to]) opened.push(await RedisConnection.open(parts, at, 'default'));
      const [publisher, subscriber] = opened as [RedisConnection, RedisConnection];
      const name = chance(prng, 0.3) ? `${channel}*` : channel;
      subscriber.onMessage = (by, text) => {
        const isNext = by === name && Number(text) > (received.at(-1) ?? -1);
        if (!isNext) throw broken('pubsub-order', `${text} of ${by} follows [${received.join(' ')}]`);
        received.push(Number(text));
        cluster.statistics.mixed.messagesDelivered++;
      };
      await subscriber.call([name === channel ? 'subscribe' : 'psubscribe', name]);
      const messages = Array.from({ length: prng.between(1, 6) }, (_, number) => ['publish', channel, `${number}`]);
      const dropped = from.served?.pubSubStats.dropped;
      await publisher.call(...messages);
      const isComplete = (): boolean => received.length === messages.length;
      for (let waitedMs = 0; waitedMs < DELIVERY_MS && !isComplete(); waitedMs += POLL_MS) await cluster.sleep(POLL_MS);
      await subscriber.call(['ping']);
      // A send queue keeps its small limit after healing, and a full one drops messages. The exchange is then repeated.
      if (isHealed && from !== to && !isComplete() && from.served?.pubSubStats.dropped !== dropped)
        throw new KvorumError('busy');
      if ((isHealed || from === to) && !isComplete())
        throw broken('pubsub-delivery', `only [${received.join(' ')}] of ${messages.length} messages arrive`);
    } finally {
      for (const each of opened) each.close();
    }
  };
  return {
    round: () => exchange(pick(prng, cluster.replicas), pick(prng, cluster.replicas), false),
    async finish() {
      const { replicas } = cluster;
      const isLinked = ({ served }: SimProcess): boolean =>
        served?.router.links().every(({ connected, peer }) => connected || replicas.every(({ id }) => id !== peer)) ===
        true;
      while (!replicas.every(isLinked)) await cluster.sleep(POLL_MS);
      // A peer that was late is not awaited until it answers again, which the first exchange makes it do.
      for (const to of replicas) {
        for (const isHealed of [false, true])
          await connection.retryUntilDone(() => exchange(pick(prng, replicas), to, isHealed));
      }
    },
  };
}
