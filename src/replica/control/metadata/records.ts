import { Buffer } from 'node:buffer';
import { groupId, parseGroupId, type GroupId, type ReplicaId, type Revision, type Term } from '../../../base/brand.js';
import { hasLeader } from '../../../base/engines.js';
import { LIMITS } from '../../../base/limits.js';
import type { Assignment } from '../../../cluster/planner/types.js';
import { KEYSPACES_MAX } from '../../../config/options.js';
import type { KeyspaceConfig } from '../../../config/topology.js';
import type { Entry } from '../../../engines/entry.js';
import { UNKNOWN_MEMBERSHIP, votersOnly, type Membership } from '../../../engines/raft/membership.js';
import type { Guard, Item, KvReader, Operation } from '../../../kv/types.js';
import type { MemberStart } from '../../groups/groups.js';
import type { PartitionMove } from '../../system-control.js';
import { readReports, withoutReports, type SplitReports } from '../splits/split-reports.js';

/**
 * The id of the system group: the Raft group of all replicas that stores the cluster metadata, with one JSON document
 * per runtime keyspace. No topology keyspace can have this name.
 */
export const SYSTEM_GROUP: GroupId = groupId('~system', 0);

const KEYSPACE_PREFIX = 'keyspace/';
const DRAINED = 'drained';

/** The metadata of a keyspace that was created, placed or split at run time. */
export interface KeyspaceRecord {
  /** The keyspace's options, resolved at its creation. */
  readonly config: KeyspaceConfig;
  /** The database number at creation, or the position in the topology. A claim (database-numbers.ts) overrides it. */
  readonly database: number;
  /** Set for a keyspace that an operator has created with a number below KEYSPACES_MAX. Read it with `isDroppable`. */
  readonly isCreated?: true;
  /** The cluster's membership at creation. Each group starts with these members, or with those assigned to it. */
  readonly membership: Membership;
  /** The replicas of each partition; absent if every member holds all partitions. */
  readonly assignment?: Assignment;
  /** The preferred leader of each partition; null for no preference. */
  readonly leaders?: readonly (ReplicaId | null)[];
  /** The assignment that a rebalance is moving towards; absent if there is none. */
  readonly target?: Assignment | undefined;
  /** The changes of `target` that replace dead replicas, kept so that they can be withdrawn. */
  readonly repairs?: readonly Repair[] | undefined;
  /**
   * The leaderless copies that moved while their replica was dead, and may hold writes that no other has. Such a member
   * holds back tombstone collection, but counts in no quorum and is not heard, until it returns or is removed.
   */
  readonly stranded?: readonly StrandedCopy[] | undefined;
  /** The recoveries that their survivors have yet to end, at most one per partition. */
  readonly recoveries?: readonly Recovery[] | undefined;
  /** The revision of the last recovery of a partition. It may have lost writes, so it began a new history. */
  readonly recoveredAt?: Revision;
  /** The running moves, at most one per partition. */
  readonly moves?: readonly PartitionMove[];
  /** The number of the most recently started move. */
  readonly lastMove?: number;
  /** The move history of the partitions that have moved, by partition number. */
  readonly moved?: Readonly<Record<number, Moved>>;
  /**
   * Set for a topology keyspace that got a record only to be split; its groups keep the names `<keyspace>/<partition>`.
   */
  readonly isOfTopology?: true;
  /** Set once the keyspace has been split at least once. */
  readonly isSplit?: true;
  /** The number of partitions before the first split, which the names of those groups lack. Release 0.9 does not record it. */
  readonly firstPartitions?: number;
  /** The last forced semisync epoch of each former parent, keyed `<partitions>/<partition>`; part of the Lineage. */
  readonly forcedEpochs?: Readonly<Record<string, Term>> | undefined;
  /** The state of the running split, if there is one. */
  readonly splitting?: Splitting | undefined;
  /**
   * The last cancelled split. Read it with `cancelledSplitOf`: older replicas leave it in place when they finish a
   * split.
   */
  readonly cancelledSplit?: CancelledSplit | undefined;
}

export interface Repair {
  readonly partition: number;
  readonly from: ReplicaId;
  readonly to: ReplicaId;
}

