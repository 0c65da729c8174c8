/** Combines the serving replica's metadata with the samples of all replicas into one cluster view. */
import type {
  ArchiveView,
  ClusterView,
  GroupHealth,
  GroupView,
  KeyspaceView,
  ReplicaState,
  ReplicaView,
  TrafficView,
} from '../../../observe/cluster-view.js';
import { findingsOf } from '../../../observe/findings.js';
import { SECONDS_BUCKETS } from '../../../observe/histogram.js';
import { mergeEvents } from '../../../observe/journal.js';
import { copiesOf } from '../../../replica/control/placement/first-placement.js';
import type { Keyspace, ReplicaInfo, Router } from '../../../replica/router.js';
import { groupsOf, membershipsOf } from '../../../replica/routing/keyspace-admin.js';
import { databaseOf } from '../../databases.js';
import type { MemberSample, RequestCounts, Sample } from './sample.js';
import type { Observation } from './sampler.js';
import { boundViewOf } from '../views/status.js';

/** The findings in one view. A partition of a large cluster causes one for each pair of replicas. */
const FINDINGS_MAX = 200;

export type Observed = readonly (readonly [ReplicaInfo, Observation])[];

/** The samples of one group's members, by replica. */
type Members = ReadonlyMap<string, MemberSample>;

interface Known {
  readonly replicas: ReadonlyMap<string, ReplicaView>;
  /** The members' samples by keyspace, partition count and partition. */
  readonly groups: ReadonlyMap<string, Members>;
  /** The replicas that have answered with a sample. */
  readonly sampled: ReadonlySet<string>;
  /** The replicas that have lost their data directory, and have not regained all groups. */
  readonly refilling: ReadonlySet<string>;
}

export function assembleView(router: Router, observed: Observed): ClusterView {
  const samples = observed.flatMap(([, { sample }]) => (typeof sample === 'string' ? [] : (sample ?? [])));
  const replicas = replicaViews(observed, samples);
  const known = {
    replicas: new Map(replicas.map((replica) => [replica.id, replica])),
    groups: membersByGroup(samples),
    sampled: new Set(samples.map(({ id }) => id)),
    refilling: new Set(
      samples.flatMap(({ id, not_ready: failed }) => (failed.some(({ name }) => name === 'repair') ? id : [])),
    ),
  };
  const examined = observed.flatMap(([{ http, id }, { answeredMs, askedMs, sample }]) =>
    sample === null ? [] : { id, node: http, askedMs, answeredMs, status: sample },
  );
  return {
    cluster: router.cluster,
    time_ms: Math.round(router.nowMs()),
    replicas,
    keyspaces: router.keyspaces.map((keyspace) => keyspaceView(router, keyspace, known)).sort(byDatabase),
    traffic: trafficOf(observed.flatMap(([, { rates }]) => rates ?? [])),
    archives: archivesOf(samples),
    findings: findingsOf(examined).slice(0, FINDINGS_MAX),
    events: mergeEvents(observed.flatMap(([, { events }]) => events)),
  };
}

/** The latest report of each archive. A replica that is not ready may have missed that an archive was forgotten. */
function archivesOf(samples: readonly Sample[]): ArchiveView[] {
  const ready = samples.filter((sample) => sample.ready);
  const oldestFirst = (ready.length > 0 ? ready : samples)
    .flatMap(({ archives }) => archives)
    .sort((one, other) => (one.restorable_to_ms ?? 0) - (other.restorable_to_ms ?? 0));
  const latest = new Map(oldestFirst.map((archive) => [archive.target, archive]));
  return [...latest.values()].sort((one, other) => (one.target < other.target ? -1 : 1));
}

function replicaViews(observed: Observed, samples: readonly Sample[]): ReplicaView[] {
  const linked = new Set<string>();
  const broken = new Map(observed.map(([{ id }]) => [id as string, new Set<string>()]));
  for (const { id, links } of samples) {
    for (const { connected, peer } of links) {
      if (connected) linked.add(peer);
      else if (broken.has(peer)) {
        broken.get(id)?.add(peer);
        broken.get(peer)?.add(id);
      }
    }
  }
  const states = new Map(observed.map(([info, { sample }]) => [info.id as string, stateOf(info, sample, linked)]));
  const isUp = (id: string): boolean => states.get(id)?.[0] !== 'down';
  return observed.map(([{ http, id, redis, region }, { rates, sample }]) => {
    const [state, detail] = states.get(id) ?? ['unknown', null];
    const answer = typeof sample === 'string' ? null : sample;
    return {
      id,
      region,
      http,
      redis,
      state,
      detail,
      version: answer?.version ?? null,
      uptime_ms: answer?.uptime_ms ?? null,
      cut_off_from: isUp(id) ? [...(broken.get(id) ?? [])].filter(isUp) : [],
      requests_per_s: rates === null ? null : rounded(rates.reads + rates.writes + rates.failed),
    };
  });
}

