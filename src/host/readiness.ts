import { groupLabel, parseGroupId, type GroupId, type ReplicaId } from '../base/brand.js';
import type { KvorumError } from '../base/errors/error.js';
import { isLeaderless, type OrderedGroupMember } from '../replica/groups/any-member.js';
import type { LeaderlessMember } from '../replica/groups/leaderless/member.js';
import type { RaftMember } from '../replica/groups/raft/member.js';
import type { Replica } from '../replica/loop/replica.js';
import type { RepairStatus } from '../replica/repair-status.js';
import type { HealthCheck, Keyspace } from '../replica/router.js';
import { majority } from '../replica/groups/common/levels.js';
import { LeaderlessKeyspace } from '../replica/groups/leaderless/keyspace.js';
import { groupsOf, holdersOf } from '../replica/routing/keyspace-admin.js';
import type { SemisyncMember } from '../replica/groups/semisync/member.js';
import type { PeerLinkStatus } from '../transport/transport.js';
import { unavailableText } from './partition-warnings.js';
import { rebuildText } from './repair-warnings.js';

/** An empty replica cannot tell which of the two applies. */
const NOT_ADMITTED = 'the cluster is not bootstrapped yet, or has not admitted this data directory';

export interface ReadinessSources {
  readonly replica: Replica;
  links(): readonly PeerLinkStatus[];
  /** Whether this replica joins an existing cluster, or waits to be added to one. */
  joining(): boolean;
  /** The reason why this replica takes no part in leaderless groups; null if it does. */
  admissionError(): KvorumError | null;
}

/**
 * Builds the readiness checks that tell whether this replica can serve or forward requests: one per keyspace, named
 * after the group if there is only one partition. A failed check names the cause, such as missing members, an
 * unreachable address or a slow disk.
 */
export function groupChecks(sources: ReadinessSources, only?: ReadonlySet<GroupId>): HealthCheck[] {
  const { leaderlessMembers, raftMembers, semisyncMembers } = sources.replica;
  const links = sources.links();
  const asked = { ...sources, links: () => links };
  // Partitions that are moving to or from this replica, or are under repair, are served by other replicas, and are not checked.
  const isHeld = (member: OrderedGroupMember | LeaderlessMember): boolean =>
    // The first voting keyspace waits for a rolling restart, which in turn waits for this replica.
    (isLeaderless(member) || only !== undefined || !sources.replica.admission.servesUnfounded) &&
    // A new database must not take the others out of service, so only a probe that names it waits for it.
    (only?.has(member.group) ?? sources.replica.system?.isBeginning(member) !== true) &&
    sources.replica.system?.holds(member.group) !== false &&
    sources.replica.repair.serves(member.group);
  const all = new Map<string, HealthCheck[]>();
  const add = (member: OrderedGroupMember | LeaderlessMember, own: string | null, detail: string): void => {
    const trouble = sources.replica.declared?.waitsBecause(member.group) ?? own;
    const { keyspace } = parseGroupId(member.group);
    const checks = all.get(keyspace);
    const check = {
      name: `group ${groupLabel(member.group)}`,
      ok: trouble === null,
      detail: trouble ?? detail,
      ...(trouble !== null && !isLeaderless(member) && ({ namesPeers: true } as const)),
    };
    if (checks === undefined) all.set(keyspace, [check]);
    else checks.push(check);
  };
  for (const member of raftMembers.filter(isHeld))
    add(member, raftTrouble(member, asked), progressOf(member, member.raft));
  for (const member of semisyncMembers.filter(isHeld)) {
    const { detail, trouble } = semisyncState(member, asked);
    add(member, trouble, detail);
  }
  for (const member of leaderlessMembers.filter(isHeld)) {
    const admissionError = asked.admissionError()?.message ?? null;
    const detail = leaderlessDetail(member);
    add(member, admissionError ?? (member.isServing ? null : detail), detail);
  }
  return [...all].map(([keyspace, checks]) => ofPartitions(keyspace, checks));
}

