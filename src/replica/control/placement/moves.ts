import { assertDefined } from '../../../base/assert.js';
import type { ReplicaId } from '../../../base/brand.js';
import type { Assignment, Move } from '../../../cluster/planner/types.js';
import type { PartitionMove } from '../../system-control.js';
import type { KeyspaceRecord, Moved, StrandedCopy } from '../metadata/records.js';

/**
 * The pure transitions of a keyspace record during partition moves. A move has three steps, each one change of the
 * record: `begun`; `arrived`, when the destination has all data and replaces the source in the assignment; and `left`,
 * when the source has left the group and deletes its data.
 */

/** Sets the assignment towards which the partitions move, in place of an earlier plan. */
export function retargeted<Stored extends KeyspaceRecord>(record: Stored, target: Assignment): Stored {
  return { ...record, target: sameReplicas(assignmentAfter(record), target) ? undefined : target, repairs: undefined };
}

/** Records the start of moves. A move that only removes a copy counts as arrived at once. */
export function begun(record: KeyspaceRecord, moves: readonly Move[]): KeyspaceRecord {
  const { lastMove = 0, moves: running = [] } = record;
  const added = moves.map((move, at): PartitionMove => ({ ...move, number: lastMove + at + 1, arrived: false }));
  let next: KeyspaceRecord = { ...record, lastMove: lastMove + added.length, moves: [...running, ...added] };
  for (const { number, to } of added) if (to === null) next = arrived(next, number);
  return next;
}

/** Records that the destination of a move has all data. `floor` becomes the partition's `Moved.floor`. */
export function arrived(record: KeyspaceRecord, number: number, floor?: Moved['floor']): KeyspaceRecord {
  const move = moveNamed(record, number);
  const { from, partition, to } = move;
  const swap = (id: ReplicaId): readonly ReplicaId[] => (id !== from ? [id] : to === null ? [] : [to]);
  const holders = record.assignment?.[partition] ?? [];
  const next = [...holders.flatMap(swap), ...(from === null && to !== null ? [to] : [])];
  const stays = { ...record.moved?.[partition]?.stays, ...(to !== null && { [to]: number }) };
  const changed: KeyspaceRecord = {
    ...record,
    assignment: replaced(record.assignment ?? [], partition, next),
    ...(record.leaders?.[partition] === from && { leaders: replaced(record.leaders ?? [], partition, to) }),
    moves: (record.moves ?? []).map((each) => (each === move ? { ...each, arrived: true } : each)),
    moved: { ...record.moved, [partition]: movedWith(record, partition, stays, floor) },
  };
  return from === null ? left(changed, number) : changed;
}

/** Records that the source of a move has left the group, which ends the move. */
export function left(record: KeyspaceRecord, number: number, floor?: Moved['floor']): KeyspaceRecord {
  const { from, partition } = moveNamed(record, number);
  const stays = Object.entries(record.moved?.[partition]?.stays ?? {}).filter(([id]) => id !== from);
  const { target } = record;
  const moves = (record.moves ?? []).filter((move) => move.number !== number);
  const isDone = target === undefined || (moves.length === 0 && sameReplicas(record.assignment ?? [], target));
  return {
    ...record,
    ...(isDone && { target: undefined, repairs: undefined }),
    moves,
    moved: { ...record.moved, [partition]: movedWith(record, partition, Object.fromEntries(stays), floor) },
  };
}

/** Whether the destination of a running move has been dropped from the target, for example because it failed. */
export function isUnwanted({ target }: KeyspaceRecord, { arrived: isHere, partition, to }: PartitionMove): boolean {
  return !isHere && to !== null && target?.[partition]?.includes(to) === false;
}

/** Records that a move was abandoned; the partition keeps its assignment. */
export function abandoned(record: KeyspaceRecord, number: number): KeyspaceRecord {
  const { assignment = [], target } = record;
  const moves = (record.moves ?? []).filter((move) => move.number !== number);
  const isDone = target === undefined || (moves.length === 0 && sameReplicas(assignment, target));
  return { ...record, ...(isDone && { target: undefined, repairs: undefined }), moves };
}

