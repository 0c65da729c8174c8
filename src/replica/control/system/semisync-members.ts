import type { GroupId, ReplicaId } from '../../../base/brand.js';
import type { Membership } from '../../../engines/raft/membership.js';
import { ownerOf } from '../../../engines/semisync/ballot.js';
import type { AnyMember } from '../../groups/any-member.js';
import type { MembershipRequest } from '../../router.js';
import type { SemisyncMember } from '../../groups/semisync/member.js';

/** Interval between comparisons of each group's members with the cluster's. */
const CHECK_MS = 250;
/** Timeout of a membership change, which may include a full catch-up of the new member; the change is then retried. */
const CHANGE_MS = 10_000;

export interface SemisyncMembersOptions {
  readonly self: ReplicaId;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  /** The cluster's committed membership; null if not known yet. */
  cluster(): Membership | null;
  isUp(replica: ReplicaId): boolean;
}

/**
 * Keeps the members of the semisync groups that every replica holds equal to the cluster's voters. Each group's leader
 * makes one change at a time, derived from the two lists alone, so the work continues after a change of leader.
 */
export class SemisyncMembers {
  readonly #options: SemisyncMembersOptions;
  /** Groups with a membership change in progress. */
  readonly #busy = new Set<GroupId>();
  /** Consecutive failed changes per group, used to rotate to another change that may be possible. */
  readonly #failed = new Map<GroupId, number>();
  #checkedMs = 0;

  constructor(options: SemisyncMembersOptions) {
    this.#options = options;
  }

  check(nowMs: number): void {
    if (nowMs - this.#checkedMs < CHECK_MS) return;
    this.#checkedMs = nowMs;
    const cluster = this.#options.cluster();
    if (cluster === null || cluster.outgoing.length > 0) return;
    for (const member of this.#groups()) this.#advance(member, cluster);
  }

  /** Groups whose members are not yet those of the cluster, as far as this replica knows. */
  get late(): readonly GroupId[] {
    const { self } = this.#options;
    const cluster = this.#options.cluster();
    // A removed replica counts in a group's quorums until it has left that group too.
    if (cluster !== null && hasLeft(cluster, self))
      return this.#groups().flatMap(({ group, memberships, membershipStatus }) =>
        membershipStatus !== 'removed' && memberships.committed.membership.voters.includes(self) ? group : [],
      );
    // A replica that is not a voter of the cluster receives nothing from these groups.
    if (cluster?.voters.includes(self) !== true) return [];
    return this.#groups().flatMap(({ group, memberships: { committed, latest } }) => {
      const { voters } = committed.membership;
      const isSame = cluster.voters.every((id) => voters.includes(id)) && !voters.some((id) => hasLeft(cluster, id));
      return isSame && committed.index === latest.index ? [] : [group];
    });
  }

  #groups(): readonly SemisyncMember[] {
    return unplacedSemisyncMembers(this.#options.members);
  }

  #advance(member: SemisyncMember, cluster: Membership): void {
    const { group } = member;
    if (this.#busy.has(group)) return;
    const step = this.#stepOf(member, cluster);
    if (step === null) return;
    this.#busy.add(group);
    void step
      .then(
        () => this.#failed.delete(group),
        () => this.#failed.set(group, (this.#failed.get(group) ?? 0) + 1),
      )
      .then(() => this.#busy.delete(group));
  }

  /** Starts the next membership step of a group; null if this replica has nothing to do now. */
  #stepOf(member: SemisyncMember, cluster: Membership): Promise<unknown> | null {
    if (member.core?.role !== 'leader') return this.#succeeds(member, cluster) ? member.operators.promote(false) : null;
    const { committed, latest } = member.memberships;
    if (committed.index !== latest.index || committed.membership.outgoing.length > 0) return null;
    const changes = this.#changes(member, cluster);
    const change = changes[(this.#failed.get(member.group) ?? 0) % changes.length];
    return change === undefined ? null : member.changeMembership(change, CHANGE_MS);
  }

  /**
   * Whether this replica must take over from a leader that has left the cluster, since a leader cannot remove itself.
   * The first remaining connected voter does so, even with manual promotion.
   */
  #succeeds({ core, memberships }: SemisyncMember, cluster: Membership): boolean {
    const { self } = this.#options;
    const slots = core?.members().latest.members?.slots ?? [];
    const newest = core?.termOf(core.lastIndex) ?? null;
    const leader = core?.leader ?? (newest === null ? null : ownerOf(slots, newest));
    if (leader === null || !hasLeft(cluster, leader)) return false;
    const staying = memberships.latest.membership.voters.filter((id) => cluster.voters.includes(id));
    return staying.find((id) => id === self || this.#options.isUp(id)) === self;
  }

  /**
   * The pending membership changes, additions first so that the group keeps more copies meanwhile. A former member is
   * never re-added, because this replica's view of the cluster may be outdated.
   */
  #changes({ core, memberships }: SemisyncMember, cluster: Membership): readonly MembershipRequest[] {
    const { self } = this.#options;
    const known = core?.members().latest.members?.slots ?? [];
    const coming = cluster.members.filter(
      ({ id }) => cluster.voters.includes(id) && !known.includes(id) && id !== self && this.#options.isUp(id),
    );
    const leaving = memberships.latest.membership.voters.filter((id) => hasLeft(cluster, id) && id !== self);
    return [
      ...coming.map((member) => ({ op: 'add', member }) as const),
      ...leaving.map((replica) => ({ op: 'remove', replica }) as const),
    ];
  }
}

/** The members of the semisync groups that every replica holds. */
export function unplacedSemisyncMembers(members: ReadonlyMap<GroupId, AnyMember>): readonly SemisyncMember[] {
  return [...members.values()].filter((member) => member.engine === 'semisync').filter(({ isPlaced }) => !isPlaced);
}

function hasLeft({ removed }: Membership, id: ReplicaId): boolean {
  return removed.includes(id);
}
