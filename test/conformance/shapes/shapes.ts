/** The shapes of a cluster, and the replicas that the connections of a session use in each. */
import type { AnyMember } from '../../../src/replica/groups/any-member.js';
import type { Words } from '../../fixtures/call-commands.js';
import { partitionOf } from '../../fixtures/script-clients.js';
import type { VirtualCluster, VirtualNode } from '../../fixtures/virtual-cluster.js';

/** The properties of a shape to which a difference can be limited. */
export type Trait = 'partitions' | 'semisync' | 'merging';

type Cluster = VirtualCluster<AnyMember>;

export interface Shape {
  readonly keyspace: object;
  readonly traits: readonly Trait[];
  /** The replica of the first connection; n1 by default. The others are drawn. */
  readonly first?: (cluster: Cluster) => VirtualNode | undefined | Promise<VirtualNode>;
  readonly database?: string;
  readonly settings?: Words;
}

export const SHAPES: Readonly<Record<string, Shape>> = {
  'a leader': { keyspace: {}, traits: [], first: (cluster) => cluster.leader() },
  'a follower': { keyspace: {}, traits: [], first: (cluster) => cluster.follower() },
  'eight partitions': { keyspace: { partitions: 8 }, traits: ['partitions'] },
  'a replica that lacks the only partition': {
    keyspace: { replicationFactor: 1 },
    traits: [],
    first: (cluster) => cluster.running.find(({ replica }) => !replica.members.has(partitionOf(cluster))),
  },
  'a replica that lacks some partitions': {
    keyspace: { partitions: 8, replicationFactor: 1 },
    traits: ['partitions'],
  },
  semisync: {
    keyspace: { engine: 'semisync', writeQuorum: 1 },
    traits: ['semisync'],
    first: (cluster) => cluster.leader(),
  },
  'semisync with partitions': {
    keyspace: { engine: 'semisync', writeQuorum: 1, partitions: 2 },
    traits: ['partitions'],
  },
  'a merging keyspace': { keyspace: { engine: 'lww', conflicts: 'merge' }, traits: ['merging'] },
  'a merging keyspace with partitions': {
    keyspace: { engine: 'causal', conflicts: 'merge', partitions: 4 },
    traits: ['merging', 'partitions'],
  },
  'another database': { keyspace: {}, traits: [], database: '5' },
  'maxmemory with partitions': {
    keyspace: { partitions: 4 },
    traits: ['partitions'],
    settings: ['maxmemory', '1gb', 'maxmemory-policy', 'volatile-lru'],
  },
};
