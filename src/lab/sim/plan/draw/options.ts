import type { FaultClass } from '../faults.js';
import type { SimulatedEngine } from '../plan.js';

export interface DrawOptions {
  /** raft by default. */
  readonly engine?: SimulatedEngine | undefined;
  /** The classes of faults that may exist. */
  readonly faults: readonly FaultClass[];
  /** Undefined: drawn. */
  readonly replicas?: number | undefined;
  /** The group is idle at times, and quiescent then. Of raft only. */
  readonly idle?: boolean | undefined;
  /** Some clients write keys that expire. Of engines with a leader. */
  readonly expiry?: boolean | undefined;
  /** Some clients run transactions and scripts. Of engines with a leader. */
  readonly transactions?: boolean | undefined;
  /** The keyspace has partitions on some of the replicas. */
  readonly placed?: boolean | undefined;
  /** As `placed`, and the partitions are split while they are used. */
  readonly splits?: boolean | undefined;
  /** The mixed workload, instead of all other clients and worlds. */
  readonly mixed?: boolean | undefined;
  /** Replicas take turns in so many regions. Undefined: there are none. */
  readonly regions?: number | undefined;
}
