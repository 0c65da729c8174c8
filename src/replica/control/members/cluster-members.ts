import { parseGroupId, type GroupId, type ReplicaId } from '../../../base/brand.js';
import type { Topology } from '../../../config/topology.js';
import type { Membership } from '../../../engines/raft/membership.js';
import type { MemberMap } from '../../groups/any-member.js';
import { isOfRecord } from '../../groups/groups.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { MembershipStatus } from '../../groups/raft/membership-effect.js';
import type { SemisyncMember } from '../../groups/semisync/member.js';
import { coreOf } from '../placement/move-driver.js';
import { SYSTEM_GROUP } from '../metadata/records.js';

type VotingMember = RaftMember | SemisyncMember;

interface Groups {
  /** The version of the member map from which these lists were computed. */
  readonly version: number;
  readonly voting: readonly VotingMember[];
  readonly counting: readonly VotingMember[];
}

/** The cluster's membership, as agreed by its voting groups. */
export class ClusterMembers {
  readonly #members: MemberMap;
  readonly #topology: Topology;
  /** Names of the topology's Raft keyspaces that every replica holds. */
  readonly #unplaced: readonly string[];
  readonly #isRebuilding: (group: GroupId) => boolean;
  readonly #isLate: (group: GroupId) => boolean;
  #found: Groups | null = null;

  constructor(
    members: MemberMap,
    topology: Topology,
    isRebuilding: (group: GroupId) => boolean = () => false,
    isLate: (group: GroupId) => boolean = () => false,
  ) {
    this.#isLate = isLate;
    this.#isRebuilding = isRebuilding;
    this.#members = members;
    this.#topology = topology;
    const unplaced = topology.keyspaces.filter(({ engine, placement }) => engine === 'raft' && placement === undefined);
    this.#unplaced = unplaced.map(({ name }) => name);
  }

  /**
   * The groups that decide the cluster's membership: the topology's Raft groups that every replica has held from the start, or else the
   * system group. Semisync groups follow them (DESIGN.md), and decide only if there is no Raft group.
   */
  get voting(): readonly VotingMember[] {
    return this.#groups.voting;
  }

  /**
   * The voting groups plus all other unplaced groups with a leader. A removed replica stays connected until it has left
   * all of these, because its copy counts in their quorums.
   */
  get counting(): readonly VotingMember[] {
    return this.#groups.counting;
  }

  /** The deciding group. After a missed split it is an empty child until its snapshot arrives, and the system group stands in. */
  get #first(): VotingMember | undefined {
    const first = this.#groups.voting[0];
    if (first?.membershipStatus !== 'unknown' || !isOfRecord(first.group)) return first;
    const system = this.#members.get(SYSTEM_GROUP);
    return system?.engine === 'raft' && system.membershipStatus === 'voter' ? system : first;
  }

  /** The group lists, cached because every leaderless request needs them and a replica may have hundreds of groups. */
  get #groups(): Groups {
    const { version } = this.#members;
    if (this.#found?.version === version) return this.#found;
    const voting = this.#findVoting();
    const following = [...this.#members.values()]
      .filter((member) => member.engine === 'raft' || member.engine === 'semisync')
      .filter((member) => !member.isPlaced && !voting.includes(member) && !this.#isRebuilding(member.group));
    return (this.#found = { version, voting, counting: [...voting, ...following] });
  }

  #findVoting(): readonly VotingMember[] {
    const all = [...this.#members.values()].filter((member) => member.engine === 'raft');
    // A member that is being rebuilt replays old memberships. The system group follows the cluster's, and stands in.
    const raft = all.filter(({ group }) => group === SYSTEM_GROUP || !this.#isRebuilding(group));
    // Match and order by keyspace name, since a split renames the groups and opens them last.
    const byKeyspace = new Map(this.#unplaced.map((name): [string, RaftMember[]] => [name, []]));
    for (const member of all)
      if (!this.#isLate(member.group)) byKeyspace.get(parseGroupId(member.group).keyspace)?.push(member);
    const declared = [...byKeyspace.values()]
      .filter((groups) => groups.length > 0)
      .map((groups) => groups.filter(({ group }) => !this.#isRebuilding(group)));
    const system = raft.filter(({ group }) => group === SYSTEM_GROUP);
    // A later keyspace is no stand-in for the first, since a replica may be exempt from it.
    const [first = []] = declared;
    if (first.length === 0 && system.length > 0) return system;
    const ofTopology = declared.flat();
    if (ofTopology.length > 0) return ofTopology;
    if (raft.length > 0) return raft.slice(0, 1);
    return [...this.#members.values()]
      .filter((member) => member.engine === 'semisync')
      .filter(({ isPlaced }) => !isPlaced);
  }

  /**
   * The cluster's members, as leaderless groups use them. Falls back to all replicas of the topology before a
   * membership is agreed, and if no group votes.
   */
  get ids(): readonly ReplicaId[] {
    const membership = this.#first?.memberships.latest.membership;
    const agreed = membership === undefined ? [] : [...membership.voters, ...membership.learners];
    return agreed.length > 0 ? agreed : this.#topology.replicas.map(({ id }) => id);
  }

  /** True if `ids` may lack a member only because this replica replays a membership from before that member's addition. */
  mayOmit(id: ReplicaId): boolean {
    const first = this.#first;
    if (first === undefined || first.caughtUp || this.ids.includes(id)) return false;
    return !first.memberships.latest.membership.removed.includes(id);
  }

  /** The cluster's committed membership; null if no group votes. */
  get committed(): Membership | null {
    return this.#first?.memberships.committed.membership ?? null;
  }

  /**
   * The role of `self` in the group that decides the membership. Null: it has not caught up with a leader. If no group
   * votes, the topology decides, and every replica counts as a follower.
   */
  caughtUpRole(self: ReplicaId): 'leader' | 'follower' | null {
    const first = this.#first;
    if (first === undefined) return 'follower';
    if (!first.caughtUp) return null;
    return coreOf(first)?.leader === self ? 'leader' : 'follower';
  }

  /** This replica's membership status in the cluster. */
  get ownStatus(): MembershipStatus {
    return this.#first?.membershipStatus ?? 'voter';
  }
}
