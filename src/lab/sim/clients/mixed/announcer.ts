import type { Reply } from '../../../../commands/index.js';
import { isError } from '../../../../commands/replies.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { partsOf } from '../collection-calls.js';
import type { ClientParts, MixedClient } from './client.js';
import { reconnecting, RedisConnection, shown } from './redis.js';

/** Publishes its id with that of the script before it, and returns its time with that of the script before it. */
const SCRIPT = `
local now = redis.call('TIME')
local id, time = redis.call('GET', KEYS[1]) or '-', redis.call('GET', KEYS[2]) or '0 0'
redis.call('MSET', KEYS[1], ARGV[2], KEYS[2], now[1] .. ' ' .. now[2])
redis.call('PUBLISH', ARGV[1], ARGV[2] .. ' ' .. id)
return {now, time}`;

const CALLERS = 3;
/** The chance per round that the subscriber moves to another replica. */
const MOVE_CHANCE = 0.1;
/** The time within which a healed cluster delivers a message. */
const DELIVERY_MS = 500;
/** A client that leaves sends this many pairs of a write and a message. In a healed cluster, one of its attempts must run whole. */
const LEAVER = { chance: 0.1, pairs: 4, attempts: 10 } as const;

function microsOf(reply: Reply | undefined): number {
  const [seconds = 0, micros = 0] = shown(reply).split(' ').map(Number);
  return seconds * 1_000_000 + micros;
}

/**
 * Runs scripts that read the time and publish, at several replicas at once. Each script names its predecessor, so the
 * checks also hold when a keyspace is dropped or a promotion loses writes.
 */
export class Announcer implements MixedClient {
  readonly #parts: ClientParts;
  readonly #channel: string;
  readonly #callers: readonly (() => Promise<RedisConnection>)[];
  /** The latest time that each connection was told. */
  readonly #told = new WeakMap<RedisConnection, number>();
  #subscriber: RedisConnection | null = null;
  /** The ids that the subscriber's present connection has heard. */
  #heard = new Set<string>();
  #sent = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#channel = `${parts.connection.name}.news`;
    this.#callers = Array.from({ length: CALLERS }, () => reconnecting(parts));
  }

  async round(): Promise<void> {
    if (this.#subscriber?.isOpen !== true || chance(this.#parts.prng, MOVE_CHANCE)) await this.#subscribe();
    if (chance(this.#parts.prng, LEAVER.chance)) await this.#leave();
    await this.#announceAll();
  }

  async finish(): Promise<void> {
    const { cluster, connection } = this.#parts;
    // A link may still be connecting after the cluster has healed, so only a message that stays away is a fault.
    for (let isHeard = false; !isHeard;) {
      await connection.retryUntilDone(() => this.#subscribe());
      const ids = await this.#announceAll();
      await cluster.sleep(DELIVERY_MS);
      isHeard = ids.length > 0 && ids.every((id) => this.#heard.has(id));
    }
    await this.#checkLeavers();
    this.#subscriber?.close();
  }

  async #checkLeavers(): Promise<void> {
    const { cluster, connection } = this.#parts;
    for (let attempt = 0; attempt < LEAVER.attempts; attempt++) {
      if (this.#subscriber?.isOpen !== true) await connection.retryUntilDone(() => this.#subscribe());
      const ids = await connection.retryUntilDone(() => this.#leave());
      await cluster.sleep(DELIVERY_MS * 2 ** Math.min(attempt, 3));
      if (ids.every((id) => this.#heard.has(id))) return;
    }
    throw new Violation(
      'closed-pipeline-runs',
      `none of ${LEAVER.attempts} pipelines of clients that left has run whole`,
    );
  }

  /** Sends writes and messages, and closes at once. Each PUBLISH waits for the reply to its write, which cannot be sent. */
  async #leave(): Promise<readonly string[]> {
    const { cluster, prng } = this.#parts;
    const redis = await RedisConnection.open(this.#parts, pick(prng, cluster.replicas));
    const ids = Array.from({ length: LEAVER.pairs }, () => `left${++this.#sent}`);
    redis.abandon(
      ids.flatMap((id) => [
        ['set', `{b}${this.#channel}:left`, id],
        ['publish', this.#channel, `${id} -`],
      ]),
    );
    return ids;
  }

  async #subscribe(): Promise<void> {
    const { cluster, prng } = this.#parts;
    this.#subscriber?.close();
    const subscriber = (this.#subscriber = await RedisConnection.open(
      this.#parts,
      pick(prng, cluster.replicas),
      'default',
    ));
    const heard = (this.#heard = new Set());
    const succeeded = new Set<string>();
    subscriber.onMessage = (_channel, text) => {
      const [id = '', before = ''] = text.split(' ');
      if (heard.has(id)) throw new Violation('script-message-once', `${subscriber.at.id} delivers ${id} twice`);
      if (succeeded.has(id))
        throw new Violation('script-message-order', `${subscriber.at.id} delivers ${id} after its successor`);
      heard.add(id);
      succeeded.add(before);
      cluster.statistics.mixed.messagesDelivered++;
    };
    await subscriber.call(['subscribe', this.#channel]);
  }

  /** Resolves to the ids of the acknowledged scripts. */
  async #announceAll(): Promise<readonly string[]> {
    const ids = await Promise.all(
      this.#callers.map((connect) =>
        connect().then(
          (redis) => this.#announce(redis),
          () => null,
        ),
      ),
    );
    return ids.filter((id) => id !== null);
  }

  async #announce(redis: RedisConnection): Promise<string | null> {
    const { prng } = this.#parts;
    const id = String(++this.#sent);
    const script = ['eval', SCRIPT, '2', `{b}${this.#channel}:id`, `{b}${this.#channel}:time`, this.#channel, id];
    const commands = chance(prng, 0.5) ? [['time'], script, ['time']] : [script];
    const replies = await redis.send(commands);
    for (const [at, reply] of replies.entries()) {
      if (isError(reply)) continue;
      const [now, before] = commands[at] === script ? partsOf(reply) : [reply, null];
      const [nowUs, toldUs] = [microsOf(now), this.#told.get(redis) ?? 0];
      if (before !== null && nowUs <= microsOf(before))
        throw new Violation('script-time-order', `script ${id} sees ${shown(now)} after ${shown(before)}`);
      if (nowUs <= toldUs) throw new Violation('told-time-order', `${redis.at.id} tells ${nowUs} after ${toldUs}`);
      this.#told.set(redis, nowUs);
    }
    return isError(replies[commands.indexOf(script)]) ? null : id;
  }
}
