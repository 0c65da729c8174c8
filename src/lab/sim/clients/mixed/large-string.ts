import type { Reply } from '../../../../commands/index.js';
import { isError } from '../../../../commands/replies.js';
import { STORED_PAGE_BYTES } from '../../../../kv/stored-string.js';
import type { HistoryId } from '../../checks/mixed/ledger.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import type { Words } from '../collection-calls.js';
import { TAGS, type ClientParts, type MixedClient } from './client.js';
import { isUnknown, reconnecting, shown, type RedisConnection } from './redis.js';

/** Each write of a pipeline has a cell of its own. The cells surround the bounds of the three pages in the checkpoint. */
const CELL_BYTES = 300;
const CELLS = [1, 2].flatMap((page) =>
  Array.from({ length: 10 }, (_, at) => page * STORED_PAGE_BYTES + (at - 7.5) * CELL_BYTES),
);
const FIRST_BYTES = Math.max(...CELLS) + CELL_BYTES;

/** Idempotent, since its own outcome may be unknown. */
const FENCE = `
if redis.call('EXISTS', KEYS[1]) == 1 then redis.call('RENAMENX', KEYS[1], KEYS[2]) end
return redis.call('GETRANGE', KEYS[2], 0, -1)`;
const WRITE_AND_READ = `redis.call('SETRANGE', KEYS[1], ARGV[1], ARGV[2]) return redis.call('GET', KEYS[1])`;

type Write = readonly [at: number, text: string];

interface Step {
  readonly words: Words;
  readonly write?: Write;
  /** The reply, given the value before the step and after it. */
  readonly expected: (before: string, after: string) => string | number;
}

function written(value: string, [at, text]: Write): string {
  return value.padEnd(at, '\0').slice(0, at) + text + value.slice(at + text.length);
}

/**
 * Owns a string that is large enough to be stored in pages, and compares every reply with a model. After an unknown
 * outcome the client renames the key, which puts it out of reach of late writes, and reads which writes have happened.
 */