function stateOf(
  { http, id }: ReplicaInfo,
  sample: Observation['sample'],
  linked: ReadonlySet<string>,
): readonly [ReplicaState, string | null] {
  if (sample === null) return ['unknown', 'it has not answered yet'];
  if (typeof sample === 'string')
    return [linked.has(id) ? (http === null ? 'unknown' : 'unreachable') : 'down', sample];
  if (sample.draining) return ['draining', 'it is shutting down'];
  return sample.ready ? ['ready', null] : ['not_ready', sample.not_ready[0]?.detail ?? null];
}

function membersByGroup(samples: readonly Sample[]): Known['groups'] {
  const groups = new Map<string, Map<string, MemberSample>>();
  for (const { id, members } of samples) {
    for (const member of members) {
      const name = groupName(member.keyspace, member.partitions, member.partition);
      groups.set(name, (groups.get(name) ?? new Map<string, MemberSample>()).set(id, member));
    }
  }
  return groups;
}

function groupName(keyspace: string, partitions: number, partition: number): string {
  return `${keyspace} ${partitions} ${partition}`;
}

function byDatabase(one: KeyspaceView, other: KeyspaceView): number {
  return (one.database ?? Number.MAX_SAFE_INTEGER) - (other.database ?? Number.MAX_SAFE_INTEGER);
}

function keyspaceView(router: Router, keyspace: Keyspace, known: Known): KeyspaceView {
  const { system } = router;
  const { defaultConsistency, engine, leaderless, name } = keyspace;
  const groups = groupsOf(keyspace);
  const members = groups.map((_, at): Members => known.groups.get(groupName(name, groups.length, at)) ?? new Map());
  const config = router.configOf(name);
  const copiesMin =
    config?.placement === undefined
      ? 0
      : copiesOf(config, 0, new Set(router.replicas.map(({ region }) => region)).size);
  const split = system?.splits.find((each) => each.keyspace === name);
  const moves = system?.placement.progress.keyspaces.find((each) => each.keyspace === name);
  return {
    name,
    database: databaseOf(router, keyspace),
    engine,
    siblings: leaderless?.conflicts === 'siblings',
    reads: defaultConsistency,
    ...boundViewOf(router, name),
    // The key count shows expiry in a leaderless group, where it is not a write.
    change_mark: sum(members.flatMap((group) => [...group.values()].map(({ applied, keys }) => 2 * applied + keys))),
    groups: groups.map((group, at) => groupView(group, members[at] ?? new Map(), copiesMin, known)),
    split: split === undefined ? null : { holds_writes: split.holdsWrites, waits_for: split.waitsFor },
    moves: (moves?.running ?? []).map(({ arrived, from, partition, to }) => ({ partition, from, to, arrived })),
    moves_left: moves?.left ?? 0,
  };
}

function groupView(group: Keyspace, members: Members, copiesMin: number, known: Known): GroupView {
  const leader = group.can.order ? leaderOf(group, members, known) : null;
  const led = leader === null ? undefined : members.get(leader);
  const local = membershipsOf(group).latest.membership;
  const voters = led?.voters ?? local.voters;
  const all = [...members.values()];
  const lag: Record<string, number> = {};
  for (const member of led === undefined ? all : [led]) {
    for (const [id, behind] of Object.entries(member.lag)) lag[id] = Math.max(lag[id] ?? 0, behind);
  }
  const terms = all.flatMap(({ term }) => term ?? []);
  const followersMin = group.can.writeQuorum ? (led?.write_quorum ?? 0) : voters.length >> 1;
  const unsound = Object.fromEntries(
    voters.flatMap((id) => unsoundStateOf(id, members, known).map((state) => [id, state])),
  );
  const counting = voters.filter((id) => (unsound[id] ?? 'damaged') === 'damaged');
  const health = group.can.order
    ? orderedHealth(counting, leader, followersMin, known)
    : leaderlessHealth(counting, known);
  const isShort = voters.length < copiesMin || Object.keys(unsound).length > 0;
  return {
    health: health === 'healthy' && isShort ? 'degraded' : health,
    leader,
    term: led?.term ?? (terms.length === 0 ? null : Math.max(...terms)),
    voters,
    learners: led?.learners ?? local.learners,
    unsound,
    lag,
    keys: led?.keys ?? (all.length === 0 ? null : Math.max(...all.map(({ keys }) => keys))),
  };
}

