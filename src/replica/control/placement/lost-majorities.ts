/**
 * The pure rules for placed partitions that have lost their majority: how they are recognised, and how their record changes
 * when an operator recovers them. repair/DESIGN.md has the reasoning.
 */
import { Buffer } from 'node:buffer';
import { logIndex, term, type ReplicaId, type Revision } from '../../../base/brand.js';
import { substitute } from '../../../cluster/planner/substitute.js';
import type { Candidate } from '../../../cluster/planner/types.js';
import { isBefore, type LogPosition } from '../../../engines/log/log.js';
import type { KvReader, Operation } from '../../../kv/types.js';
import { ENGINE_CAPABILITIES } from '../../capabilities.js';
import type { UnavailablePartition } from '../../system-control.js';
import { assignmentAfter, sameReplicas } from './moves.js';
import { parse, participantsOf, strandedOf, tenureOf, type KeyspaceRecord, type PlacedRecord, type Recovery } from '../metadata/records.js'; // prettier-ignore

const REPORT_PREFIX = 'stalled/';
const NO_FLOOR: LogPosition = { index: logIndex(0), term: term(0) };

/** The members of one replica that wait for their peers, by `stallKey`: the end of the log, or null for a lost copy. */
export type StallReport = Readonly<Record<string, LogPosition | null>>;

export function stallKey({ config, created }: PlacedRecord, partition: number): string {
  return `${created}x${config.partitions}/${partition}`;
}

export function readStallReport(reader: KvReader, replica: ReplicaId): StallReport {
  const item = reader.get(REPORT_PREFIX + replica);
  return item === undefined ? {} : (parse(item) as StallReport);
}

export function stallReport(replica: ReplicaId, report: StallReport): Operation {
  return { op: 'put', key: REPORT_PREFIX + replica, value: Buffer.from(JSON.stringify(report)), returnPrevious: true };
}

/** A replica as its partitions see it. One that is `empty` runs, and waits for the admission of a new data directory. */
export type Presence = StallReport | 'down' | 'empty' | 'removed';

/** The replicas that take part in the partition's quorums, or are about to. */
export function holdersIn(record: KeyspaceRecord, partition: number): readonly ReplicaId[] {
  const stranded = strandedOf(record, partition);
  return participantsOf(record, partition).filter((id) => !stranded.includes(id));
}

/** Describes the partition if it cannot go on with the holders that are up; otherwise null. */
export function diagnose(
  record: PlacedRecord,
  partition: number,
  presenceOf: (replica: ReplicaId) => Presence,
): UnavailablePartition | null {
  const key = stallKey(record, partition);
  const holders = holdersIn(record, partition);
  const [down, lost, working]: [ReplicaId[], ReplicaId[], ReplicaId[]] = [[], [], []];
  const ends: (readonly [ReplicaId, LogPosition])[] = [];
  for (const id of holders) {
    const presence = presenceOf(id);
    const end = typeof presence === 'string' ? null : presence[key];
    if (presence === 'down') down.push(id);
    else if (end === undefined) working.push(id);
    else if (end === null) lost.push(id);
    else ends.push([id, end]);
  }
  const isOrphaned = holders.every((id) => presenceOf(id) === 'removed');
  const found = { keyspace: record.config.name, partition, down, lost, isOrphaned };
  if (!ENGINE_CAPABILITIES[record.config.engine].order) {
    // A leaderless partition serves with any sound copy, but a rebuild also waits for absent holders.
    const absent = holders.filter((id) => typeof presenceOf(id) === 'string');
    const isAwaited = absent.length > 0 && lost.some((id) => !absent.includes(id));
    return isAwaited || working.length === 0 || (lost.length > 0 && 2 * working.length < holders.length)
      ? { ...found, survivors: working }
      : null;
  }
  // The destination of a move may follow, or have a copy, long before it counts in a quorum.
  const coming =
    ends.length === 0 ? null : record.moves?.find((move) => move.partition === partition && !move.arrived)?.to;
  const count = (ids: readonly ReplicaId[]): number => ids.filter((id) => id !== coming).length;
  if (count(working) > 0 || 2 * count(ends.map(([id]) => id)) > count(holders)) return null;
  const [best] = ends.sort(([, one], [, other]) => Number(isBefore(one, other)) - Number(isBefore(other, one)));
  return { ...found, survivors: best === undefined ? [] : [best[0]] };
}

