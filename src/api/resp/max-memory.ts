import type { EvictionPolicy } from '../../base/eviction.js';
import { keyspaceOf, type Client } from './client.js';
import { Refusal } from './replies.js';
import { memoryLimitBytes } from './memory.js';

/** `maxmemory` and `maxmemory-policy` of the selected database. Without a bound, the heap is the limit. */
export function maxMemoryOf(client: Client): { readonly maxBytes: number; readonly policy: EvictionPolicy } {
  const { router, settings } = client.server;
  const { can, name } = keyspaceOf(client);
  const { bound, options } = router.accounts.of(name);
  const inherits = can.order && options.eviction === undefined;
  // The settings include a CONFIG SET that the cluster is still storing.
  if (inherits) return { maxBytes: settings.maxMemoryBytes ?? memoryLimitBytes(), policy: settings.maxMemoryPolicy };
  return bound ?? { maxBytes: settings.maxMemoryBytes === 0 ? 0 : memoryLimitBytes(), policy: 'noeviction' };
}

/**
 * The account's refusal under `maxmemory`, which Redis gives before a command is queued or run. Under a keyspace's own
 * bound the partition gives it, since a command such as COPY may write to another database.
 */
export function maxMemoryRefusal({ account }: Pick<Client, 'account'>): Refusal | null {
  const refusal = account.bound?.isSoft === true ? account.refusal : null;
  return refusal && Refusal.of(refusal);
}
