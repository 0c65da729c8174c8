/**
 * A Raft split finishes without a minority. A replica that has missed it has only the parent until it has fetched the
 * children, so a recovery from that replica copies the children from the parent.
 */
import { assertDefined } from '../../../base/assert.js';
import { logIndex, parseGroupId, type GroupId, type ReplicaId, type Term } from '../../../base/brand.js';
import { partitionOf } from '../../../base/hash-slot.js';
import type { Scheduler } from '../../../base/scheduler.js';
import { UNKNOWN_MEMBERSHIP, type Membership } from '../../../engines/raft/membership.js';
import { keysOfRecords, metasOfParts, recordsOfPart } from '../../../kv/split.js';
import type { KeyString } from '../../../kv/types.js';
import { KvStateMachine } from '../../../state-machine/index.js';
import type { CheckpointMark, CheckpointStore, RecoveredGroup } from '../../../storage/storage.js';
import { membershipCodec } from '../../../wire/membership-codec.js';
import { isOfRecord } from '../../groups/groups.js';
import { recoverLog } from '../../groups/ordered/recover.js';
import { isGroupOf, type PlacedRecord } from '../metadata/records.js';
import { EVERYTHING, inTurns } from './child-checkpoints.js';
import { SPLIT_POINT } from './split.js';

type Turns = Pick<Scheduler, 'nextTurn'>;

/** The number of partitions of the layout that a split has replaced and `group` belongs to; null for any other group. */
export function formerLayoutOf(record: PlacedRecord, group: GroupId): number | null {
  const { config, firstPartitions = config.partitions / 2, isOfTopology, isSplit } = record;
  // A created or placed keyspace `app` never had the group `app/0`, which then holds a former keyspace of that name.
  if (isSplit !== true || !isGroupOf(record, group) || !(isOfRecord(group) || isOfTopology === true)) return null;
  const partitions = Number(/~\d+x(\d+)/.exec(group)?.[1] ?? firstPartitions);
  return partitions < config.partitions ? partitions : null;
}

/** The current partitions that descend from `parent`, and that this replica holds. Only Raft splits can be missed. */
export function descendantsOf(record: PlacedRecord, parent: GroupId, self: ReplicaId): readonly number[] {
  const layout = formerLayoutOf(record, parent);
  if (layout === null || record.config.engine !== 'raft') return [];
  const count = record.config.partitions / layout;
  const all = Array.from({ length: count }, (_, at) => count * parseGroupId(parent).partition + at);
  return all.filter((partition) => record.assignment?.[partition]?.includes(self) !== false);
}

/** The latest of `parents` from which a partition descends. */
export function latestParentOf(
  record: PlacedRecord,
  partition: number,
  parents: readonly GroupId[],
  self: ReplicaId,
): GroupId | undefined {
  const layoutOf = (parent: GroupId): number => formerLayoutOf(record, parent) ?? 0;
  return parents
    .filter((parent) => descendantsOf(record, parent, self).includes(partition))
    .sort((one, other) => layoutOf(other) - layoutOf(one))[0];
}

/** Whether a group has applied or logged anything. The pre-copy of a child is a checkpoint at index 0. */
export function hasHistory(log: RecoveredGroup | undefined, mark: CheckpointMark | null): boolean {
  return (mark?.index ?? 0) > 0 || (log?.entries.length ?? 0) > 0;
}

/**
 * Writes a Raft group's whole log into its checkpoint, since a recovery keeps the entries that are not known to be committed.
 * The group must never meet its former members again.
 */
export async function foldLog(
  group: GroupId,
  store: CheckpointStore,
  log: RecoveredGroup | undefined,
  turns: Turns,
): Promise<void> {
  const { appliedIndex, entries } = recoverLog(group, log, store.mark);
  const unapplied = entries.filter(({ index }) => index > appliedIndex);
  const last = unapplied.at(-1);
  if (last === undefined) return;
  const kv = KvStateMachine.open(store, store.mark?.meta ?? null);
  function* apply(): Generator<undefined, void> {
    for (const { kind, payload } of unapplied) {
      if (kind === 'commands') kv.applyBatch(payload, null);
      yield;
    }
  }
  await inTurns(apply(), turns);
  const frozen = kv.freeze();
  const change = unapplied.findLast(({ kind }) => kind === 'membership');
  const membership =
    change === undefined
      ? (store.mark?.membership ?? { index: logIndex(0), membership: UNKNOWN_MEMBERSHIP })
      : { index: change.index, membership: membershipCodec.decode(change.payload) };
  const mark = { ...store.mark, index: last.index, term: last.term, membership, meta: frozen.meta };
  await store.write(mark, frozen.changes(), frozen.dropped);
}

/** The position with which a recovery begins a child. `term` must be at least each term that the child has seen. */
export function childPosition(term: Term, membership: Membership): Omit<CheckpointMark, 'meta'> {
  return { index: logIndex(SPLIT_POINT.index), term, membership: { index: logIndex(0), membership } };
}

/**
 * Replaces a child's checkpoint by its keys in a parent whose log is folded. The child then differs from that of the other
 * holders at the same index, so these must be shut out for good before.
 */
export async function copyFromParent(
  { config: { hashSeed, partitions } }: PlacedRecord,
  partition: number,
  { child, parent }: { readonly child: CheckpointStore; readonly parent: CheckpointStore },
  position: Omit<CheckpointMark, 'meta'>,
  turns: Turns,
): Promise<void> {
  const { meta } = assertDefined(parent.mark, 'a parent whose log is folded has a checkpoint');
  const belongs = (key: KeyString): boolean => partitionOf(key, partitions, hashSeed) === partition;
  const partOf = (key: KeyString): number => (belongs(key) ? 0 : 1);
  const [own] = await inTurns(metasOfParts(parent, meta, 2, partOf), turns);
  const records = recordsOfPart(parent, { keyOf: keysOfRecords(parent), belongs });
  const mark = { ...position, meta: assertDefined(own, 'each part has a meta') };
  await child.write(mark, records, child.mark === null ? [] : EVERYTHING);
}
