import type { BoundView } from '../base/eviction.js';

// The documents of GET /admin/live. The web page imports these types too, so this file imports nothing.

/** The `session` event: who the viewer is, and which replica serves the stream. */
export interface SessionView {
  readonly replica: string;
  /** The user's name; null for an anonymous viewer. */
  readonly user: string | null;
  readonly grants: readonly GrantView[];
  readonly has_users: boolean;
}

export interface GrantView {
  readonly role: 'read' | 'write' | 'admin';
  readonly keyspace?: string;
  readonly prefix?: string;
}

/** The `cluster` event. Each one is complete, so a viewer that misses some loses only points of its charts. */
export interface ClusterView {
  readonly cluster: string;
  /** The cluster time, by which keys expire, in Unix milliseconds. */
  readonly time_ms: number;
  readonly replicas: readonly ReplicaView[];
  readonly keyspaces: readonly KeyspaceView[];
  /** The request rates of the whole cluster; null until a replica has been sampled twice. */
  readonly traffic: TrafficView | null;
  readonly archives: readonly ArchiveView[];
  readonly findings: readonly FindingView[];
  /** Recent events, newest first. */
  readonly events: readonly EventView[];
}

/**
 * A replica that does not answer is `down` if no other replica has a link with it, and otherwise `unreachable`. It is
 * `unknown` before its first answer, and if it serves no HTTP API.
 */
export type ReplicaState = 'ready' | 'not_ready' | 'draining' | 'unreachable' | 'down' | 'unknown';

export interface ReplicaView {
  readonly id: string;
  readonly region: string | null;
  readonly http: string | null;
  readonly redis: string | null;
  readonly state: ReplicaState;
  /** The reason for a state other than `ready`. */
  readonly detail: string | null;
  readonly version: string | null;
  readonly uptime_ms: number | null;
  /** The replicas, other than those that are down, with which the peer link is broken in either direction. */
  readonly cut_off_from: readonly string[];
  readonly requests_per_s: number | null;
}

export interface KeyspaceView {
  readonly name: string;
  /** The Redis database number; null if the keyspace has none. */
  readonly database: number | null;
  readonly engine: 'raft' | 'semisync' | 'causal' | 'lww';
  readonly siblings: boolean;
  /** Absent for a keyspace without a bound. */
  readonly bound?: BoundView;
  /** The default read consistency at the serving replica. */
  readonly reads: string;
  /** An opaque number that changes whenever a replica applies a write to the keyspace. */
  readonly change_mark: number;
  /** The groups by partition number. */
  readonly groups: readonly GroupView[];
  readonly split: { readonly holds_writes: boolean; readonly waits_for: readonly string[] } | null;
  readonly moves: readonly MoveView[];
  /** The number of planned moves that have not started. */
  readonly moves_left: number;
}

/** A `degraded` group accepts writes although a copy is down, cut off, unsound or missing; an `unavailable` one accepts none. */
export type GroupHealth = 'healthy' | 'degraded' | 'unavailable';

export interface GroupView {
  readonly health: GroupHealth;
  readonly leader: string | null;
  /** The Raft term or semisync epoch; null if leaderless or unknown. */
  readonly term: number | null;
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  /** The voters whose copy cannot be relied on. One that is being rebuilt counts in no quorum. */
  readonly unsound: Readonly<Record<string, 'damaged' | 'rebuilding' | 'removed'>>;
  /** The log entries (leaderless: batches) that each lagging member lacks. */
  readonly lag: Readonly<Record<string, number>>;
  readonly keys: number | null;
}

export interface MoveView {
  readonly partition: number;
  readonly from: string | null;
  readonly to: string | null;
  /** Whether the destination has all data. */
  readonly arrived: boolean;
}

export interface TrafficView {
  readonly reads_per_s: number;
  readonly writes_per_s: number;
  /** The rate of requests that were refused or whose outcome is unknown. */
  readonly failed_per_s: number;
  /** The median latency, interpolated from histogram buckets; null without requests. */
  readonly p50_ms: number | null;
  readonly p99_ms: number | null;
}

export interface ArchiveView {
  readonly target: string;
  /** The latest restorable time that the archiver has reported. Without a majority, the archive may reach further. */
  readonly restorable_to_ms: number | null;
  /** The age of the restorable time; without one, the age of the archive. */
  readonly lag_ms: number;
  /** Whether an archiver has reported lately. */
  readonly is_running: boolean;
  readonly trouble: string | null;
}

export interface FindingView {
  /** The replica concerned, or `cluster` for several. */
  readonly replica: string;
  readonly finding: string;
  readonly detail: string;
}

export interface EventView {
  /** The wall clock of the replica that recorded the last occurrence, in Unix milliseconds. */
  readonly at_ms: number;
  readonly level: 'info' | 'warn' | 'error';
  readonly replicas: readonly string[];
  /** A predicate whose subject is `replicas`, such as `lost the link to n3`. */
  readonly message: string;
  readonly detail: string | null;
  /** The number of occurrences that were merged into this event. */
  readonly count: number;
}
