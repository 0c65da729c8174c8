/** One replica's view of the members and groups: the input of the pure rules in this directory. */
import type { GroupId, ReplicaId } from '../../../base/brand.js';
import type { Candidate } from '../../../cluster/planner/types.js';
import type { MemberInfo, Membership } from '../../../engines/raft/membership.js';
import { membershipStatusOf, type MembershipStatus } from '../../groups/raft/membership-effect.js';
import type { PlacedRecord } from '../metadata/records.js';
import { intentOf, leaversOf, type Intents } from './intents.js';

/** A leader-based group that every replica holds. */
export interface GroupState {
  readonly group: GroupId;
  readonly keyspace: string;
  readonly engine: 'raft' | 'semisync';
  /** The committed membership; empty while the observing replica has not joined the group. */
  readonly membership: Membership;
  readonly index: number;
  /** False while a membership change runs. */
  readonly isSettled: boolean;
  /** The leader or, in a semisync group without one, the last leader. */
  readonly leader: ReplicaId | null;
  /** 0 in a raft group. */
  readonly writeQuorum: number;
}

export interface Situation {
  readonly self: ReplicaId;
  readonly intents: Intents;
  /** The members of the cluster (`joinMemberships`). */
  readonly cluster: Membership;
  /** Includes the system group. */
  readonly groups: readonly GroupState[];
  readonly records: readonly PlacedRecord[];
  /** The names of the leaderless keyspaces. */
  readonly leaderless: readonly string[];
  /** The voters that are not drained. */
  readonly candidates: readonly Candidate[];
  readonly dead: readonly ReplicaId[];
  /** The replica whose new data directory is being rebuilt, and which counts in no quorum yet. */
  readonly rebuilding: ReplicaId | null;
  readonly isUp: (id: ReplicaId) => boolean;
  /** The replicas that would lose a link without `id`, as far as this replica is an end or the middle of their tunnels. */
  readonly tunnelledThrough: (id: ReplicaId) => readonly ReplicaId[];
  /** Whether the replica is connected, and its disk is so full that it refuses even deletes. */
  readonly isFull: (id: ReplicaId) => boolean;
  /** The time for which a joining or leaving replica has been unreachable. */
  readonly absentMs: (id: ReplicaId) => number;
}

/** A role only rises in this order (rule M3), so a step that is derived from an outdated view cannot undo a later one. */
export const RANK: Readonly<Record<MembershipStatus, number>> = { unknown: 0, learner: 1, voter: 2, removed: 3 };

/** Gives each replica the higher of its roles in two memberships. */
export function joinMemberships(one: Membership, other: Membership): Membership {
  const removed = [...new Set([...one.removed, ...other.removed])];
  const infos = new Map<ReplicaId, MemberInfo>();
  for (const info of [...one.members, ...other.members]) {
    if (!removed.includes(info.id) && (infos.get(info.id)?.folder ?? null) === null) infos.set(info.id, info);
  }
  const votes = (id: ReplicaId): boolean => [one, other].some((of) => membershipStatusOf(id, of) === 'voter');
  const ids = [...infos.keys()];
  const learners = ids.filter((id) => !votes(id));
  return { voters: ids.filter(votes), outgoing: [], learners, removed, members: [...infos.values()] };
}

/** The role that every keyspace is to give the replica. */
export function desiredRole(
  { cluster, intents }: Pick<Situation, 'cluster' | 'intents'>,
  id: ReplicaId,
): MembershipStatus {
  return intentOf(intents, id)?.stage === 'removed' ? 'removed' : membershipStatusOf(id, cluster);
}

/** The initial membership of a new group: the cluster's, without the replicas whose removal is final. */
export function foundingMembership(cluster: Membership, intents: Intents): Membership {
  const removed = leaversOf(intents).flatMap(({ id, stage }) => (stage === 'removed' ? id : []));
  return joinMemberships(cluster, { ...cluster, removed });
}
