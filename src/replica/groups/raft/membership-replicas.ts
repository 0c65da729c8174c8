import { NO_ADDRESSES, type Addresses } from '../../../base/addresses.js';
import type { ReplicaId } from '../../../base/brand.js';
import type { Membership } from '../../../engines/raft/membership.js';
import { httpUrlLike } from '../../member-url.js';
import type { ReplicaInfo } from '../../router.js';

/**
 * Lists the replicas of the topology and all further members, at their current addresses. Removed replicas that are left
 * in no group are omitted; only raft groups record removed ids.
 */
export function knownReplicas(
  topology: readonly ReplicaInfo[],
  memberships: readonly Membership[],
  addressesOf: (id: ReplicaId) => Addresses | undefined,
): readonly ReplicaInfo[] {
  const infos = memberships.flatMap(({ members }) => members);
  const gone = (id: ReplicaId): boolean =>
    memberships.some(({ removed }) => removed.includes(id)) &&
    !memberships.some(({ learners, outgoing, voters }) => [voters, outgoing, learners].some((ids) => ids.includes(id)));
  const ids = new Set([...topology.filter(({ id }) => !gone(id)), ...infos].map(({ id }) => id));
  return [...ids].map((id) => {
    const current = addressesOf(id);
    const listed = topology.find((replica) => replica.id === id);
    if (current === undefined && listed !== undefined) return listed;
    // The address book follows a membership one turn later. Leaderless groups and placed partitions know only ids.
    const { http, peer, redis, region } =
      current ?? infos.find((info) => info.id === id && info.peer !== null) ?? NO_ADDRESSES;
    return { id, region, peer: peer ?? '', http: http === null ? null : httpUrlLike(topology, http), redis };
  });
}
