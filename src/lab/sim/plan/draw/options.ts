import type { FaultClass } from '../faults.js';
import type { SimulatedEngine } from '../plan.js';

export interface DrawOptions {
  /** The engine to simulate; raft by default. */
  readonly engine?: SimulatedEngine | undefined;
  /** The fault classes that may be drawn. */
  readonly faults: readonly FaultClass[];
  /** The number of replicas; drawn if undefined. */
  readonly replicas?: number | undefined;
  /** Whether the group is sometimes idle and becomes quiescent. Not for semisync. */
  readonly idle?: boolean | undefined;
  /** Whether some clients write keys with a TTL. Leader-based engines only. */
  readonly expiry?: boolean | undefined;
  /** Whether some clients run transactions and scripts; with `mixed`, on a leaderboard and a large string. Leader-based engines only. */
  readonly transactions?: boolean | undefined;
  /** Whether the keyspace has partitions placed on subsets of the replicas. */
  readonly placed?: boolean | undefined;
  /** Whether placed partitions are split under load. */
  readonly splits?: boolean | undefined;
  /** Whether the replicas repair lost and damaged disks. Alone, it selects a small world with little else. */
  readonly repair?: boolean | undefined;
  /** Whether a leaderless keyspace merges concurrent writes. */
  readonly merge?: boolean | undefined;
  /** Whether to run the mixed workload, which replaces all other clients. */
  readonly mixed?: boolean | undefined;
  /** Whether the world has planned operations in place of faults, and clients that tolerate no error. */
  readonly calm?: boolean | undefined;
  /** The number of regions, to which replicas are assigned round-robin; none if undefined. */
  readonly regions?: number | undefined;
}
