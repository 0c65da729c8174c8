import type { EvictionPolicy } from '../../base/eviction.js';
import { NO_LFU_POLICY } from '../../commands/keys.js';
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

export const HOT_KEYS_ADVICE = ' `kvorum top` and HOTKEYS show the hot keys.';

/**
 * Completes the error of OBJECT FREQ, at which `redis-cli --hotkeys` ends, and corrects it under an LFU policy. Commands do
 * not know the policy, and logs pin their replies.
 */
export function errorUnderPolicy(client: Client, message: string): string {
  if (!message.startsWith(NO_LFU_POLICY)) return message;
  const { policy } = maxMemoryOf(client);
  if (!policy.endsWith('-lfu')) return NO_LFU_POLICY + HOT_KEYS_ADVICE + message.slice(NO_LFU_POLICY.length);
  const reason = `${policy} ranks keys by a shared sketch, and keeps no counter for each key.`;
  return `ERR OBJECT FREQ is not offered: ${reason}${HOT_KEYS_ADVICE}${message.slice(NO_LFU_POLICY.length)}`;
}
