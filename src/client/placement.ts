import type { CallOptions } from './options.js';

export interface RebalanceOptions extends CallOptions {
  /** Only this keyspace; all whose partitions are on some of the replicas when absent. */
  readonly keyspace?: string;
  /** Replicas that are to give away what they hold, and get nothing any more. */
  readonly drain?: readonly string[];
  /** Replicas that may hold partitions again. */
  readonly undrain?: readonly string[];
  /** Only say what would be done. */
  readonly dryRun?: boolean;
}

export interface PartitionMove {
  readonly partition: number;
  readonly from: string | null;
  readonly to: string | null;
}

/** The answer to POST /admin/rebalance. */
export interface RebalancePlan {
  readonly dry_run: boolean;
  readonly moves: number;
  /** To be sent, estimated from the last checkpoints and the logs since. */
  readonly bytes: number;
  /** How long it takes at least. */
  readonly seconds: number;
  readonly drained: readonly string[];
  readonly keyspaces: readonly {
    readonly keyspace: string;
    readonly moves: readonly (PartitionMove & { readonly bytes: number })[];
    /** Partitions of each replica afterwards. */
    readonly load: Readonly<Record<string, number>>;
    /** What the replicas do not allow. */
    readonly violations: readonly string[];
  }[];
}

/** A keyspace in GET /admin/placement. */
export interface PlacementView {
  readonly keyspace: string;
  readonly engine: string;
  /** False: every replica holds every partition. */
  readonly placed: boolean;
  /** Of the XXH64 that gives the partition of a key; null: the hash slots of Redis Cluster do. */
  readonly hash_seed: number | null;
  /** Partitions on each replica. */
  readonly load: Readonly<Record<string, number>>;
  readonly partitions: readonly {
    readonly partition: number;
    readonly replicas: readonly string[];
    /** Null: none is known, or the engine has none. */
    readonly leader: string | null;
  }[];
}

/** The answer to GET /admin/rebalance. */
export interface RebalanceProgress {
  readonly done: boolean;
  readonly drained: readonly string[];
  readonly keyspaces: readonly {
    readonly keyspace: string;
    /** Moves that have not begun. */
    readonly left: number;
    readonly running: readonly (PartitionMove & { readonly arrived: boolean })[];
  }[];
}
