/** The groups from which `kvorum recover` goes on, at whatever step of a split the survivor has stopped. */
import { logIndex, term, type GroupId } from '../../../base/brand.js';
import { hasLeader } from '../../../base/engines.js';
import { systemScheduler } from '../../../base/scheduler.js';
import { votersOnly, type Membership } from '../../../engines/raft/membership.js';
import { KvStateMachine } from '../../../state-machine/index.js';
import { groupBetween, groupsOfRecord, preparedGroups, type PlacedRecord } from '../metadata/records.js';
import {
  childPosition,
  copyFromParent,
  foldLog,
  formerLayoutOf,
  hasHistory,
  latestParentOf,
} from '../splits/former-parents.js';
import type { StoppedDirectory, StoppedGroup } from './directory.js';
import { wasDeleted } from './state.js';

/** A leader-based partition that the records give to the replica, and of which it has neither a checkpoint nor an entry. */
export interface AbsentPartition {
  readonly record: PlacedRecord;
  readonly partition: number;
  readonly group: GroupId;
  /** The parent that the replica has kept, if it has missed the partition's split. */
  readonly parent: StoppedGroup | undefined;
}

export function isFormerParent(records: readonly PlacedRecord[], group: GroupId): boolean {
  return records.some((record) => formerLayoutOf(record, group) !== null);
}

/** The stored groups that are in use: neither deleted, nor replaced by a split, nor the children of an unfinished split. */
export function liveGroups(stopped: StoppedDirectory, records: readonly PlacedRecord[]): readonly StoppedGroup[] {
  const prepared = new Set(records.flatMap(preparedGroups));
  return stopped.groups.filter(
    (each) => !prepared.has(each.group) && !wasDeleted(stopped, each, records) && !isFormerParent(records, each.group),
  );
}

/** Whether a leader-based group has an entry or a checkpoint. A compacted log without a checkpoint is damage, which opening reports. */
export function hasData({ log, mark }: StoppedGroup): boolean {
  return hasHistory(log, mark) || (log?.baseIndex ?? 0) > 0;
}

export function absentPartitions(
  stopped: StoppedDirectory,
  records: readonly PlacedRecord[],
): readonly AbsentPartition[] {
  const { groups, self } = stopped;
  const filled = groups.filter(hasData);
  const stored = new Map(filled.map((each) => [each.group, each]));
  const whole = filled.flatMap((each) => (wasDeleted(stopped, each, records) ? [] : each.group));
  return records.flatMap((record) =>
    groupsOfRecord(record).flatMap((_, partition) => {
      const group = groupBetween(record, partition, self);
      const isHeld = record.assignment?.[partition]?.includes(self) !== false;
      if (!hasLeader(record.config) || !isHeld || stored.has(group)) return [];
      const parent = latestParentOf(record, partition, whole, self);
      return { record, partition, group, parent: parent && stored.get(parent) };
    }),
  );
}

/** Whether the other holders have begun the partition with keys that this replica has yet to fetch. */
export function isUnfetchedChild({ record }: AbsentPartition): boolean {
  return record.isSplit === true && record.config.engine === 'raft';
}

/** Whether the replica has an unfetched child's keys from before the split: in the parent, or in the child's pre-copy. */
export function hasOlderCopy({ groups }: StoppedDirectory, { group, parent }: AbsentPartition): boolean {
  return parent !== undefined || groups.some((each) => each.group === group && each.mark !== null);
}

/** An absent partition as it is once `beginChild` has run, or as a new group. `cluster` is the system group's membership. */
export function asBegun(stopped: StoppedDirectory, absent: AbsentPartition, cluster: Membership): StoppedGroup {
  const { group, partition, record } = absent;
  const { engine, name: keyspace } = record.config;
  const holders = record.assignment?.[partition];
  const membership = holders === undefined ? cluster : votersOnly(holders);
  const first = { index: logIndex(0), membership };
  const { log, store = null } = stopped.groups.find((each) => each.group === group) ?? {};
  // A semisync group takes its first members from the record.
  const memberships = engine === 'raft' ? { committed: first, latest: first } : (log?.memberships ?? null);
  const empty = { hardState: log?.hardState ?? null, baseIndex: logIndex(0), baseTerm: term(0), entries: [] };
  const begun = { group, keyspace, engine: engine === 'raft' ? engine : 'semisync', store } as const;
  if (!isUnfetchedChild(absent)) return { ...begun, log: { ...empty, memberships }, mark: null };
  const mark = { ...childPosition(term(1), membership), meta: new Uint8Array() };
  return { ...begun, log: { ...empty, memberships: null }, mark };
}

/**
 * Writes the first checkpoint of an unfetched child: from its parent, else from its pre-copy, else empty. The former members
 * must refuse the data directory by now, because their child has other keys at the same index.
 */
export async function beginChild(
  stopped: StoppedDirectory,
  absent: AbsentPartition,
  cluster: Membership,
): Promise<void> {
  const { group, parent, partition, record } = absent;
  const { mark: position } = asBegun(stopped, absent, cluster);
  if (position === null) return;
  const child = stopped.storeOf(group);
  if (parent === undefined) {
    const meta = child.mark?.meta ?? KvStateMachine.open(child, null).freeze().meta;
    return await child.write({ ...position, meta }, []);
  }
  const source = stopped.storeOf(parent.group);
  await foldLog(parent.group, source, parent.log, systemScheduler);
  await copyFromParent(record, partition, { child, parent: source }, position, systemScheduler);
}