/**
 * Gives a replica back the partitions that it has handed over and not yet left, in place of their destinations. After
 * `kvorum recover` it has their only copy, and could never leave their groups. Returns `record` itself if there is none.
 */
export function takenBack<Stored extends KeyspaceRecord>(record: Stored, source: ReplicaId): Stored {
  const own = (record.moves ?? []).filter((move) => move.arrived && move.from === source);
  if (own.length === 0) return record;
  const back = (holders: readonly ReplicaId[], partition: number): readonly ReplicaId[] => {
    const move = own.find((each) => each.partition === partition);
    return move === undefined || holders.includes(source)
      ? holders
      : [source, ...holders.filter((id) => id !== move.to)];
  };
  return {
    ...record,
    assignment: record.assignment?.map(back),
    target: record.target?.map(back),
    moves: record.moves?.filter((move) => !own.includes(move)),
  };
}

/**
 * Records that the dead sources of leaderless moves are stranded. A move that has arrived ends; another goes on as one
 * that adds a copy, so that quorums need not wait for its destination.
 */
export function stranded(record: KeyspaceRecord, ofDead: readonly PartitionMove[]): KeyspaceRecord {
  const copies = ofDead.flatMap(({ from, partition }) => (from === null ? [] : { partition, replica: from }));
  const assignment = (record.assignment ?? []).map((holders, partition) =>
    holders.filter((id) => !copies.some((copy) => copy.partition === partition && copy.replica === id)),
  );
  const moves = (record.moves ?? []).map((move) => (ofDead.includes(move) ? { ...move, from: null } : move));
  let next: KeyspaceRecord = { ...record, assignment, moves, stranded: [...(record.stranded ?? []), ...copies] };
  for (const move of ofDead) if (move.arrived) next = left(next, move.number);
  return next;
}

/**
 * Makes each stranded copy the source of a move that has arrived, which hands over its writes and then ends as usual.
 * The partitions must be distinct, and have no running move.
 */
export function resumed(record: KeyspaceRecord, copies: readonly StrandedCopy[]): KeyspaceRecord {
  const rest = (record.stranded ?? []).filter((copy) => !copies.includes(copy));
  const moves = copies.map(({ partition, replica }) => ({ partition, from: replica, to: null }));
  return begun({ ...record, stranded: rest.length === 0 ? undefined : rest }, moves);
}

function movedWith(
  { moved }: KeyspaceRecord,
  partition: number,
  stays: Moved['stays'],
  floor = moved?.[partition]?.floor,
): Moved {
  return { stays, ...(floor !== undefined && { floor }) };
}

function moveNamed({ moves = [] }: KeyspaceRecord, number: number): PartitionMove {
  return assertDefined(
    moves.find((move) => move.number === number),
    `move ${number} is under way`,
  );
}

function replaced<T>(list: readonly T[], at: number, value: T): readonly T[] {
  return list.map((each, position) => (position === at ? value : each));
}

/** Compares two assignments, ignoring the order of replicas within a partition. */
export function sameReplicas(one: Assignment, other: Assignment): boolean {
  return one.every((replicas, partition) => {
    const there = other[partition] ?? [];
    return replicas.length === there.length && replicas.every((id) => there.includes(id));
  });
}

/** The assignment that results when the running moves finish. */
export function assignmentAfter({ assignment = [], moves = [] }: KeyspaceRecord): Assignment {
  const coming = moves.filter((move) => !move.arrived);
  return assignment.map((holders, partition) => {
    const move = coming.find((each) => each.partition === partition);
    if (move === undefined) return holders;
    return [...holders.filter((id) => id !== move.from), ...(move.to === null ? [] : [move.to])];
  });
}
