/** The stored bytes, bounds and evictions of the partitions that this replica holds. */
import type { BoundStatus, GroupAdmin } from '../../replica/group-admin.js';
import type { Keyspace } from '../../replica/router.js';

function localGroups(keyspace: Keyspace): readonly GroupAdmin[] {
  return (keyspace.partitions?.groups ?? [keyspace]).flatMap(({ admin }) => admin ?? []);
}

export function countEvicted(keyspaces: readonly Keyspace[]): number {
  return keyspaces.flatMap(localGroups).reduce((sum, group) => sum + (group.status().evictedKeys ?? 0), 0);
}

/** The sums over the local partitions of a keyspace; null if it has no bound. */
export function boundOf(keyspace: Keyspace): BoundStatus | null {
  const bounds = localGroups(keyspace).flatMap((group) => group.status().bound ?? []);
  if (bounds.length === 0) return null;
  return bounds.reduce((sum, { isCounted, maxBytes, policy, storedBytes }) => ({
    policy,
    maxBytes: sum.maxBytes + maxBytes,
    storedBytes: sum.storedBytes + storedBytes,
    isCounted: sum.isCounted && isCounted,
  }));
}

/** The stored bytes of the keyspaces without a bound. A leaderless group has only the size of its checkpoint and log. */
export function measureUnbounded(keyspaces: readonly Keyspace[]): number {
  return keyspaces.flatMap(localGroups).reduce((sum, group) => {
    const { bound, dataBytes = 0, keys } = group.status();
    return bound !== undefined || keys === 0 ? sum : sum + (group.measure?.() ?? dataBytes);
  }, 0);
}
