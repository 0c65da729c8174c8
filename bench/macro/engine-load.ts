import { mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { SpawnedCluster } from '../../src/lab/report/cluster.js';
import { hasFlushed } from '../../src/lab/workload/servers.js';
import { mixOfReads, type Endpoint, type WorkloadSettings } from '../../src/lab/workload/settings.js';
import { hasLeaders, keyspaceOf, resolveTarget } from '../../src/lab/workload/targets.js';
import type { Servers } from './rounds.js';

/** The directory for the data of all benchmarks. It is on the checkout's disk, because /tmp is often in memory. */
export const OUTPUT = fileURLToPath(new URL('../../../.out', import.meta.url));
mkdirSync(OUTPUT, { recursive: true });

/** The keyspaces and the load with which engines.ts and pairs.ts compare. */
export interface Candidate {
  readonly keyspace: string;
  readonly name: string;
  readonly options: object;
  /** The number of replicas on whose disks a write is when it is acknowledged. */
  readonly disks: 1 | 2;
  readonly promise: string;
}

/** Default acknowledgements, and what makes those of other engines equal: semisync's one follower is a majority with its leader. */
export const CANDIDATES: readonly Candidate[] = [
  {
    keyspace: 'default',
    name: 'raft',
    options: { engine: 'raft' },
    disks: 2,
    promise: 'fsync on a majority; linearizable reads',
  },
  {
    keyspace: 'semisync',
    name: 'semisync, W = 1',
    options: { engine: 'semisync', leader: 'n1', writeQuorum: 1 },
    disks: 2,
    promise: 'fsync at the leader and one of two followers; reads at the leader',
  },
  {
    keyspace: 'causal',
    name: 'causal',
    options: { engine: 'causal' },
    disks: 1,
    promise: 'fsync here; reads here',
  },
  { keyspace: 'lww', name: 'lww', options: { engine: 'lww' }, disks: 1, promise: 'fsync here; reads here' },
  {
    keyspace: 'lww-quorum',
    name: 'lww, W and R quorum',
    options: { engine: 'lww', writes: 'quorum', reads: 'quorum' },
    disks: 2,
    promise: 'fsync on a majority; reads ask a majority',
  },
];
export const SHAPES = [
  { name: 'serial', clients: 1, pipeline: 1 },
  { name: '50 clients', clients: 50, pipeline: 1 },
  { name: '800 in flight', clients: 50, pipeline: 16 },
] as const;

export function settingsOf(
  keyspace: string,
  shape: { readonly clients: number; readonly pipeline: number },
  reads: number,
  seconds: number,
): WorkloadSettings {
  return {
    driver: 'resp',
    keyspace,
    clients: shape.clients,
    pipeline: shape.pipeline,
    threads: 1,
    rate: null,
    mix: mixOfReads(reads),
    distribution: 'uniform',
    keys: 10_000,
    valueBytes: { min: 256, max: 256 },
    seed: 1,
    warmUpSeconds: 1,
    seconds,
    operations: null,
    timeoutMs: 10_000,
    waitReplicas: 0,
  };
}

export async function endpointsOf(
  nodes: readonly string[],
  keyspace: string,
  protocol: 'resp' | 'http' = 'resp',
): Promise<readonly Endpoint[]> {
  const request = { nodes, topology: null, protocol, keyspace } as const;
  const { endpoints, keyspaces } = await resolveTarget({ ...request, leaderOnly: false });
  if (!hasLeaders(keyspaceOf(keyspaces, keyspace))) return endpoints.slice(0, 1);
  return (await resolveTarget({ ...request, leaderOnly: true })).endpoints;
}

export function serversOf({ nodes, pid }: SpawnedCluster, keyspace: string): Servers {
  return { pids: [pid], hasFlushed: () => hasFlushed(nodes, null, keyspace) };
}

/** Addresses are those that spawnCluster finds free. */
export function topologyOf(): string {
  const replicas = ['n1', 'n2', 'n3'].map((id) => ({ id }));
  const keyspaces = Object.fromEntries(CANDIDATES.map(({ keyspace, options }) => [keyspace, options]));
  return JSON.stringify({ cluster: 'engines', replicas, keyspaces });
}
