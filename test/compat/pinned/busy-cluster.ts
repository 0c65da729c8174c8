/**
 * The recorded busy cluster: three replicas with merging keyspaces and a cache, killed while locks were held, keys were
 * being moved and `import --follow` ran. The recorder and the test share these definitions.
 */
import type { TestCluster } from '../../cluster/test-cluster.js';
import { callsOf } from './calls.js';
import { converse } from './content.js';

export const BUSY_SETTINGS = {
  keyspaces: {
    default: { engine: 'raft' },
    left: { engine: 'raft' },
    right: { engine: 'raft' },
    pages: { engine: 'raft', maxBytes: 50_000, eviction: 'allkeys-lru' },
    counts: { engine: 'lww', conflicts: 'merge' },
    carts: { engine: 'causal', conflicts: 'merge' },
  },
  storage: { checkpointBytes: 65_536, segmentBytes: 131_072 },
};
export type BusyKeyspace = keyof typeof BUSY_SETTINGS.keyspaces;

export const MERGING = ['counts', 'carts'] as const;
/** One key of each type that merges. Each has a twin with the suffix `:ttl`, which has a deadline. */
export const MERGED_KEYS = ['text', 'count', 'float', 'hash', 'set', 'zset', 'geo', 'sketch'] as const;
/** The keyspaces in which the lock `held` is taken. */
export const LOCKED = ['left', 'pages'] as const;
/** Lists that move between `left` and `right`. Each has its name as its only element. */
export const MOVED_KEYS: readonly string[] = Array.from({ length: 24 }, (_, at) => `moved${at}`);

/** The state of the cluster as the release has read it. */
export interface BusyFacts {
  readonly merged: readonly string[];
  readonly pages: readonly string[];
  readonly locks: readonly { readonly keyspace: BusyKeyspace; readonly key: string; readonly token: number }[];
  /** The expiry in Redis of the imported key `near`, which the importer held. */
  readonly nearMs: number;
}

export function databaseOf(keyspace: BusyKeyspace): number {
  return Object.keys(BUSY_SETTINGS.keyspaces).indexOf(keyspace);
}

/** Sends commands to a keyspace. The replies have spaces for line ends. */
export async function send(
  cluster: TestCluster,
  keyspace: BusyKeyspace,
  commands: string,
  id = 'n1',
): Promise<string[]> {
  const replies = await converse(cluster, id, callsOf(`SELECT ${databaseOf(keyspace)}; ${commands}`));
  return replies.slice(1).map((reply) => reply.replaceAll('\r\n', ' ').trim());
}

export async function mergedAt(cluster: TestCluster, id: string): Promise<readonly string[]> {
  const reads = ['', ':ttl'].flatMap((suffix) => [
    `MGET text${suffix} count${suffix} float${suffix} gone${suffix}; HLEN hash${suffix}; HMGET hash${suffix} n f3 f4 f5`,
    `SCARD set${suffix}; SMISMEMBER set${suffix} m3 m4 m5; ZRANGE zset${suffix} 0 -1 WITHSCORES`,
    `ZRANGE geo${suffix} 0 -1 WITHSCORES; PFCOUNT sketch${suffix}`,
    ...MERGED_KEYS.map((key) => `PEXPIRETIME ${key}${suffix}`),
  ]);
  return (
    await Promise.all(MERGING.map((keyspace) => send(cluster, keyspace, `${reads.join(';')}; DBSIZE`, id)))
  ).flat();
}

/** Writes twice the bound of the cache. */
export function fillCache(cluster: TestCluster, prefix: string): Promise<string[]> {
  return send(
    cluster,
    'pages',
    Array.from({ length: 50 }, (_, at) => `SET ${prefix}${at} ${'p'.repeat(2000)}`).join(';'),
  );
}

export async function keysOf(cluster: TestCluster, keyspace: BusyKeyspace, prefix: string): Promise<readonly string[]> {
  const [reply = ''] = await send(cluster, keyspace, `KEYS ${prefix}*`);
  if (reply.startsWith('-')) throw new Error(reply);
  return reply
    .split(' ')
    .filter((word) => word.startsWith(prefix))
    .sort();
}
