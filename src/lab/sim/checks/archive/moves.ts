import type { GroupId } from '../../../../base/brand.js';
import { valueOf } from '../../../../commands/arguments.js';
import { parseRecord, type KeyMove } from '../../../../kv/move-record.js';
import { PRIVATE } from '../../../../kv/private-records.js';
import { holds, settleMoves } from '../../../../transfer/archive/moves.js';
import type { ReplayedPartition } from '../../../../transfer/archive/replayed-partition.js';
import { unlessDamaged } from '../../world/damaged-reads.js';
import { partitionOfGroup } from '../../world/group-names.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import type { PartitionHistories } from './histories.js';

/** A move, with the latest cluster times at which its first record and its last one were applied. */
export interface KnownMove {
  readonly move: KeyMove;
  readonly fromMs: number;
  toMs: number;
}

/** Records the moves between databases. The workload writes each of their keys once, and never deletes it. */
export class MoveHistories implements Observer {
  readonly #times: PartitionHistories;
  readonly #moves = new Map<number, KnownMove>();

  constructor(times: PartitionHistories) {
    this.#times = times;
  }

  get all(): readonly KnownMove[] {
    return [...this.#moves.values()];
  }

  onApplied(process: SimProcess, log: GroupId): void {
    const reader = process.memberOf(partitionOfGroup(log))?.reader;
    if (reader === undefined || !('unsettledRecords' in reader)) return;
    for (const [name, item] of unlessDamaged(process.disk, () => reader.unsettledRecords?.(Infinity)) ?? []) {
      const move = name.startsWith(PRIVATE.move) ? parseRecord(Buffer.from(valueOf(item)).toString())?.move : undefined;
      if (move === undefined) continue;
      const nowMs = Math.ceil(this.#times.latestMs);
      this.#moves.set(move.id, { move, fromMs: this.#moves.get(move.id)?.fromMs ?? nowMs, toMs: nowMs });
    }
  }
}

/** Throws unless the key of a move that has begun is in exactly one of the partitions, once their moves are settled. */
export function checkMovedOnce(
  { from, key, to }: KeyMove,
  partitions: readonly ReplayedPartition[],
  when: string,
): void {
  const settled = settleMoves(partitions);
  const places = [from, to].filter((keyspace) => {
    const decided = settled.get(keyspace)?.get(key);
    const replayed = partitions.find((each) => holds(each, keyspace, key))?.read(key) ?? null;
    return (decided === undefined ? replayed : decided) !== null;
  });
  if (places.length === 1) return;
  throw new Violation(
    'restore-moved-once',
    `${when}, ${key.slice(0, 40)} is in ${places.join(' and ') || 'no database'}`,
  );
}
