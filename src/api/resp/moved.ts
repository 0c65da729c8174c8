import { hashSlot } from '../../base/hash-slot.js';
import type { Keyspace } from '../../replica/router.js';
import type { Client } from './client.js';
import { redisAddress } from './commands/role.js';
import { Refusal } from './replies.js';
import { masterOf, ownShard } from './shards.js';

/** What a refusal depends on. */
interface Asked {
  readonly keyspace: Keyspace;
  readonly readOnly: boolean;
  readonly server: Client['server'];
}

/**
 * The answer to a client that is to ask another replica itself; null: the request is served here. With api.redisCluster that holds for
 * the keys of another master, which is how a client learns that the masters have changed; with api.redirect for keys that this replica
 * does not hold. Keys of several partitions are gathered here all the same.
 */
export function movedAway(
  { keyspace, readOnly, server }: Asked,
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
  if (master === server.router.self) return null;
  if (server.isCluster && isRead && readOnly && ownShard(server, keyspace)?.master === master) return null;
  const address = redisAddress(server.router, master);
  return address && new Refusal(`MOVED ${hashSlot(first)} ${address.host}:${address.port}`, 'moved');
}
