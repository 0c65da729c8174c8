import type { KvorumClient } from '../../../src/client/client.js';
import { addressesOf } from '../network.js';
import { TestCluster } from '../test-cluster.js';
import type { Holders } from './fewest-moves.js';

/** Two replicas that join the first two of each of three regions. */
export const COMING = ['us3', 'eu3'];
export const REPLICAS = ['us1', 'us2', 'eu1', 'eu2', 'ap1', 'ap2', ...COMING];
const ADD_MS = 120_000;

export interface GeoOptions {
  readonly folder: string;
  readonly engine: string;
  readonly partitions: number;
  /** Half of a round trip between regions. */
  readonly delayMs: number;
  readonly fsync: boolean;
}

export function regionOf(id: string): string {
  return id.slice(0, 2);
}

/** Every partition is on one replica of each region. */
export function geoCluster({ delayMs, engine, folder, fsync, partitions }: GeoOptions): Promise<TestCluster> {
  const replicas = REPLICAS.map((id) => ({ id, region: regionOf(id), joining: COMING.includes(id) }));
  const settings = {
    keyspaces: { default: { engine, partitions, replicasPerRegion: 1 } },
    storage: { fsync },
    // As in configs/geo.yaml.
    timing: { heartbeatMs: 100, electionTimeoutMs: [500, 1000], diskStallMs: 3000, gossipMs: 500 },
    ...(delayMs > 0 && { network: { regionDelayMs: [delayMs, delayMs] } }),
  };
  return TestCluster.create(folder, { hosts: 'one process', replicas, settings });
}

/** Starts a later replica and makes it a member. */
export async function add(cluster: TestCluster, client: KvorumClient, id: string): Promise<void> {
  await cluster.start(id);
  const member = { ...addressesOf(cluster.replica(id)), region: regionOf(id) };
  await client.addMember(member, { promote: true, timeoutMs: ADD_MS });
  await cluster.ready([id]);
}

/** The replicas that hold each partition. */
export async function holdersOf(cluster: TestCluster): Promise<Holders> {
  const { body } = await cluster.ask('us1', 'GET', '/admin/placement?keyspace=default');
  const [keyspace] = body['keyspaces'] as readonly { partitions: readonly { replicas: readonly string[] }[] }[];
  return keyspace?.partitions.map(({ replicas }) => replicas) ?? [];
}
