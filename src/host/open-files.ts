import { readFileSync } from 'node:fs';
import { DEFAULT_CONNECTIONS_MAX } from '../config/server-options.js';
import type { Topology } from '../config/topology.js';

/** File descriptors reserved for the process: its threads, pipes and standard streams. */
const PROCESS_FILES = 32;
/** File descriptors reserved per replica: WAL segments, lock, listeners, event loop and forwarding connections. */
const REPLICA_FILES = 32;
/** File descriptors per keyspace: the tables and the manifest being written, and those of an incoming snapshot. */
const KEYSPACE_FILES = 6;
/** File descriptors for the open tables of each further partition. */
const PARTITION_FILES = 3;
/** Share of the open file limit for the partitions beyond the first of each keyspace, which close idle checkpoints. */
const PARTITIONS_SHARE = 0.25;
/** Most checkpoint files that a replica keeps open. Tables of 64 GiB fit, and reopening one takes microseconds. */
const CHECKPOINT_FILES_MAX = 1024;
/** File descriptors per peer: a connection in each direction, and its replacement while it closes. */
const PEER_FILES = 4;

/** Reads the open file limit of this process; null if it is unknown or unlimited. */
export function openFilesLimit(): number | null {
  try {
    const [, soft = ''] = /^Max open files\s+(\S+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? [];
    return /^\d+$/.test(soft) ? Number(soft) : null;
  } catch {
    return null;
  }
}

/** Number of checkpoint files that each local replica may keep open. */
export function checkpointFilesMax({ local }: Pick<Topology, 'local'>, limit: number | null): number {
  if (limit === null) return CHECKPOINT_FILES_MAX;
  return Math.min(CHECKPOINT_FILES_MAX, Math.floor((limit * PARTITIONS_SHARE) / local.length / PARTITION_FILES));
}

export interface FittedTopology {
  readonly topology: Topology;
  /** The startup warning, if the lowered connection limit may matter to the operator. */
  readonly warning: string | null;
}

/**
 * Lowers `api.connectionsMax` to the open file limit minus the replicas' own needs, as Redis does with maxclients. An
 * excess client is then refused instead of taking the descriptor that the next WAL segment needs.
 */
export function fitConnections(topology: Topology, limit: number | null): FittedTopology {
  const { api, keyspaces, local, replicas } = topology;
  if (limit === null) return { topology, warning: null };
  const own = replicas.filter(({ id }) => local.includes(id));
  const listeners = own.flatMap(({ http, redis }) => [http, redis]).filter((address) => address !== null).length;
  const further = keyspaces.reduce((sum, { partitions }) => sum + partitions - 1, 0);
  const replicaFiles = REPLICA_FILES + KEYSPACE_FILES * keyspaces.length + PEER_FILES * (replicas.length - 1);
  // Even one partition may come to have as many tables as the replica keeps open.
  const neededFor = (filesMax: number): number =>
    PROCESS_FILES + own.length * (replicaFiles + filesMax + PARTITION_FILES * Math.min(further, filesMax));
  const needed = neededFor(checkpointFilesMax(topology, limit));
  const connectionsMax = Math.max(1, Math.floor((limit - needed) / Math.max(1, listeners)));
  if (connectionsMax >= api.connectionsMax) return { topology, warning: null };
  const fitted = { ...topology, api: { ...api, connectionsMax } };
  // A local cluster whose listeners together take as many clients as one Redis does lacks nothing that anybody asked for.
  const isLocalDefault = own.length > 1 && api.connectionsMax === DEFAULT_CONNECTIONS_MAX;
  if (isLocalDefault && listeners * connectionsMax >= DEFAULT_CONNECTIONS_MAX)
    return { topology: fitted, warning: null };
  const wanted = neededFor(CHECKPOINT_FILES_MAX) + listeners * api.connectionsMax;
  const warning =
    `this process may open ${limit} files, so each listener takes ${connectionsMax} connections instead of ` +
    `${api.connectionsMax}: raise the limit to ${wanted} (ulimit -n, LimitNOFILE=), or lower api.connectionsMax`;
  return { topology: fitted, warning };
}
