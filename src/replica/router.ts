import type { Racks } from '../engines/racks.js';
import type { AccessControl } from '../access/access-control.js';
import type { Quota } from '../access/quota.js';
import type { ReplicaId } from '../base/brand.js';
import type { KvorumError } from '../base/errors/error.js';
import type { KeyspaceConfig } from '../config/topology.js';
import type { Certificates } from '../tls/certificates.js';
import type { PeerLinkStatus } from '../transport/transport.js';
import type { FeatureLevels } from '../wire/handshake.js';
import type { ClientOrders } from './client-orders.js';
import type { Keyspace } from './keyspace.js';
import type { LoadMonitor } from './load/monitor.js';
import type { SessionTokens } from './session-tokens.js';
import type { SystemControl } from './system-control.js';
import type { FairShare } from './fair-share.js';
import type { Accounts } from './accounts/accounts.js';
import type { PeerHealth } from './peer-health.js';
import type { HeldRequests } from './held-requests.js';
import type { Departure } from './departure.js';
import type { ScriptReplica } from '../commands/script-replica.js';

export type * from './group-admin.js';
export * from './keyspace.js';

export interface HealthCheck {
  readonly name: string;
  readonly ok: boolean;
  readonly detail: string;
  /** Set on a failed check whose `detail` already names the unreachable peers that cause the failure. */
  readonly namesPeers?: true;
}

export type CopyState = 'damaged' | 'rebuilding';

/** A condition that needs an operator's attention although the replica serves (src/observe/warnings.ts). */
export interface Warning {
  readonly name: string;
  readonly detail: string;
}

/** A request of the HTTP API that one replica asks another one to serve. */
export interface ApiRequest {
  readonly method: string;
  /** The request's path and query string. */
  readonly url: string;
  /**
   * Headers with lower-case names. Credentials are omitted: the peer link may be unencrypted even if the HTTP port is
   * not.
   */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | null;
  /** The client that the sender has authenticated; null if the sender makes the request on its own behalf. */
  readonly client: { readonly user: string | null; readonly token: string | null; readonly address: string } | null;
}

export interface ApiResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

/** An API request that got no response. If `sent`, the other replica may have served it. */
export interface ApiFailure {
  readonly failed: string;
  readonly sent: boolean;
}

export type ApiHandler = (
  from: ReplicaId,
  request: ApiRequest,
  done: (outcome: ApiResponse | ApiFailure) => void,
) => void;

/** Requests of the HTTP API between replicas, over the peer link. */
export interface PeerApi {
  /** Sends the request once. `done` is called once, possibly before this method returns. */
  ask(to: ReplicaId, request: ApiRequest, timeoutMs: number, done: (outcome: ApiResponse | ApiFailure) => void): void;
  /** The handler for other replicas' requests, which are refused while it is null. */
  handler: ApiHandler | null;
}

