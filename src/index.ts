/** The public API: a cluster inside this process, and a client for any cluster. */
export { createCluster, type Cluster, type CreateClusterOptions } from './host/cluster.js';
export type { ReplicaNode } from './host/node.js';
export type { ReplicaEndpoints } from './host/messages.js';
export * from './client/index.js';
export { loadTopology, type LoadRequest, type LoadedTopology } from './config/load.js';
export type { Topology } from './config/topology.js';
