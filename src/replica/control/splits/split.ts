import { split as doubled } from '../../../cluster/planner/split.js';
import { logIndex, term, type ReplicaId, type Revision } from '../../../base/brand.js';
import type { Command, Operation } from '../../../kv/types.js';
import { ENGINE_CAPABILITIES } from '../../capabilities.js';
import {
  attemptOf,
  cancelledSplitOf,
  replacement,
  type KeyspaceRecord,
  type Moved,
  type PlacedRecord,
} from '../metadata/records.js';
import { withoutReports, type SplitReports } from './split-reports.js';

/**
 * The pure transitions of a keyspace record during a split, which turns each partition p into 2p and 2p + 1. The
 * phases, and the reports between them:
 *
 *   begun       every replica pre-copies its partitions into their children, while writes continue
 *   copied      report: a replica's copy lacks only recent changes
 *   held        all have copied: every replica holds back new writes
 *   holding     report: a replica is doing so
 *   membership  report: the leader has closed the parent to writes; each member now completes its children
 *   settled     the leaderless equivalent: all others have a replica's writes; once all report it, they are identical
 *   prepared    report: a member has complete children
 *   closed      report: enough members are prepared, and the parent serves no more reads
 *   done        all parents are closed: every replica switches to the children, and deletes the parents once it has those
 *   cancelled   replaces any step before `done`: leaders reopen the parents, and every replica deletes its children
 *
 * `done` and `cancelled` both replace the record by compare-and-swap, so only one of them happens. Until `done` the
 * parents have all writes, and the children serve nothing.
 */
export function splitBegun(record: KeyspaceRecord): KeyspaceRecord {
  return { ...record, splitting: { isHeld: false, mayRollBack: true } };
}

export function held(record: KeyspaceRecord): KeyspaceRecord {
  return { ...record, splitting: { ...record.splitting, isHeld: true } };
}

/** Whether the split can be cancelled. A stored split that began beside release 0.2 can be only before the hold, which closes the parents. */
export function mayCancel({ splitting }: KeyspaceRecord): boolean {
  return splitting !== undefined && (!splitting.isHeld || splitting.mayRollBack === true);
}

/** Builds the operations that cancel a split, provided that the record is unchanged. */
export function cancellation(record: PlacedRecord, reason: string): readonly Operation[] {
  const { config, splitting } = record;
  const rollbacks = attemptOf(record) + (splitting?.isHeld === true ? 1 : 0);
  const count = (cancelledSplitOf(record)?.count ?? 0) + 1;
  const cancelledSplit = { partitions: config.partitions, count, rollbacks, reason };
  return [
    ...replacement(record, { ...record, splitting: undefined, cancelledSplit }),
    ...withoutReports(splitting?.reports),
  ];
}

/** The command that raises a group's closing level. It changes no key, because its condition never holds. */
export function closing(closes: number): Command {
  const nothing = { op: 'delete', key: '\0', condition: { kind: 'revision', revision: 0 as Revision } } as const;
  return { operations: [nothing], closes };
}

/** The log position at which every child starts, on every member: a checkpoint without a log before it. */
export const SPLIT_POINT = { index: 1, term: 1 } as const;

/**
 * Switches the record to the new layout. A replica without prepared children fetches them like a move's destination.
 */
export function splitDone(record: KeyspaceRecord): KeyspaceRecord {
  const { assignment, config, leaders } = record;
  const partitions = 2 * config.partitions;
  // Children restart their epochs, but positions from before a forced promotion must still be refused.
  const forced = Object.entries(record.splitting?.reports?.memberships ?? {}).flatMap(([partition, { forcedEpoch }]) =>
    forcedEpoch === undefined ? [] : [[`${config.partitions}/${partition}`, forcedEpoch] as const],
  );
  const moved: Moved = { stays: {}, floor: { index: logIndex(SPLIT_POINT.index), term: term(SPLIT_POINT.term) } };
  return {
    ...record,
    config: { ...config, partitions },
    ...(assignment !== undefined && { assignment: doubled(assignment) }),
    ...(leaders !== undefined && { leaders: doubled(leaders) }),
    moved: Object.fromEntries(Array.from({ length: partitions }, (_, partition) => [partition, moved])),
    ...(forced.length > 0 && { forcedEpochs: { ...record.forcedEpochs, ...Object.fromEntries(forced) } }),
    ...(record.isSplit !== true && { firstPartitions: config.partitions }),
    isSplit: true,
    splitting: undefined,
    cancelledSplit: undefined,
  };
}

