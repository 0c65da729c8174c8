import type { ReplicaId } from '../../../base/brand.js';
import { movesBetween } from '../../../cluster/planner/moves.js';
import { schedule } from '../../../cluster/planner/schedule.js';
import type { Candidate, Move } from '../../../cluster/planner/types.js';
import type { DeadReplicas } from './dead-replicas.js';
import { recoveryOf } from './lost-majorities.js';
import { assignmentAfter, begun } from './moves.js';
import type { RecordStore } from '../metadata/record-store.js';
import { strandedOf, type PlacedRecord } from '../metadata/records.js';

export interface RebalancerOptions {
  readonly store: RecordStore;
  readonly dead: Pick<DeadReplicas, 'ids' | 'stuck'>;
  /** Whether the replica is connected; true for this replica itself. */
  isUp(replica: ReplicaId): boolean;
  /** The replicas with their regions and racks, used to pair the sources and destinations of moves. */
  candidates(): readonly Candidate[];
}

/** On the system group's leader, starts the moves towards each keyspace's target, within the concurrency limits. */
export class Rebalancer {
  readonly #options: RebalancerOptions;
  #busy = false;

  constructor(options: RebalancerOptions) {
    this.#options = options;
  }

  check(records: readonly PlacedRecord[]): void {
    if (this.#busy || !this.#options.store.leads) return;
    for (const record of records) {
      const moves = this.#next(record, records);
      if (moves.length === 0) continue;
      this.#busy = true;
      const replaced = this.#options.store.replace(record, begun(record, moves));
      void replaced.catch(() => false).then(() => (this.#busy = false));
      return; // Other keyspaces wait until these moves count as running.
    }
  }

  #next(record: PlacedRecord, records: readonly PlacedRecord[]): readonly Move[] {
    const { target } = record;
    if (target === undefined) return [];
    const left = movesBetween(assignmentAfter(record), target, this.#options.candidates());
    const isStuck = this.#options.dead.stuck();
    const possible = left.filter(
      ({ partition, to }) =>
        !isStuck(record, partition) &&
        recoveryOf(record, partition) === undefined &&
        (to === null || (this.#options.isUp(to) && !strandedOf(record, partition).includes(to))),
    );
    if (possible.length === 0) return [];
    const dead = this.#options.dead.ids;
    const running = records.flatMap((other) =>
      (other.moves ?? []).map((move): Move => {
        // Moves of other keyspaces load the same replicas; they count under a partition number that none has.
        const partition = other === record ? move.partition : -1;
        // A finished or stuck transfer loads no replica, and a dead source sends nothing.
        if (move.arrived || isStuck(other, move.partition)) return { partition, from: null, to: null };
        return { partition, from: move.from !== null && dead.includes(move.from) ? null : move.from, to: move.to };
      }),
    );
    return schedule(possible, running);
  }
}
