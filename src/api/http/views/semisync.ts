import { byRack } from '../../../engines/racks.js';
import { assert } from '../../../base/assert.js';
import type { ReplicaId } from '../../../base/brand.js';
import { parseDatabaseName } from '../../../base/databases.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { FollowerStatus, SemisyncStatus } from '../../../engines/semisync/semisync.js';
import type { Keyspace, Router, SemisyncControl } from '../../../replica/router.js';
import { adminOf, groupsOf, heldGroups, membershipsOf, statusOf } from '../../../replica/routing/keyspace-admin.js';
import type { Exchange } from '../exchange.js';
import { converted, queryText, text } from '../schema/fields.js';
import { baseUrl } from '../peers/peer-requests.js';
import { logDocument, roleIn, type MemberInKeyspace } from './membership.js';

/** A semisync group with its control interface and engine status. */
export interface SemisyncView {
  readonly keyspace: Keyspace;
  readonly control: SemisyncControl;
  readonly engine: SemisyncStatus;
  /** The leader and its followers. */
  readonly members: readonly ReplicaId[];
}

/** Null unless the keyspace is one `semisync` group that this replica holds. */
export function semisyncView(keyspace: Keyspace): SemisyncView | null {
  const control = keyspace.admin?.semisync ?? null;
  if (control === null) return null;
  const { engine } = statusOf(keyspace);
  assert(engine.engine === 'semisync', 'only this engine has a write quorum');
  return { keyspace, control, engine, members: membershipsOf(keyspace).latest.membership.voters };
}

/**
 * Returns the named semisync keyspace. Without a name: the default keyspace if it is semisync, else the first such one.
 */
function keyspaceWithQuorum(name: string | undefined, exchange: Exchange): Keyspace {
  const { defaultKeyspace, keyspaces } = exchange.router;
  const wanted = name === undefined ? [defaultKeyspace, ...keyspaces] : [exchange.keyspaceNamed(name)];
  const keyspace = wanted.find(({ can }) => can.writeQuorum);
  if (keyspace !== undefined) return keyspace;
  const which = name === undefined ? 'No keyspace of this cluster has' : `The keyspace ${name} does not have`;
  throw new KvorumError(
    'unsupported_operation',
    `${which} a write quorum of followers: that takes the engine semisync`,
  );
}

/** Returns the view of one semisync group, for requests about a single log. A partitioned keyspace is refused. */
function groupWithQuorum(name: string | undefined, exchange: Exchange): SemisyncView {
  const keyspace = keyspaceWithQuorum(name, exchange);
  const view = semisyncView(keyspace);
  if (view !== null) return view;
  if (keyspace.partitions === undefined) adminOf(keyspace); // Throws: the partition is on other replicas.
  const last = groupsOf(keyspace).length - 1;
  const detail = `Each partition of ${keyspace.name} has a log of its own: name one, ${keyspace.name}/0 to ${keyspace.name}/${last}`;
  throw new KvorumError('bad_request', detail);
}

/** Returns the views of the locally held groups of a semisync keyspace. Throws not_member if there are none. */
export function heldViews(router: Router, keyspace: Keyspace): readonly [SemisyncView, ...SemisyncView[]] {
  const groups = keyspace.partitions === undefined ? [keyspace] : heldGroups(keyspace);
  const [first, ...others] = groups.flatMap((group) => semisyncView(group) ?? []);
  if (first === undefined) throw new KvorumError('not_member', `${router.self} holds no partition of ${keyspace.name}`);
  return [first, ...others];
}

/** The semisync databases that take their leader and write quorum from `keyspace`: none unless it is the default one. */
export function databasesLike(router: Router, { name }: Keyspace): readonly Keyspace[] {
  return router.keyspaces.filter((each) => parseDatabaseName(each.name)?.like === name && each.can.writeQuorum);
}

const NAMED = {
  description: 'The default one, or else the first that has a write quorum; or one partition, feed/3',
} as const;

/** The `keyspace` field of the semisync routes. */
export const WITH_QUORUM = converted(text('keyspace', NAMED), keyspaceWithQuorum);
export const WITH_QUORUM_QUERY = converted(queryText('keyspace', NAMED), keyspaceWithQuorum);
export const GROUP_WITH_QUORUM_QUERY = converted(queryText('keyspace', NAMED), groupWithQuorum);

/** A group that cannot reach its write quorum, and so can change neither its data, its members nor that quorum. */
export interface QuorumShortage {
  /** The number of connected followers, or of their racks if these are too few. */
  readonly reachable: number;
  readonly writeQuorum: number;
  /** Present if enough followers are connected, but in too few racks. They can then lower the quorum without force. */
  readonly lacksRacks?: true;
}

