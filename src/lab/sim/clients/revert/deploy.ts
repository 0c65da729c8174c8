import type { Prng } from '../../../../base/prng.js';
import type { Command } from '../../../../kv/types.js';
import { UndoModel, type UndoCounts } from '../../checks/revert/undo-model.js';
import { collectionText, type Values } from '../../checks/revert/values.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import { chance, pick } from '../../plan/random.js';
import { COLLECTION_CALLS, COLLECTION_TYPES, padded, type Words } from '../collection-calls.js';
import { putOf } from '../mixed/client.js';
import type { Cluster } from '../mixed/cluster.js';
import { FencedWriter, GOOD } from './fenced-writer.js';

const NAMES = ['a', 'b', 'c', 'd', 'e'];

/** The writes of a bad client and a good application to some keys of one hash tag, with the model of their undo. */
export interface Mistake {
  readonly tag: string;
  readonly writer: FencedWriter;
  readonly model: Pick<UndoModel, 'hasConflicts'>;
  run(): Promise<void>;
  /** Lets the good application write while the undo runs. */
  race(): Promise<void>;
  /** See UndoModel. Both throw Violation. */
  checkMeanwhile(values: Values): void;
  checkAfter(values: Values, kept: ReadonlyMap<string, string>): UndoCounts;
}

interface Change {
  readonly key: string;
  /** Undefined for a deletion. */
  readonly text: string | undefined;
  readonly calls: readonly Words[];
}

/** A bad deploy and a good application, which replace whole keys by turns. */
export class Deploy implements Mistake {
  readonly model = new UndoModel();
  readonly tag: string;
  readonly writer: FencedWriter;
  readonly #prng: Prng;
  readonly #name: string;
  readonly #keys: readonly string[];
  #values = 0;

  /** `name` is that of the deploy's client. */
  constructor(cluster: Cluster, prng: Prng, tag: string, name: string) {
    this.#prng = prng;
    this.tag = tag;
    this.writer = new FencedWriter(cluster, prng, `${tag}${name}:fence`);
    this.#name = name;
    this.#keys = NAMES.map((each) => `${tag}${name}:${each}`);
  }

  async run(): Promise<void> {
    const prng = this.#prng;
    const later = Array.from({ length: prng.between(2, 4) }, () => chance(prng, 0.75));
    for (const [at, isBad] of [false, true, ...later].entries()) {
      const keys = shuffled(prng, this.#keys).slice(0, at === 0 ? 3 : isBad ? pick(prng, [1, 2, 2]) : 1);
      const changes = keys.map((key) => this.#change(key));
      await this.writer.write(isBad ? this.#name : GOOD, this.#commandOf(changes));
      this.model.wrote(new Map(changes.map(({ key, text }) => [key, text])), isBad);
    }
  }

  async race(): Promise<void> {
    const change = this.#change(pick(this.#prng, this.#keys));
    this.model.races(change.key, change.text);
    await this.writer.write(GOOD, this.#commandOf([change]));
  }

  checkMeanwhile(values: Values): void {
    this.model.checkMeanwhile(values);
  }

  checkAfter(values: Values, kept: ReadonlyMap<string, string>): UndoCounts {
    return this.model.checkAfter(values, kept);
  }

  #change(key: string): Change {
    const prng = this.#prng;
    const value = `v${++this.#values}`;
    if (this.model.has(key) && chance(prng, 0.25)) return { key, text: undefined, calls: [['del', key]] };
    if (chance(prng, 0.7)) return { key, text: value, calls: [['set', key, value]] };
    const type = pick(prng, COLLECTION_TYPES);
    const elements = ['x', 'y', 'z'].map((name) => padded(value + name, pick(prng, [0, 0, 900])));
    // With SET, the transaction replaces the key also if that is absent.
    const calls = [['set', key, value], ['del', key], ...COLLECTION_CALLS[type].add(key, elements)];
    return { key, text: collectionText(type, elements), calls };
  }

  #commandOf(changes: readonly Change[]): Command {
    const calls = changes.flatMap((change) => change.calls);
    if (calls.every(([name]) => name === 'set') && chance(this.#prng, 0.4))
      return { operations: changes.map(({ key, text = '' }) => putOf(key, text)) };
    return this.writer.commandOf(calls);
  }
}
