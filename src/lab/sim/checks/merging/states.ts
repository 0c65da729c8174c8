import type { ReplicaId } from '../../../../base/brand.js';
import type { Vector } from '../../../../base/dot.js';
import { sameVector } from '../../../../engines/leaderless/vector.js';
import type { LeaderlessMember } from '../../../../replica/groups/leaderless/member.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import { stateOf } from '../leaderless/convergence.js';
import type { LeaderlessFacts } from '../leaderless/facts.js';
import type { LeaderlessCheckOptions } from '../leaderless/index.js';
import { nameOf } from '../leaderless/truth.js';
import { ABSENT, describeKey, describeValue } from './describe.js';
import { MergeHistory } from './history.js';

/** All keys of a member are compared at every so many of its states, and otherwise those that new batches name. */
const ALL_KEYS_EVERY = 64;

interface Compared {
  readonly member: LeaderlessMember;
  readonly vector: Vector;
  readonly states: number;
}

/**
 * Compares a member with the specification after each turn that changes its vector. The specification collects nothing
 * and takes batches whole, so a resurrected element, a lost or doubled increment and half a transaction all differ from it.
 */
export class MergeStateChecks implements Observer {
  readonly history: MergeHistory;
  readonly #facts: LeaderlessFacts;
  readonly #belongs: (key: string) => boolean;
  readonly #last = new Map<ReplicaId, Compared>();

  constructor(facts: LeaderlessFacts, { belongs = () => true, conflicts }: LeaderlessCheckOptions) {
    this.history = new MergeHistory(conflicts === 'siblings');
    this.#facts = facts;
    this.#belongs = belongs;
    facts.onNew((batch) => this.history.add(batch));
  }

  onTurn(process: SimProcess): void {
    const { id, leaderless: member } = process;
    if (member === null || !member.merges) return;
    const { vector } = member.kv;
    const last = [this.#last.get(id)].find((compared) => compared?.member === member);
    if (last !== undefined && sameVector(last.vector, vector)) return;
    const states = (last?.states ?? 0) + 1;
    this.#last.set(id, { member, vector: new Map(vector), states });
    if (last === undefined || states % ALL_KEYS_EVERY === 0) return this.compareAll(process);
    const keys = new Set<string>();
    for (const [origin, lastSeq] of vector) {
      for (let seq = (last.vector.get(origin) ?? 0) + 1; seq <= lastSeq; seq++)
        for (const key of this.history.keysOf({ origin, seq })) keys.add(key);
    }
    for (const key of keys) this.compare(process, key);
  }

  /** Checks a member of a group that has converged. */
  atEnd(process: SimProcess): void {
    this.compareAll(process);
    const kv = process.leaderless?.kv;
    if (kv?.merged.hasGenerations !== true) return;
    for (const key of [...this.history.keys].filter(this.#belongs)) {
      const undone = this.history.undoneWrite(key, kv.vector);
      if (undone !== undefined)
        throw new Violation('stragglers-restated', `an adoption of ${key} undoes ${nameOf(undone)} at ${process.id}`);
    }
  }

  /** Compares every key, and the listing of keys. */
  compareAll(process: SimProcess): void {
    const { disk, id, leaderless } = process;
    if (leaderless?.merges !== true) return;
    for (const key of this.history.keys) this.compare(process, key);
    unlessDamaged(disk, () => {
      const { reader } = leaderless;
      const present = [...this.history.keys].filter((key) => reader.has(key)).toSorted();
      const { items } = reader.scan({ start: '', end: null, limit: present.length + 1, maxBytes: Infinity });
      const listed = items.map(([key]) => key);
      if (listed.join() === present.join() && reader.size === present.length) return;
      throw new Violation(
        'merged-listing',
        `${id} has ${present.join()}; it counts ${reader.size} and lists ${listed.join()}`,
      );
    });
  }

  compare({ disk, id, leaderless }: SimProcess, key: string): void {
    if (leaderless === null || !this.#belongs(key)) return;
    const { kv, reader } = leaderless;
    const value = this.history.valueAt(key, kv.vector, reader.nowMs);
    const shown = unlessDamaged(disk, () => describeKey(reader, key));
    this.#facts.stats.mergedKeys++;
    if (value !== null && value.hidden.length > 0) this.#facts.stats.typeConflicts++;
    if (shown === null || shown === describeValue(value)) return;
    // An expired item from before a switch is collected without a write, even if the time is corrected later.
    if (shown === ABSENT && value?.rank !== undefined && value.deadline <= this.#facts.timeMaxMs) return;
    throw new Violation(
      'merged-as-specified',
      `${id} shows ${key} as ${shown}, not as ${describeValue(value)}, at ${stateOf(leaderless)}`,
    );
  }
}
