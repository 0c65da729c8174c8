import { covers, type Dot, type Vector } from '../../../../base/dot.js';
import type { Command } from '../../../../kv/types.js';
import { Violation } from '../../world/types.js';
import { nameOf, type KnownBatch } from '../leaderless/truth.js';
import { callsIn, run, type View } from './commands.js';
import { NEVER, valuesOf, type Change, type Stamp, type Update, type Value } from './specification.js';

/** Every update of a group, derived from the commands of its batches and never from their effects. */
export class MergeHistory {
  readonly #updates = new Map<string, Update[]>();
  /** The keys that each batch has updated, by its dot. */
  readonly #keys = new Map<string, Set<string>>();
  /** The values that were computed, by key and the steps of its updates. Most are needed once per member. */
  readonly #values = new Map<string, readonly Value[]>();
  /** The keys that were written before a switch. */
  readonly #plainKeys = new Set<string>();
  readonly #hadSiblings: boolean;
  #steps = 0;

  constructor(hadSiblings = false) {
    this.#hadSiblings = hadSiblings;
  }

  get keys(): Iterable<string> {
    return this.#updates.keys();
  }

  keysOf(dot: Dot): Iterable<string> {
    return this.#keys.get(nameOf(dot)) ?? [];
  }

  /** The value that a member with this vector must show at `nowMs`. */
  valueAt(key: string, vector: Vector, nowMs: number): Value | null {
    return this.valuesAt(key, vector, nowMs)[0] ?? null;
  }

  /** The merged value and the item of a key, unless they have expired. */
  valuesAt(key: string, vector: Vector, nowMs: number): readonly Value[] {
    const updates = this.#updates.get(key)?.filter(({ stamp }) => covers(vector, stamp.dot)) ?? [];
    const lastSteps = new Map<string, number>();
    for (const { stamp, step } of updates) lastSteps.set(stamp.origin, step);
    const name = [...lastSteps.values()].join();
    const values = this.#values.get(name) ?? valuesOf(updates, this.#hadSiblings);
    this.#values.set(name, values);
    return values.filter(({ deadline }) => deadline > nowMs);
  }

  /** Adds a batch, in place of a lost one with the same dot. */
  add({
    counter,
    dependencies,
    dot,
    execution,
    writes,
  }: Pick<KnownBatch, 'counter' | 'dependencies' | 'dot' | 'execution' | 'writes'>): void {
    this.#remove(dot, () => true);
    this.#keys.set(nameOf(dot), new Set());
    const stampAt = (at: number): Stamp => ({
      dot,
      origin: dot.origin,
      counter: counter + at,
      seen: execution?.seen ?? dependencies,
      nowMs: execution?.nowMs ?? 0,
    });
    if (execution !== undefined)
      return execution.commands.forEach((command, at) => this.#run(command, stampAt(at), execution.nowMs));
    for (const [at, { expiresAtMs, key, value }] of writes.entries())
      this.#append(key, { kind: 'item', value, deadline: expiresAtMs ?? NEVER }, stampAt(at));
  }

  #run(command: Command, stamp: Stamp, nowMs: number): void {
    const { dot, seen } = stamp;
    const vector = new Map(seen).set(dot.origin, dot.seq);
    const add: View['add'] = (key, change, deadlineSeen) => {
      if (this.#plainKeys.has(key) && this.valuesAt(key, seen, nowMs).some(({ rank }) => rank !== undefined))
        this.#append(key, { kind: 'item', value: null, deadline: NEVER }, stamp);
      this.#append(key, change, stamp, deadlineSeen);
    };
    for (const words of callsIn(command)) {
      const [name, key = ''] = words;
      const before = this.#steps;
      if (name !== 'expired') run({ nowMs, get: (each) => this.valueAt(each, vector, nowMs), add }, words);
      else if (this.valuesAt(key, vector, nowMs).some(({ rank }) => rank === undefined))
        throw new Violation('expires-not-early', `${nameOf(dot)} removes ${key}, which has not expired`);
      else this.#append(key, { kind: 'clear' }, stamp);
      // Operations fail together.
      if (command.calls === undefined && name === 'incrby' && this.#steps === before)
        return this.#remove(dot, (update) => update.stamp === stamp);
    }
  }

  #append(key: string, change: Change, stamp: Stamp, deadlineSeen = NEVER): void {
    const updates = this.#updates.get(key) ?? [];
    this.#updates.set(key, updates);
    if (change.kind === 'item') this.#plainKeys.add(key);
    updates.push({ change, stamp, step: ++this.#steps, deadlineSeen });
    this.#keys.get(nameOf(stamp.dot))?.add(key);
  }

  #remove(dot: Dot, matches: (update: Update) => boolean): void {
    const stays = (update: Update): boolean => nameOf(update.stamp.dot) !== nameOf(dot) || !matches(update);
    for (const key of this.keysOf(dot)) this.#updates.set(key, this.#updates.get(key)?.filter(stays) ?? []);
  }
}
