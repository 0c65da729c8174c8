/** Status and management of a whole keyspace, from the GroupAdmin of each partition that this replica holds. */
import { assert, assertDefined } from '../../base/assert.js';
import { totalRevision } from '../../base/revision-floor.js';
import { parseGroupId, type LogIndex, type OriginId, type ReplicaId, type Term } from '../../base/brand.js';
import type { EngineStatus } from '../../engines/engine.js';
import { noCounters } from '../../engines/leaderless/state.js';
import { votersOnly, type MembershipPair, type PlacedMembership } from '../../engines/raft/membership.js';
import type { GroupAdmin, Keyspace, KeyspaceStatus, LeaderlessControl } from '../router.js';
import { RemotePartition } from './forwarding/index.js';
import { GroupRoute } from './route/group-route.js';
import { RoutedKeyspace } from './routed-keyspace.js';

/** The groups of a keyspace: its partitions, or itself. */
export function groupsOf(keyspace: Keyspace): readonly Keyspace[] {
  return keyspace.partitions?.groups ?? [keyspace];
}

/** The keyspace's groups of which this replica is a member. */
export function heldGroups(keyspace: Keyspace): readonly Keyspace[] {
  return groupsOf(keyspace).filter(({ admin }) => admin !== null);
}

function firstGroup(keyspace: Keyspace): Keyspace {
  return assertDefined(groupsOf(keyspace)[0], 'a keyspace has a group');
}

function underRepair(keyspace: Keyspace): GroupRoute | null {
  if (keyspace.isUnderRepair !== true) return null;
  const group = keyspace instanceof RoutedKeyspace ? keyspace.target : keyspace;
  return group instanceof GroupRoute ? group : null;
}

/** The replicas that can serve a group from their own copy, as far as known here. */
export function holdersOf(group: Keyspace): readonly ReplicaId[] {
  return underRepair(group)?.holders ?? membershipsOf(group).latest.membership.voters;
}

function asRemote(group: Keyspace): RemotePartition {
  if (group instanceof GroupRoute) return group.remote;
  assert(group instanceof RemotePartition, 'a group without a member here is remote');
  return group;
}

/** Throws `not_member`, which names the holders, if this replica does not hold the group. */
export function adminOf(group: Keyspace): GroupAdmin {
  if (group.admin === null) throw asRemote(group).notHeld();
  return group.admin;
}

/** The status of a keyspace. With partitions, keys and revisions are summed, and the rest is that of partition 0. */
export function statusOf(keyspace: Keyspace): KeyspaceStatus {
  if (keyspace.unwritten !== undefined) return { ...statusOf(keyspace.unwritten.like), keys: 0, isCounting: false };
  const repaired = underRepair(keyspace);
  // The member's own count is that of a part of the keys.
  if (repaired !== null) return { ...adminOf(repaired).status(), keys: repaired.remote.keys, isCounting: false };
  if (keyspace.partitions === undefined) return keyspace.admin?.status() ?? remoteStatus(asRemote(keyspace));
  const all = keyspace.partitions.groups.map(statusOf);
  const levels = all.flatMap(({ featureLevel }) => featureLevel ?? []);
  return {
    ...assertDefined(all[0], 'a keyspace has a group'),
    featureLevel: levels.length === 0 ? undefined : Math.min(...levels),
    keys: all.reduce((sum, { keys }) => sum + keys, 0),
    revision: totalRevision(all),
  };
}

/** The highest revision of a partition that this replica knows of; 0 for a keyspace without fencing tokens. */
export function knownRevisionOf(keyspace: Keyspace | undefined): number {
  if (keyspace?.can.order !== true) return 0;
  return Math.max(...(keyspace.partitions?.groups ?? [keyspace]).map((group) => statusOf(group).revision));
}

