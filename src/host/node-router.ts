import { createHash } from 'node:crypto';
import type { AccessControl } from '../access/access-control.js';
import { Quota } from '../access/quota.js';
import type { User } from '../access/users.js';
import { nextTurn } from '../base/timers.js';
import { parseGroupId, type GroupId, type ReplicaId } from '../base/brand.js';
import { archiveViews } from '../api/archive-status.js';
import { assertDefined } from '../base/assert.js';
import { systemClock } from '../base/clock.js';
import { databaseName, DATABASES } from '../base/databases.js';
import type { KvorumError } from '../base/errors/error.js';
import { systemScheduler } from '../base/scheduler.js';
import { httpUrl } from '../config/address.js';
import type { HostPort, KeyspaceConfig, Topology } from '../config/topology.js';
import type { Metrics } from '../observe/metrics.js';
import { membershipsOf } from '../replica/routing/keyspace-admin.js';
import { ReplicaKeyspaces, type ReplicaKeyspacesOptions } from '../replica/routing/replica-keyspaces.js';
import { knownReplicas } from '../replica/groups/raft/membership-replicas.js';
import type { ClientOrders } from '../replica/client-orders.js';
import type { Service } from '../replica/peer-health.js';
import type { Replica } from '../replica/loop/replica.js';
import type { HealthCheck, Keyspace, PeerApi, ReplicaInfo, Router, Warning } from '../replica/router.js';
import type { SystemControl } from '../replica/system-control.js';
import { createSessionTokens } from '../replica/routing/session/token.js';
import type { SessionTokens } from '../replica/session-tokens.js';
import type { Storage } from '../storage/storage.js';
import type { Certificates } from '../tls/certificates.js';
import type { PeerLinkStatus, Transport } from '../transport/transport.js';
import { linkClientOrders } from './client-orders.js';
import type { DatabaseSummary } from './messages.js';
import { groupChecks, keyspaceCheck, partitionChecks, repairChecks, type ReadinessSources } from './readiness.js';
import { ReplicaAccess } from './replica-access.js';
import { IdleTimes } from '../replica/routing/forwarding/idle-times.js';
import { askForCursor } from '../replica/routing/forwarding/peer-cursors.js';
import { withBound } from '../replica/accounts/alterations.js';

/** For how long a replica without a system group counts as archived after the request of an archiver. */
const ARCHIVED_MS = 10 * 60_000;

/** Duration of a stalled WAL fsync beyond which the liveness check fails. */
const STALL_MS_MAX = 10_000;

export interface NodeRouterOptions extends Pick<ReplicaKeyspacesOptions, 'clock' | 'scheduler' | 'mintClientId'> {
  readonly topology: Topology;
  readonly replica: Replica;
  readonly storage: Storage;
  readonly transport: Transport;
  readonly metrics: Pick<Metrics, 'countRefused' | 'json' | 'observeRequest' | 'onScrape' | 'text'>;
  /** The replica's TLS certificates; null without TLS. */
  readonly certificates?: Certificates | null;
  /** The administrator configured in the topology, if any. */
  readonly firstUser?: User | null;
  /** The full-disk monitor; absent for an in-memory replica. */
  readonly space?: {
    readonly refusal: KvorumError | null;
    readonly left?: { readonly freeBytes: number } | null;
  } | null;
  /** The full-heap monitor; absent when replicas share a heap. */
  readonly heap?: { readonly refusal: KvorumError | null } | undefined;
  readonly warnings: { readonly all: readonly Warning[] };
  readonly mintLoadId?: () => number;
}