/** The replicas that may receive copies. */
export interface Receivers {
  /** All voters, for their regions and racks. */
  readonly voters: readonly Candidate[];
  /** The voters that run and are not drained, also those with an empty data directory. */
  readonly running: readonly ReplicaId[];
}

/** The holders that a recovered partition is to have again: those that run, and a substitute for each of the others. */
export function refillOf(
  record: KeyspaceRecord,
  { partition, survivors }: Pick<UnavailablePartition, 'partition' | 'survivors'>,
  { running, voters }: Receivers,
): readonly ReplicaId[] {
  const planned = record.target ?? assignmentAfter(record);
  const before = recoveryOf(record, partition)?.refill ?? planned[partition] ?? [];
  const refill = [...new Set([...survivors, ...before.filter((id) => running.includes(id))])].slice(0, before.length);
  const load = new Map<ReplicaId, number>();
  for (const id of planned.flat()) load.set(id, (load.get(id) ?? 0) + 1);
  const placeOf = (id: ReplicaId): Candidate =>
    voters.find((each) => each.id === id) ?? { id, region: null, rack: null };
  for (const gone of before.filter((id) => !refill.includes(id))) {
    const candidates = running.filter((id) => !refill.includes(id)).map(placeOf);
    const perRegion = record.config.placement?.perRegion === true;
    const others = refill.map(placeOf);
    const to = substitute({ partition, lost: placeOf(gone), others, candidates, perRegion, present: [], load });
    if (to !== null && refill.length < before.length) refill.push(to);
  }
  return refill;
}

export function recoveryOf({ recoveries = [] }: KeyspaceRecord, partition: number): Recovery | undefined {
  return recoveries.find((each) => each.partition === partition);
}

/** Records a recovery, or with null withdraws the one of the partition. */
export function withRecovery(record: KeyspaceRecord, partition: number, recovery: Recovery | null): KeyspaceRecord {
  const others = (record.recoveries ?? []).filter((each) => each.partition !== partition);
  const recoveries = recovery === null ? others : [...others, recovery];
  return { ...record, recoveries: recoveries.length === 0 ? undefined : recoveries };
}

/**
 * Makes `kept` the only holders of the partition, and ends its moves. The others thereby leave the group, and can return only in
 * a new tenure. `revision` names the keyspace's new history.
 */
export function narrowed(
  record: KeyspaceRecord,
  partition: number,
  kept: readonly ReplicaId[],
  revision: Revision,
): KeyspaceRecord {
  const stays = [...kept, ...strandedOf(record, partition)].map((id) => [id, tenureOf(record, partition, id)] as const);
  // With a floor, no member derives the group's initial membership from the assignment.
  const moved = { stays: Object.fromEntries(stays), floor: record.moved?.[partition]?.floor ?? NO_FLOOR };
  const only = (holders: readonly ReplicaId[], at: number): readonly ReplicaId[] => (at === partition ? kept : holders);
  return {
    ...record,
    assignment: (record.assignment ?? []).map(only),
    target: record.target?.map(only),
    repairs: record.repairs?.filter((repair) => repair.partition !== partition),
    moves: (record.moves ?? []).filter((move) => move.partition !== partition),
    moved: { ...record.moved, [partition]: moved },
    recoveredAt: revision,
  };
}

/** Gives the partition to one replica in a new tenure, in which it has no data. */
export function emptied(
  record: KeyspaceRecord,
  partition: number,
  holder: ReplicaId,
  revision: Revision,
): KeyspaceRecord {
  const next = narrowed(record, partition, [holder], revision);
  const lastMove = (record.lastMove ?? 0) + 1;
  const stays = { ...next.moved?.[partition]?.stays, [holder]: lastMove };
  return { ...next, lastMove, moved: { ...next.moved, [partition]: { stays, floor: NO_FLOOR } } };
}

/** Ends a recovery, and has the partition copied to `refill`. `floor` is a committed position from after the recovery. */
export function refilled(
  record: KeyspaceRecord,
  partition: number,
  refill: readonly ReplicaId[],
  floor: LogPosition = NO_FLOOR,
): KeyspaceRecord {
  const planned = assignmentAfter(record);
  const target = (record.target ?? planned).map((holders, at) => (at === partition ? refill : holders));
  const moved = { ...record.moved, [partition]: { stays: record.moved?.[partition]?.stays ?? {}, floor } };
  return withRecovery(
    { ...record, moved, target: sameReplicas(planned, target) ? undefined : target },
    partition,
    null,
  );
}