/** Finds the first local group whose write quorum is unreachable over this replica's links; null if there is none. */
export function shortageOf(router: Router, keyspace: Keyspace): QuorumShortage | null {
  const connected = new Set([
    router.self,
    ...router.links().flatMap(({ connected: isUp, peer }) => (isUp ? peer : [])),
  ]);
  for (const group of heldGroups(keyspace)) {
    const { voters } = membershipsOf(group).committed.membership;
    // The entry that adds a first follower raises the write quorum before it is committed.
    const writeQuorum = Math.min(semisyncView(group)?.engine.writeQuorum ?? 0, voters.length - 1);
    const others = voters.filter((id) => id !== router.self);
    const racks = byRack(voters, router.racks ?? { of: () => null });
    const reached = racks.filter((rack) => rack.some((id) => connected.has(id))).length - 1;
    // While a needed rack is out of reach, only the other racks can make up a lower write quorum.
    const followers = others.filter((id) => connected.has(id)).length;
    const reachable = reached < Math.min(writeQuorum, racks.length - 1) ? reached : followers;
    if (voters.includes(router.self) && reachable < writeQuorum)
      return { reachable, writeQuorum, ...(followers >= writeQuorum && { lacksRacks: true }) };
  }
  return null;
}

function followerLag({ durableIndex }: FollowerStatus, { lastIndex }: SemisyncStatus): number {
  return Math.max(0, lastIndex - durableIndex);
}

/** Rounds a duration for JSON; an unknown or infinite one becomes null. */
export function milliseconds(value: number): number | null {
  return Number.isFinite(value) ? Math.round(value) : null;
}

/** Builds the /status entry of a semisync keyspace. */
export function semisyncStatus(
  { control, engine, keyspace, members }: SemisyncView,
  self: ReplicaId,
): Record<string, unknown> {
  const { partition, group, revision, keys, checkpointIndex } = statusOf(keyspace);
  return {
    keyspace: keyspace.name,
    partition,
    group,
    engine: engine.engine,
    role: engine.role,
    epoch: engine.term,
    term: engine.term,
    leader: engine.leader,
    ...logDocument(engine, checkpointIndex),
    staleness_ms: milliseconds(control.stalenessMs()),
    revision,
    keys,
    reads: keyspace.defaultConsistency,
    ...quorumMembers(control, engine),
    diverged: engine.diverged,
    member: members.includes(self) ? (engine.role === 'leader' ? 'leader' : 'follower') : null,
    members,
    followers: engine.followers.map((follower) => followerDocument(follower, engine, control)),
  };
}

export function followerDocument(
  follower: FollowerStatus,
  engine: SemisyncStatus,
  { tickMs }: SemisyncControl,
): Record<string, unknown> {
  return {
    id: follower.peer,
    state: follower.state,
    sent: follower.sentIndex,
    durable: follower.durableIndex,
    lag: followerLag(follower, engine),
    silent_ms: milliseconds(follower.silentTicks * tickMs),
  };
}

/** The quorum figures on a replica that is not a member, and knows none. */
const OUTSIDE = {
  write_quorum: null,
  follower_count: null,
  available: null,
  promises: null,
  failover_tolerance: null,
} as const;

/**
 * Describes the write quorum as this member knows it. A lossless promotion needs `promises` members, so
 * `failover_tolerance` may be down.
 */
export function quorumMembers({ followers }: SemisyncControl, engine: SemisyncStatus): Record<string, unknown> {
  if (followers === 0 && engine.promises === 0) return OUTSIDE;
  const leads = engine.role === 'leader';
  return {
    write_quorum: engine.writeQuorum,
    follower_count: followers,
    available: leads ? engine.available : null,
    promises: engine.promises,
    failover_tolerance: followers + 1 - engine.promises,
  };
}

/** Returns the leader's id and addresses as members of a problem document. */
export function leaderMembers(router: Router, keyspace: Keyspace): Record<string, unknown> {
  const leader = keyspace.leader();
  const redis = router.replicas.find(({ id }) => id === leader?.id)?.redis ?? null;
  return { leader: leader?.id ?? null, leader_http: baseUrl(leader?.http ?? null), leader_redis: redis };
}

/** Builds the refusal of a leader-only request, which names the leader if one is known. */
export function notLeader(router: Router, keyspace: Keyspace): KvorumError {
  const leader = keyspace.leader();
  if (leader === null) return new KvorumError('no_leader', `No leader of ${keyspace.name} is known here`);
  const url = baseUrl(leader.http);
  const detail = `The leader is ${leader.id}: ask it${url === null ? '' : ` at ${url}`}`;
  return new KvorumError('not_leader', detail, { extra: leaderMembers(router, keyspace) });
}

/** Describes a member of a semisync keyspace. Only the leader knows the progress of the followers. */
export function semisyncMember(
  { engine, keyspace }: SemisyncView,
  id: ReplicaId,
  self: ReplicaId,
): MemberInKeyspace | null {
  const role = roleIn(keyspace, id);
  if (role === null) return null;
  const follower = engine.followers.find(({ peer }) => peer === id);
  const leads = id === self && engine.role === 'leader';
  return {
    keyspace: keyspace.name,
    role,
    match_index: follower?.durableIndex ?? (leads ? engine.lastIndex : null),
    lag: follower === undefined ? (leads ? 0 : null) : followerLag(follower, engine),
    active: follower === undefined ? (leads ? true : null) : follower.state === 'online',
  };
}
