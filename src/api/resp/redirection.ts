import { hashSlot } from '../../base/hash-slot.js';
import type { Keyspace } from '../../replica/router.js';
import type { Client } from './client.js';
import { redisAddress } from './redis-address.js';
import { Refusal } from './replies.js';
import { masterOf, ownShard } from './shards.js';

/**
 * Returns a MOVED redirection, or null if this replica serves the request. With api.redisCluster the keys of another
 * master are redirected, which tells clients that masters have changed. With api.redirect only keys that this replica
 * does not hold are. A request with keys of several partitions is always served here.
 */
export function redirection(
  { keyspace, readOnly, server }: Pick<Client, 'readOnly' | 'server'> & { readonly keyspace: Keyspace },
  keys: readonly string[],
  isRead = false,
): Refusal | null {
  const { partitions } = keyspace;
  const [first] = keys;
  if (!server.redirects || first === undefined) return null;
  const bySlots = partitions?.hashSeed === undefined ? partitions : undefined;
  const partition = bySlots?.of(first) ?? 0;
  if (bySlots !== undefined && keys.some((key) => bySlots.of(key) !== partition)) return null;
  if (!server.isCluster && bySlots?.isHere(partition) !== false) return null;
  // During an election the request waits here: the replicas would send the client to each other.
  if (partitions === undefined && keyspace.can.order && keyspace.leader() === null) return null;
  const master = masterOf(server, keyspace, partition);
  const group = bySlots?.groups[partition] ?? keyspace;
  if (master === server.router.self) {
    // A new leader knows its role before the former one does, so their redirections form no circle.
    if (partitions !== undefined || !keyspace.can.order) server.yieldedSlots.onServed(group);
    return null;
  }
  if (server.yieldedSlots.stillServes(group) && !server.router.departure.isFenced) return null;
  if (server.isCluster && isRead && readOnly && ownShard(server, keyspace)?.master === master) return null;
  const address = redisAddress(server.router, master);
  return address && new Refusal(`MOVED ${hashSlot(first)} ${address.host}:${address.port}`, 'moved');
}
