import type { Knobs } from '../world/options.js';

/** The faults that a calm world may have in place of planned work. Each is a client, which brings it on under its own writes. */
export const LASTING_FAULTS = ['slow-disk', 'cut-link', 'one-way-link', 'star'] as const;
export type LastingFaultKind = (typeof LASTING_FAULTS)[number];

/** The clients of calm worlds. */
const CALM_CLIENT_KINDS = ['ioredis', 'redis-py', 'balanced', 'ballast', 'coordinator', ...LASTING_FAULTS] as const;
export type CalmClientKind = (typeof CALM_CLIENT_KINDS)[number];

export const MIXED_CLIENT_KINDS = [
  'session',
  'expiry',
  'bank',
  'watch',
  'lock',
  'producer',
  'consumer',
  'collections',
  'pipeline',
  'multi',
  'pubsub',
  'flush',
  'databases',
  'functions',
  'fields',
  'merging',
  'leaderboard',
  'large-string',
  'cache',
  'stream',
  'import',
  'tracking',
  'registration',
  'announcer',
  'services',
  'listener',
  'killer',
  'subscriber',
  'quitter',
  ...CALM_CLIENT_KINDS,
] as const;
export type MixedClientKind = (typeof MIXED_CLIENT_KINDS)[number];

export interface MixedClientPlan {
  readonly kind: MixedClientKind;
  /** The seed of the client's PRNG. */
  readonly seed: number;
  /** The client's start time, on the same scale as the times of nemeses. */
  readonly fromMs: number;
  /** The mean pause between two rounds. */
  readonly thinkMeanMs: number;
}

/** The keyspace that the `flush` client creates, so that other clients keep their keys. */
export const FLUSHED_KEYSPACE = 'flushed';
/** The keyspace that the `cache` client creates. */
export const CACHE_KEYSPACE = 'cache';
/** The keyspace that the `services` client creates. */
export const SERVICES_KEYSPACE = 'services';
/** The keyspace that the `import` client creates. */
export const IMPORTED_KEYSPACE = 'imported';
/** The keyspace that an archived world undoes and rewinds. */
export const REVERTED_KEYSPACE = 'reverted';

/** The replication factor of the keyspaces that clients create, if placed. Two copies do not survive a lost disk. */
export function flushedCopiesOf({ knobs }: { readonly knobs: Pick<Knobs, 'repairs'> }): number {
  return knobs.repairs === true ? 3 : 2;
}
