/** The eviction policies of Redis, in the order in which its errors list them. */
export const EVICTION_POLICIES = [
  'volatile-lru',
  'volatile-lfu',
  'volatile-random',
  'volatile-ttl',
  'allkeys-lru',
  'allkeys-lfu',
  'allkeys-random',
  'noeviction',
] as const;
export type EvictionPolicy = (typeof EVICTION_POLICIES)[number];

export function policyNamed(text: string): EvictionPolicy | undefined {
  return EVICTION_POLICIES.find((policy) => policy === text.toLowerCase());
}

/** A bound on stored bytes, and the policy that enforces it. */
export interface Bound {
  readonly maxBytes: number;
  readonly policy: EvictionPolicy;
  /**
   * Set for `maxmemory` under `noeviction`, which refuses writes only while the replica's memory exceeds it too.
   * Every release has stored more than that on disk.
   */
  readonly isSoft?: true;
}

/** The bound and the stored bytes of a keyspace, or a partition's even share and the size of its local copy. */
export interface BoundStatus extends Bound {
  readonly storedBytes: number;
  /** False during the census, while `storedBytes` is too low. */
  readonly isCounted: boolean;
}

/** The options of a keyspace that define its bound. In a change, an absent one stays, and `maxBytes: 0` removes the bound. */
export interface BoundOptions {
  readonly maxBytes?: number | undefined;
  readonly eviction?: EvictionPolicy | undefined;
  readonly boundScripts?: boolean | undefined;
}

/** The bound in force and the size of a whole keyspace, as the HTTP API shows them. */
export interface BoundView {
  readonly max_bytes: number;
  readonly policy: EvictionPolicy;
  /** Whether the bound holds for scripts. */
  readonly scripts: boolean;
  readonly stored_bytes: number;
  /** True while `stored_bytes` is too low, because a partition is being counted or has not reported its size. */
  readonly counting: boolean;
}

export const BOUND_BYTES_MAX: number = 10 ** 15 - 1;

/** The bytes that a key or an element record counts besides its name and value, as in MEMORY USAGE. */
export const OVERHEAD_BYTES = 25;
