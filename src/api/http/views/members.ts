import type { ReplicaId } from '../../../base/brand.js';
import type { MemberInfo } from '../../../engines/raft/membership.js';
import type { Keyspace, Router } from '../../../replica/router.js';
import { membershipsOf } from '../../../replica/routing/keyspace-admin.js';
import { ENGINE_VIEWS } from './engines.js';
import { leaderlessViews, type LeaderlessView } from './leaderless.js';
import { keyspaceMembership, type MemberInKeyspace, type MemberRole } from './membership.js';

/** Roles from highest to lowest. A replica is listed with its highest role in any keyspace. */
const ROLES: readonly MemberRole[] = ['leader', 'voter', 'leaving', 'learner', 'member', 'removed'];

/** Builds the /admin/members document: this replica's view of the membership, by replica and by keyspace. */
export function membersDocument(router: Router): Record<string, unknown> {
  return {
    id: router.self,
    cluster: router.cluster,
    members: memberIds(router).map((id) => memberDocument(router, id)),
    keyspaces: withLeader(router).map(keyspaceMembership),
    leaderless: withoutLeader(router).map(({ engine, keyspace, members }) => ({
      keyspace: keyspace.name,
      engine: engine.engine,
      members,
    })),
    changes: changesDocument(router),
    moves: movesLeft(router),
    caught_up: router.system?.members.isCurrent ?? true,
  };
}

/** The entry that ends an addition also plans the new voter's share, so no view shows a gap between the two. */
function movesLeft({ system }: Router): number {
  return (system?.placement.progress.keyspaces ?? []).reduce(
    (sum, { left, running }) => sum + left + running.length,
    0,
  );
}

export function changesDocument({ system }: Router): readonly Record<string, unknown>[] {
  return (system?.members.changes ?? []).map(({ id, isBlocked, mayLose, peer, replacedBy, state, waitsFor }) => ({
    id,
    state,
    peer,
    replaced_by: replacedBy,
    waits_for: waitsFor,
    blocked: isBlocked,
    may_lose: mayLose,
  }));
}

/** True if every replica holds the keyspace. The holders of placed partitions are shown by /admin/placement instead. */
function isUnplaced({ partitions }: Keyspace): boolean {
  return partitions?.arePlaced !== true;
}

function withoutLeader(router: Router): readonly LeaderlessView[] {
  return leaderlessViews(router).filter(({ keyspace }) => isUnplaced(keyspace));
}

/** Returns the groups that have a membership of their own; leaderless keyspaces follow that of the cluster. */
function withLeader({ keyspaces, system }: Router): readonly Keyspace[] {
  const unplaced = keyspaces.filter((keyspace) => keyspace.can.order && isUnplaced(keyspace));
  // If no keyspace is on all replicas, the system group holds the cluster's membership.
  return unplaced.length === 0 && system !== undefined ? [system.group] : unplaced;
}

/** Lists the replica ids in the order of the first keyspace that names them, and removed ones last. */
function memberIds(router: Router): ReplicaId[] {
  const all = withLeader(router).map((keyspace) => membershipsOf(keyspace).latest.membership);
  const present = all.flatMap(({ learners, outgoing, voters }) => [...voters, ...outgoing, ...learners]);
  const equals = withoutLeader(router).flatMap(({ members }) => members);
  return [...new Set([...present, ...equals, ...all.flatMap(({ removed }) => removed)])];
}

function memberDocument(router: Router, id: ReplicaId): Record<string, unknown> {
  const shown = new Set([...router.keyspaces.filter(isUnplaced), ...withLeader(router)]);
  // A replica may learn of its removal from a refused handshake, while its logs still list it.
  const hasLeft = id === router.self && router.departure.stage === 'removed';
  const keyspaces = [...shown]
    .flatMap((keyspace) => memberIn(keyspace, id, router.self) ?? [])
    .map((there) => (hasLeft ? { ...there, role: 'removed' } : there));
  const infos = withLeader(router).flatMap((keyspace) => infoIn(keyspace, id) ?? []);
  const replica = router.replicas.find((candidate) => candidate.id === id);
  const link = router.links().find(({ peer }) => peer === id);
  const rack = router.racks?.of(id) ?? null;
  return {
    id,
    role: ROLES.find((role) => keyspaces.some((there) => there.role === role)) ?? 'removed',
    region: replica?.region ?? null,
    ...(rack !== null && { rack }),
    // The address that the link dials, which may be newer than the topology.
    peer: replica === undefined ? null : (link?.address ?? replica.peer),
    http: replica?.http ?? null,
    redis: replica?.redis ?? null,
    folder_known: infos.some(({ folder }) => folder !== null),
    connected: id === router.self ? true : (link?.connected ?? false),
    keyspaces,
  };
}

/**
 * Describes a replica in one keyspace. With partitions, that is its highest role and greatest lag, and no log index.
 */
function memberIn(keyspace: Keyspace, id: ReplicaId, self: ReplicaId): MemberInKeyspace | null {
  const view = ENGINE_VIEWS[keyspace.engine];
  if (keyspace.partitions === undefined) return view.member(keyspace, id, self);
  const all = keyspace.partitions.groups.flatMap((group) => view.member(group, id, self) ?? []);
  const role = ROLES.find((each) => all.some((there) => there.role === each));
  if (role === undefined) return null;
  const lags = all.flatMap(({ lag }) => lag ?? []);
  const actives = all.flatMap(({ active }) => active ?? []);
  return {
    keyspace: keyspace.name,
    role,
    match_index: null,
    lag: lags.length === 0 ? null : Math.max(...lags),
    active: actives.length === 0 ? null : actives.includes(true),
  };
}

function infoIn(keyspace: Keyspace, id: ReplicaId): MemberInfo | undefined {
  return membershipsOf(keyspace).latest.membership.members.find((info) => info.id === id);
}
