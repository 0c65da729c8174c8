import type { ReplicaId } from '../../../base/brand.js';
import { parseDatabaseName } from '../../../base/databases.js';
import { KvorumError } from '../../../base/errors/error.js';
import { preferredLeaders } from '../../../cluster/planner/leaders.js';
import { plan } from '../../../cluster/planner/plan.js';
import type { Assignment, Candidate, Factor, Plan } from '../../../cluster/planner/types.js';
import type { KeyspaceConfig, PlacementConfig, Topology } from '../../../config/topology.js';
import type { Membership } from '../../../engines/raft/membership.js';
import type { KeyspaceRecord } from '../metadata/records.js';
import { assignmentAfter } from './moves.js';

/**
 * The replicas that may hold partitions: all voters that are not `drained`. Learners are excluded, since they may have
 * been added only as observers.
 */
export function candidatesOf(
  { members, voters }: Membership,
  { replicas }: Pick<Topology, 'replicas'>,
  drained: readonly ReplicaId[],
  stated: { statedRack(id: ReplicaId): string | null; regionOf(id: ReplicaId): string | null },
): readonly Candidate[] {
  const free = voters.filter((id) => !drained.includes(id));
  const hasRacks = replicas.some(({ rack }) => rack !== undefined);
  return free.map((id) => {
    const known = replicas.find((replica) => replica.id === id);
    const member = members.find((each) => each.id === id);
    // Until a replica that the topology lacks has stated its rack, its host is the best guess.
    const host = hasRacks && known === undefined ? member?.peer?.replace(/:\d+$/, '') : undefined;
    return {
      id,
      region: stated.regionOf(id) ?? member?.region ?? null,
      rack: known?.rack ?? stated.statedRack(id) ?? host ?? null,
    };
  });
}

export function factorOf({ copies, perRegion }: PlacementConfig, candidates: readonly Candidate[]): Factor {
  if (!perRegion) return copies;
  return new Map([...new Set(candidates.flatMap(({ region }) => region ?? []))].map((region) => [region, copies]));
}

/** The number of replicas that hold each partition of a keyspace, in a cluster of `replicas`. */
export function copiesOf({ placement }: KeyspaceConfig, replicas: number, regions: number): number {
  if (placement === undefined) return replicas;
  return placement.copies * (placement.perRegion ? regions : 1);
}

/**
 * Chooses the initial placement of a new keyspace, on replicas that run. Throws bad_request if there are too few replicas.
 * If `kvorum recover` has caused the shortage (`isRecovered`), an undeclared database begins with fewer copies instead,
 * because the default keyspace has no more.
 */
export function firstPlacement(
  { engine, name, partitions, placement }: KeyspaceConfig,
  candidates: readonly Candidate[],
  isUp: (id: ReplicaId) => boolean,
  isRecovered: boolean,
): Pick<KeyspaceRecord, 'assignment' | 'leaders' | 'target'> {
  if (placement === undefined) return {};
  const factor = factorOf(placement, candidates);
  const request = { partitions, factor, candidates, current: null, keyspace: name };
  const chosen = withoutAbsent(candidates, placement, isUp);
  const { assignment, violations } = plan({ ...request, candidates: chosen });
  const mayLackCopies = isRecovered && parseDatabaseName(name) !== null;
  for (const violation of mayLackCopies ? [] : violations) {
    if (violation.rule !== 'copies') continue;
    const { placed, region, required } = violation;
    const where = region === null ? 'the cluster has' : `region ${region} has`;
    throw new KvorumError('bad_request', `Each partition needs ${required} replicas, and ${where} ${placed}`);
  }
  // Copies that share a region only because replicas are down move apart when those replicas return.
  const target = chosen === candidates ? assignment : plan({ ...request, current: assignment }).assignment;
  const placed = { assignment, ...(spreadOf(target, candidates) > spreadOf(assignment, candidates) && { target }) };
  if (engine === 'lww' || engine === 'causal') return placed;
  const leaders: readonly (ReplicaId | null)[] = preferredLeaders({
    // A semisync partition begins with its preferred leader, whereas a raft partition elects any holder.
    assignment: assignment.map((holders) =>
      engine === 'semisync' && holders.some(isUp) ? holders.filter(isUp) : holders,
    ),
    candidates,
    region: placement.leaderRegion,
    keyspace: name,
  });
  return { ...placed, leaders };
}

/** Leaves out the replicas that are down, except those that the number of copies needs, each in a rack of its own. */
function withoutAbsent(
  candidates: readonly Candidate[],
  { copies, perRegion }: PlacementConfig,
  isUp: (id: ReplicaId) => boolean,
): readonly Candidate[] {
  let chosen = candidates;
  for (const absent of candidates.filter(({ id }) => !isUp(id))) {
    const others = chosen.filter((each) => each !== absent);
    const [before, after] = [chosen, others].map((each) =>
      each.filter(({ region }) => !perRegion || region === absent.region),
    ) as [Candidate[], Candidate[]];
    if (after.length >= copies && racksIn(after) >= Math.min(copies, racksIn(before))) chosen = others;
  }
  return chosen;
}

function racksIn(replicas: readonly Candidate[]): number {
  return new Set(replicas.map(({ id, rack, region }) => (rack === null ? id : `${region}/${rack}`))).size;
}

/** The number of regions and racks that hold a partition, summed over all partitions. */
function spreadOf(assignment: Assignment, candidates: readonly Candidate[]): number {
  return assignment.reduce((sum, ids) => {
    const holders = candidates.filter(({ id }) => ids.includes(id));
    return sum + racksIn(holders) + new Set(holders.map(({ region }) => region)).size;
  }, 0);
}

/** Replaces the first leader of a new semisync keyspace if that replica is not among the `running` voters. */
export function withRunningLeader(config: KeyspaceConfig, running: readonly ReplicaId[]): KeyspaceConfig {
  if (config.engine !== 'semisync' || running.includes(config.leader)) return config;
  return { ...config, leader: running[0] ?? config.leader };
}

/** Plans a balanced assignment that keeps as many copies in place as it can. */
export function planOf(record: KeyspaceRecord, candidates: readonly Candidate[]): Plan {
  const { name: keyspace, partitions, placement } = record.config;
  const factor = placement === undefined ? candidates.length : factorOf(placement, candidates);
  return plan({ partitions, factor, candidates, current: assignmentAfter(record), keyspace });
}

/** Describes how a plan leaves a partition with fewer copies than its replication factor; null if it does not. */
export function shortageOf({ config }: KeyspaceRecord, { assignment, violations }: Plan): string | null {
  for (const violation of violations) {
    if (violation.rule !== 'copies') continue;
    const { placed, region, required } = violation;
    const where = region === null ? 'the cluster has' : `region ${region} has`;
    return `Each partition of ${config.name} needs ${required} replicas, and ${where} ${placed} that may hold it`;
  }
  return assignment.some((holders) => holders.length === 0)
    ? `No region has a replica that may hold ${config.name}`
    : null;
}
