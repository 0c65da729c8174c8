import type { GroupId } from '../../base/brand.js';
import type { LeaderlessMember } from './leaderless/member.js';
import type { RaftMember } from './raft/member.js';
import type { SemisyncMember } from './semisync/member.js';

/** A member of a leader-based group. `GroupView` (ordered/group-view.ts) is what both engines answer alike. */
export type OrderedGroupMember = RaftMember | SemisyncMember;

/** A member of a group of any engine, discriminated by `engine`. */
export type AnyMember = OrderedGroupMember | LeaderlessMember;

export function isLeaderless(member: AnyMember): member is LeaderlessMember {
  return member.engine === 'lww' || member.engine === 'causal';
}

/** A replica's members by group. `version` rises with every change, so that derived data can be cached. */
export class MemberMap extends Map<GroupId, AnyMember> {
  version = 0;

  override set(group: GroupId, member: AnyMember): this {
    this.version++;
    return super.set(group, member);
  }

  override delete(group: GroupId): boolean {
    this.version++;
    return super.delete(group);
  }

  override clear(): void {
    this.version++;
    super.clear();
  }
}
