import type { ReplicaId } from '../base/brand.js';
import type { Keyspace, Router } from '../replica/router.js';
import { holdersOf } from '../replica/routing/keyspace-admin.js';

/** The replicas that hold a partition: its leader, then this one, then those of its region. */
export function nearestFirst(router: Router, group: Keyspace): readonly ReplicaId[] {
  const leader = group.leader()?.id ?? null;
  const regions = new Map(router.replicas.map(({ id, region }) => [id, region]));
  const distance = (id: ReplicaId): number => {
    if (id === leader) return 0;
    if (id === router.self) return 1;
    return regions.get(id) === router.region ? 2 : 3;
  };
  return holdersOf(group).toSorted((one, other) => distance(one) - distance(other));
}
