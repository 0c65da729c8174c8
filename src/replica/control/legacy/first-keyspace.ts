import { parseGroupId, type GroupId } from '../../../base/brand.js';
import type { Topology } from '../../../config/topology.js';
import type { MemberMap, OrderedGroupMember } from '../../groups/any-member.js';
import { isOfRecord } from '../../groups/groups.js';
import type { RaftMember } from '../../groups/raft/member.js';
import { SYSTEM_GROUP } from '../metadata/records.js';

export interface FirstKeyspaceOptions {
  readonly members: MemberMap;
  readonly topology: Pick<Topology, 'keyspaces'>;
  isRebuilding(group: GroupId): boolean;
  /** Whether the group is younger than the cluster. */
  isLate(group: GroupId): boolean;
}

/**
 * The topology's first `raft` keyspace, in which releases up to 0.5 keep the cluster's members. The system group follows a
 * change that was made there, as also by `kvorum member --keyspace`.
 */
export class FirstKeyspace {
  readonly #options: FirstKeyspaceOptions;
  #found: { readonly version: number; readonly groups: readonly OrderedGroupMember[] } | null = null;

  constructor(options: FirstKeyspaceOptions) {
    this.#options = options;
  }

  /** The first of `groups`. After a missed split it is an empty child until its snapshot arrives, and the system group stands in. */
  get member(): OrderedGroupMember | undefined {
    const first = this.groups[0];
    if (first?.membershipStatus !== 'unknown' || !isOfRecord(first.group)) return first;
    const system = this.#options.members.get(SYSTEM_GROUP);
    return system?.engine === 'raft' && system.membershipStatus === 'voter' ? system : first;
  }

  /**
   * The topology's Raft groups that every replica has held from the start, or else the system group, or else the semisync
   * groups. The list is cached, because a replica may have hundreds of groups.
   */
  get groups(): readonly OrderedGroupMember[] {
    const { version } = this.#options.members;
    if (this.#found?.version !== version) this.#found = { version, groups: this.#find() };
    return this.#found.groups;
  }

  #find(): readonly OrderedGroupMember[] {
    const options = this.#options;
    const { members, topology } = options;
    const all = [...members.values()].filter((member) => member.engine === 'raft');
    // A member that is being rebuilt replays old memberships. The system group follows the cluster's, and stands in.
    const raft = all.filter(({ group }) => group === SYSTEM_GROUP || !options.isRebuilding(group));
    // Match and order by keyspace name, since a split renames the groups and opens them last.
    const unplaced = topology.keyspaces.filter(({ engine, placement }) => engine === 'raft' && placement === undefined);
    const byKeyspace = new Map(unplaced.map(({ name }): [string, RaftMember[]] => [name, []]));
    for (const member of all)
      if (!options.isLate(member.group)) byKeyspace.get(parseGroupId(member.group).keyspace)?.push(member);
    const declared = [...byKeyspace.values()]
      .filter((groups) => groups.length > 0)
      .map((groups) => groups.filter(({ group }) => !options.isRebuilding(group)));
    const system = raft.filter(({ group }) => group === SYSTEM_GROUP);
    // A later keyspace is no stand-in for the first, since a replica may be exempt from it.
    const [first = []] = declared;
    if (first.length === 0 && system.length > 0) return system;
    const ofTopology = declared.flat();
    if (ofTopology.length > 0) return ofTopology;
    if (raft.length > 0) return raft.slice(0, 1);
    return [...members.values()].filter((member) => member.engine === 'semisync').filter(({ isPlaced }) => !isPlaced);
  }
}