/** An operator's order that a leader-based partition go on with one copy (lost-majorities.ts). */
export interface Recovery {
  readonly partition: number;
  readonly survivor: ReplicaId;
  /** The holders that the partition is to have afterwards. */
  readonly refill: readonly ReplicaId[];
  /** Set once the survivor is the only holder. */
  readonly isAlone: boolean;
}

export interface StrandedCopy {
  readonly partition: number;
  readonly replica: ReplicaId;
}

/** The last cancelled split of one layout. */
export interface CancelledSplit {
  /** The keyspace's number of partitions when the split was cancelled. */
  readonly partitions: number;
  /** Number of cancelled splits of this layout. */
  readonly count: number;
  /** Number of cancelled splits that had held writes, which is also the number of the next attempt (kv/closing.ts). */
  readonly rollbacks: number;
  readonly reason: string;
}

/** Whether an operator has created the keyspace. Topology keyspaces and undeclared databases cannot be dropped. */
export function isDroppable({ database, isCreated }: KeyspaceRecord): boolean {
  return database >= KEYSPACES_MAX || isCreated === true;
}

export function cancelledSplitOf({ cancelledSplit, config }: KeyspaceRecord): CancelledSplit | undefined {
  return cancelledSplit?.partitions === config.partitions ? cancelledSplit : undefined;
}

/** The attempt number of the running split, or of the next one. */
export function attemptOf(record: KeyspaceRecord): number {
  return cancelledSplitOf(record)?.rollbacks ?? 0;
}

/** The progress of a running split; split.ts lists the phases. */
export interface Splitting {
  /** Whether the write hold has begun, during which no replica accepts writes to the keyspace. */
  readonly isHeld: boolean;
  /** Set if every replica could reopen closed groups when the split began, so that the hold can be rolled back. */
  readonly mayRollBack?: true;
  /** The replicas' progress reports. Not stored in the record: each report has its own key (split-reports.ts). */
  readonly reports?: SplitReports;
}

export interface Moved {
  /**
   * The number of the move that brought each current holder; original holders are not listed. A replica that returns
   * has kept no data, and this number tells its new tenure from the former one.
   */
  readonly stays: Readonly<Record<ReplicaId, number>>;
  /**
   * A log position at which the group's committed membership excludes the replicas that left. Absent in leaderless
   * groups, and until the first membership change commits.
   */
  readonly floor?: Pick<Entry, 'index' | 'term'>;
}

export interface PlacedRecord extends KeyspaceRecord {
  /** The revision that created the record. A dropped and recreated keyspace gets a new one, and so new groups. */
  readonly created: Revision;
  /** The revision of the record's last change. */
  readonly revision: Revision;
}

/** Yields the items whose keys begin with `prefix`. */
export function* itemsUnder(reader: KvReader, prefix: string): Generator<readonly [string, Item]> {
  for (let start: string | null = prefix; start !== null;) {
    const page = reader.scan({ start, end: `${prefix}~`, limit: LIMITS.scanKeys, maxBytes: LIMITS.scanBytes });
    yield* page.items;
    start = page.next;
  }
}

/** Reads all keyspace records, in order of creation. */
export function readRecords(reader: KvReader): readonly PlacedRecord[] {
  const records: PlacedRecord[] = [];
  for (const [, item] of itemsUnder(reader, KEYSPACE_PREFIX)) {
    const record = parse(item) as KeyspaceRecord;
    records.push(withReports(reader, { ...record, created: item.createRevision, revision: item.modRevision }));
  }
  return records.sort((one, other) => one.created - other.created);
}

function withReports(reader: KvReader, record: PlacedRecord): PlacedRecord {
  const { splitting } = record;
  if (splitting === undefined) return record;
  return { ...record, splitting: { ...splitting, reports: readReports(reader, reportsPrefix(record)) } };
}

/** The key prefix of a split's reports. It differs per attempt, since reports of a cancelled one may be left over. */
export function reportsPrefix(record: PlacedRecord): string {
  const attempt = attemptOf(record);
  return `split/${record.created}x${record.config.partitions}${attempt === 0 ? '' : `.${attempt}`}/`;
}

/** The revision of a keyspace's record; undefined if it has none. */
export function revisionOfRecord(reader: KvReader, keyspace: string): Revision | undefined {
  return reader.get(KEYSPACE_PREFIX + keyspace)?.modRevision;
}

