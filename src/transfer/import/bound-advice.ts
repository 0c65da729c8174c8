/** Translates the `maxmemory` and the policy of a Redis into those of keyspaces. Pure. */
import { BOUND_BYTES_MAX, policyNamed, type Bound } from '../../base/eviction.js';
import type { Info } from '../shared/redis.js';
import { numberIn } from './redis/source-memory.js';

/** The room of an advised bound above the present data. */
const MARGIN = 1.25;
/** The most stored bytes per byte of Redis that are assumed. A nearly empty server gives no usable ratio. */
const EXPANSION_MAX = 32;
const NO_DATA = ['used_memory_startup', 'mem_replication_backlog', 'mem_clients_slaves', 'mem_clients_normal'];

export interface DatabaseSize {
  /** The stored bytes, as the evictor counts them. */
  readonly bytes: number;
  /** True if a list, sorted set or stream has no expiry. */
  readonly mayHoldJobs: boolean;
}

/** A bound with room above `bytes`, in whole megabytes. */
export function roomyBound(bytes: number): number {
  return Math.min(BOUND_BYTES_MAX, Math.ceil((MARGIN * bytes) / 1e6) * 1e6);
}

/** False for a server that neither evicts nor refuses writes. Some hosted ones hide `maxmemory`. */
export function isBounded(info: Info): boolean {
  return info.has('maxmemory_policy') && numberIn(info, 'maxmemory') + numberIn(info, 'evicted_keys') > 0;
}

/**
 * The bound for one database of a source with `totalBytes` stored bytes. As in Redis, any database may take the whole
 * memory. A database that may hold jobs evicts only keys that expire.
 */
export function advisedBound(masters: readonly Info[], totalBytes: number, { mayHoldJobs }: DatabaseSize): Bound {
  const sumOf = (field: string): number => masters.reduce((sum, info) => sum + numberIn(info, field), 0);
  const dataBytes = NO_DATA.reduce((rest, field) => rest - sumOf(field), sumOf('used_memory'));
  const expansion = Math.min(EXPANSION_MAX, Math.max(1, totalBytes / Math.max(1, dataBytes)));
  const given = masters.find(isBounded)?.get('maxmemory_policy') ?? 'noeviction';
  const wanted = mayHoldJobs ? given.replace('allkeys', 'volatile') : given;
  return {
    maxBytes: roomyBound(Math.max(totalBytes, expansion * (sumOf('maxmemory') || sumOf('used_memory')))),
    policy: policyNamed(wanted) ?? (wanted.startsWith('volatile') ? 'volatile-lru' : 'allkeys-lru'),
  };
}