/** The replica as the client protocols (api/http, api/resp) see it. Neither of them knows engines, logs or peers. */
export interface Router {
  readonly cluster: string;
  /** The cluster's history id; null while this replica knows none. */
  readonly historyId: string | null;
  /** True while the cluster has an archive, for which writes name their authors. */
  readonly isArchived: boolean;
  /** Notes a request of an archiver. Without a system group, only those tell a replica of an archive. */
  onArchiver?(): void;
  readonly self: ReplicaId;
  readonly region: string | null;
  /**
   * All keyspaces: those of the topology in its order, then those created since. A keyspace named `default` comes
   * first.
   */
  readonly keyspaces: readonly Keyspace[];
  keyspace(name: string): Keyspace | undefined;
  /** A keyspace's configuration, from the topology or from its creation, with its current bound. */
  configOf(name: string): KeyspaceConfig | undefined;
  /** The size, bound and policy of each keyspace. */
  readonly accounts: Accounts;
  /** The keyspaces by Redis database number, with gaps. */
  readonly databases: readonly (Keyspace | undefined)[];
  /**
   * The keyspace of a Redis database number, which may be an unwritten database. Returns the reason if a number below
   * DATABASES has none, and undefined for higher numbers.
   */
  database(number: number): Keyspace | KvorumError | undefined;
  /** Cluster management; absent without a system group, when only the topology's keyspaces exist. */
  readonly system?: SystemControl;
  /** The keyspace that `/kv/…` and Redis database 0 use. */
  readonly defaultKeyspace: Keyspace;
  /** Every replica of the topology and every member that was added. */
  readonly replicas: readonly ReplicaInfo[];
  readonly racks?: Racks;
  /** The means to send API requests to other replicas. */
  readonly peerApi: PeerApi;
  /** Carries CLIENT KILL and its like to all replicas. */
  readonly clientOrders: ClientOrders;
  /** The shortest time since a peer's client has used the key with this `useHashOf`: 0 if a peer is silent, Infinity without peers. */
  peerIdleSeconds(keyspace: string, hash: number): Promise<number>;
  /** Resolves to the key of a SCAN cursor that a peer has returned; to undefined if no connected peer knows it. */
  peerCursor(cursor: number): Promise<string | undefined>;
  /** The feature level of the cluster; absent if all groups are leaderless. */
  readonly featureLevel?: ClusterLevelView | undefined;
  /** Replaces the random numbers in the private keys of COPY and MOVE, so that a simulation can be repeated. */
  readonly mintLoadId?: (() => number) | undefined;
  /** The replica's TLS certificates; absent without TLS. */
  readonly certificates?: Certificates;
  /** True if the topology has `memory: true` or `storage.fsync: false`, so that no write is known to be durable. */
  readonly skipsFsync: boolean;
  /** Authentication and authorization. */
  readonly access: AccessControl;
  /** Per-client rate and connection limits; if absent, there are none. */
  readonly quota?: Quota;
  uptimeMs(): number;
  /** The cluster time, by which keys expire, as Unix time in milliseconds. */
  nowMs(): number;
  /** The codec of X-Kvorum-Session tokens. */
  readonly sessions: SessionTokens;
  /** The liveness checks, which use only local facts and never depend on a quorum. */
  liveness(): readonly HealthCheck[];
  /** The readiness checks of the replica, and of the named keyspaces; by default of all its groups. */
  readiness(keyspaces?: readonly string[]): readonly HealthCheck[];
  /** The active warnings. */
  readonly warnings: readonly Warning[];
  /** The local copies that are damaged, differ from their peers' or are being rebuilt. */
  readonly unsoundCopies: readonly {
    readonly keyspace: string;
    readonly partition: number;
    readonly state: CopyState;
  }[];
  /** How far this replica is on its way out, and which peers are leaving. */
  readonly departure: Pick<Departure, 'departing' | 'includes' | 'isFenced' | 'onDismissal' | 'onProbe' | 'stage'>;
  /** Which replicas have slow disks, and which serve a keyspace. */
  readonly health: Pick<PeerHealth, 'peersServing' | 'serves' | 'slow'>;
  readonly draining: boolean;
  readonly heldRequests: Pick<HeldRequests, 'wake' | 'when'>;
  /**
   * Runs `flush` once at the end of the current turn of the replica's loop, after every waiter of the turn was called:
   * the place to write coalesced replies. Registering the same function twice in a turn runs it once.
   */
  atTurnEnd(flush: () => void): void;
  /** Sends heartbeats that are due. A long read calls it every few milliseconds. */
  keepAlive(): void;
  /** True if the replica has just stood still, so that a request or a close may be much older than it seems. */
  readonly followsStall?: boolean;
  /** Reports that a request of at least LIMITS.largeValueBytes is arriving, which may stall the replica. */
  onLargeData(): void;
  /** Decides when heavy reads run. */
  readonly share: FairShare;
  readonly load: LoadMonitor;
  readonly scriptReplica: ScriptReplica;
  links(): readonly PeerLinkStatus[];
  /** This replica's metrics in the Prometheus text format. */
  metricsText(): Promise<string>;
  metricsJson(): Promise<unknown>;
  /** Counts a refused request, by protocol and error code. */
  countRefused(api: 'http' | 'resp', code: string): void;
  /** Counts a response whose session token omits part of the session's position because it grew too large. */
  countSessionDropped(): void;
  /** Notes that the snapshot of a partition, taken at `takenMs` since 1970, was sent whole. */
  onBackupSent(takenMs: number): void;
  /** Records the latency of `count` requests (one by default) that took the same time. */
  observeRequest(
    api: 'http' | 'resp',
    operation: string,
    outcome: 'ok' | 'rejected' | 'unknown',
    milliseconds: number,
    count?: number,
  ): void;
}

export interface ReplicaInfo {
  readonly id: ReplicaId;
  readonly region: string | null;
  readonly peer: string;
  readonly http: string | null;
  readonly redis: string | null;
}

/** The feature level of the cluster, for status and for requests. */
export interface ClusterLevelView extends FeatureLevels {
  /** The highest level that this replica or one of its peers has reached. */
  readonly highestKnown: number;
  /** Members that keep the level below `supported`, because they are disconnected or run an older build. */
  readonly waitsFor: readonly ReplicaId[];
  /** The feature level conflict that made a recent handshake with the replica fail; null if there was none. */
  refusalOf(peer: ReplicaId): string | null;
  /** Resolves when a replica that has just started knows whether the level rises. Null: it knows, or has given up. */
  readonly settling: Promise<void> | null;
}
