import { isKvorumError } from '../../../../base/errors/error.js';
import type { Reply } from '../../../../commands/index.js';
import { isError } from '../../../../commands/replies.js';
import { SHOP } from '../../checks/revert/lane.js';
import { FLEETING, LANES, type RewindModel } from '../../checks/revert/values.js';
import { REVERTED_KEYSPACE } from '../../plan/mixed-clients.js';
import { chance, pick } from '../../plan/random.js';
import { exponential } from '../../world/chance.js';
import { COLLECTION_CALLS, COLLECTION_TYPES, padded, partsOf, textOf, type Words } from '../collection-calls.js';
import { putOf, type ClientParts } from '../mixed/client.js';
import { reconnecting, type RedisConnection } from '../mixed/redis.js';

const STRINGS = ['a', 'b', 'c'];
/** The mean pauses between two rounds. Clients press on a rewind, so that they meet each of its steps. */
const THINK_MS = { calm: 250, pressing: 12 } as const;
const PRESSING_MS = 150;
const DAYS_MS = 10 * 86_400_000;
const SCRIPT = `redis.call('SET', KEYS[1], ARGV[1]) redis.call('SET', KEYS[2], ARGV[1])`;

export interface ShopOptions extends ClientParts {
  readonly model: RewindModel;
  readonly mayFlush: () => boolean;
}

/** An application that goes on through undos and rewinds, with every kind of write. No value is written twice. */
export class Shop {
  readonly #options: ShopOptions;
  readonly #connect: () => Promise<RedisConnection>;
  #pressedMs = -Infinity;
  #isOver = false;
  #values = 0;
  #wake = (): void => undefined;

  constructor(options: ShopOptions) {
    this.#options = options;
    this.#connect = reconnecting(options, REVERTED_KEYSPACE);
  }

  /** Sends many requests for a moment. */
  press(): void {
    this.#pressedMs = this.#options.cluster.nowMs;
    this.#wake();
  }

  stop(): void {
    this.#isOver = true;
    this.#wake();
  }

  async run(): Promise<void> {
    const { cluster, prng } = this.#options;
    while (!this.#isOver) {
      await this.#round().catch((error: Error) => isKvorumError(error) || Promise.reject(error));
      const isPressing = cluster.nowMs < this.#pressedMs + PRESSING_MS;
      const pauseMs = 1 + THINK_MS[isPressing ? 'pressing' : 'calm'] * exponential(prng);
      await new Promise<void>((resolve) => cluster.after(pauseMs, (this.#wake = resolve)));
    }
  }

  async #round(): Promise<void> {
    const { cluster, model, prng } = this.#options;
    const tag = pick(prng, LANES);
    const keys = STRINGS.map((name) => `${tag}${SHOP}${name}`);
    if (chance(prng, 0.3)) return await this.#overHttp(tag, keys);
    const redis = await this.#connect();
    const writes = Array.from({ length: prng.between(0, 3) }, () => this.#drawWrite(pick(prng, LANES)));
    const sentMs = cluster.nowMs;
    const replies = await redis.send([...writes.flat(), ['mget', ...keys]]);
    const isRefused = (reply: Reply): boolean => isError(reply) && reply.error.startsWith('REWINDING ');
    cluster.statistics.revert.requestsRefused += replies.filter(isRefused).length;
    if (isError(replies.at(-1))) return;
    const values = partsOf(replies.at(-1)).map((value) => (value === null ? null : textOf(value)));
    model.checkRead(tag, new Map(keys.map((key, at) => [key, values[at] ?? null])), sentMs);
  }

  /** Takes a lock, or reads the strings of all hash tags in one request, at any replica. */
  async #overHttp(tag: string, keys: readonly string[]): Promise<void> {
    const { cluster, model, prng } = this.#options;
    const keysOf = (lane: string): string[] => keys.map((key) => key.replace(tag, lane));
    const lock = { ...putOf(`${tag}lock`, 'held'), isLock: true, ttlMs: 2000 } as const;
    const request =
      cluster.isOrdered && chance(prng, 0.3)
        ? ({ type: 'write', command: { operations: [lock] } } as const)
        : ({ type: 'read', level: pick(prng, ['local', 'strong'] as const), keys: LANES.flatMap(keysOf) } as const);
    const [to, sentMs] = [pick(prng, cluster.replicas), cluster.nowMs];
    const answer = await cluster.send(to, { ...request, keyspace: REVERTED_KEYSPACE }, null, cluster.attemptMs);
    if (answer.type === 'failed')
      cluster.statistics.revert.requestsRefused += Number(answer.error.code === 'rewinding');
    if (answer.type === 'failed' || request.type === 'write') return;
    for (const lane of LANES)
      model.checkRead(lane, new Map(keysOf(lane).map((key) => [key, answer.items.get(key)?.value ?? null])), sentMs);
  }

  #drawWrite(tag: string): readonly Words[] {
    const { cluster, connection, prng } = this.#options;
    const value = `${connection.name}.${++this.#values}`;
    const [key = '', other = ''] = [0, 1].map(() => `${tag}${SHOP}${pick(prng, STRINGS)}`);
    const type = pick(prng, COLLECTION_TYPES);
    const collection = `${tag}${SHOP}${type}`;
    const plain = [
      [['set', key, value]],
      [['set', key, value]],
      [['del', key]],
      [['set', key, value, 'px', String(DAYS_MS)]],
      [['set', `${tag}${SHOP}short`, `${FLEETING}-${value}`, 'px', String(prng.between(50, 2000))]],
    ];
    const ordered = [
      COLLECTION_CALLS[type].add(collection, [padded(value, pick(prng, [0, 900]))]),
      [['del', collection]],
      [['multi'], ['set', key, value], ['set', other, value], ['exec']],
      [['eval', SCRIPT, '2', key, other, value]],
    ];
    if (cluster.isOrdered && chance(prng, 0.004) && this.#options.mayFlush()) return [['flushdb']];
    return pick(prng, cluster.isOrdered ? [...plain, ...ordered] : plain);
  }
}
