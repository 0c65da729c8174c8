import type { ReplicaId } from '../../base/brand.js';
import { HASH_SLOTS } from '../../base/hash-slot.js';
import type { Keyspace, Router } from '../../replica/router.js';
import { membershipsOf } from '../../replica/routing/keyspace-admin.js';
import { nearestFirst } from '../slot-ranges.js';

/**
 * A shard of a keyspace presented as a Redis Cluster: each replica is the master of some hash slots or the slave of one
 * master. All cluster replies are derived from the shards.
 */
export interface Shard {
  readonly master: ReplicaId;
  readonly slaves: readonly ReplicaId[];
  /** The shard's indices into `slotGroups`, in ascending order. */
  readonly partitions: readonly number[];
  /** The shard's hash slots, as inclusive ranges. */
  readonly ranges: readonly (readonly [first: number, last: number])[];
}

/** The part of the server from which shards are derived. */
export interface ShardedServer {
  readonly router: Router;
  /** The option api.redisCluster is set. */
  readonly isCluster: boolean;
}

/** The groups that divide the hash slots evenly. With `hashSeed` the keys of a slot are in many partitions, so the keyspace counts as one. */
export function slotGroups(keyspace: Keyspace): readonly Keyspace[] {
  const { partitions } = keyspace;
  return partitions === undefined || partitions.hashSeed !== undefined ? [keyspace] : partitions.groups;
}

/** True if the replica is this one, or is connected to it. */
export function isUp(router: Router, id: ReplicaId): boolean {
  return id === router.self || router.links().some(({ connected, peer }) => connected && peer === id);
}

export function isLeaving({ departure }: Router, id: ReplicaId): boolean {
  return departure.includes(id);
}

/** True if the replica's disk is much slower than those of most others. */
export function isSlow({ health }: Router, id: ReplicaId): boolean {
  return health.slow.includes(id);
}

/** True if clients may be sent to the replica. */
export function isOffered(router: Router, id: ReplicaId): boolean {
  return isUp(router, id) && !isLeaving(router, id) && !isSlow(router, id);
}

/** The holders that may be masters in cluster mode. A replica that is being removed, or has a slow disk, yields its slots. */
function withoutYielding(router: Router, holders: readonly ReplicaId[]): readonly ReplicaId[] {
  const [departing, slow] = [router.departure.departing, router.health.slow];
  if (departing.length + slow.length === 0) return holders;
  return holders.filter((id) => !departing.includes(id) && !slow.includes(id));
}

function speaksRedis(router: Router, id: ReplicaId): boolean {
  return router.replicas.some((replica) => replica.id === id && replica.redis !== null);
}

/**
 * The master for the slots of a partition: its leader, or the nearest holder. In cluster mode all replicas must name
 * the same master, and clients that list keys need it to be stable. The holders of a partitioned keyspace are therefore
 * assigned round-robin, regardless of leadership. That changes only when a holder fails, leaves or is slow, and every
 * replica can compute it.
 */
export function masterOf({ isCluster, router }: ShardedServer, keyspace: Keyspace, partition: number): ReplicaId {
  const group = slotGroups(keyspace)[partition] ?? keyspace;
  const first = (ids: readonly ReplicaId[]): ReplicaId | undefined =>
    ids.find((id) => speaksRedis(router, id) && isUp(router, id));
  const leader = keyspace.partitions === undefined ? keyspace.leader() : null;
  if (!isCluster) {
    const near =
      keyspace.partitions?.hashSeed === undefined
        ? nearestFirst(router, group)
        : [router.self, ...router.replicas.map(({ id }) => id)];
    const keepsClients = (id: ReplicaId): boolean =>
      id === leader?.id || !(isLeaving(router, id) || isSlow(router, id));
    return first(near.filter(keepsClients)) ?? first(near) ?? router.self;
  }
  const holders = withoutYielding(router, membershipsOf(group).latest.membership.voters).toSorted();
  const turn = partition % Math.max(1, holders.length);
  const preferred = [...(leader === null ? [] : [leader.id]), ...holders.slice(turn), ...holders.slice(0, turn)];
  return (
    first(preferred) ??
    first(
      withoutYielding(
        router,
        router.replicas.map(({ id }) => id),
      ).toSorted(),
    ) ??
    router.self
  );
}

/** The shards of a keyspace, ordered by their first slots. */
export function shardsOf(server: ShardedServer, keyspace: Keyspace): readonly Shard[] {
  const groups = slotGroups(keyspace);
  const slots = HASH_SLOTS / groups.length;
  const shards = new Map<
    ReplicaId,
    Shard & { slaves: ReplicaId[]; partitions: number[]; ranges: [number, number][] }
  >();
  const masters = groups.map((_, partition) => masterOf(server, keyspace, partition));
  for (const [partition, master] of masters.entries()) {
    const shard = shards.get(master) ?? { master, slaves: [], partitions: [], ranges: [] };
    shards.set(master, shard);
    shard.partitions.push(partition);
    const first = masters[partition - 1] === master ? shard.ranges.pop()?.[0] : undefined;
    shard.ranges.push([first ?? partition * slots, (partition + 1) * slots - 1]);
  }
  for (const { id, redis } of server.router.replicas) {
    if (redis === null || shards.has(id)) continue;
    const held = groups.findIndex((group) => membershipsOf(group).latest.membership.voters.includes(id));
    shards.get(masters[Math.max(0, held)] ?? id)?.slaves.push(id);
  }
  return [...shards.values()];
}

/** The shard of which this replica is the master or a slave. */
export function ownShard(server: ShardedServer, keyspace: Keyspace): Shard | undefined {
  const { self } = server.router;
  return shardsOf(server, keyspace).find(({ master, slaves }) => master === self || slaves.includes(self));
}

/** The partitions that KEYS, SCAN, DBSIZE, RANDOMKEY and FLUSHDB cover on this replica, or undefined for all. */
export function ownPartitions(
  server: ShardedServer,
  keyspace: Keyspace,
): { readonly partitions: readonly number[] } | undefined {
  if (!server.isCluster || slotGroups(keyspace).length === 1) return undefined;
  const shard = ownShard(server, keyspace);
  return shard && { partitions: shard.partitions };
}
