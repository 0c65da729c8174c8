import type { Clock } from '../../../base/clock.js';
import type { Membership } from '../../../engines/raft/membership.js';
import type { MembershipRequest } from '../../router.js';
import type { RaftMember } from '../../groups/raft/member.js';

/** Interval between comparisons of the system group's members with the cluster's. */
const CHECK_MS = 500;
const CHANGE_MS = 10_000;

/**
 * Keeps the members of the system group equal to the cluster's, which another group decides. The system group's leader
 * makes one change at a time.
 */
export class SystemMembers {
  readonly #system: RaftMember;
  readonly #clock: Clock;
  /** The cluster's membership as agreed in a topology group; null if there is no such group. */
  readonly #cluster: () => Membership | null;
  #checkedMs = 0;
  #changing = false;

  constructor(system: RaftMember, clock: Clock, cluster: () => Membership | null) {
    this.#system = system;
    this.#clock = clock;
    this.#cluster = cluster;
  }

  /** Runs the periodic comparison on the leader; returns whether it was due. */
  tick(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#checkedMs < CHECK_MS || this.#system.raft.role !== 'leader') return false;
    this.#checkedMs = nowMs;
    if (!this.#changing) this.#compare();
    return true;
  }

  /** Whether the system group's committed members equal the cluster's, as far as this replica knows. */
  get agree(): boolean {
    const cluster = this.#cluster();
    const { membership } = this.#system.memberships.committed;
    return cluster === null || (membership.outgoing.length === 0 && nextChange(membership, cluster) === null);
  }

  #compare(): void {
    const cluster = this.#cluster();
    const change = cluster === null ? null : nextChange(this.#system.memberships.latest.membership, cluster);
    if (change === null) return;
    this.#changing = true;
    void this.#change(change);
  }

  /** Makes one membership change. A failure is retried at the next comparison. */
  async #change(change: MembershipRequest): Promise<void> {
    await this.#system.changeMembership(change, CHANGE_MS).catch(() => undefined);
    this.#changing = false;
  }
}

/** The next change that brings the system group's membership closer to the cluster's; null if there is none. */
export function nextChange(system: Membership, cluster: Membership): MembershipRequest | null {
  if (system.outgoing.length > 0 || cluster.outgoing.length > 0) return null;
  const known = new Set([...system.voters, ...system.learners, ...system.removed]);
  const missing = cluster.members.find(({ id }) => !known.has(id));
  if (missing !== undefined) return { op: 'add', member: { ...missing, folder: null } };
  const learner = system.learners.find((id) => cluster.voters.includes(id));
  if (learner !== undefined) return { op: 'promote', replica: learner, untilCaughtUp: true };
  const gone = [...system.voters, ...system.learners].find((id) => cluster.removed.includes(id));
  return gone === undefined ? null : { op: 'remove', replica: gone };
}
