import { createHash } from 'node:crypto';
import type { ReplicaId } from '../base/brand.js';
import { HASH_SLOTS } from '../base/hash-slot.js';
import type { Keyspace, Router } from '../replica/router.js';

/** Consecutive hash slots that are on the same replicas. */
export interface SlotRange {
  readonly first: number;
  readonly last: number;
  /** Whom clients should ask first: the leader, or the nearest one where every replica takes writes. Then the others. */
  readonly replicas: readonly ReplicaId[];
}

/** What Redis calls a node: 40 hexadecimal digits. */
export function nodeId({ cluster }: Router, id: ReplicaId): string {
  return createHash('sha1').update(`${cluster}/${id}`).digest('hex');
}

/** Where the keys of a keyspace are, for clients that route requests themselves. */
export function slotRanges(router: Router, keyspace: Keyspace): readonly SlotRange[] {
  // Slots say nothing about the partitions of such a keyspace: the replica that was asked takes all keys.
  if (keyspace.partitions?.hashSeed !== undefined) return [{ first: 0, last: HASH_SLOTS - 1, replicas: [router.self] }];
  const groups = keyspace.partitions?.groups ?? [keyspace];
  const slots = HASH_SLOTS / groups.length;
  const ranges: SlotRange[] = [];
  for (const [partition, group] of groups.entries()) {
    const replicas = nearestFirst(router, group);
    const before = ranges.at(-1);
    const last = (partition + 1) * slots - 1;
    if (before !== undefined && before.replicas.join() === replicas.join())
      ranges[ranges.length - 1] = { ...before, last };
    else ranges.push({ first: partition * slots, last, replicas });
  }
  return ranges;
}

/** The replicas that hold a partition: its leader, then this one, then those of its region. */
export function nearestFirst(router: Router, group: Keyspace): readonly ReplicaId[] {
  const { voters } = group.memberships().latest.membership;
  const leader = group.leader()?.id ?? null;
  const regions = new Map(router.replicas.map(({ id, region }) => [id, region]));
  const distance = (id: ReplicaId): number => {
    if (id === leader) return 0;
    if (id === router.self) return 1;
    return regions.get(id) === router.region ? 2 : 3;
  };
  return voters.toSorted((one, other) => distance(one) - distance(other));
}
