import { hasLeader } from '../../../base/engines.js';
import { CALLS } from '../../../commands/table.js';
import { followersOf } from '../../../engines/engine.js';
import type { ArchiveView, EventView } from '../../../observe/cluster-view.js';
import type { ExaminedStatus } from '../../../observe/findings.js';
import { SECONDS_BUCKETS } from '../../../observe/histogram.js';
import type { RequestTotals } from '../../../observe/request-accounts.js';
import type { CopyState, Keyspace, Router } from '../../../replica/router.js';
import { groupsOf, membershipsOf, statusOf } from '../../../replica/routing/keyspace-admin.js';
import type { SampleSources } from '../context.js';
import { statusDocument } from '../views/status.js';

/**
 * One replica's contribution to the cluster view: GET /admin/sample. It extends the part of GET /status that `doctor`
 * reads.
 */
export interface Sample extends ExaminedStatus {
  readonly id: string;
  readonly cluster: string;
  readonly uptime_ms: number;
  readonly ready: boolean;
  readonly draining: boolean;
  readonly archives: readonly ArchiveView[];
  readonly members: readonly MemberSample[];
  readonly requests: RequestCounts;
  readonly journal: string;
  /** The replica's events; absent if the caller has those of this `journal` tag. */
  readonly events?: readonly EventView[];
}

/** The state of this replica's member of one group. */
export interface MemberSample {
  readonly keyspace: string;
  readonly partition: number;
  /** The keyspace's partition count, which differs between replicas around a split. */
  readonly partitions: number;
  readonly keys: number;
  /** The applied revision, or in a leaderless group the number of applied batches. */
  readonly applied: number;
  readonly leader: string | null;
  readonly term: number | null;
  /** The lag of members as far as this one knows it, without zeros. */
  readonly lag: Readonly<Record<string, number>>;
  /** Absent for a sound copy. */
  readonly state?: CopyState;
  /** The membership and the semisync write quorum, which only a leader reports. */
  readonly voters?: readonly string[];
  readonly learners?: readonly string[];
  readonly write_quorum?: number;
}

/** Counts of data requests since the replica started. */
export interface RequestCounts {
  readonly reads: number;
  readonly writes: number;
  readonly failed: number;
  /** The requests per latency bucket of SECONDS_BUCKETS, and those beyond the last. */
  readonly buckets: readonly number[];
}

/** The data operations that are not in the command table: those of HTTP, and Redis' transactions and scripts. */
const READS: ReadonlySet<string> = new Set('get mget scan count keys eval_ro evalsha_ro fcall_ro'.split(' '));
const WRITES: ReadonlySet<string> = new Set(
  'put create delete delete_range cas mput mdelete txn renew replicate exec eval evalsha fcall'.split(' '),
);

/** Samples this replica. `knownJournal` is the journal tag of the caller's previous sample. */
export function takeSample(router: Router, { journal, requests }: SampleSources, knownJournal?: string): Sample {
  const status = statusDocument(router) as unknown as Sample;
  return {
    ...status,
    // Only these fields are read, and the size of both lists over all samples is quadratic in the number of replicas.
    replicas: status.replicas.map(({ id, peer, region }) => ({ id, region, peer })),
    links: status.links.map(({ connected, peer }) => ({ peer, connected })),
    members: withStates(
      router.keyspaces.flatMap((keyspace) => membersOf(keyspace, router.self)),
      router,
    ),
    requests: countRequests(requests()),
    journal: journal.tag,
    ...(knownJournal !== journal.tag && { events: journal.events }),
  };
}

function withStates(members: readonly MemberSample[], { unsoundCopies }: Router): readonly MemberSample[] {
  const states = new Map(unsoundCopies.map(({ keyspace, partition, state }) => [`${keyspace}/${partition}`, state]));
  return members.map((member) => {
    const state = states.get(`${member.keyspace}/${member.partition}`);
    return state === undefined ? member : { ...member, state };
  });
}

function membersOf(keyspace: Keyspace, self: string): MemberSample[] {
  const groups = groupsOf(keyspace);
  return groups.flatMap((group, partition) =>
    group.admin === null
      ? []
      : { keyspace: keyspace.name, partition, partitions: groups.length, ...memberOf(group, self) },
  );
}

function memberOf(group: Keyspace, self: string): Omit<MemberSample, 'keyspace' | 'partition' | 'partitions'> {
  const { engine, keys, revision } = statusOf(group);
  if (!hasLeader(engine)) {
    const own = engine.behind.reduce((sum, { seq }) => sum + seq, 0);
    const applied = [...engine.vector.values()].reduce((sum, seq) => sum + seq, 0);
    const peers = engine.members.filter(({ id }) => id !== self).map(({ id, lag }) => [id, lag] as const);
    return { keys, applied, leader: null, term: null, lag: withoutZeros([...peers, [self, own]]) };
  }
  const { lastIndex, leader, role, term } = engine;
  if (role !== 'leader') return { keys, applied: revision, leader: leader === self ? null : leader, term, lag: {} };
  const { learners, voters } = membershipsOf(group).latest.membership;
  // A new leader does not know the position of a follower that has not answered it.
  const known = followersOf(engine).filter(({ isProbing, matchIndex }) => matchIndex > 0 || !isProbing);
  const lags = known.map(({ matchIndex, peer }) => [peer, lastIndex - matchIndex] as const);
  const quorum = engine.engine === 'semisync' && { write_quorum: engine.writeQuorum };
  return { keys, applied: revision, leader: self, term, lag: withoutZeros(lags), voters, learners, ...quorum };
}

function withoutZeros(lags: readonly (readonly [string, number])[]): Record<string, number> {
  return Object.fromEntries(lags.filter(([, lag]) => lag > 0));
}

/** Sums the requests that read or write keys. Probes, administration and the page's own stream do not count. */
function countRequests(totals: readonly RequestTotals[]): RequestCounts {
  const counts = { reads: 0, writes: 0, failed: 0, buckets: [...SECONDS_BUCKETS, 0].map(() => 0) };
  for (const { duration, ok, operation, rejected, unknown } of totals) {
    const writes = WRITES.has(operation) || (READS.has(operation) ? false : CALLS.get(operation)?.writes);
    if (writes === undefined) continue;
    counts[writes ? 'writes' : 'reads'] += ok;
    counts.failed += rejected + unknown;
    counts.buckets = counts.buckets.map((count, bucket) => count + (duration.counts[bucket] ?? 0));
  }
  return counts;
}
