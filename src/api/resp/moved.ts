import { hashSlot } from '../../base/hash-slot.js';
import type { Keyspace } from '../../replica/router.js';
import type { Client } from './client.js';
import { redisAddress } from './commands/role.js';
import { Refusal } from './replies.js';
import { slotRanges } from '../slot-ranges.js';

/** What a refusal depends on. */
interface Asked {
  readonly keyspace: Keyspace;
  readonly server: Client['server'];
}

/**
 * The answer to a client that is to look for the replica of a key itself (option api.redirect); null: the request is served here. Keys of
 * several partitions are gathered here all the same.
 */
export function movedAway({ keyspace, server }: Asked, keys: readonly string[]): Refusal | null {
  const { partitions } = keyspace;
  const [first] = keys;
  if (!server.redirects || partitions === undefined || first === undefined) return null;
  if (partitions.hashSeed !== undefined) return null; // The keys of one slot are in many partitions.
  const partition = partitions.of(first);
  if (partitions.isHere(partition) || keys.some((key) => partitions.of(key) !== partition)) return null;
  const slot = hashSlot(first);
  const range = slotRanges(server.router, keyspace).find((each) => slot >= each.first && slot <= each.last);
  const [address] = (range?.replicas ?? []).flatMap((id) => redisAddress(server.router, id) ?? []);
  if (address === undefined) return null;
  return new Refusal(`MOVED ${slot} ${address.host}:${address.port}`, 'moved');
}
