import { isError } from '../../../../commands/replies.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import type { ClientParts, MixedClient } from './client.js';
import { RedisConnection, shown } from './redis.js';

/** A pause is short, because it holds the writes of all other clients too. */
const PAUSE = { chance: 0.25, ms: 60 } as const;

/** Kills or pauses a connection through any replica. An order that is answered without an error must have reached it. */
export class Killer implements MixedClient {
  readonly #parts: ClientParts;

  constructor(parts: ClientParts) {
    this.#parts = parts;
  }

  async round(): Promise<void> {
    const parts = this.#parts;
    const connect = (): Promise<RedisConnection> =>
      RedisConnection.open(parts, pick(parts.prng, parts.cluster.replicas), 'default');
    const victim = await connect();
    let operator: RedisConnection | undefined;
    try {
      operator = await connect();
      await (chance(parts.prng, PAUSE.chance) ? this.#pause(operator, victim) : this.#kill(operator, victim));
    } finally {
      victim.close();
      operator?.close();
    }
  }

  finish(): Promise<void> {
    return Promise.resolve();
  }

  /** Resolves to false after an error, which names a replica that has not confirmed. */
  async #order(operator: RedisConnection, ...words: readonly string[]): Promise<boolean> {
    const { cluster } = this.#parts;
    // A replica of the last release carries out an order only for its own clients.
    const isOld = cluster.mayBeOldAt(cluster.nowMs);
    const [reply] = await operator.exchange([['client', ...words]], cluster.attemptMs);
    return !isOld && !isError(reply);
  }

  async #kill(operator: RedisConnection, victim: RedisConnection): Promise<void> {
    const [id] = await victim.call(['client', 'id']);
    if (!(await this.#order(operator, 'kill', 'id', shown(id)))) return;
    const [reply] = await victim.exchange([['ping']], this.#parts.cluster.attemptMs);
    if (!isError(reply))
      throw new Violation('client-order', `${victim.at.id} serves a connection that ${operator.at.id} has killed`);
  }

  async #pause(operator: RedisConnection, victim: RedisConnection): Promise<void> {
    const { cluster, connection } = this.#parts;
    const sentMs = cluster.nowMs;
    if (!(await this.#order(operator, 'pause', String(PAUSE.ms), 'write'))) return;
    const [reply] = await victim.exchange([['set', `${connection.name}.paused`, '1']], cluster.attemptMs);
    // Half of the pause leaves room for clocks that run at different rates.
    if (!isError(reply) && cluster.nowMs - sentMs < PAUSE.ms / 2)
      throw new Violation('client-order', `${victim.at.id} takes a write during the pause of ${operator.at.id}`);
  }
}
