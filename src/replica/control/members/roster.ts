import type { GroupId, ReplicaId } from '../../../base/brand.js';
import type { Topology } from '../../../config/topology.js';
import type { Membership } from '../../../engines/raft/membership.js';
import { isLeaderless, type MemberMap, type OrderedGroupMember } from '../../groups/any-member.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { MembershipStatus } from '../../groups/raft/membership-effect.js';
import type { FirstKeyspace } from '../legacy/first-keyspace.js';

export interface RosterOptions {
  readonly members: MemberMap;
  readonly topology: Pick<Topology, 'replicas'>;
  readonly firstKeyspace: FirstKeyspace;
  isRebuilding(group: GroupId): boolean;
  /** Whether the cluster still runs as it did without a voting keyspace, and awaits its bootstrap. */
  isUnfounded(): boolean;
}

/**
 * The one answer to who is a member: the membership of the system group. The topology stands in only while no membership
 * is known, and in a cluster without a system group.
 */
export class Roster {
  /** The member of the system group; null if there is none. Set before any other group opens. */
  system: RaftMember | null = null;
  readonly #options: RosterOptions;
  readonly #listed: readonly ReplicaId[];
  #ids: readonly ReplicaId[] = [];
  #keepsAbsent = false;
  #isUpgraded = false;
  #counting: { readonly version: number; readonly groups: readonly OrderedGroupMember[] } | null = null;

  constructor(options: RosterOptions) {
    this.#options = options;
    this.#listed = options.topology.replicas.map(({ id }) => id);
  }

  get #source(): OrderedGroupMember | undefined {
    const { system } = this;
    if (system !== null && !this.#isUpgraded) {
      const isNew = [system, this.#options.firstKeyspace.member].every((each) => each?.membershipStatus === 'unknown');
      // After an upgrade from 0.1, the system group begins with the founders, and has yet to show that they are a majority.
      this.#isUpgraded = system.revision > 0 || isNew;
    }
    return this.#isUpgraded ? (system ?? undefined) : this.#options.firstKeyspace.member;
  }

  /**
   * The voters and learners; the same array until they change. Absence never means removal: a replica that replays old
   * memberships keeps the members that it knew, until it has caught up or has seen their removal. A leaderless group would
   * otherwise retire their origins, and collect tombstones that their writes have yet to meet.
   */
  get ids(): readonly ReplicaId[] {
    const source = this.#source;
    const { learners = [], removed = [], voters = [] } = source?.memberships.latest.membership ?? {};
    const agreed = [...voters, ...learners];
    if (agreed.length === 0) return this.#ids.length > 0 ? this.#ids : (this.#ids = this.#listed);
    const absent = source?.caughtUp === true ? [] : this.#ids.filter((id) => ![...agreed, ...removed].includes(id));
    const ids = [...agreed, ...absent];
    this.#keepsAbsent = absent.length > 0;
    if (ids.length !== this.#ids.length || ids.some((id, at) => id !== this.#ids[at])) this.#ids = ids;
    return this.#ids;
  }

  /** Whether the last `ids` had replicas that the membership omits. */
  get keepsAbsent(): boolean {
    return this.#keepsAbsent;
  }

  /** Forgets the replicas that only the topology has named, once the bootstrap has decided the members. */
  onFounded(): void {
    this.#ids = [];
  }

  /** The committed membership; null if no group votes. */
  get committed(): Membership | null {
    return this.#source?.memberships.committed.membership ?? null;
  }

  /** This replica's role in the deciding group; null until it has caught up. Without such a group, every replica follows. */
  caughtUpRole(self: ReplicaId): 'leader' | 'follower' | null {
    const source = this.#source;
    if (source === undefined) return 'follower';
    if (!source.caughtUp) return null;
    return source.leader === self ? 'leader' : 'follower';
  }

  get ownStatus(): MembershipStatus {
    const status = this.#source?.membershipStatus ?? 'voter';
    return status === 'unknown' && this.#options.isUnfounded() ? 'voter' : status;
  }

  /**
   * The unplaced groups with a leader. A removed replica stays connected until it has left all of these, because its copy
   * counts in their quorums. A keyspace that is being rebuilt replays old memberships, and is left out.
   */
  get counting(): readonly OrderedGroupMember[] {
    const { members } = this.#options;
    if (this.#counting?.version !== members.version) {
      const groups = [...members.values()]
        .flatMap((member) => (isLeaderless(member) || member.isPlaced ? [] : member))
        .filter((member) => member === this.system || !this.#options.isRebuilding(member.group));
      this.#counting = { version: members.version, groups };
    }
    return this.#counting.groups;
  }

  /** See FirstKeyspace.groups. */
  get voting(): readonly OrderedGroupMember[] {
    return this.#options.firstKeyspace.groups;
  }
}
