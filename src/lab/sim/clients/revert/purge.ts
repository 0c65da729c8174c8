import type { Prng } from '../../../../base/prng.js';
import { UndoModel, type UndoCounts } from '../../checks/revert/undo-model.js';
import type { Values } from '../../checks/revert/values.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { padded, type Words } from '../collection-calls.js';
import { commandOf } from '../mixed/client.js';
import type { Cluster } from '../mixed/cluster.js';
import type { Mistake } from './deploy.js';
import { FencedWriter, GOOD } from './fenced-writer.js';

const TYPES = ['hash', 'set', 'zset', 'stream'] as const;
type Type = (typeof TYPES)[number];

/** The good application adds 1 to a counter, and the bad client this much, so a value shows whose increments it has. */
const BAD_AMOUNT = 1000;
/** Calls one command, unless the number in KEYS[1] shows that an earlier attempt has done so. */
const ONCE = `if tonumber(redis.call('GET', KEYS[1]) or 0) < tonumber(ARGV[1]) then
  redis.call('SET', KEYS[1], ARGV[1])
  redis.call(unpack(ARGV, 2))
end`;
/** Appends an entry, unless an earlier attempt has. */
const APPEND = `redis.pcall('XADD', KEYS[1], ARGV[1], 'element', ARGV[2])`;

interface Change {
  /** The key and the element's number. */
  readonly cell: string;
  readonly text: string | undefined;
  readonly call: Words;
}

export interface PurgeOptions {
  readonly invertsIncrements: boolean;
  readonly isPacked: boolean;
}

/** A bad client and a good application, which write elements of the same collections by turns, and add to the same counters. */
export class Purge implements Mistake {
  readonly model = new UndoModel();
  readonly tag: string;
  readonly writer: FencedWriter;
  readonly #prng: Prng;
  readonly #name: string;
  readonly #prefix: string;
  readonly #invertsIncrements: boolean;
  /** The size of the elements, which decides whether the collections are packed. */
  readonly #bytes: number;
  /** The elements that both may change, by type. */
  readonly #numbers = new Map<Type, number[]>(TYPES.map((type) => [type, []]));
  readonly #added = { bad: 0, good: 0 };
  #last = 0;

  constructor(cluster: Cluster, prng: Prng, tag: string, name: string, { invertsIncrements, isPacked }: PurgeOptions) {
    this.#prng = prng;
    this.tag = tag;
    this.#name = name;
    this.#prefix = `${tag}${name}:shared:`;
    this.writer = new FencedWriter(cluster, prng, `${this.#prefix}fence`);
    this.#invertsIncrements = invertsIncrements;
    this.#bytes = isPacked ? 0 : 1500;
  }

