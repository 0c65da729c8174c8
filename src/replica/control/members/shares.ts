/** The pure rules for the placed partitions of replicas that join or leave. */
import type { ReplicaId } from '../../../base/brand.js';
import type { Candidate, Plan } from '../../../cluster/planner/types.js';
import { ENGINE_CAPABILITIES } from '../../capabilities.js';
import { planOf, shortageOf } from '../placement/first-placement.js';
import { assignmentAfter, retargeted, sameReplicas } from '../placement/moves.js';
import { participantsOf, type PlacedRecord } from '../metadata/records.js';
import { intentOf, leaversOf } from './intents.js';
import type { Situation } from './situation.js';

/** The number of a keyspace's partitions that still need the replica. */
export function heldBy({ isUp }: Situation, record: PlacedRecord, id: ReplicaId): number {
  const after = assignmentAfter(record);
  // The source of a leaderless move takes part until it has handed over its writes, which an unreachable one never does.
  const countsSources = ENGINE_CAPABILITIES[record.config.engine].order || isUp(id);
  return (record.assignment ?? []).filter((holders, partition) =>
    [
      ...(countsSources ? participantsOf(record, partition) : holders),
      ...(after[partition] ?? []),
      ...(record.target?.[partition] ?? []),
    ].includes(id),
  ).length;
}

/** The keyspaces whose planned assignment includes the replica. */
export function plannedOn({ records }: Situation, id: ReplicaId): readonly PlacedRecord[] {
  return records.filter((record) => (record.target ?? assignmentAfter(record)).some((holders) => holders.includes(id)));
}

/** Plans a keyspace without the leaving replicas and, if enough remain, without the unreachable ones that would only receive. */
export function planFor({ candidates, dead, intents, isUp }: Situation, record: PlacedRecord): Plan {
  // A replaced replica keeps its partitions until its successor can take them, so that they move only once.
  const leaving = leaversOf(intents).flatMap(({ id, replacedBy }) => {
    const successor = intentOf(intents, replacedBy);
    return successor?.state === 'joining' && successor.stage !== 'voter' ? [] : id;
  });
  const staying = candidates.filter(({ id }) => !leaving.includes(id));
  const isAble = ({ id }: Candidate): boolean =>
    !dead.includes(id) && (isUp(id) || assignmentAfter(record).some((holders) => holders.includes(id)));
  const preferred = planOf(record, staying.filter(isAble));
  // A factor per region would silently drop a region without candidates.
  const coversRegions = staying.every(({ region }) => staying.some((each) => each.region === region && isAble(each)));
  return coversRegions && shortageOf(record, preferred) === null ? preferred : planOf(record, staying);
}

/** The records with new targets, for those of `records` that have a possible plan which differs from their present one. */
export function replanned(situation: Situation, records: readonly PlacedRecord[]): readonly PlacedRecord[] {
  return records.flatMap((record) => {
    const plan = planFor(situation, record);
    const isSame = sameReplicas(record.target ?? assignmentAfter(record), plan.assignment);
    return isSame || shortageOf(record, plan) !== null ? [] : retargeted(record, plan.assignment);
  });
}
