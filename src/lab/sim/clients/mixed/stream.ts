import type { Reply } from '../../../../commands/index.js';
import { isError } from '../../../../commands/replies.js';
import { StreamCheck, WriteStream } from '../../checks/mixed/stream.js';
import { chance, pick } from '../../plan/random.js';
import { exponential } from '../../world/chance.js';
import { partsOf, type Words } from '../collection-calls.js';
import { TAGS, type ClientParts, type MixedClient } from './client.js';
import { reconnecting, shown } from './redis.js';

/** The commands of a round. While a partition is moved or split, a round goes on up to the second number. */
const COMMANDS = [16, 160] as const;
/** The commands of a client after which its rounds stay short, which bounds the cost of a world with a stuck move. */
const PROLONGED_COMMANDS_MAX = 500;
const GAP_MEAN_MS = 3;
/** The share of writes in a round. A connection keeps the most requests in flight if they are of one kind. */
const WRITE_SHARES = [1, 1, 0, 0, 0.5] as const;

interface Step {
  readonly words: Words;
  readonly onReply: (reply: Reply) => void;
}

/** Sends commands without waiting for replies: writes of its own keys, and reads of those and of other connections' keys. */
export class StreamClient implements MixedClient {
  readonly #parts: ClientParts;
  readonly #connect: ReturnType<typeof reconnecting>;
  readonly #checks: StreamCheck[] = [];
  #commands = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#connect = reconnecting(parts);
  }

  async round(): Promise<void> {
    const { cluster, connection, prng } = this.#parts;
    const redis = await this.#connect();
    const tags = [pick(prng, TAGS), pick(prng, TAGS)];
    const own = new WriteStream([0, 0, 1].map((tag, at) => `${tags[tag]}${connection.name}.${this.#commands}.${at}`));
    for (const key of own.keys) cluster.ledger.mayVanish(key);
    const writeShare = cluster.streams.size === 0 ? 1 : pick(prng, WRITE_SHARES);
    if (writeShare > 0) cluster.streams.add(own);
    const check = new StreamCheck(cluster.isOrdered);
    this.#checks.push(check);
    const sent: (readonly [Step, Promise<readonly Reply[]>])[] = [];
    const send = (step: Step): void => {
      const replies = redis.send([step.words]);
      replies.catch((error: unknown) => cluster.fail(error));
      sent.push([step, replies]);
    };
    let watched = own;
    while (redis.isOpen && redis.error === null && sent.length < COMMANDS[this.#isProlonged ? 1 : 0]) {
      if (cluster.streams.size > 0 && (!cluster.streams.has(watched) || chance(prng, 0.1)))
        watched = pick(prng, [...cluster.streams]);
      const keys = Array.from({ length: pick(prng, [1, 1, 2]) }, () => pick(prng, watched.keys));
      send(chance(prng, writeShare) ? this.#write(own, check) : this.#read(watched, keys, watched === own, check));
      if (chance(prng, 0.6)) await cluster.sleep(GAP_MEAN_MS * exponential(prng));
    }
    send(this.#read(own, own.keys, true, check));
    cluster.streams.delete(own);
    for (const [{ onReply }, replies] of sent) {
      const [reply = null] = await replies;
      if (!isError(reply)) onReply(reply);
      else if (!cluster.isDraining) cluster.statistics.mixed.streamErrors++;
    }
    cluster.statistics.mixed.streamedCommands += sent.length;
  }

  get #isProlonged(): boolean {
    const { cluster } = this.#parts;
    return this.#commands < PROLONGED_COMMANDS_MAX && (cluster.isMoving() || cluster.isSplitting());
  }

  #write(stream: WriteStream, check: StreamCheck): Step {
    const { cluster, prng } = this.#parts;
    const [key, number] = [pick(prng, stream.keys), ++this.#commands];
    return {
      words: [cluster.isOrdered ? 'append' : 'set', key, `+${number}`],
      onReply: () => check.wrote(stream, key, number),
    };
  }

  #read(stream: WriteStream, keys: Words, isOwn: boolean, check: StreamCheck): Step {
    const number = ++this.#commands;
    const onReply = (reply: Reply): void => {
      const values = keys.length === 1 ? [reply] : partsOf(reply);
      for (const [at, key] of keys.entries())
        check.read(stream, key, values[at] === null ? '' : shown(values[at]), isOwn ? number : undefined);
    };
    return { words: [keys.length === 1 ? 'get' : 'mget', ...keys], onReply };
  }

  async finish(): Promise<void> {
    for (const check of this.#checks) check.verify();
  }
}
