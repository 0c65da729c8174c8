import { groupId, parseOriginLog, type GroupId } from '../../../base/brand.js';

/** The group of the keyspace in a world without partitions. */
export const ONLY_GROUP = groupId('default', 0);

/** Matches the move number in a moved partition's log name (groupBetween in replica/control/metadata/records.ts). */
const STAY = /(~\d+(?:x\d+)?)\.(\d+)(?=\/)/;

/** Size limit of the name cache, which is used at every event and would grow with each new origin log. */
const KNOWN_MAX = 10_000;
const known = new Map<GroupId, GroupId>();

/** The group that a log belongs to, by its name without the move number. */
export function partitionOfGroup(log: GroupId): GroupId {
  let group = known.get(log);
  if (group === undefined) {
    if (known.size === KNOWN_MAX) known.clear();
    group = (parseOriginLog(log)?.group ?? log).replace(STAY, '$1') as GroupId;
    known.set(log, group);
  }
  return group;
}

/** The number of the move that started the member's stay on its replica; 0 for an initial placement. */
export function stayOfLog(log: GroupId): number {
  return Number(STAY.exec(log)?.[2] ?? 0);
}

/** The settings of a keyspace that determine the names of its groups. */
export interface KeyspaceShape {
  readonly name: string;
  /** True if an operator creates the keyspace at run time; false if the topology lists it. */
  readonly isCreated: boolean;
  /** The number of partitions before any split. */
  readonly partitions: number;
  /** The number of replicas of each partition. If absent, every replica holds all partitions. */
  readonly copies?: number;
}

/** The name of a partition's group, as `groupsOfRecord` derives it. `created` is 0 for a keyspace of the topology. */
export function groupOf(shape: KeyspaceShape, created: number, partitions: number, partition: number): GroupId {
  const { copies, isCreated, name } = shape;
  if (partitions > shape.partitions) return groupId(`${name}~${created}x${partitions}`, partition);
  return groupId(isCreated || copies !== undefined ? `${name}~${created}` : name, partition);
}

/** One partition of a keyspace with `partitions` partitions. */
export interface Partition {
  readonly partition: number;
  readonly partitions: number;
  /** The group that was split into this partition and its sibling; null for an initial partition. */
  readonly parent: GroupId | null;
}

/** The partition that a group holds; null if the group does not belong to the keyspace. */
export function partitionNamed(shape: KeyspaceShape, group: GroupId): Partition | null {
  const [, name, created, count, number] = /^(\w+)(?:~(\d+)(?:x(\d+))?)?\/(\d+)$/.exec(group) ?? [];
  if (name !== shape.name) return null;
  const partition = Number(number);
  if (count === undefined) return { partition, partitions: shape.partitions, parent: null };
  const partitions = Number(count);
  return { partition, partitions, parent: groupOf(shape, Number(created), partitions / 2, Math.floor(partition / 2)) };
}