function remoteStatus(partition: RemotePartition): KeyspaceStatus {
  const { group, keys, revision } = partition;
  const engine = nonMemberStatus(partition.engine, partition.leader()?.id ?? null, membershipsOf(partition).latest);
  return { ...parseGroupId(group), group, engine, revision, keys, checkpointIndex: NO_INDEX };
}

/** The memberships of a keyspace, or of its partition 0. The holders of a remote partition count as its voters. */
export function membershipsOf(keyspace: Keyspace): MembershipPair {
  const group = firstGroup(keyspace.unwritten?.like ?? keyspace);
  if (group.admin !== null) return group.admin.memberships();
  const placed = { index: NO_INDEX, membership: votersOnly(asRemote(group).holders) };
  return { committed: placed, latest: placed };
}

/**
 * Transfers the leadership of every partition that this replica leads; if there is none, partition 0 gives the refusal.
 */
export async function transferLeader(keyspace: Keyspace, target: ReplicaId | null): Promise<ReplicaId> {
  let leader: ReplicaId | null = null;
  for (const group of groupsOf(keyspace)) {
    if (group.leader()?.isSelf === true) leader = await adminOf(group).transferLeader(target);
  }
  return leader ?? (await adminOf(firstGroup(keyspace)).transferLeader(target));
}

/** Combines the leaderless controls of all local partitions; null for a keyspace with a leader. */
export function leaderlessControlOf(keyspace: Keyspace): LeaderlessControl | null {
  const { admin, leaderless } = keyspace;
  if (admin !== null || leaderless === null) return admin?.leaderless ?? null;
  const controls = groupsOf(keyspace).flatMap((group) => group.admin?.leaderless ?? []);
  return {
    ...leaderless,
    overwritten: (limit) => {
      const all = controls.map((control) => control.overwritten(limit));
      const entries = all.flatMap((of) => of.entries).sort((one, other) => other.winner.wallMs - one.winner.wallMs);
      return { total: all.reduce((sum, { total }) => sum + total, 0), entries: entries.slice(0, limit) };
    },
    gossipNow: () => {
      for (const control of controls) control.gossipNow();
    },
    scrub: async () => {
      if (controls.length === 0) throw asRemote(firstGroup(keyspace)).notHeld();
      const differing = await Promise.all(controls.map((control) => control.scrub()));
      return [...new Set(differing.flat())];
    },
    get tombstones() {
      const all = controls.map(({ tombstones }) => tombstones);
      return {
        count: all.reduce((sum, { count }) => sum + count, 0),
        bytes: all.reduce((sum, { bytes }) => sum + bytes, 0),
      };
    },
    roundTripMs: (member) => {
      const known = controls.flatMap((control) => control.roundTripMs(member) ?? []);
      return known.length === 0 ? undefined : Math.min(...known);
    },
    clocksAheadMs: () => controls[0]?.clocksAheadMs() ?? new Map(),
  };
}

const NO_INDEX = 0 as LogIndex;
const NO_LOG = {
  term: 0 as Term,
  commitIndex: NO_INDEX,
  appliedIndex: NO_INDEX,
  lastIndex: NO_INDEX,
  firstIndex: NO_INDEX,
} as const;

/** The engine status of a replica that is not a member, for INFO and ROLE, which must show one. */
function nonMemberStatus(
  engine: Keyspace['engine'],
  leader: ReplicaId | null,
  membership: PlacedMembership,
): EngineStatus {
  if (engine === 'raft') return { engine, role: 'follower', membership, voter: false, leader, ...NO_LOG, progress: [] };
  if (engine === 'semisync') {
    const none = { writeQuorum: 0, promises: 0, diverged: false, available: 0, followers: [] };
    return { engine, role: 'follower', leader, ...NO_LOG, ...none };
  }
  return {
    engine,
    state: 'starting',
    origin: '' as OriginId,
    boot: 0,
    counter: 0,
    vector: new Map(),
    behind: [],
    buffered: [],
    stable: 0,
    stableBlockedBy: [],
    members: [],
    counters: noCounters(),
  };
}