  async run(): Promise<void> {
    const prng = this.#prng;
    // The first element of each collection stays, so that none is ever emptied.
    await this.#write(
      false,
      TYPES.flatMap((type) => [0, 1, 2].map((at) => this.#addition(type, at > 0))),
    );
    await this.#write(true, [this.#set('hash', this.#racedField)]);
    for (const isBad of [true, chance(prng, 0.7), false]) {
      const types = shuffled(prng, TYPES).slice(0, isBad ? pick(prng, [1, 2, 2]) : 1);
      await this.#write(
        isBad,
        types.map((type) => this.#change(type)),
      );
    }
    await this.#write(
      false,
      TYPES.map((type) => this.#addition(type, false)),
    );
    for (const isBad of [true, false]) await this.#increment(isBad);
  }

  async race(): Promise<void> {
    const prng = this.#prng;
    const changes = [this.#set('hash', this.#racedField), this.#addition(pick(prng, TYPES), false)];
    for (const { cell, text } of changes) this.model.races(cell, text);
    await this.writer.write(GOOD, this.#commandOf(changes));
    await this.#increment(false);
  }

  /** A field that the bad client always writes, so that the racing write meets the undo. */
  get #racedField(): number {
    return this.#numbers.get('hash')?.[0] ?? 0;
  }

  #addition(type: Type, isChanged: boolean): Change {
    const number = ++this.#last;
    if (isChanged) this.#numbers.get(type)?.push(number);
    return this.#set(type, number);
  }

  /** The checks see an element as its number, and a field as its number and its version. */
  #set(type: Type, number: number): Change {
    const [key, text] = [this.#prefix + type, type === 'hash' ? `${number}=${++this.#last}` : String(number)];
    const element = padded(text, this.#bytes);
    const calls = {
      hash: ['hset', key, String(number), element],
      set: ['sadd', key, element],
      zset: ['zadd', key, '1', element],
      stream: ['eval', APPEND, '1', key, `${number}-0`, element],
    };
    return { cell: `${key}/${number}`, text, call: calls[type] };
  }

  #change(type: Type): Change {
    const [prng, key] = [this.#prng, this.#prefix + type];
    const number = pick(prng, this.#numbers.get(type) ?? []);
    const [cell, element] = [`${key}/${number}`, padded(String(number), this.#bytes)];
    if (chance(prng, 0.25) || (type === 'stream' && !this.model.has(cell))) return this.#addition(type, true);
    if (!this.model.has(cell) || (type === 'hash' && chance(prng, 0.6))) return this.#set(type, number);
    const names = {
      hash: ['hdel', String(number)],
      set: ['srem', element],
      zset: ['zrem', element],
      stream: ['xdel', `${number}-0`],
    };
    const [command = '', name = ''] = names[type];
    return { cell, text: undefined, call: [command, key, name] };
  }

  #commandOf(changes: readonly Change[]): ReturnType<typeof commandOf> {
    const calls = changes.map(({ call }) => call);
    return calls.some(([name]) => name === 'eval') ? commandOf(calls) : this.writer.commandOf(calls);
  }

  async #write(isBad: boolean, changes: readonly Change[]): Promise<void> {
    await this.writer.write(isBad ? this.#name : GOOD, this.#commandOf(changes));
    this.model.wrote(new Map(changes.map(({ cell, text }) => [cell, text])), isBad);
  }

  get #counters(): readonly string[] {
    return [`${this.#prefix}count`, `${this.#prefix}counts`];
  }

  /** Adds to a string and to a field, in one transaction. */
  async #increment(isBad: boolean): Promise<void> {
    const [[string = '', hash = ''], amount] = [this.#counters, isBad ? BAD_AMOUNT : 1];
    const once = (key: string, ...call: Words): Words => {
      const done = `${key}:${isBad ? 'bad' : 'good'}`;
      return ['eval', ONCE, '2', done, key, String(++this.#last), ...call, String(amount)];
    };
    this.#added[isBad ? 'bad' : 'good'] += amount;
    const calls = [once(string, 'incrby', string), once(hash, 'hincrby', hash, 'n')];
    await this.writer.write(isBad ? this.#name : GOOD, commandOf(calls));
  }

  #cellsOf(values: Values): Values {
    const cells = TYPES.flatMap((type) => {
      const key = this.#prefix + type;
      const [, texts = ''] = /\((.*)\)/.exec(values.get(key) ?? '') ?? [];
      return texts.split(',').map((text) => [`${key}/${text.split('=')[0]}`, text] as const);
    });
    return new Map(cells);
  }

  #countsIn(values: Values): readonly number[] {
    return this.#counters.map((key) => Number(/-?\d+/.exec(values.get(key) ?? '')?.[0]));
  }

  checkMeanwhile(values: Values): void {
    this.model.checkMeanwhile(this.#cellsOf(values));
    const [{ bad, good }, [one = 0, other]] = [this.#added, this.#countsIn(values)];
    const own = one >= bad || !this.#invertsIncrements ? one - bad : one;
    if (one !== other || own < 1 || own > good)
      throw new Violation('undo-subtracts-once', `the counters of ${this.#prefix} hold ${one} and ${other}`);
  }

  checkAfter(values: Values, kept: ReadonlyMap<string, string>): UndoCounts {
    const [{ bad, good }, [key = '']] = [this.#added, this.#counters];
    const [wanted, reason] = this.#invertsIncrements ? [good, undefined] : [good + bad, 'counter'];
    const [count] = this.#countsIn(values);
    if (count !== wanted || kept.get(key) !== reason)
      throw new Violation(
        'undo-subtracts-once',
        `${key} holds ${count} instead of ${wanted}, listed as ${kept.get(key) ?? 'nothing'}`,
      );
    const cells = [...this.model.keys].flatMap((cell) => {
      const listed = kept.get(cell.slice(0, cell.lastIndexOf('/')));
      return listed === undefined ? [] : [[cell, listed] as const];
    });
    return this.model.checkAfter(this.#cellsOf(values), new Map(cells));
  }
}