/** The state of a voter's copy, unless it is sound. A new data directory may not know yet that it holds the group. */
function unsoundStateOf(
  id: string,
  members: Members,
  { refilling, replicas }: Known,
): readonly GroupView['unsound'][string][] {
  if (!replicas.has(id)) return ['removed'];
  const member = members.get(id);
  if (member?.state !== undefined) return [member.state];
  return refilling.has(id) && member === undefined ? ['rebuilding'] : [];
}

/**
 * Picks the leader of the highest term that is not known to be wrong: followers keep naming a leader that has died or
 * stepped down, and a deposed leader names itself. A leader without a sample is taken on its followers' word.
 */
function leaderOf(group: Keyspace, members: Members, { replicas, sampled }: Known): string | null {
  const byTerm = [...members.values()].toSorted((one, other) => (other.term ?? 0) - (one.term ?? 0));
  const named = [...byTerm.map(({ leader }) => leader), group.leader()?.id ?? null];
  const leads = (id: string): boolean =>
    sampled.has(id) ? members.get(id)?.leader === id : replicas.get(id)?.state !== 'down';
  return named.find((id) => id !== null && leads(id)) ?? null;
}

function reachableFrom(id: string, voters: readonly string[], { replicas }: Known): readonly string[] {
  const cutOff = new Set(replicas.get(id)?.cut_off_from);
  return voters.filter((other) => other !== id && !cutOff.has(other) && replicas.get(other)?.state !== 'down');
}

function orderedHealth(
  voters: readonly string[],
  leader: string | null,
  followersMin: number,
  known: Known,
): GroupHealth {
  if (leader === null) return 'unavailable';
  const followers = reachableFrom(leader, voters, known).length;
  if (followers < followersMin) return 'unavailable';
  return followers < voters.length - 1 ? 'degraded' : 'healthy';
}

function leaderlessHealth(voters: readonly string[], known: Known): GroupHealth {
  const alive = voters.filter((id) => known.replicas.get(id)?.state !== 'down');
  if (alive.length === 0) return 'unavailable';
  const isCut = (id: string): boolean =>
    known.replicas.get(id)?.cut_off_from.some((to) => voters.includes(to)) === true;
  return alive.length < voters.length || alive.some(isCut) ? 'degraded' : 'healthy';
}

function trafficOf(rates: readonly RequestCounts[]): TrafficView | null {
  const [first] = rates;
  if (first === undefined) return null;
  const buckets = first.buckets.map((_, bucket) => sum(rates.map((each) => each.buckets[bucket] ?? 0)));
  return {
    reads_per_s: rounded(sum(rates.map(({ reads }) => reads))),
    writes_per_s: rounded(sum(rates.map(({ writes }) => writes))),
    failed_per_s: rounded(sum(rates.map(({ failed }) => failed))),
    p50_ms: quantileMs(buckets, 0.5),
    p99_ms: quantileMs(buckets, 0.99),
  };
}

/** Interpolates a quantile linearly within its bucket, as Prometheus does. */
function quantileMs(buckets: readonly number[], quantile: number): number | null {
  let rank = quantile * sum(buckets);
  for (const [bucket, count] of buckets.entries()) {
    if (count > 0 && rank <= count) {
      const lower = SECONDS_BUCKETS[bucket - 1] ?? 0;
      const upper = SECONDS_BUCKETS[bucket] ?? lower;
      return rounded(1000 * (lower + ((upper - lower) * rank) / count));
    }
    rank -= count;
  }
  return null;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

function rounded(value: number): number {
  return Math.round(value * 1000) / 1000;
}
