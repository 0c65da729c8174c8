import type { GroupId } from '../base/brand.js';
import type { AnyMember } from './group-member.js';

/** The members of a replica by their groups. What is derived from them is valid while `version` is the same. */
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
