import { covers, type Dot, type Vector } from '../../../../base/dot.js';
import { GENERATIONS_LEVEL } from '../../../../kv/feature-level.js';
import type { MergeCommand } from '../../../../replica/groups/leaderless/merge-executor.js';
import type { StragglerEntry } from '../../../../kv/merged/stragglers.js';
import { Violation } from '../../world/types.js';
import { nameOf, type Execution, type KnownBatch } from '../leaderless/truth.js';
import { BatchKey } from './batch-key.js';
import { callsIn, run, type View } from './commands.js';
import { stateOf, valueOf, type KeyState, type Value } from './specification.js';
import { hasSeen, latest, NEVER, only, ZERO, type Stamp, type Update, type UpdateOf } from './updates.js';

/** Every update of a group, derived from the commands of its batches and never from their effects. */
export class MergeHistory {
  readonly #updates = new Map<string, Update[]>();
  /** The keys that each batch has updated, by its dot. */
  readonly #keys = new Map<string, Set<string>>();
  /** The states that were computed, by key and the steps of its updates. Most are needed once per member. */
  readonly #states = new Map<string, KeyState>();
  /** The stamps of the commands of plain batches. */
  readonly #plain = new WeakSet<Stamp>();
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
    const updates = this.#updatesAt(key, vector);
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
      const stamp = stampAt(at);
      this.#plain.add(stamp);
      this.#append(key, { change, generation: null, stamp, deadlineSeen: NEVER });
    }
  }

  #execute({ commands, stepMs = 0, uncollected }: Execution, stampAt: (at: number) => Stamp): void {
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
      for (const entry of (command as MergeCommand).restated ?? []) this.#restate(entry, stamp);
      const opened = new Map([...keys].map(([name, { open }]) => [name, open]));
      if (this.#run(command, { nowMs, ttlStartMs: nowMs + stepMs, isLegacy, key }, dot)) continue;
      const failed = stamp;
      this.#remove(dot, (update) => update.stamp === failed);
      for (const [name, each] of keys) each.open = opened.get(name) ?? null;
    }
  }

  /** Rule 18. The member chooses the time, but only a plain write that it has may be restated. */
  #restate([key, { counter, deadlineMs, value: bytes }]: StragglerEntry, stamp: Stamp): void {
    const [value, deadline] = [bytes && Buffer.from(bytes).toString('latin1'), deadlineMs || NEVER];
    const wasWritten = this.#plainWrites(key, stamp.seen).some(
      (each) => each.stamp.counter === counter && each.change.value === value && each.change.deadline === deadline,
    );
    if (!wasWritten)
      throw new Violation('stragglers-restated', `${nameOf(stamp.dot)} restates a write of ${key} that no client made`);
    const change = { kind: 'set', type: 'string', value, rank: counter + 0.5 } as const;
    this.#append(key, { change, generation: value === null ? null : ZERO, stamp, deadlineSeen: deadline });
    const before = this.stateAt(key, stamp.seen).generations.find(({ id }) => id === ZERO);
    if (value !== null && deadline > (before?.deadline ?? NEVER))
      this.#append(key, { change: { kind: 'deadline', deadline }, generation: ZERO, stamp, deadlineSeen: deadline });
  }

  #plainWrites(key: string, vector: Vector): readonly UpdateOf<'item'>[] {
    return only(this.#updatesAt(key, vector), 'item').filter(({ stamp }) => this.#plain.has(stamp));
  }

  #updatesAt(key: string, vector: Vector): readonly Update[] {
    return this.#updates.get(key)?.filter(({ stamp }) => covers(vector, stamp.dot)) ?? [];
  }

  /** A plain write that an adopted value has outlived, although it is later than the item and concurrent with the adoption. */
  undoneWrite(key: string, vector: Vector): Dot | undefined {
    const set = latest(
      only(
        this.stateAt(key, vector).generations.flatMap(({ data }) => data),
        'set',
      ),
    );
    const rank = set?.change.rank;
    if (set === undefined || rank === undefined) return undefined;
    return this.#plainWrites(key, vector).find((each) => each.stamp.counter > rank && !hasSeen(set, each))?.stamp.dot;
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