export function recordOf(reader: KvReader, keyspace: string): KeyspaceRecord | undefined {
  const item = reader.get(KEYSPACE_PREFIX + keyspace);
  return item && (parse(item) as KeyspaceRecord);
}

/** Whether a keyspace has been split, so that its original groups have been replaced. */
export function isSplit(reader: KvReader, keyspace: string): boolean {
  return recordOf(reader, keyspace)?.isSplit === true;
}

export function textOf({ end, source, start }: Item): string {
  return Buffer.from(source.buffer, source.byteOffset + start, end - start).toString();
}

export function parse(item: Item): unknown {
  return JSON.parse(textOf(item));
}

/** Reads the drained replicas, which are to hold no partitions. */
export function readDrained(reader: KvReader): readonly ReplicaId[] {
  const item = reader.get(DRAINED);
  return item === undefined ? [] : (parse(item) as readonly ReplicaId[]);
}

export function drainedList(replicas: readonly ReplicaId[]): readonly Operation[] {
  return [{ op: 'put', key: DRAINED, value: Buffer.from(JSON.stringify(replicas)), returnPrevious: true }];
}

/** Builds the operations that create a record, provided that its name is free. */
export function creation(record: KeyspaceRecord): readonly Operation[] {
  const value = Buffer.from(JSON.stringify(record));
  return [{ op: 'put', key: KEYSPACE_PREFIX + record.config.name, value, condition: { kind: 'absent' } }];
}

/** Builds the operations that delete a record, provided that its revision is unchanged. */
export function removal({ config, revision, splitting }: PlacedRecord): readonly Operation[] {
  return [
    { op: 'delete', key: KEYSPACE_PREFIX + config.name, condition: { kind: 'revision', revision } },
    ...withoutReports(splitting?.reports),
  ];
}

/** Builds the operation that replaces a record, provided that its revision is unchanged. */
export function replacement({ revision }: PlacedRecord, record: KeyspaceRecord): readonly Operation[] {
  const stored = record.splitting && { ...record.splitting, reports: undefined };
  const value = Buffer.from(JSON.stringify({ ...record, splitting: stored, created: undefined, revision: undefined }));
  return [{ op: 'put', key: KEYSPACE_PREFIX + record.config.name, value, condition: { kind: 'revision', revision } }];
}

/** Builds a guard that holds while the record's revision is unchanged. */
export function guardOf({ config, revision }: PlacedRecord): Guard {
  return { key: KEYSPACE_PREFIX + config.name, condition: { kind: 'revision', revision } };
}

/**
 * The group ids of a keyspace, named uniquely `<keyspace>~<created>/<partition>`. One that cannot be dropped uses
 * `<keyspace>~0/<partition>`, which is known before it has a record. A split appends the number of partitions:
 * `<keyspace>~0x2/<partition>`.
 */
export function groupsOfRecord(record: PlacedRecord): readonly GroupId[] {
  return Array.from({ length: record.config.partitions }, (_, partition) => groupId(nameOfGroups(record), partition));
}

function nameOfGroups(record: PlacedRecord): string {
  const { config, created, isOfTopology, isSplit } = record;
  const { name, partitions } = config;
  const first = `${name}~${isDroppable(record) ? created : 0}`;
  if (isSplit === true) return `${first}x${partitions}`;
  return isOfTopology === true ? name : first;
}

/** Whether the group is, or once was, a partition of this creation of the keyspace. */
export function isGroupOf(record: PlacedRecord, group: GroupId): boolean {
  const created = Number(/~(\d+)/.exec(group)?.[1] ?? 0);
  return parseGroupId(group).keyspace === record.config.name && created === (isDroppable(record) ? record.created : 0);
}

/** The two child groups into which a partition is split. */
export function childGroupsOf(record: PlacedRecord, partition: number): readonly [GroupId, GroupId] {
  const { config } = record;
  const after = { ...record, config: { ...config, partitions: 2 * config.partitions }, isSplit: true } as const;
  const name = nameOfGroups(after);
  return [groupId(name, 2 * partition), groupId(name, 2 * partition + 1)];
}

/**
 * The replicas that take part in a partition's group: its holders, the destination or source of a running move, and
 * those with a stranded copy.
 */