/** The cluster as one replica sees it. */
export interface Replicas {
  readonly voters: readonly ReplicaId[];
  readonly learners: readonly ReplicaId[];
  /** Whether the replica is connected; true for this replica itself. */
  isUp(replica: ReplicaId): boolean;
}

/** The replicas that must take part in the split of a partition. In a leaderless group learners take writes too. */
export function holdersOf(
  record: KeyspaceRecord,
  partition: number,
  { learners, voters }: Replicas,
): readonly ReplicaId[] {
  const placed = record.assignment?.[partition];
  if (placed !== undefined) return placed;
  return ENGINE_CAPABILITIES[record.config.engine].order ? voters : [...voters, ...learners];
}

/**
 * Whether the split can finish without a minority of a group, to which Raft later sends the children as snapshots. A
 * semisync member without them would count as never started, and a leaderless one may have unreplicated writes. After a
 * rollback, an absent member may keep outdated children.
 */
export function toleratesMinority(record: KeyspaceRecord): boolean {
  return record.config.engine === 'raft' && attemptOf(record) === 0;
}

/** Whether the children of a partition can take its place. */
export function isReady(record: KeyspaceRecord, reports: SplitReports, partition: number, replicas: Replicas): boolean {
  if (ENGINE_CAPABILITIES[record.config.engine].order) return reports.closed.includes(partition);
  return holdersOf(record, partition, replicas).every((id) => reports.prepared[partition]?.includes(id));
}

/**
 * The replicas that the split waits for. Before the hold, an empty list means that the hold can begin and finish with
 * the replicas that are up.
 */
export function awaitedBy(record: KeyspaceRecord, reports: SplitReports, replicas: Replicas): readonly ReplicaId[] {
  const awaitedIn = record.splitting?.isHeld === true ? awaitedInHold : awaitedInCopy;
  const partitions = Array.from({ length: record.config.partitions }, (_, partition) => partition);
  return [...new Set(partitions.flatMap((partition) => awaitedIn(record, reports, partition, replicas)))].sort();
}

function awaitedInCopy(
  record: KeyspaceRecord,
  { copied }: SplitReports,
  partition: number,
  replicas: Replicas,
): readonly ReplicaId[] {
  const holders = holdersOf(record, partition, replicas);
  const down = holders.filter((id) => !replicas.isUp(id));
  const mayMiss = toleratesMinority(record) && 2 * down.length < holders.length;
  // `copied` also confirms that a replica has deleted the children of earlier attempts, which learners write too.
  const mayBeOutdated = attemptOf(record) > 0 && record.assignment === undefined ? replicas.learners : [];
  return [
    ...holders.filter((id) => (down.includes(id) ? !mayMiss : !copied.includes(id))),
    ...mayBeOutdated.filter((id) => !copied.includes(id)),
  ];
}

function awaitedInHold(
  record: KeyspaceRecord,
  reports: SplitReports,
  partition: number,
  replicas: Replicas,
): readonly ReplicaId[] {
  if (isReady(record, reports, partition, replicas)) return [];
  const holders = holdersOf(record, partition, replicas);
  // Name only the replicas that are down, if any: they block the others' next steps.
  const down = holders.filter((id) => !replicas.isUp(id));
  return down.length > 0 ? down : holders.filter((id) => reports.prepared[partition]?.includes(id) !== true);
}
