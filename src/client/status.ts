import type { MemberChange } from './members.js';
import type { BoundView } from '../base/eviction.js';

/** A replica's GET /status. Fields that are not declared here are reachable through the index signature. */
export interface Status extends Readonly<Record<string, unknown>> {
  readonly id: string;
  readonly cluster: string;
  readonly region: string | null;
  readonly version: string;
  readonly uptime_ms: number;
  readonly ready: boolean;
  /** The failing readiness checks. */
  readonly not_ready: readonly { readonly name: string; readonly detail: string }[];
  readonly draining: boolean;
  /** Problems that do not stop the replica from serving. */
  readonly warnings: readonly { readonly name: string; readonly detail: string; readonly peer?: string }[];
  /** The replica's wall clock in Unix milliseconds. */
  readonly time_ms: number;
  /** The cluster time, by which keys expire. */
  readonly cluster_time_ms: number;
  /** The feature level; null without raft and semisync keyspaces. */
  readonly feature_level: FeatureLevelStatus | null;
  /** The keyspaces, the default one first. */
  readonly keyspaces: readonly KeyspaceStatus[];
  /** The archives, each with the time up to which it restores the cluster. */
  readonly archives: readonly {
    readonly target: string;
    readonly restorable_to_ms: number | null;
    readonly lag_ms: number;
    readonly is_running: boolean;
    readonly trouble: string | null;
  }[];
  /** The splits in progress. */
  readonly splits: readonly SplitStatus[];
  /** The replicas that are joining or leaving. */
  readonly member_changes: readonly MemberChange[];
  /** The announced stops, with their end in Unix milliseconds. */
  readonly downtimes: readonly { readonly replica: string; readonly until_ms: number }[];
  /** The replicas that have been unreachable for `repair.deadAfterMs`. */
  readonly dead_replicas: readonly DeadReplicaStatus[];
  /** The disconnected members that hold back tombstone collection. */
  readonly tombstones_held: readonly {
    readonly replica: string;
    readonly keyspaces: readonly string[];
    /** The remedy that releases the tombstones if the member is gone for good. */
    readonly remedy: string;
  }[];
  /** The reachable keyspaces that refuse writes for lack of followers. */
  readonly without_write_quorum: readonly { readonly keyspace: string; readonly detail: string }[];
  readonly replicas: readonly {
    readonly id: string;
    readonly region: string | null;
    readonly peer: string | null;
    readonly http: string | null;
    readonly redis: string | null;
  }[];
  readonly links: readonly LinkStatus[];
}

/** A keyspace in GET /status. Engine-specific fields are in the index signature; the OpenAPI document lists them. */
export interface KeyspaceStatus extends Readonly<Record<string, unknown>> {
  readonly keyspace: string;
  readonly engine: 'raft' | 'semisync' | 'lww' | 'causal';
  /** The leader; null if unknown, absent in a leaderless keyspace. */
  readonly leader?: string | null;
  /** The number of partitions; absent for a single group. */
  readonly partitions?: number;
  /** The number of locally held partitions that each replica leads. */
  readonly leaders?: Readonly<Record<string, number>>;
  readonly keys?: number;
}

export interface FeatureLevelStatus {
  readonly current: number;
  /** The highest level of the replica's version. */
  readonly supported: number;
  /** Members that keep the level below `supported`, because they are disconnected or run an older version. */
  readonly waits_for: readonly string[];
}

export interface SplitStatus {
  readonly keyspace: string;
  /** Whether the split holds writes; false during the copy phase. */
  readonly holds_writes: boolean;
  /** The replicas that the split waits for. */
  readonly waits_for: readonly string[];
  readonly may_cancel: boolean;
}

export interface DeadReplicaStatus {
  readonly replica: string;
  /** The number of its partitions that are still to move. */
  readonly moving: number;
  /** The partitions that cannot move. */
  readonly staying: readonly {
    readonly keyspace: string;
    readonly partitions: number;
    readonly reason: 'no_quorum' | 'no_replica' | 'placement_rules';
  }[];
}

export interface LinkStatus extends Readonly<Record<string, unknown>> {
  readonly peer: string;
  readonly address: string | null;
  readonly connected: boolean;
}

/** A replica's GET /healthz: whether it serves, and if not, why. */
export interface Health {
  readonly status: string;
  readonly id: string;
  readonly region: string | null;
  readonly ready: boolean;
  readonly checks: readonly { readonly name: string; readonly ok: boolean; readonly detail: string }[];
}

/** A certificate in GET /admin/certificates. Times are as in ISO 8601. */
export interface CertificateView {
  readonly port: 'http' | 'redis' | 'peer';
  readonly file: string;
  readonly subject: string;
  readonly names: string | null;
  readonly issuer: string;
  readonly expires_at: string;
  readonly authority_expires_at: string | null;
  /** The reason why the current files were not loaded; null if they are in use. */
  readonly refused: string | null;
}

/** A keyspace in GET /admin/keyspaces. */
export interface KeyspaceView {
  readonly keyspace: string;
  /** The Redis database number; absent if the keyspace has none. */
  readonly database?: number;
  /** Set if the option `database` has chosen the number, and not the keyspace's position. */
  readonly database_stated?: true;
  readonly engine: string;
  readonly partitions: number;
  /** Whether an operator has created the keyspace; false for those of the topology, and for undeclared databases. */
  readonly created: boolean;
  /** Whether this keyspace serves requests that name none. */
  readonly default: boolean;
  /** The maximum key and value sizes. */
  readonly limits: { readonly key_bytes: number; readonly value_bytes: number };
  /** Whether the keyspace keeps concurrent values of a key side by side. */
  readonly siblings: boolean;
  /** The policy in effect in a `lww` or `causal` keyspace. */
  readonly conflicts?: 'lww' | 'siblings' | 'merge';
  /** The option `eviction`; absent if `maxmemory-policy` applies. */
  readonly eviction?: string;
  /** The option `maxBytes`. */
  readonly max_bytes?: number;
  /** The option `boundScripts`; absent if true without `eviction`. */
  readonly bound_scripts?: boolean;
  /** The bound in force, from these options or from `maxmemory`. Absent without one. */
  readonly bound?: BoundView;
  /**
   * The id of this creation of the keyspace, unique across clusters. Null or absent if the replica does not know it.
   */
  readonly history?: string | null;
  /** Warnings about risky options, in the response to the creation. */
  readonly warnings?: readonly string[];
}
