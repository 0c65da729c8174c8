import { assert } from '../base/assert.js';
import { groupId, type GroupId, type ReplicaId } from '../base/brand.js';
import { hasLeader } from '../base/engines.js';
import type { Topology } from '../config/topology.js';
import type { KeyString } from '../kv/types.js';

/** One partition of one keyspace, and the replicas that hold it. */
export interface GroupPlacement {
  readonly group: GroupId;
  readonly keyspace: string;
  readonly partition: number;
  /** The partition's replicas in topology order, which is the same on every replica. */
  readonly members: readonly ReplicaId[];
}

/**
 * The groups of all fully replicated keyspaces, in topology order. A pure function of the topology, so that replicas
 * agree without exchanging messages. The system group decides the placement of all other groups.
 */
export function groupsOf(topology: Pick<Topology, 'replicas' | 'keyspaces'>): readonly GroupPlacement[] {
  assert(topology.replicas.length > 0, 'a topology has replicas');
  const members = topology.replicas.map((replica) => replica.id);
  const unplaced = topology.keyspaces.filter(({ placement }) => placement === undefined);
  return unplaced.flatMap((keyspace) =>
    Array.from({ length: keyspace.partitions }, (_, partition) => ({
      group: groupId(keyspace.name, partition),
      keyspace: keyspace.name,
      partition,
      members,
    })),
  );
}

/** True if the topology involves elections, whose votes must survive a restart. */
export function votes({ keyspaces }: Pick<Topology, 'keyspaces'>): boolean {
  return keyspaces.some(
    ({ engine, placement }) => engine === 'raft' || engine === 'semisync' || placement !== undefined,
  );
}

/** Number of fully replicated groups that have a leader. */
export function groupsWithLeader({ keyspaces }: Pick<Topology, 'keyspaces'>): number {
  const unplaced = keyspaces.filter(({ placement }) => placement === undefined);
  const led = unplaced.filter(hasLeader);
  return led.reduce((sum, { partitions }) => sum + partitions, 0);
}

/** Groups keys by partition, in order of each partition's first occurrence. */
export function byPartition(
  keys: readonly KeyString[],
  of: (key: KeyString) => number,
): ReadonlyMap<number, readonly KeyString[]> {
  const found = new Map<number, KeyString[]>();
  for (const key of keys) {
    const partition = of(key);
    const others = found.get(partition);
    if (others === undefined) found.set(partition, [key]);
    else others.push(key);
  }
  return found;
}
