import { covers, type Dot, type Vector } from '../../../../base/dot.js';
import { GENERATIONS_LEVEL } from '../../../../kv/feature-level.js';
import type { MergeCommand } from '../../../../replica/groups/leaderless/merge-executor.js';
import { Violation } from '../../world/types.js';
import { nameOf, type Execution, type KnownBatch } from '../leaderless/truth.js';
import { BatchKey } from './batch-key.js';
import { callsIn, run, type View } from './commands.js';
import { stateOf, valueOf, type KeyState, type Value } from './specification.js';
import { NEVER, type Stamp, type Update } from './updates.js';

/** Every update of a group, derived from the commands of its batches and never from their effects. */
export class MergeHistory {
  readonly #updates = new Map<string, Update[]>();
  /** The keys that each batch has updated, by its dot. */
  readonly #keys = new Map<string, Set<string>>();
  /** The states that were computed, by key and the steps of its updates. Most are needed once per member. */
  readonly #states = new Map<string, KeyState>();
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
    return valueOf(this.stateAt(key, vector), nowMs);
  }

  stateAt(key: string, vector: Vector): KeyState {
    const updates = this.#updates.get(key)?.filter(({ stamp }) => covers(vector, stamp.dot)) ?? [];
    const lastSteps = new Map<string, number>();
    for (const { stamp, step } of updates) lastSteps.set(stamp.origin, step);
    const name = [...lastSteps.values()].join();
    const state = this.#states.get(name) ?? stateOf(updates, this.#hadSiblings);
    this.#states.set(name, state);
    return state;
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
      isLegacy: (execution?.level ?? 0) < GENERATIONS_LEVEL,
    });
    if (execution !== undefined) return this.#execute(execution, stampAt);
    for (const [at, { expiresAtMs, key, value }] of writes.entries()) {
      const change = { kind: 'item', value, deadline: expiresAtMs ?? NEVER } as const;
      this.#append(key, { change, generation: null, stamp: stampAt(at), deadlineSeen: NEVER });
    }
  }

  #execute({ commands, uncollected }: Execution, stampAt: (at: number) => Stamp): void {
    let stamp = stampAt(0);
    const { dot, isLegacy, nowMs, seen } = stamp;
    const vector = new Map(seen).set(dot.origin, dot.seq);
    const keys = new Map<string, BatchKey>();
    const key = (name: string): BatchKey => {
      const known =
        keys.get(name) ??
        new BatchKey({
          nowMs,
          isLegacy,
          uncollectedMs: uncollected.find((each) => each.key === name)?.deadlineMs,
          state: () => this.stateAt(name, vector),
          append: (generation, change, deadlineSeen = NEVER) =>
            this.#append(name, { change, generation, stamp, deadlineSeen }),
          newId: () => `${dot.origin} ${String(this.#steps).padStart(16, '0')}`,
        });
      keys.set(name, known);
      return known;
    };
    for (const [at, command] of commands.entries()) {
      stamp = stampAt(at);
      const opened = new Map([...keys].map(([name, { open }]) => [name, open]));
      if (this.#run(command, { nowMs, isLegacy, key }, dot)) continue;
      const failed = stamp;
      this.#remove(dot, (update) => update.stamp === failed);
      for (const [name, each] of keys) each.open = opened.get(name) ?? null;
    }
  }

  /** Returns false if the command consists of operations, which fail together, and one has failed. */
  #run(command: MergeCommand, view: View, dot: Dot): boolean {
    const { fromMs = 0, toMs = 0 } = command.upkeep?.expiring ?? {};
    for (const words of callsIn(command)) {
      const [name, key = ''] = words;
      const before = this.#steps;
      if (name !== 'expired') run(view, words);
      else if (!view.key(key).settle(fromMs, toMs))
        throw new Violation('expires-not-early', `${nameOf(dot)} clears ${key}, which has no expired generation`);
      if (command.calls === undefined && name === 'incrby' && this.#steps === before) return false;
    }
    return true;
  }

  #append(key: string, update: Omit<Update, 'step'>): void {
    const updates = this.#updates.get(key) ?? [];
    this.#updates.set(key, updates);
    updates.push({ ...update, step: ++this.#steps });
    this.#keys.get(nameOf(update.stamp.dot))?.add(key);
  }

  #remove(dot: Dot, matches: (update: Update) => boolean): void {
    const stays = (update: Update): boolean => nameOf(update.stamp.dot) !== nameOf(dot) || !matches(update);
    for (const key of this.keysOf(dot)) this.#updates.set(key, this.#updates.get(key)?.filter(stays) ?? []);
  }
}
