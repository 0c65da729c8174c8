import { assert } from '../../../base/assert.js';
import { replicaOf, revision, type ReplicaId } from '../../../base/brand.js';
import type { Dot, Vector } from '../../../base/dot.js';
import { hasLeader } from '../../../base/engines.js';
import type { LeaderlessStatus, MemberView } from '../../../engines/leaderless/events.js';
import type { Overwritten } from '../../../kv/dotted/types.js';
import type { Keyspace, LeaderlessControl, Router } from '../../../replica/router.js';
import { heldGroups, leaderlessControlOf, membershipsOf, statusOf } from '../../../replica/routing/keyspace-admin.js';
import { keyMembers, valueMembers } from '../format/bytes.js';
import { versionName } from './item.js';
import type { MemberInKeyspace } from './membership.js';

/** A leaderless keyspace with its control interface and engine status. */
export interface LeaderlessView {
  readonly keyspace: Keyspace;
  readonly control: LeaderlessControl;
  readonly engine: LeaderlessStatus;
  /** All members, including this replica. */
  readonly members: readonly ReplicaId[];
}

/** Builds the view of a leaderless keyspace; null for a keyspace with a leader. */
export function leaderlessView(keyspace: Keyspace): LeaderlessView | null {
  const control = leaderlessControlOf(keyspace);
  if (control === null) return null;
  const [first = keyspace, ...others] = heldGroups(keyspace);
  const engine = others.map(engineOf).reduce(mergeStatus, engineOf(first));
  return { keyspace, control, engine, members: membershipsOf(keyspace).latest.membership.voters };
}

function engineOf(group: Keyspace): LeaderlessStatus {
  const { engine } = statusOf(group);
  assert(!hasLeader(engine), 'such keyspaces have no leader');
  return engine;
}

/**
 * Merges the status of two partitions by adding their lags. Clock and vector cannot be added, and stay those of the
 * first.
 */
function mergeStatus(one: LeaderlessStatus, other: LeaderlessStatus): LeaderlessStatus {
  const lagAt = (id: ReplicaId): number => other.members.find((member) => member.id === id)?.lag ?? 0;
  return {
    ...one,
    state: one.state === 'ready' ? other.state : one.state,
    behind: [...one.behind, ...other.behind],
    buffered: [...one.buffered, ...other.buffered],
    stableBlockedBy: [...new Set([...one.stableBlockedBy, ...other.stableBlockedBy])],
    members: [
      ...one.members.map((member) => ({ ...member, lag: member.lag + lagAt(member.id) })),
      ...other.members.filter(({ id }) => !one.members.some((member) => member.id === id)),
    ],
  };
}

export function leaderlessViews(router: Router): readonly LeaderlessView[] {
  return router.keyspaces.flatMap((keyspace) => leaderlessView(keyspace) ?? []);
}

function vectorDocument(vector: Vector): Record<string, number> {
  return Object.fromEntries(vector);
}

function batchesDocument(dots: readonly Dot[]): readonly Record<string, unknown>[] {
  return dots.map(({ origin, seq }) => ({ origin, replica: replicaOf(origin), batches: seq }));
}

function batchesOf(dots: readonly Dot[]): number {
  return dots.reduce((sum, { seq }) => sum + seq, 0);
}

function peerDocument({ alive, id, lag, lastHeardMs, origin, phi, syncing }: MemberView): Record<string, unknown> {
  return {
    id,
    alive,
    phi: Number.isFinite(phi) ? Math.round(phi * 100) / 100 : null,
    last_heard_ms: lastHeardMs === null ? null : Math.round(lastHeardMs),
    lag,
    origin,
    syncing,
  };
}

/** Describes the members other than this replica. */
function peersOf(engine: LeaderlessStatus, self: ReplicaId): readonly Record<string, unknown>[] {
  return engine.members.filter(({ id }) => id !== self).map(peerDocument);
}

/** Builds the /status entry of a leaderless keyspace. */
export function leaderlessStatus(view: LeaderlessView, self: ReplicaId): Record<string, unknown> {
  const { control, engine, keyspace, members } = view;
  const { partition, group, revision: at, keys, checkpointIndex } = statusOf(keyspace);
  const { counters } = engine;
  return {
    keyspace: keyspace.name,
    partition,
    group,
    engine: engine.engine,
    role: 'member',
    state: engine.state,
    leader: null,
    origin: engine.origin,
    boot: engine.boot,
    clock: engine.counter,
    vector: vectorDocument(engine.vector),
    behind: batchesDocument(engine.behind),
    lag: batchesOf(engine.behind),
    buffered: batchesDocument(engine.buffered),
    clocks_ahead_ms: Object.fromEntries(control.clocksAheadMs()),
    stable: engine.stable,
    stable_blocked_by: engine.stableBlockedBy,
    tombstones: control.tombstones.count,
    tombstone_bytes: control.tombstones.bytes,
    conflicts: control.conflicts,
    overwritten: control.overwritten(0).total,
    revision: at,
    keys,
    checkpoints: checkpointIndex,
    reads: keyspace.defaultConsistency,
    member: members.includes(self) ? 'member' : 'removed',
    members,
    peers: peersOf(engine, self),
    counters: {
      rounds: counters.rounds,
      batches_sent: counters.batchesSent,
      bytes_sent: counters.bytesSent,
      duplicates: counters.duplicates,
      gaps: counters.gaps,
      overflows: counters.overflows,
      rejected_counters: counters.rejectedCounters,
      rejected_batches: counters.rejectedBatches,
      full_syncs: counters.fullSyncsDone,
      renewals: counters.renewals,
      mismatches: counters.mismatches,
    },
  };
}

/** Builds the /admin/sync entry: the progress of this replica, and of its peers as it sees them. */
export function syncDocument({ engine, keyspace }: LeaderlessView, self: ReplicaId): Record<string, unknown> {
  return {
    keyspace: keyspace.name,
    engine: engine.engine,
    state: engine.state,
    synced: engine.state === 'ready' && engine.behind.length === 0,
    clock: engine.counter,
    vector: vectorDocument(engine.vector),
    behind: batchesDocument(engine.behind),
    buffered: batchesDocument(engine.buffered),
    stable: engine.stable,
    stable_blocked_by: engine.stableBlockedBy,
    peers: peersOf(engine, self),
  };
}

/** Formats an overwritten concurrent value as JSON text by hand, since keys and values may be any bytes. */
export function overwrittenJson({ key, loser, value, valueBytes, winner }: Overwritten): string {
  const stamp = ({ counter, origin, wallMs }: Overwritten['winner']): string =>
    JSON.stringify({ version: versionName(revision(counter), origin), replica: replicaOf(origin), wall_ms: wallMs });
  const lost = value === null ? '"value":null' : valueMembers({ source: value, start: 0, end: value.length });
  const kind = value === null ? 'delete' : 'put';
  return (
    `{${keyMembers(key)},"winner":${stamp(winner)},"loser":${stamp(loser)},"lost":"${kind}",` +
    `${lost},"value_bytes":${valueBytes}}`
  );
}

/** Describes a member of a leaderless keyspace. Its lag counts the batches of this replica that it lacks. */
export function leaderlessMember(
  { engine, keyspace, members }: LeaderlessView,
  id: ReplicaId,
  self: ReplicaId,
): MemberInKeyspace | null {
  if (!members.includes(id)) return null;
  const peer = engine.members.find((candidate) => candidate.id === id);
  const known = id === self ? { lag: 0, active: true } : { lag: peer?.lag ?? null, active: peer?.alive ?? null };
  return { keyspace: keyspace.name, role: 'member', match_index: null, ...known };
}