export function participantsOf(record: KeyspaceRecord, partition: number): readonly ReplicaId[] {
  const { assignment, membership, moves = [] } = record;
  const holders = assignment?.[partition] ?? membership.voters;
  const move = moves.find((each) => each.partition === partition);
  const other = move?.arrived === true ? move.from : (move?.to ?? null);
  return [...holders, ...(other === null ? [] : [other]), ...strandedOf(record, partition)];
}

export function strandedOf({ stranded = [] }: KeyspaceRecord, partition: number): readonly ReplicaId[] {
  return stranded.filter((copy) => copy.partition === partition).map(({ replica }) => replica);
}

/** The number of the move that brought, or is bringing, the replica to the partition; 0 for an original holder. */
export function tenureOf({ moved = {}, moves = [] }: KeyspaceRecord, partition: number, replica: ReplicaId): number {
  const coming = moves.find((move) => move.partition === partition && !move.arrived && move.to === replica);
  return coming?.number ?? moved[partition]?.stays[replica] ?? 0;
}

/**
 * The name of a group in messages between two members, or in a replica's own storage if `other` is omitted. It carries
 * the number of the last move that brought either replica, so that messages from before one of them left and returned
 * belong to a different group.
 */
export function groupBetween(record: PlacedRecord, partition: number, one: ReplicaId, other = one): GroupId {
  const tenure = Math.max(tenureOf(record, partition, one), tenureOf(record, partition, other));
  const name = nameOfGroups(record);
  return groupId(tenure === 0 ? name : `${name}.${tenure}`, partition);
}

/** The children of a running or cancelled split, which the Splitter writes and deletes. */
export function preparedGroups(record: PlacedRecord): readonly GroupId[] {
  if (record.splitting === undefined && cancelledSplitOf(record) === undefined) return [];
  return groupsOfRecord(record).flatMap((_, partition) => childGroupsOf(record, partition));
}

export function groupsCreatedAt({ name, partitions }: KeyspaceConfig, created: number): readonly GroupId[] {
  return Array.from({ length: partitions }, (_, partition) => groupId(`${name}~${created}`, partition));
}

/**
 * The start parameters of this replica's member of a partition. `isInMemory` means an in-memory cluster, where a
 * group starts anew whenever a majority of its members has restarted.
 */
export function startOf(record: KeyspaceRecord, partition: number, self: ReplicaId, isInMemory: boolean): MemberStart {
  const { assignment, config, membership, moved = {}, moves = [] } = record;
  const comes = moves.some((move) => move.partition === partition && !move.arrived && move.to === self);
  const floor = moved[partition]?.floor;
  const shared = { comes, ...(floor !== undefined && { floor }) };
  const isLeaderless = !hasLeader(config);
  if (isLeaderless) return { ...shared, membership: among(membership, participantsOf(record, partition)) };
  if (isInMemory && !comes && assignment !== undefined) {
    return { membership: among(membership, assignment[partition] ?? []) };
  }
  // If the membership has changed, or the group predates this replica, the membership must come from the log.
  const isFirst = !comes && floor === undefined && membership.voters.includes(self);
  const first = assignment === undefined ? membership : among(membership, firstHolders(record, partition));
  if (isFirst) return { ...shared, membership: first };
  const isFounder = assignment?.[partition]?.includes(self) === true && tenureOf(record, partition, self) === 0;
  return { ...shared, ...(isFounder && { isFounder }), membership: UNKNOWN_MEMBERSHIP };
}

/**
 * The initial members of a group that has no floor yet. A source that leaves without a replacement is dropped from the
 * assignment before the group's log says so; the others need its vote for that change, also after a restart.
 */
function firstHolders({ assignment, moves = [] }: KeyspaceRecord, partition: number): readonly ReplicaId[] {
  const leaving = moves.flatMap((move) => (move.partition === partition && move.arrived ? (move.from ?? []) : []));
  return [...(assignment?.[partition] ?? []), ...leaving];
}

function among({ members }: Membership, voters: readonly ReplicaId[]): Membership {
  const { members: nothingKnown } = votersOnly(voters);
  const known = nothingKnown.map((info) => members.find(({ id }) => id === info.id) ?? info);
  return { ...votersOnly(voters), members: known };
}
