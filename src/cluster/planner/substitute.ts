import { keyHash } from '../../../native-like/key-hash/index.js';
import type { ReplicaId } from '../../base/brand.js';
import type { Candidate } from './types.js';

export interface SubstituteRequest {
  readonly partition: number;
  /** The replica to replace, and the partition's other replicas. */
  readonly lost: Candidate;
  readonly others: readonly Candidate[];
  /** The replicas that may take the copy, in any order. */
  readonly candidates: readonly Candidate[];
  /** Whether the replication factor counts copies per region. */
  readonly perRegion: boolean;
  /** The replicas that hold the partition now, and so need no transfer. */
  readonly present: readonly ReplicaId[];
  /** The number of partitions on each replica. */
  readonly load: ReadonlyMap<ReplicaId, number>;
}

/**
 * Chooses the replica that takes over one copy while all other copies stay. Null if every choice would leave the
 * partition in fewer regions or racks than before.
 */
export function substitute(request: SubstituteRequest): ReplicaId | null {
  const { candidates, load, lost, others, partition, perRegion, present } = request;
  const addsRegion = ({ region }: Candidate): number => Number(!others.some((other) => other.region === region));
  const addsRack = ({ rack, region }: Candidate): number =>
    Number(rack === null || !others.some((other) => other.region === region && other.rack === rack));
  const allowed = candidates.filter(
    (each) =>
      (!perRegion || each.region === lost.region) &&
      addsRegion(each) >= addsRegion(lost) &&
      addsRack(each) >= addsRack(lost),
  );
  const [best] = allowed.sort(
    (one, other) =>
      addsRegion(other) - addsRegion(one) ||
      addsRack(other) - addsRack(one) ||
      Number(present.includes(other.id)) - Number(present.includes(one.id)) ||
      (load.get(one.id) ?? 0) - (load.get(other.id) ?? 0) ||
      keyHash(one.id, partition) - keyHash(other.id, partition),
  );
  return best?.id ?? null;
}
