/** The JSON documents of the lab's HTTP API, shared with its page. All times are milliseconds since the lab started. */

export const ENGINES = ['raft', 'semisync', 'causal', 'lww'] as const;
export type Engine = (typeof ENGINES)[number];

/** The engines that have a leader. */
export const ORDERED_ENGINES = ['raft', 'semisync'] as const;
export type OrderedEngine = (typeof ORDERED_ENGINES)[number];

export const PROPERTIES = ['linearizable', 'causal', 'converged'] as const;
export type Property = (typeof PROPERTIES)[number];

/** `joining` is a wiped replica that runs again, until it has been rebuilt. */
export type ReplicaState = 'starting' | 'running' | 'joining' | 'paused' | 'killed' | 'wiped';

export interface ReplicaDocument {
  /** The name by which faults address the replica: its id in the topology. */
  readonly name: string;
  /** The replica's id, which equals its name. */
  readonly id: string;
  readonly region: string | null;
  readonly state: ReplicaState;
  /** Why the replica ended by itself, or the progress of its repair. */
  readonly detail: string | null;
  readonly http: string;
  readonly redis: string;
  readonly clock_offset_ms: number;
  /** The replica's own view of its role; null while it has no process. */
  readonly roles: Readonly<Record<OrderedEngine, RoleDocument | null>>;
}

export interface RoleDocument {
  readonly role: string;
  readonly term: number;
}

/** The faults of the link between two replicas, in both directions. */
export interface LinkDocument {
  readonly between: readonly [string, string];
  readonly cut: boolean;
  readonly delay_ms: number;
  readonly loss_percent: number;
}

export interface ClusterDocument {
  readonly replicas: readonly ReplicaDocument[];
  /** The links that have a fault. */
  readonly links: readonly LinkDocument[];
  /** The running replica that claims leadership in the highest term. */
  readonly leaders: Readonly<Record<OrderedEngine, string | null>>;
  /** The write quorum of the semisync keyspace, in followers. */
  readonly write_quorum: number;
  readonly has_faults: boolean;
}

/**
 * The result of a client's latest read or write. `waiting` is an overdue request, `down` a replica without a process.
 */
export interface AnswerDocument {
  readonly state: 'idle' | 'ok' | 'waiting' | 'failed' | 'unknown' | 'down';
  /** The median latency of the latest successful requests, if the state is `ok`. */
  readonly latency_ms: number | null;
  /** The error code, if the state is `failed` or `unknown`. */
  readonly code: string | null;
}

export interface ClientDocument {
  readonly replica: string;
  readonly write: AnswerDocument;
  readonly read: AnswerDocument;
}

/**
 * `holds`: no checked operation contradicts the property. `pending`: nothing is checked yet, a search ran out of
 * budget, or a replica cannot be compared. `diverged`: replicas differ and may still converge.
 */
export type VerdictStatus = 'holds' | 'violated' | 'diverged' | 'pending';

export interface VerdictDocument {
  readonly status: VerdictStatus;
  /** Whether docs/guarantees.md promises the property for the engine. */
  readonly promised: boolean;
  readonly detail: string;
}

export interface OperationDocument {
  readonly client: string;
  readonly replica: string;
  readonly kind: 'put' | 'get';
  readonly key: string;
  /** The value written or read; null for an absent key. */
  readonly value: string | null;
  readonly call_ms: number;
  /** Null while the request is in flight. */
  readonly return_ms: number | null;
  readonly outcome: 'ok' | 'failed' | 'unknown';
}

export type Anomaly = 'stale read' | 'lost update' | 'unwritten value' | 'causality violation' | 'divergence';

/** The few operations that contradict a property. */
export interface ProofDocument {
  readonly engine: Engine;
  readonly property: Property;
  readonly anomaly: Anomaly;
  /** The argument, which refers to the first operation as [1]. */
  readonly sentences: readonly string[];
  readonly operations: readonly OperationDocument[];
  /** The index of the operation that exposes the anomaly. */
  readonly culprit: number;
}

export interface EngineDocument {
  readonly engine: Engine;
  readonly keyspace: string;
  readonly clients: readonly ClientDocument[];
  /** The number of completed operations since the verdicts were cleared. */
  readonly operations: number;
  readonly verdicts: Readonly<Record<Property, VerdictDocument>>;
  /** The latest proof of each anomaly. */
  readonly proofs: readonly ProofDocument[];
  /** The latest completed operations, oldest first. */
  readonly recent: readonly OperationDocument[];
}

export interface TimelineEntry {
  readonly at_ms: number;
  readonly kind: 'fault' | 'leader' | 'replica' | 'anomaly';
  /** The engine of a new leader or of an anomaly. */
  readonly engine?: Engine;
  readonly text: string;
}

/** The number of replicas that accepted writes, per engine, at equal intervals that end at `until_ms`. */
export interface AvailabilityDocument {
  readonly until_ms: number;
  readonly interval_ms: number;
  readonly writable: Readonly<Record<Engine, readonly number[]>>;
}

export interface SavedTimeline {
  /** The faults that restore the leaders, the write quorum and the faults in force from before the first fault. */
  readonly setup: readonly string[];
  readonly faults: readonly { readonly at_ms: number; readonly fault: string }[];
}

export interface ScenarioSummary {
  readonly name: string;
  readonly title: string;
  readonly summary: string;
  /** Why the scenario cannot run on this topology; null if it can. */
  readonly unavailable: string | null;
}

export interface ObservationDocument {
  readonly text: string;
  readonly as_expected: boolean;
  readonly proof: ProofDocument | null;
}

export interface StepDocument {
  readonly expect: string;
  readonly state: 'waiting' | 'running' | 'passed' | 'failed';
  readonly observations: readonly ObservationDocument[];
}

/** A run of a scenario or the replay of a timeline. */
export interface RunDocument {
  readonly id: number;
  readonly title: string;
  readonly state: 'preparing' | 'running' | 'passed' | 'failed' | 'stopped';
  /** Why the preparation failed. */
  readonly error: string | null;
  readonly steps: readonly StepDocument[];
}

/** The lab's state. The event stream sends each member as an event of that name whenever it changes. */
export interface LabDocument {
  readonly cluster: ClusterDocument;
  readonly engines: readonly EngineDocument[];
  readonly availability: AvailabilityDocument;
  readonly timeline: readonly TimelineEntry[];
  /** The number of faults that can be saved and replayed. */
  readonly recorded: number;
  readonly scenarios: readonly ScenarioSummary[];
  readonly run: RunDocument | null;
}