export function formatAddress({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** The replica as the client protocols see it. */
export class NodeRouter implements Router {
  readonly cluster: string;
  readonly self: ReplicaId;
  readonly region: string | null;
  readonly system?: SystemControl;
  readonly certificates?: Certificates;
  readonly peerApi: PeerApi;
  readonly clientOrders: ClientOrders;
  readonly defaultKeyspace: Keyspace;
  readonly sessions: SessionTokens;
  readonly quota?: Quota;
  readonly mintLoadId: (() => number) | undefined;
  readonly departure: Replica['departure'];
  readonly health: Replica['health'];
  readonly racks: Replica['racks'];
  readonly load: Replica['load'];
  /** Set once the replica refuses new requests during shutdown. */
  draining = false;
  #idleTimes: IdleTimes | null = null;
  readonly #options: NodeRouterOptions;
  /** The time of the last request of an archiver; 0 if there was none. */
  #archiverMs = 0;
  readonly #keyspaces: ReplicaKeyspaces;
  readonly #access: ReplicaAccess;
  readonly #topologyReplicas: readonly ReplicaInfo[];
  #sessionsDropped = 0;
  #backupMs = 0;

  constructor(options: NodeRouterOptions) {
    this.#options = options;
    this.mintLoadId = options.mintLoadId;
    options.metrics.onScrape((sink) => {
      sink.set('kvorum_sessions_dropped_total', this.#sessionsDropped);
      sink.set('kvorum_backup_timestamp_seconds', this.#backupMs / 1000);
      for (const { lag_ms: lagMs, target } of archiveViews(this))
        sink.set('kvorum_archive_lag_seconds', lagMs / 1000, { target });
      const freeBytes = options.space?.left?.freeBytes;
      if (freeBytes !== undefined) sink.set('kvorum_disk_free_bytes', freeBytes);
    });
    const { certificates = null, topology, replica } = options;
    if (certificates !== null) this.certificates = certificates;
    this.cluster = topology.cluster;
    this.self = replica.self;
    this.departure = replica.departure;
    this.health = replica.health;
    this.racks = replica.racks;
    this.load = replica.load;
    this.#topologyReplicas = topology.replicas.map(({ id, region, peer, http, redis }) => ({
      id,
      region,
      peer: formatAddress(peer.advertise),
      http: http === null ? null : httpUrl(http.advertise, topology.tls),
      redis: redis === null ? null : formatAddress(redis.advertise),
    }));
    this.region = this.#topologyReplicas.find(({ id }) => id === replica.self)?.region ?? null;
    const joining = (): boolean => options.storage.formation?.joining === true;
    this.#access = new ReplicaAccess({
      ...options,
      first: options.firstUser ?? null,
      joining,
      admissionError: () => this.#keyspaces.admissionError(),
    });
    replica.onBootstrapped = () => this.#access.onBootstrapped();
    this.#keyspaces = new ReplicaKeyspaces({
      ...options,
      replicas: this.#topologyReplicas,
      knowsUsers: () => this.#access.knowsUsers(),
      onSystemChanged: () => this.#access.follow(),
      onSystemLeading: (control) => this.#access.onLeading(control),
      draining: () => this.draining,
      full: () => this.#full(),
    });
    if (this.#keyspaces.system !== undefined) this.system = this.#keyspaces.system;
    this.peerApi = assertDefined(replica.peerApi, 'the keyspaces have enabled forwarding');
    const { clock = systemClock, scheduler = systemScheduler } = options;
    const timing = { clock, scheduler, timeoutMs: topology.timing.requestTimeoutMs };
    this.clientOrders = linkClientOrders(replica, options.transport, () => this.replicas, timing);
    this.sessions = this.#createSessions();
    const { clientBytesPerSecond, clientConnectionsMax, clientRequestsPerSecond } = topology.api;
    if (clientBytesPerSecond !== null || clientConnectionsMax !== null || clientRequestsPerSecond !== null) {
      const limits = {
        requestsPerSecond: clientRequestsPerSecond,
        bytesPerSecond: clientBytesPerSecond,
        connections: clientConnectionsMax,
      };
      this.quota = new Quota(limits);
    }
    this.defaultKeyspace = assertDefined(
      this.keyspace(topology.defaultKeyspace),
      'the topology names a default keyspace',
    );
    this.health.service = this.#createService();
  }

  #createService(): Service {
    const passes = (names?: readonly string[]): boolean =>
      this.#checks(names).every(({ name, ok }) => ok || name === 'draining');
    return { isReady: passes, serves: (keyspace) => passes([keyspace]), isLeaving: () => this.departure.isUnready };
  }

  /** Set when shutdown begins: readiness fails, so load balancers send no new work, but requests are still served. */
  get leaving(): boolean {
    return this.departure.isStopping;
  }

  set leaving(isStopping: boolean) {
    this.departure.isStopping = isStopping;
  }

  get historyId(): string | null {
    return this.#options.replica.admission.history.id;
  }

  get isArchived(): boolean {
    return this.system?.isArchived ?? (this.#archiverMs > 0 && this.nowMs() - this.#archiverMs < ARCHIVED_MS);
  }

  onArchiver(): void {
    this.#archiverMs = this.nowMs();
  }

  get access(): AccessControl {
    return this.#access.control;
  }

  get skipsFsync(): boolean {
    const { memory, storage } = this.#options.topology;
    return memory || !storage.fsync;
  }

  /** Holds back logins until the replica has read the latest users. Call it before accepting clients. */
  updateUsers(): void {
    if (this.system !== undefined) this.#access.update(this.system);
  }

  /** Tells the peers to forward no more requests to this replica, and answers their writes in progress. */
  async drainForwarded(): Promise<void> {
    const { replica, topology } = this.#options;
    if (!replica.admission.open && !replica.admission.servesUnfounded) return;
    const peers = this.links().flatMap(({ connected, peer }) => (connected ? peer : []));
    await replica.forwarding?.drain(peers, 2 * topology.timing.electionTimeoutMs[1]);
  }

  close(): void {
    this.#access.close();
    this.clientOrders.close();
    this.load.close();
  }

  /** The error for a full disk or heap. A full heap refuses deletes too, which take memory until the next checkpoint. */
  #full(): KvorumError | null {
    const { heap, space } = this.#options;
    return heap?.refusal ?? space?.refusal ?? null;
  }

  #createSessions(): SessionTokens {
    const { cluster, session } = this.#options.topology;
    // Without `session.key`, token signatures protect against accidents only, not against forgery.
    const secret = createHash('sha256')
      .update(session.key ?? `kvorum ${cluster}`)
      .digest();
    return createSessionTokens({
      cluster,
      keys: [{ id: session.key === null ? 0 : 1, secret }],
      isFullyReplicated: (scope, dot) => {
        const member = this.#options.replica.leaderlessMembers.find(({ group }) => this.#scopeOf(group) === scope);
        return member?.isFullyReplicated(dot) ?? false;
      },
    });
  }

  /** The scope under which session tokens record a group's position; each partition has its own. */
  #scopeOf(group: GroupId): string {
    const { keyspace, partition } = parseGroupId(group);
    return this.keyspace(keyspace)?.partitions?.groups[partition]?.scope ?? keyspace;
  }

  get keyspaces(): readonly Keyspace[] {
    return this.#keyspaces.table.all;
  }

  get databases(): readonly (Keyspace | undefined)[] {
    return this.#keyspaces.table.databases;
  }

  database(number: number): Keyspace | KvorumError | undefined {
    return this.#keyspaces.table.database(number);
  }

  /** The Redis databases in the order of their numbers, for the banner. */
  describeDatabases(): readonly DatabaseSummary[] {
    const { table } = this.#keyspaces;
    const isNew = this.#options.topology.replicas.some(({ id, joining }) => id === this.self && joining);
    // A new replica knows the created keyspaces only once it has the cluster metadata.
    if (isNew && this.system?.members.isCurrent === false) return [];
    return Array.from({ length: Math.max(DATABASES, table.databases.length) }).flatMap((_, database) => {
      const keyspace = table.databases[database];
      if (keyspace === undefined && (database >= DATABASES || table.refusalOf(database) !== null)) return [];
      const { engine, name } = keyspace ?? this.defaultKeyspace;
      return { database, keyspace: keyspace === undefined ? databaseName(name, database) : name, engine };
    });
  }

  get replicas(): readonly ReplicaInfo[] {
    const groups = this.system === undefined ? this.keyspaces : [...this.keyspaces, this.system.group];
    const memberships = groups.map((keyspace) => membershipsOf(keyspace).latest.membership);
    return knownReplicas(this.#topologyReplicas, memberships, (id) => this.#options.replica.addresses.of(id));
  }

  keyspace(name: string): Keyspace | undefined {
    return this.#keyspaces.keyspace(name);
  }

  configOf(name: string): KeyspaceConfig | undefined {
    const { replica, topology } = this.#options;
    const created = replica.system?.records.map(({ config }) => config) ?? [];
    const config =
      [...topology.keyspaces, ...created].find((each) => each.name === name) ?? replica.declared?.adopted.get(name);
    return config && withBound(config, replica.accounts.of(name).options);
  }

  get accounts(): Router['accounts'] {
    return this.#options.replica.accounts;
  }

  async peerIdleSeconds(keyspace: string, hash: number): Promise<number> {
    const { forwarding } = this.#options.replica;
    if (forwarding === null) return Infinity;
    const peers = (): ReplicaId[] => this.links().map(({ peer }) => peer);
    this.#idleTimes ??= new IdleTimes(forwarding.forwarder, peers, nextTurn);
    return this.links().every(({ connected }) => connected) ? this.#idleTimes.ask(keyspace, hash) : 0;
  }

  async peerCursor(cursor: number): Promise<string | undefined> {
    const { forwarding } = this.#options.replica;
    const peers = this.links().flatMap(({ connected, peer }) => (connected ? peer : []));
    return forwarding === null ? undefined : askForCursor(forwarding.forwarder, peers, cursor);
  }

  /** The groups of all partitions of all keyspaces. */
  get groups(): readonly Keyspace[] {
    return this.keyspaces.flatMap((keyspace) => keyspace.partitions?.groups ?? keyspace);
  }

  get featureLevel(): Router['featureLevel'] {
    const { level, system } = this.#options.replica;
    return system === null ? undefined : level;
  }

  uptimeMs(): number {
    return this.#options.replica.uptimeMs();
  }

  nowMs(): number {
    return this.#options.replica.time.nowMs();
  }

  liveness(): readonly HealthCheck[] {
    const { heap, replica, space } = this.#options;
    const stalledMs = replica.stalledMs();
    const { failure } = replica;
    return [
      { name: 'replica', ok: failure === null, detail: failure?.message ?? heap?.refusal?.message ?? 'running' },
      {
        name: 'disk',
        ok: stalledMs < STALL_MS_MAX,
        detail: space?.refusal?.message ?? `the oldest WAL fsync has been running for ${Math.round(stalledMs)} ms`,
      },
    ];
  }

  get warnings(): readonly Warning[] {
    return this.#options.warnings.all;
  }

  get unsoundCopies(): Router['unsoundCopies'] {
    const { damaged, differing, rebuilding } = this.#options.replica.repair.status();
    return [
      ...rebuilding.map(({ group }) => ({ ...parseGroupId(group), state: 'rebuilding' as const })),
      ...[...damaged, ...differing].map(({ group }) => ({ ...parseGroupId(group), state: 'damaged' as const })),
    ];
  }

  readiness(names?: readonly string[]): readonly HealthCheck[] {
    const detail = this.#options.replica.disk.unreadyBecause;
    const checks = this.#checks(names);
    return detail === null
      ? checks
      : checks.map((check) => (check.name === 'disk' ? { ...check, ok: false, detail } : check));
  }

  /** The readiness checks, without regard to the speed of the disk. */
  #checks(names?: readonly string[]): readonly HealthCheck[] {
    const stalled = [...this.#options.replica.members.values()].find(({ stallTrouble }) => stallTrouble !== null);
    const full = this.#full()?.message ?? stalled?.stallTrouble ?? null;
    const { servesUnfounded } = this.#options.replica.admission;
    const unplaced = this.#keyspaces.table.unplaced.filter((name) => names?.includes(name) ?? !servesUnfounded);
    const sources: ReadinessSources = {
      replica: this.#options.replica,
      links: () => this.links(),
      joining: () => this.#keyspaces.joining,
      admissionError: () => this.#keyspaces.admissionError(),
    };
    const ofKeyspace = (name: string): HealthCheck => keyspaceCheck(sources, name, this.keyspace(name));
    const ofGroups = [
      ...repairChecks(this.#options.replica.repair.status()),
      ...(names === undefined ? groupChecks(sources) : [...new Set(names)].map(ofKeyspace)),
    ];
    const draining = !this.departure.isUnready ? null : this.leaving ? 'shutting down' : 'leaving the cluster';
    return [
      ...this.liveness(),
      { name: 'draining', ok: draining === null, detail: draining ?? 'taking requests' },
      ...this.#options.replica.admission.checks(),
      ...ofGroups,
      ...partitionChecks(this.#options.replica, ofGroups, names),
      ...(unplaced.length > 0
        ? [{ name: 'placement', ok: false, detail: `this replica knows no placement of ${unplaced.join(', ')} yet` }]
        : []),
      ...(this.#keyspaces.lineages.awaitsIdentity && !servesUnfounded
        ? [{ name: 'identity', ok: false, detail: 'the system group has yet to agree on the identity of the cluster' }]
        : []),
      { name: 'writes', ok: full === null, detail: full ?? 'disk and memory have room' },
    ];
  }

  get share(): Replica['share'] {
    return this.#options.replica.share;
  }

  get scriptReplica(): Replica['scriptReplica'] {
    return this.#options.replica.scriptReplica;
  }

  get followsStall(): boolean {
    return this.#options.replica.followsStall;
  }

  onLargeData(): void {
    this.#options.replica.onLargeData();
  }

  keepAlive(): void {
    this.#options.replica.keepAlive();
  }

  get heldRequests(): Replica['heldRequests'] {
    return this.#options.replica.heldRequests;
  }

  atTurnEnd(flush: () => void): void {
    this.#options.replica.atTurnEnd(flush);
  }

  links(): readonly PeerLinkStatus[] {
    return this.#options.transport.status();
  }

  metricsText(): Promise<string> {
    return this.#options.metrics.text();
  }

  metricsJson(): Promise<unknown> {
    return this.#options.metrics.json();
  }

  countRefused(api: 'http' | 'resp', code: string): void {
    this.#options.metrics.countRefused(api, code);
  }

  onBackupSent(takenMs: number): void {
    this.#backupMs = Math.max(this.#backupMs, takenMs);
  }

  countSessionDropped(): void {
    this.#sessionsDropped++;
  }

  observeRequest(
    api: 'http' | 'resp',
    operation: string,
    outcome: 'ok' | 'rejected' | 'unknown',
    milliseconds: number,
    count?: number,
  ): void {
    this.#options.metrics.observeRequest(api, operation, outcome, milliseconds, count);
  }
}