/**
 * The check for a probe that names a keyspace. No other group then reveals that the replica is cut off, so it also
 * covers the partitions that are forwarded, and the members that the keyspace's consistency levels need.
 */
export function keyspaceCheck(sources: ReadinessSources, name: string, keyspace: Keyspace | undefined): HealthCheck {
  if (keyspace === undefined)
    return { name: `keyspace ${encodeURIComponent(name)}`, ok: false, detail: 'this replica knows no such keyspace' };
  const groups = groupsOf(keyspace.unwritten?.like ?? keyspace);
  const held = new Set(groups.flatMap(({ admin }) => admin?.status().group ?? []));
  const connected = new Set(sources.links().flatMap((link) => (link.connected ? link.peer : [])));
  const [trouble] = [
    ...groupChecks(sources, held).flatMap(({ detail, ok }) => (ok ? [] : detail)),
    ...groups.flatMap((group, partition) => shortageIn(group, partition, connected) ?? []),
  ];
  return { name: `keyspace ${name}`, ok: trouble === undefined, detail: trouble ?? 'all partitions are served' };
}

function shortageIn(group: Keyspace, partition: number, connected: ReadonlySet<ReplicaId>): string | undefined {
  if (group.isRemote !== true)
    return group.admin instanceof LeaderlessKeyspace ? group.admin.defaultShortage?.message : undefined;
  const holders = holdersOf(group);
  const needed = group.engine === 'raft' || group.defaultConsistency === 'quorum' ? majority(holders) : 1;
  if (holders.filter((id) => connected.has(id)).length >= needed) return undefined;
  return `partition ${partition} needs a connection to ${needed} of its holders: ${holders.join(', ')}`;
}

/**
 * The check that fails from the loss of a data directory until every group is rebuilt, so that the next replica may be
 * taken down once this one is ready. The repair of a single group leaves the replica ready, since it forwards those
 * requests, unless that repair lacks room.
 */
export function repairChecks(status: RepairStatus): HealthCheck[] {
  const { isNewIncarnation, rebuilding, waitsBecause } = status;
  if (!isNewIncarnation && status.awaitedPeers.length > 0) {
    const detail = `this data directory is new, and may lack quorum writes until it has caught up with ${status.awaitedPeers.join(', ')}`;
    return [{ name: 'repair', ok: false, detail }];
  }
  const lacksRoom = rebuilding.some(({ lackingBytes }) => lackingBytes > 0);
  if (waitsBecause === null && !isNewIncarnation && !lacksRoom) return [];
  const detail =
    waitsBecause === null ? rebuildText(status) : `the empty data directory is not admitted: ${waitsBecause}`;
  return [{ name: 'repair', ok: false, detail }];
}

/**
 * The check that names the partitions that cannot go on, and the way out. It does not take every replica out of service for one
 * partition: it fails where `others` fail already, where a copy is lost, and everywhere only if no holder is left to report it.
 */
export function partitionChecks(
  { moveGuard, self, system }: Replica,
  others: readonly HealthCheck[],
  keyspaces?: readonly string[],
): HealthCheck[] {
  const unavailable = (system?.unavailable ?? []).filter(({ keyspace }) => keyspaces?.includes(keyspace) !== false);
  const isUnready = others.some(({ ok }) => !ok);
  if (!unavailable.some(({ isOrphaned, lost }) => isUnready || isOrphaned || lost.includes(self))) return [];
  return [{ name: 'partitions', ok: false, detail: unavailableText(unavailable, moveGuard?.refused) }];
}

/**
 * Merges the checks of a keyspace's partitions. Only the first failure is named, as the others usually share its cause.
 */
function ofPartitions(keyspace: string, checks: readonly HealthCheck[]): HealthCheck {
  const [first, ...others] = checks;
  if (first !== undefined && others.length === 0) return first;
  const failed = checks.filter(({ ok }) => !ok);
  const [example] = failed;
  const detail =
    example === undefined
      ? `${checks.length} partitions`
      : `${failed.length} of ${checks.length} partitions; ${example.name}: ${example.detail}`;
  return { ...example, name: `keyspace ${keyspace}`, ok: failed.length === 0, detail };
}

