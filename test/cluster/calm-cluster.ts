import type { Test } from 'tap';
import { loadTopology } from '../../src/config/load.js';
import { createCluster, type Cluster } from '../../src/host/cluster.js';
import type { ReplicaNode } from '../../src/host/node.js';
import { CALM, untilReady } from '../fixtures/calm.js';
import { RawClient } from '../fixtures/resp-wire.js';
import { addressesOf, directNetwork, replicaIds } from './network.js';

/** The product's embedded cluster of `size` replicas, with a leader. Without `dataDir` it runs in memory. */
export async function startCalmCluster(keyspaces: object, dataDir?: string, size = 3): Promise<Cluster> {
  const replicas = (await directNetwork(replicaIds(size).map((id) => ({ id })))).places.map(addressesOf);
  const place = dataDir === undefined ? { memory: true } : { dataDir };
  const timing = { ...CALM, requestTimeoutMs: 30_000 };
  const text = JSON.stringify({ cluster: 'c', ...place, replicas, keyspaces, timing });
  const cluster = await createCluster({ topology: loadTopology({ text }).topology });
  await untilReady(cluster.nodes);
  return cluster;
}

/** Connects to the Redis port of a replica until the test ends, and selects a keyspace. */
export async function redisClientOf(t: Test, node: ReplicaNode | undefined, keyspace = 'default'): Promise<RawClient> {
  const client = await RawClient.open(Number(node?.endpoints.redis?.split(':').at(-1)));
  t.teardown(() => client.close());
  const reply = await client.ask('SELECT', keyspace);
  if (reply !== '+OK\r\n') throw new Error(reply);
  return client;
}
