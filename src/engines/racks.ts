import type { ReplicaId } from '../base/brand.js';

/** The racks of the replicas. The copies in one rack may be lost together, so they count once towards a write quorum. */
export interface Racks {
  /** False while no two replicas share a rack, so that counting replicas counts racks. */
  readonly areShared: boolean;
  /** The rack's name, which is unique across regions; null for a replica without one, which is a rack of its own. */
  of(member: ReplicaId): string | null;
}

/** Groups `members` by rack, the largest rack first. */
export function byRack(members: readonly ReplicaId[], racks: Pick<Racks, 'of'>): readonly (readonly ReplicaId[])[] {
  const groups = new Map<string | number, ReplicaId[]>();
  for (const [at, member] of members.entries()) {
    const rack = racks.of(member) ?? at;
    groups.set(rack, [...(groups.get(rack) ?? []), member]);
  }
  return [...groups.values()].sort((one, other) => other.length - one.length);
}

/** The members of the rack that holds a majority of `members`, but not all of them; null if no rack does. */
export function majorityRack(members: readonly ReplicaId[], racks: Pick<Racks, 'of'>): readonly ReplicaId[] | null {
  const [largest = [], second] = byRack(members, racks);
  return second !== undefined && 2 * largest.length > members.length ? largest : null;
}
