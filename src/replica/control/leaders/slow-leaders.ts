import { parseGroupId, type ReplicaId } from '../../../base/brand.js';
import { isLeaderless } from '../../groups/any-member.js';
import type { Wisher } from './leadership.js';

export interface SlowLeaderParts extends Wisher {
  /** Whether the replica is connected, and is not leaving. */
  isAvailable(replica: ReplicaId): boolean;
  /** Whether only an operator may change the leader of the semisync keyspace. */
  isManual(keyspace: string): boolean;
}

/** Wishes the groups that a replica with a slow disk leads to go to their other voters, in turn. */
export function relieveSlowLeaders(parts: SlowLeaderParts, slow: readonly ReplicaId[]): void {
  if (slow.length === 0) return;
  for (const member of parts.members.values()) {
    if (isLeaderless(member) || member.closed) continue;
    const { leader } = member;
    if (leader === null || !slow.includes(leader)) continue;
    const { keyspace, partition } = parseGroupId(member.group);
    // The clients of a manually promoted leader may know only its address, and a follower refuses their writes.
    if (member.engine === 'semisync' && parts.isManual(keyspace)) continue;
    const able = member.memberships.latest.membership.voters
      .filter((id) => !slow.includes(id) && parts.isAvailable(id))
      .filter((id) => member.mayHandOverTo(id))
      .toSorted();
    const successor = able[partition % able.length];
    if (successor !== undefined) parts.leadership.wish(member, 'slowDisk', successor);
  }
}
