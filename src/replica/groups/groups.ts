import type { GroupId } from '../../base/brand.js';
import { hasLeader } from '../../base/engines.js';
import { groupsOf } from '../../cluster/placement.js';
import type { KeyspaceConfig, Topology } from '../../config/topology.js';
import type { Entry } from '../../engines/entry.js';
import type { OriginBatch } from '../../engines/leaderless/types.js';
import type { Membership, MembershipPair } from '../../engines/raft/membership.js';
import type { GroupRebuild } from '../../storage/repair-record.js';

export function membershipsOf({ memberships }: { readonly memberships: MembershipPair }): readonly Membership[] {
  const { committed, latest } = memberships;
  return committed.index === latest.index ? [latest.membership] : [committed.membership, latest.membership];
}

interface TopologyGroup {
  readonly group: GroupId;
  readonly config: KeyspaceConfig;
}

/**
 * The groups of the keyspaces that every replica holds. Leader-based groups come first, because their membership
 * defines that of the leaderless ones.
 */
export function groupsOfTopology(topology: Topology, isThere: (keyspace: string) => boolean): readonly TopologyGroup[] {
  const all = groupsOf(topology).flatMap(({ group, keyspace }): readonly TopologyGroup[] => {
    const config = topology.keyspaces.find(({ name }) => name === keyspace);
    return config === undefined || !isThere(keyspace) ? [] : [{ group, config }];
  });
  const votes = ({ config }: TopologyGroup): boolean => hasLeader(config);
  return [...all.filter(votes), ...all.filter((each) => !votes(each))];
}

/**
 * The WAL size beyond which no group may block compaction: twice the log that all keyspaces retain when all of them are
 * written. Partitions share their keyspace's allowance, and Checkpointer allows less to small groups.
 */
export function logBytesMax({
  keyspaces,
  storage: { checkpointBytes, retainBytes, segmentBytes },
}: {
  readonly keyspaces: readonly unknown[];
  readonly storage: Pick<Topology['storage'], 'checkpointBytes' | 'retainBytes' | 'segmentBytes'>;
}): number {
  return 2 * (keyspaces.length * (checkpointBytes + retainBytes) + 2 * segmentBytes);
}

/** Whether the group was created from a record of the system group, and not from the topology. */
export function isOfRecord(group: GroupId): boolean {
  return /~\d+(?:x\d+)?(?:\.\d+)?\/\d+$/.test(group);
}

/** The initial settings of a member that has nothing on disk. */
export interface MemberStart {
  readonly membership: Membership;
  /** A log position whose committed membership excludes the replicas that have moved away. */
  readonly floor?: Pick<Entry, 'index' | 'term'> | undefined;
  /** True while the cluster's bootstrap is not complete. */
  readonly isUnformed?: boolean;
  /**
   * True if the partition is moving to this replica, whose writes from an earlier membership other members may still
   * hold.
   */
  readonly comes?: boolean;
  /** True if this replica has held the partition since its initial placement, though it may not have opened it yet. */
  readonly isFounder?: boolean;
  /** Set for a leader-based member that is being rebuilt; it replaces `membership`. */
  readonly rejoin?: Rejoin | undefined;
  /** For a leaderless member that is being rebuilt: the batches of its former logs, by ascending position. */
  readonly salvaged?: readonly OriginBatch[] | undefined;
}

/** The rejoin floor and founders that replace the lost state of a leader-based member (control/repair/DESIGN.md). */
export type Rejoin = GroupRebuild & Required<Pick<GroupRebuild, 'floor' | 'founders'>>;
