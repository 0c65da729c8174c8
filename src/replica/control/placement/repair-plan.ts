/** The pure planning of the moves that replace the copies on dead replicas. */
import type { ReplicaId } from '../../../base/brand.js';
import { substitute } from '../../../cluster/planner/substitute.js';
import type { Candidate } from '../../../cluster/planner/types.js';
import { ENGINE_CAPABILITIES } from '../../capabilities.js';
import type { StayReason } from '../../system-control.js';
import { partitionKey } from './absences.js';
import { assignmentAfter, sameReplicas } from './moves.js';
import type { PlacedRecord, Repair } from '../metadata/records.js';

export interface Liveness {
  readonly dead: readonly ReplicaId[];
  /** All voters, also the dead and the drained ones. */
  readonly voters: readonly Candidate[];
  readonly drained: readonly ReplicaId[];
  /** The semisync partitions (`partitionKey`) that lack a holder, and have a leader with a write quorum. */
  readonly led: ReadonlySet<string>;
  isUp(replica: ReplicaId): boolean;
}

export interface RepairPlan {
  /** The record with its new target; null if the target stays as it is. */
  readonly next: PlacedRecord | null;
  /** The copies on dead replicas that cannot be replaced. */
  readonly staying: readonly { readonly replica: ReplicaId; readonly partition: number; readonly reason: StayReason }[];
}

/**
 * Whether enough holders are up to change the partition's members. A leaderless partition needs half of them, because
 * these have every write that a quorum acknowledged.
 */
export function hasQuorum(record: PlacedRecord, partition: number, liveness: Pick<Liveness, 'isUp' | 'led'>): boolean {
  const { assignment, config } = record;
  const holders = assignment?.[partition] ?? [];
  const up = holders.filter((id) => liveness.isUp(id)).length;
  if (up === holders.length) return true;
  if (config.engine === 'semisync') return liveness.led.has(partitionKey(record, partition));
  return ENGINE_CAPABILITIES[config.engine].order ? 2 * up > holders.length : 2 * up >= holders.length;
}

/** Replaces the dead replicas in a keyspace's target, and changes nothing else in it. */
export function planRepair(record: PlacedRecord, liveness: Liveness): RepairPlan {
  const before = record.target ?? assignmentAfter(record);
  const target = before.map((replicas) => [...replicas]);
  const repairs: Repair[] = [];
  for (const repair of record.target === undefined ? [] : (record.repairs ?? [])) {
    const { from, partition, to } = repair;
    if (!target[partition]?.includes(to) || record.assignment?.[partition]?.includes(from) !== true) continue;
    // A source that has returned may have been chosen since, in place of another dead replica.
    if (target[partition].includes(from)) continue;
    if (isObsolete(record, repair, liveness)) swap(target, partition, to, from);
    else repairs.push(repair);
  }
  const load = new Map<ReplicaId, number>();
  for (const id of target.flat()) load.set(id, (load.get(id) ?? 0) + 1);
  const staying: RepairPlan['staying'][number][] = [];
  for (const [partition, replicas] of target.entries()) {
    // Release 0.4 may have stored a target that names a replica twice, and so lacks a copy.
    for (const from of replicas.filter((id, at) => liveness.dead.includes(id) || replicas.indexOf(id) < at)) {
      const choice = choose(record, { partition, from, replicas, load }, liveness);
      const isHolder = record.assignment?.[partition]?.includes(from) === true;
      if ('reason' in choice) {
        if (liveness.dead.includes(from)) staying.push({ replica: from, partition, reason: choice.reason });
        continue;
      }
      swap(target, partition, from, choice.to);
      load.set(choice.to, (load.get(choice.to) ?? 0) + 1);
      if (isHolder) repairs.push({ partition, from, to: choice.to });
    }
  }
  if (sameReplicas(target, before)) return { next: null, staying };
  const isDone = (record.moves ?? []).length === 0 && sameReplicas(record.assignment ?? [], target);
  return { next: { ...record, target: isDone ? undefined : target, repairs: isDone ? undefined : repairs }, staying };
}

/** Whether a repair is withdrawn: its destination has died, or its source is back before the move has begun. */
function isObsolete({ moves = [] }: PlacedRecord, { from, partition, to }: Repair, liveness: Liveness): boolean {
  if (liveness.dead.includes(to)) return true;
  const hasBegun = moves.some((move) => move.partition === partition && (move.to === to || move.from === from));
  return !hasBegun && !liveness.dead.includes(from) && !liveness.drained.includes(from);
}

function swap(target: ReplicaId[][], partition: number, from: ReplicaId, to: ReplicaId): void {
  const replicas = target[partition] ?? [];
  replicas[replicas.indexOf(from)] = to;
}

interface LostCopy {
  readonly partition: number;
  readonly from: ReplicaId;
  /** The partition's replicas in the target. */
  readonly replicas: readonly ReplicaId[];
  readonly load: ReadonlyMap<ReplicaId, number>;
}

function choose(
  record: PlacedRecord,
  { from, load, partition, replicas }: LostCopy,
  liveness: Liveness,
): { readonly to: ReplicaId } | { readonly reason: StayReason } {
  const { dead, drained, voters } = liveness;
  if (!hasQuorum(record, partition, liveness)) return { reason: 'no_quorum' };
  const taken = [...replicas, ...dead, ...drained];
  const candidates = voters.filter(({ id }) => !taken.includes(id) && liveness.isUp(id));
  if (candidates.length === 0) return { reason: 'no_replica' };
  const placeOf = (id: ReplicaId): Candidate =>
    voters.find((voter) => voter.id === id) ?? { id, region: null, rack: null };
  const to = substitute({
    partition,
    lost: placeOf(from),
    others: replicas.filter((id) => id !== from).map(placeOf),
    candidates,
    perRegion: record.config.placement?.perRegion === true,
    present: record.assignment?.[partition] ?? [],
    load,
  });
  return to === null ? { reason: 'placement_rules' } : { to };
}
