import { parseGroupId, type GroupId, type ReplicaId } from '../../base/brand.js';
import type { KeyspaceLayout } from '../../base/layout.js';
import { groupsOfRecord, SYSTEM_GROUP, type PlacedRecord } from '../../replica/control/metadata/records.js';
import type { AbsentPartition } from '../../replica/control/offline/survivor-groups.js';

export interface ExportedGroups {
  /** The groups that hold the present keys. */
  readonly current: ReadonlySet<GroupId>;
  /** The kept parents of missed splits, each with the partitions that are exported from it. */
  readonly parents: ReadonlyMap<GroupId, readonly AbsentPartition[]>;
  /** The omissions of an export of these groups, a line for each keyspace or group. An obsolete group has no present keys. */
  readonly leftOut: readonly { readonly keyspace: string; readonly text: string; readonly isObsolete?: true }[];
}

/**
 * Selects the groups of a data directory to export. Excludes the system group, which no import accepts, and the parents
 * of a finished split or children of an unfinished one, whose stale keys would overwrite current ones. Of the `deleted` groups,
 * only a compacted log is left. The keys of an `unfetched` child are in its parent, if the replica has kept that.
 */
export function exportedGroups(
  groups: readonly GroupId[],
  records: readonly PlacedRecord[],
  layouts: readonly KeyspaceLayout[],
  deleted: readonly GroupId[] = [],
  unfetched: readonly AbsentPartition[] = [],
  self?: ReplicaId,
): ExportedGroups {
  const partitionsOf = new Map(
    [...layouts, ...records.map(({ config }) => config)].map((each) => [each.name, each.partitions]),
  );
  const byKeyspace = new Map<string, GroupId[]>([...partitionsOf.keys()].map((name) => [name, []]));
  for (const group of groups.filter((each) => each !== SYSTEM_GROUP)) {
    const { keyspace } = parseGroupId(group);
    byKeyspace.set(keyspace, [...(byKeyspace.get(keyspace) ?? []), group]);
  }
  const parents = new Map<GroupId, readonly AbsentPartition[]>();
  for (const child of unfetched) {
    const parent = child.parent?.group;
    if (parent !== undefined) parents.set(parent, [...(parents.get(parent) ?? []), child]);
  }
  const current = new Set<GroupId>();
  const leftOut: ExportedGroups['leftOut'][number][] = [];
  for (const [keyspace, stored] of byKeyspace) {
    const record = records.find(({ config }) => config.name === keyspace);
    const names = new Set<string>(record === undefined ? [] : groupsOfRecord(record));
    // A partition that has moved here has the number of the move in its name.
    const named = stored.filter((group) => names.has(group.replace(/\.\d+(?=\/\d+$)/, '')));
    // A group that was created at run time has the revision of that in its name. Its log outlives a drop for a while.
    const wasDropped = (group: GroupId): boolean => {
      const created = Number(/~(\d+)/.exec(group)?.[1] ?? 0);
      return created !== 0 && created !== record?.created && groups.includes(SYSTEM_GROUP);
    };
    const children = unfetched.filter((child) => child.record === record);
    const candidates = named.length + children.length > 0 ? named : stored.filter((group) => !wasDropped(group));
    const kept = candidates.filter(
      (group) => !deleted.includes(group) && children.every((each) => each.group !== group),
    );
    for (const group of stored) {
      if (kept.includes(group)) current.add(group);
      else if (!named.includes(group) && !parents.has(group))
        leftOut.push({ keyspace, text: `${group}, which is left over from a split or a drop`, isObsolete: true });
    }
    const held = new Set(kept.map((group) => parseGroupId(group).partition));
    for (const { parent, partition } of children) if (parent !== undefined) held.add(partition);
    const partitions = partitionsOf.get(keyspace) ?? 0;
    // A leaderless group stores nothing before its first write.
    const { engine } = record?.config ?? layouts.find(({ name }) => name === keyspace) ?? {};
    const isUnwritten = (at: number): boolean =>
      (engine === 'lww' || engine === 'causal') &&
      record?.assignment?.[at]?.some((id) => id === self) !== false &&
      children.every(({ partition }) => partition !== at);
    const missing = Array.from({ length: partitions }, (_, at) => at).filter((at) => !held.has(at) && !isUnwritten(at));
    if (missing.length === 0) continue;
    const text = `partitions ${missing.join(', ')} of ${keyspace}, of which this replica holds nothing: export the other replicas too`;
    leftOut.push({ keyspace, text });
  }
  return { current, parents, leftOut };
}
