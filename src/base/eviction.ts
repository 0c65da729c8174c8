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
}

export const BOUND_BYTES_MAX: number = 10 ** 15 - 1;

/** The bytes that a key or an element record counts besides its name and value, as in MEMORY USAGE. */
export const OVERHEAD_BYTES = 25;
