/** The keys that expiry and eviction have removed from the local partitions since the replica started. */
import type { Keyspace, KeyspaceStatus } from '../../replica/router.js';
import { groupsOf } from '../../replica/routing/keyspace-admin.js';

export interface Expired {
  readonly keys: number;
  readonly fields: number;
}

export const NONE_EXPIRED: Expired = { keys: 0, fields: 0 };

export function localStatuses(keyspaces: readonly Keyspace[]): KeyspaceStatus[] {
  return keyspaces.flatMap(groupsOf).flatMap(({ admin }) => admin?.status() ?? []);
}

/** A leaderless keyspace counts none, because its keys expire by the clock alone. */
export function countExpired(keyspaces: readonly Keyspace[]): Expired {
  const sum = { ...NONE_EXPIRED };
  for (const { expiredFields = 0, expiredKeys = 0 } of localStatuses(keyspaces)) {
    sum.keys += expiredKeys;
    sum.fields += expiredFields;
  }
  return sum;
}

export function countEvicted(keyspaces: readonly Keyspace[]): number {
  return localStatuses(keyspaces).reduce((sum, { evictedKeys = 0 }) => sum + evictedKeys, 0);
}
