import { authorOf } from '../../../../base/author.js';
import type { Revision } from '../../../../base/brand.js';
import type { Prng } from '../../../../base/prng.js';
import type { Command, CommandResult } from '../../../../kv/types.js';
import type { LaneState } from '../../checks/revert/lane.js';
import { UndoModel } from '../../checks/revert/undo-model.js';
import { collectionText } from '../../checks/revert/values.js';
import { REVERTED_KEYSPACE } from '../../plan/mixed-clients.js';
import { shuffled } from '../../plan/nemesis/stage.js';
import { chance, pick } from '../../plan/random.js';
import { Violation } from '../../world/types.js';
import { checkSucceeded, COLLECTION_CALLS, COLLECTION_TYPES, padded, type Words } from '../collection-calls.js';
import { commandOf, putOf } from '../mixed/client.js';
import type { Cluster } from '../mixed/cluster.js';

const NAMES = ['a', 'b', 'c', 'd', 'e'];
const GOOD = 'good';
const PAUSE_MS = 20;
/** Runs its arguments as commands, each of which begins with the number of its words. */
const SCRIPT = `local at = 1
while at < #ARGV do
  redis.call(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + ARGV[at] + 1
end`;

interface Change {
  readonly key: string;
  /** Undefined for a deletion. */
  readonly text: string | undefined;
  readonly calls: readonly Words[];
}

/**
 * A bad deploy and a good application, which write some new keys of one hash tag by turns. Each write is repeated until it is
 * acknowledged, and a guard on another key keeps its earlier attempts from arriving later. So the model knows their order.
 */
export class Deploy {
  readonly model = new UndoModel();
  readonly tag: string;
  readonly #cluster: Cluster;
  readonly #prng: Prng;
  readonly #name: string;
  readonly #keys: readonly string[];
  /** The revision of the guarded key; null after an unknown outcome. */
  #fence: Revision | null = null;
  #values = 0;

  /** `name` is that of the deploy's client. */
  constructor(cluster: Cluster, prng: Prng, tag: string, name: string) {
    this.#cluster = cluster;
    this.#prng = prng;
    this.tag = tag;
    this.#name = name;
    this.#keys = NAMES.map((each) => `${tag}${name}:${each}`);
  }

  async run(): Promise<void> {
    const prng = this.#prng;
    const later = Array.from({ length: prng.between(2, 4) }, () => chance(prng, 0.75));
    for (const [at, isBad] of [false, true, ...later].entries()) {
      const keys = shuffled(prng, this.#keys).slice(0, at === 0 ? 3 : isBad ? pick(prng, [1, 2, 2]) : 1);
      const changes = keys.map((key) => this.#change(key));
      await this.#write(isBad ? this.#name : GOOD, changes);
      this.model.wrote(new Map(changes.map(({ key, text }) => [key, text])), isBad);
    }
  }

  /** Lets the good application write one key while the undo runs. */
  async race(): Promise<void> {
    const change = this.#change(pick(this.#prng, this.#keys));
    this.model.races(change.key, change.text);
    await this.#write(GOOD, [change]);
    this.#cluster.statistics.revert.racingWrites++;
  }

  /** Whether the shop has flushed the keyspace since the first write, which the model does not know. */
  wasFlushed(states: readonly LaneState[]): boolean {
    const hasFence = states.map(({ values }) => values.has(this.#fenceKey));
    return hasFence.includes(false, hasFence.indexOf(true));
  }

  get #fenceKey(): string {
    return `${this.tag}${this.#name}:fence`;
  }

  #change(key: string): Change {
    const prng = this.#prng;
    const value = `v${++this.#values}`;
    if (this.model.has(key) && chance(prng, 0.25)) return { key, text: undefined, calls: [['del', key]] };
    if (chance(prng, 0.7)) return { key, text: value, calls: [['set', key, value]] };
    const type = pick(prng, COLLECTION_TYPES);
    const elements = ['x', 'y', 'z'].map((name) => padded(value + name, pick(prng, [0, 0, 900])));
    const calls = [['del', key], ...COLLECTION_CALLS[type].add(key, elements)];
    return { key, text: collectionText(type, elements), calls };
  }

  #commandOf(changes: readonly Change[]): Command {
    const calls = changes.flatMap((change) => change.calls);
    if (calls.every(([name]) => name === 'set') && chance(this.#prng, 0.4))
      return { operations: changes.map(({ key, text = '' }) => putOf(key, text)) };
    if (chance(this.#prng, 0.7)) return commandOf(calls);
    const keys = changes.map(({ key }) => key);
    const words = calls.flatMap((call) => [String(call.length), ...call]);
    return commandOf([['eval', SCRIPT, String(keys.length), ...keys, ...words]]);
  }

  async #write(client: string, changes: readonly Change[]): Promise<void> {
    const [key, command] = [this.#fenceKey, this.#commandOf(changes)];
    for (; ; this.#fence = null) {
      while (this.#fence === null)
        this.#fence = (await this.#send(GOOD, { operations: [putOf(key, 'x')] }))?.revision ?? null;
      const guards = [{ key, condition: { kind: 'revision', revision: this.#fence } }] as const;
      const result = await this.#send(client, { ...command, guards, otherwise: [] });
      if (result !== null && result.held !== false) return checkSucceeded(result.replies);
    }
  }

  /** Resolves to null, after a pause, unless the write is acknowledged. */
  async #send(client: string, command: Command): Promise<CommandResult | null> {
    const cluster = this.#cluster;
    const request = {
      type: 'write',
      keyspace: REVERTED_KEYSPACE,
      command,
      author: authorOf(null, client, ''),
    } as const;
    const answer = await cluster.send(pick(this.#prng, cluster.replicas), request, null, cluster.attemptMs / 3);
    if (answer.type === 'done') return answer.result;
    cluster.trace?.(client, `${this.tag}: ${answer.error.code}: ${answer.error.message}`);
    if (answer.error.code === 'internal') throw new Violation('true-refusal', `${client} gets ${answer.error.message}`);
    await cluster.sleep(PAUSE_MS);
    return null;
  }
}