function progressOf(
  { appliedIndex }: OrderedGroupMember,
  core: { readonly leader: ReplicaId | null; commitIndex: number },
): string {
  return `leader ${core.leader}, applied ${appliedIndex} of ${core.commitIndex}`;
}

function raftTrouble(member: RaftMember, sources: ReadinessSources): string | null {
  const { raft, membershipStatus: status } = member;
  if (status === 'removed') return 'removed from the cluster';
  if (status === 'unknown') {
    const isUnadded = sources.joining() && sources.replica.repair.status().waitsBecause === null;
    return isUnadded ? 'waits to be added' : NOT_ADMITTED;
  }
  return orderedTrouble(member, raft, sources);
}

function semisyncState(
  member: SemisyncMember,
  sources: ReadinessSources,
): { readonly trouble: string | null; readonly detail: string } {
  const { core } = member;
  if (core === null) return { trouble: NOT_ADMITTED, detail: '' };
  // A cluster learner holds no data of semisync groups, and is ready nevertheless.
  if (member.membershipStatus === 'unknown')
    return { trouble: null, detail: 'this replica is not a member of the group yet' };
  const diverged = core.status().diverged;
  const trouble = diverged
    ? 'waits for a full sync: a forced promotion discarded writes that this replica had applied'
    : null;
  const found = trouble ?? orderedTrouble(member, core, sources);
  const awaitsOperator = core.leader === null && member.promotion === 'manual';
  const command = `kvorum leader transfer --to <follower> --keyspace ${parseGroupId(member.group).keyspace}`;
  const remedy = `promotion is manual, so start the last leader, or run \`${command}\``;
  return { trouble: awaitsOperator ? `${found}; ${remedy}` : found, detail: progressOf(member, core) };
}

/** The reason why a member of a leader-based group cannot serve; null if it can. */
function orderedTrouble(
  member: OrderedGroupMember,
  { leader }: { readonly leader: ReplicaId | null },
  sources: ReadinessSources,
): string | null {
  const { replica } = sources;
  const disk = replica.disk.trouble;
  const because = disk === null ? '' : `; ${disk}`;
  const down = sources.links().filter(({ connected }) => !connected);
  if (leader === null) return `no leader is known${unreachable(down)}${because}`;
  if (leader !== replica.self) {
    // Heartbeats arrive on the leader's connection, but requests and acknowledgements need the opposite one.
    const link = down.find(({ peer }) => peer === leader);
    if (link !== undefined) return `receives from the leader ${leader}, but cannot connect to it${unreachable([link])}`;
  }
  if (member.caughtUp) return null;
  const { appliedIndex, catchUpIndex, snapshotTrouble } = member;
  const quorum = member.engine === 'semisync' ? 'the write quorum' : 'a majority';
  if (leader === replica.self) return `writes wait for ${quorum}${unreachable(down)}${because}`;
  const stored = snapshotTrouble === null ? '' : `; the snapshot that it needs cannot be stored: ${snapshotTrouble}`;
  const behind =
    catchUpIndex === null
      ? 'does not know the commit index of the leader yet'
      : `has applied ${appliedIndex} of ${catchUpIndex}`;
  return `${behind} (leader ${leader})${stored}${because}`;
}

function unreachable(links: readonly PeerLinkStatus[]): string {
  const list = links.map(
    ({ address, lastError, peer }) => `${peer} at ${address} (${lastError ?? 'not connected yet'})`,
  );
  return list.length === 0 ? '' : `: no connection to ${list.join(', ')}`;
}

function leaderlessDetail(member: LeaderlessMember): string {
  const { behind, state, stable } = member.status();
  if (member.removed) return 'removed from the cluster';
  if (state === 'starting') return 'has not reached another member yet';
  if (state === 'syncing') return 'installs the state of another member';
  const lacks = behind.map(({ origin, seq }) => `${seq} of ${origin}`).join(', ');
  return state === 'behind' ? `lacks batches that others have: ${lacks}` : `stable up to ${stable}`;
}
