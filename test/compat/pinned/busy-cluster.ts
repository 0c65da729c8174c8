/**
 * The recorded busy cluster: three replicas with merging keyspaces and a cache, killed while locks were held, keys were
 * being moved and `import --follow` ran. Since 0.6, n4 was also replacing n3, and an undeclared database has a bound.
 * The recorder and the test share these definitions.
 */
import { assertDefined } from '../../../src/base/assert.js';
import { valueOf } from '../../../src/commands/arguments.js';
import type { ReplicaNode } from '../../../src/index.js';
import { NEXT_ID_KEY } from '../../../src/kv/collections/elements.js';
import { FLUSHED, PRIVATE, privateItems } from '../../../src/kv/private-records.js';
import type { TestCluster } from '../../cluster/test-cluster.js';
import { until } from '../../fixtures/until.js';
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
/** The undeclared database that `keyspace alter` has made a cache. */
export const BOUNDED = { database: 9, maxBytes: 50_000, eviction: 'allkeys-lru' } as const;
export type BusyKeyspace = keyof typeof BUSY_SETTINGS.keyspaces | typeof BOUNDED.database;

/** The replicas of a cluster in which n4 replaces n3. */
export const WITH_SUCCESSOR = [{ id: 'n1' }, { id: 'n2' }, { id: 'n3' }, { id: 'n4', joining: true }];

export const MERGING = ['counts', 'carts'] as const;
/** One key of each type that merges. Each has a twin with the suffix `:ttl`, which has a deadline. */
export const MERGED_KEYS = ['text', 'count', 'float', 'hash', 'set', 'zset', 'geo', 'sketch'] as const;
/** The keyspaces in which the lock `held` is taken. */
export const LOCKED = ['left', 'pages'] as const;
/** The key of a registration in `left`. */
export const REGISTERED = 'service';
/** Lists that move between `left` and `right`. Each has its name as its only element. */
export const MOVED_KEYS: readonly string[] = Array.from({ length: 24 }, (_, at) => `moved${at}`);

/** The state of the cluster as the release has read it. */
export interface BusyFacts {
  readonly merged: readonly string[];
  readonly pages: readonly string[];
  readonly locks: readonly {
    readonly keyspace: (typeof LOCKED)[number];
    readonly key: string;
    readonly token: number;
  }[];
  /** The expiry in Redis of the imported key `near`, which the importer held. */
  readonly nearMs: number;
  /** The revision of the registration; absent before 0.8. */
  readonly registration?: number;
  /** Absent in the archive of 0.5. */
  readonly since06?: {
    /** The keys of the bounded database. */
    readonly bounded: readonly string[];
    /** The moved keys that `left` showed during `left.backup`, which also holds those that moves had taken from it. */
    readonly left: readonly string[];
    /** Those of n1 when it starts alone. */
    readonly privateRecords: readonly string[];
  };
}

export function databaseOf(keyspace: BusyKeyspace): number {
  return typeof keyspace === 'number' ? keyspace : Object.keys(BUSY_SETTINGS.keyspaces).indexOf(keyspace);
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

/** Writes twice the bound of a cache. */
export function fillCache(cluster: TestCluster, cache: BusyKeyspace, prefix: string): Promise<string[]> {
  return send(
    cluster,
    cache,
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

/** The private records of the import and the moves at a replica, each as `keyspace name value`. A collection shows its type. */
export async function privateRecordsOf({ replica }: ReplicaNode): Promise<readonly string[]> {
  await until('the replay of the WAL', () =>
    replica.raftMembers.every(({ appliedIndex, raft }) => appliedIndex === raft.commitIndex),
  );
  return replica.raftMembers.flatMap(({ group, reader }) => {
    const [keyspace = ''] = group.split('/');
    if (!['default', 'left', 'right'].includes(keyspace)) return [];
    const elements = assertDefined(reader.elementsOf?.(''), 'the group is local');
    const items = privateItems(elements, { start: NEXT_ID_KEY + PRIVATE.group, end: FLUSHED.end });
    return Array.from(
      items,
      ([name, item]) => `${keyspace} ${name} ${item.type ?? Buffer.from(valueOf(item)).toString('latin1')}`,
    );
  });
}

const PRIVATE_KINDS = [
  /^default group:importing /,
  /^default group:marker /,
  /^default import:checkpoint/,
  /^(left|right) group:last-move /,
  /^(left|right) move:\S+ \["open",\d+,"\w+","\1"/,
  /^(left|right) move:\S+ \["taken"/,
  /^(left|right) value:\S+ list$/,
];

/** The kinds that `records` lack, of an import in sync, a move that has not taken its key yet, and one that has. */
export function missingKinds(records: readonly string[]): readonly string[] {
  return PRIVATE_KINDS.filter((kind) => !records.some((record) => kind.test(record))).map(String);
}
