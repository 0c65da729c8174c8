import type { CallOptions } from './options.js';

export interface RebalanceOptions extends CallOptions {
  /** Limits the rebalance to one keyspace. By default it covers all keyspaces with a placement policy. */
  readonly keyspace?: string;
  /** Replicas that give up their partitions and receive no new ones. */
  readonly drain?: readonly string[];
  /** Replicas that may hold partitions again. */
  readonly undrain?: readonly string[];
  /** Returns the plan without executing it. */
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
  /** The bytes to transfer, estimated from the last checkpoints and the logs since. */
  readonly bytes: number;
  /** A lower bound on the duration. */
  readonly seconds: number;
  readonly drained: readonly string[];
  /** True if the moves leave acknowledged writes in fewer racks; `violations` says where. Absent at a replica of 0.10. */
  readonly lowers_quorum?: boolean;
  readonly keyspaces: readonly {
    readonly keyspace: string;
    readonly moves: readonly (PartitionMove & { readonly bytes: number })[];
    /** The number of partitions per replica after the moves. */
    readonly load: Readonly<Record<string, number>>;
    /** Placement constraints that the available replicas cannot satisfy. */
    readonly violations: readonly string[];
  }[];
}

/** A keyspace in GET /admin/placement. */
export interface PlacementView {
  readonly keyspace: string;
  readonly engine: string;
  /** Whether the keyspace has a placement policy. If not, every replica holds every partition. */
  readonly placed: boolean;
  /** The XXH64 seed that maps keys to partitions; null for Redis Cluster hash slots. */
  readonly hash_seed: number | null;
  /** The number of partitions per replica. */
  readonly load: Readonly<Record<string, number>>;
  readonly partitions: readonly {
    readonly partition: number;
    readonly replicas: readonly string[];
    /** The partition's leader; null if unknown or the engine is leaderless. */
    readonly leader: string | null;
  }[];
}

/** The answer to GET /admin/rebalance. */
export interface RebalanceProgress {
  readonly done: boolean;
  readonly drained: readonly string[];
  readonly keyspaces: readonly {
    readonly keyspace: string;
    /** The number of moves that have not begun. */
    readonly left: number;
    readonly running: readonly (PartitionMove & { readonly arrived: boolean })[];
  }[];
}

export interface RecoverOptions extends CallOptions {
  /** Restricts the recovery to this keyspace. */
  readonly keyspace?: string | undefined;
  /** The replicas that are down, and whose copies are given up. */
  readonly lost?: readonly string[] | undefined;
  /** Only returns the plan. */
  readonly dryRun?: boolean | undefined;
}

export interface PartitionRecovery {
  readonly keyspace: string;
  readonly engine: string;
  readonly partition: number;
  /** The replicas whose data is kept. Without any, the partition starts empty. */
  readonly survivors: readonly string[];
  readonly given_up: readonly string[];
  /** The replicas that hold the partition once its copies are made. */
  readonly holders: readonly string[];
  /** The holders that are down and were not named as lost. With any, the partition is left as it is. */
  readonly waits_for: readonly string[];
}
