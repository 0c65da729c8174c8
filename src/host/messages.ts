import type { BusyPart } from './gc-modes.js';
import type { ReplicaId } from '../base/brand.js';
import type { ErrorCode } from '../base/errors/catalogue.js';
import type { Topology } from '../config/topology.js';

/**
 * The control messages between the launcher's thread and the replica threads. No data passes here: clients and peers
 * connect to each replica's own sockets.
 */

/** The start parameters of a replica thread. */
export interface ReplicaStart {
  readonly topology: Topology;
  readonly replica: ReplicaId;
  /** The replica's start number, which increases with every start (rule F4). */
  readonly incarnation: number;
  /** Number of times the supervisor has restarted this replica after a crash. */
  readonly restarts: number;
}

/** The addresses that a replica has bound, with a configured port 0 resolved. */
export interface ReplicaEndpoints {
  readonly peer: string;
  readonly http: string | null;
  readonly redis: string | null;
}

/** A replica's role in one group, as the launcher displays it. */
export interface GroupRole {
  readonly group: string;
  readonly role: string;
  readonly term: number;
  readonly leader: string | null;
}

export interface DatabaseSummary {
  readonly database: number;
  readonly keyspace: string;
  readonly engine: string;
}

export type HostToReplica =
  /** Liveness probe, answered with `pong`. */
  | { readonly type: 'ping' }
  /** Graceful shutdown: fail readiness, hand over leadership, finish requests, fsync, then send `stopped`. */
  | { readonly type: 'drain' }
  /** Request to reload the certificate files. */
  | { readonly type: 'reload' }
  /** Simulated crash: the thread exits without closing anything. */
  | { readonly type: 'crash' }
  /** Immediate shutdown, without draining. */
  | { readonly type: 'stop' };

export type ReplicaToHost =
  | { readonly type: 'pong' }
  /** The thread needs a part of V8 tuned for throughput. */
  | { readonly type: 'busy'; readonly part: BusyPart }
  /** The replica's thread has compiled its code, or has started another thread. V8's flags are then due (gc-modes.ts). */
  | { readonly type: 'threadStarted' }
  /** The replica is listening; its groups may not have leaders yet. */
  | { readonly type: 'ready'; readonly endpoints: ReplicaEndpoints; readonly recovered: RecoverySummary | null }
  /** The Redis databases, as far as the replica knows them when it starts and when it begins to serve. */
  | { readonly type: 'databases'; readonly databases: readonly DatabaseSummary[] }
  /** The roles that changed since the last message. */
  | { readonly type: 'roles'; readonly roles: readonly GroupRole[] }
  /**
   * Why the replica does not serve yet, such as `waiting for n2`. The last such message, with null, says that it
   * serves.
   */
  | { readonly type: 'waiting'; readonly reason: string | null; readonly isRemoved?: boolean }
  /** The replica failed or could not start, and its thread exits. `fatal` means that a restart would not help. */
  | { readonly type: 'failed'; readonly code: ErrorCode; readonly detail: string; readonly fatal: boolean }
  /** The replica has closed, and its thread exits. */
  | { readonly type: 'stopped' };

export interface RecoverySummary {
  readonly records: number;
  readonly bytes: number;
  readonly tornBytes: number;
  readonly tookMs: number;
}

/** Errors that a restart cannot cure: the operator must act. */
export const FATAL_CODES: readonly ErrorCode[] = [
  'log_corrupt',
  'history_lost',
  'checkpoint_corrupt',
  'data_dir_locked',
  'data_dir_mismatch',
  'data_dir_newer',
  'data_dir_split',
  'peer_too_old',
  'address_in_use',
  'config_invalid',
  'certificate_invalid',
];