export class LargeStringClient implements MixedClient {
  readonly #parts: ClientParts;
  readonly #connect: () => Promise<RedisConnection>;
  readonly #tag: string;
  #history: HistoryId | null = null;
  #generation = 0;
  #value = '';
  #unknown: Write[] = [];

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#connect = reconnecting(parts);
    this.#tag = pick(parts.prng, TAGS);
  }

  async round(): Promise<void> {
    await this.#run(chance(this.#parts.prng, 0.1));
  }

  async finish(): Promise<void> {
    while (!(await this.#parts.connection.retryUntilDone(() => this.#run(true))));
  }

  #keyOf(generation = this.#generation): string {
    const key = `${this.#tag}${this.#parts.connection.name}.${generation}`;
    this.#parts.cluster.ledger.mayVanish(key);
    return key;
  }

  /** Sends one pipeline. Returns true if all its replies were checked. */
  async #run(readsAll: boolean): Promise<boolean> {
    const redis = await this.#connect();
    if (redis.history !== this.#history || this.#value === '') {
      [this.#history, this.#value, this.#unknown] = [redis.history, '', []];
      this.#generation += 2; // A late fence may still create the next key.
    }
    // An empty write makes the client rename the key without a fault, too.
    if (this.#value !== '' && chance(this.#parts.prng, 0.05)) this.#unknown.push([0, '']);
    if (this.#unknown.length > 0 && !(await this.#fence(redis))) return false;
    const steps = this.#drawSteps();
    if (readsAll) steps.push({ words: ['get', this.#keyOf()], expected: (value) => value });
    const replies = await redis.send(steps.map(({ words }) => words));
    return this.#isCurrent(redis) && this.#checkAll(steps, replies);
  }

  /** Returns false, and closes the connection, if its keyspace has been dropped. */
  #isCurrent(redis: RedisConnection): boolean {
    const isDropped = this.#parts.cluster.isDropped(redis.history);
    if (isDropped) redis.close();
    return !isDropped;
  }

  async #fence(redis: RedisConnection): Promise<boolean> {
    const next = this.#keyOf(this.#generation + 1);
    const [reply] = await redis.send([['eval', FENCE, '2', this.#keyOf(), next]]);
    if (!this.#isCurrent(redis) || isError(reply)) return false;
    for (const write of this.#unknown.splice(0))
      if (shown(reply).startsWith(write[1], write[0])) this.#value = written(this.#value, write);
    this.#check(`the fence of ${next}`, reply, this.#value);
    this.#generation++;
    return true;
  }

  #checkAll(steps: readonly Step[], replies: readonly Reply[]): boolean {
    let isExact = true;
    for (const [at, { expected, words, write }] of steps.entries()) {
      const [reply, before] = [replies[at], this.#value];
      if (isError(reply)) {
        if (write !== undefined && isUnknown(reply)) this.#unknown.push(write);
        isExact = false;
        continue;
      }
      if (write !== undefined) this.#value = written(before, write);
      if (isExact) this.#check(words.join(' '), reply, `${expected(before, this.#value)}`);
    }
    return isExact;
  }

  #check(command: string, reply: Reply | undefined, expected: string): void {
    const found = shown(reply);
    this.#parts.cluster.statistics.mixed.largeStringReplies++;
    if (found === expected) return;
    let at = 0;
    while (found[at] === expected[at]) at++;
    const [left, right] = [found, expected].map((text) => JSON.stringify(text.slice(at, at + 20)));
    throw new Violation('large-string-exact', `${command.slice(0, 120)} has ${left} at ${at} instead of ${right}`);
  }

  /** The first step writes, because a deposed semisync leader serves stale reads. */
  #drawSteps(): Step[] {
    const { prng } = this.#parts;
    const key = this.#keyOf();
    if (this.#value === '') return [this.#setRange([FIRST_BYTES, 'end'])];
    const cells = shuffled(prng, CELLS);
    const steps = Array.from({ length: prng.between(2, 6) }, (_, at) =>
      at > 0 && chance(prng, 0.4) ? this.#drawRead() : this.#drawWrite(cells.pop() as number),
    );
    const suffix = this.#drawText(10);
    const append: Step = {
      words: ['append', key, suffix],
      write: [this.#value.length, suffix],
      expected: (_, { length }) => length,
    };
    return chance(prng, 0.3) ? [...steps, append] : steps;
  }

  #drawText(bytesMax: number): string {
    const { prng } = this.#parts;
    return ''.padEnd(prng.between(1, bytesMax), prng.uint32().toString(36));
  }

  #setRange(write: Write): Step {
    const words = ['setrange', this.#keyOf(), `${write[0]}`, write[1]];
    return { words, write, expected: (_, { length }) => length };
  }

  #drawWrite(cell: number): Step {
    const { prng } = this.#parts;
    const [key, text] = [this.#keyOf(), this.#drawText(CELL_BYTES)];
    if (chance(prng, 0.5)) return this.#setRange([cell, text]);
    if (chance(prng, 0.3))
      return {
        words: ['eval', WRITE_AND_READ, '1', key, `${cell}`, text],
        write: [cell, text],
        expected: (_, after) => after,
      };
    const at = cell + prng.between(0, CELL_BYTES - 1);
    const byte = this.#value.charCodeAt(at);
    return {
      words: ['setbit', key, `${8 * at + 7}`, `${~byte & 1}`],
      write: [at, String.fromCharCode(byte ^ 1)],
      expected: () => byte & 1,
    };
  }

  #drawRead(): Step {
    const { prng } = this.#parts;
    const [key, at] = [this.#keyOf(), pick(prng, CELLS) + prng.between(0, CELL_BYTES)];
    return pick<Step>(prng, [
      { words: ['getrange', key, `${at}`, `${at + 1499}`], expected: (value) => value.slice(at, at + 1500) },
      { words: ['getbit', key, `${8 * at + 7}`], expected: (value) => value.charCodeAt(at) & 1 },
      { words: ['strlen', key], expected: ({ length }) => length },
    ]);
  }
}
