import { randomInt } from 'node:crypto';
import type { AccessControl } from '../../access/access-control.js';
import type { Quota } from '../../access/quota.js';
import { assert } from '../../base/assert.js';
import { systemClock, type Clock } from '../../base/clock.js';
import { KvorumError } from '../../base/errors/error.js';
import { silentLogger, type Logger } from '../../base/logger.js';
import { systemScheduler, type Scheduler } from '../../base/scheduler.js';
import { Semaphore } from '../../base/semaphore.js';
import { Shares } from '../../base/shares.js';
import { limitRepeats } from '../../observe/rate-limit.js';
import type { ClientOrder, ClientOrders, ClientPort } from '../../replica/client-orders.js';
import { PARKED_MS_MAX } from '../../replica/groups/common/parked.js';
import type { KeyString } from '../../kv/types.js';
import type { Keyspace, Router } from '../../replica/router.js';
import { BlockedCalls } from '../../replica/streams/blocking/blocked-calls.js';
import { PeerWaiters } from '../../replica/streams/blocking/peer-waiters.js';
import { PubSub } from '../../replica/streams/pubsub/pubsub.js';
import { FlushAudit } from '../flush-audit.js';
import { failedLogins, type FailedLogin } from '../logins.js';
import { ArgumentHeap } from './argument-heap.js';
import { BufferPool } from './buffer-pool.js';
import type { Client, ServerStats } from './client.js';
import { lingeringClose } from './lingering-close.js';
import { CommandTimes } from './command-times.js';
import { Connection, type ConnectionHost } from './connection.js';
import { Denials } from './denials.js';
import { describeClient } from './describe-client.js';
import { HotKeys } from './hot-keys.js';
import { InfoSamples, type Traffic } from './info-samples.js';
import { KeyCounts } from './key-counts.js';
import { LastingSettings } from './lasting-settings.js';
import { LARGE_LISTINGS_MAX, PROTOCOL_LIMITS, RESP_LIMITS, type RespLimits } from './limits.js';
import { Lookups } from './lookups.js';
import { usedMemoryBytes } from './memory.js';
import { Monitors } from './monitors.js';
import { Notifications } from './notifications.js';
import { obey } from './obey.js';
import { Pause } from './pause.js';
import { Rate } from './rate.js';
import { countEvicted, countExpired, NONE_EXPIRED } from './removed-keys.js';
import { RewindPause } from './rewind-pause.js';
import { maySubscribe } from './rights.js';
import { SentinelMonitor } from './sentinel-monitor.js';
import { Settings } from './settings.js';
import { SubscriptionBudget } from './subscription-budget.js';
import type { ClientSocket, RespServerOptions } from './types.js';
import { WatchedKeys } from './watched-keys.js';
import { YieldedSlots } from './yielded-slots.js';
import { Tracking } from './tracking/tracking.js';
import { RisingClock } from '../../base/rising-clock.js';
import { ScriptConnection } from './script-commands.js';

/** The minimum interval between warnings about browsers and port scanners. */
const CROSS_PROTOCOL_WARNING_MS = 60_000;
/** The minimum interval between warnings about closed connections, because a client can open any number. */
const WARNING_MS = 1000;
/**
 * The range from which each start draws its first client id. A draw needs neither a quorum nor a disk, and keeps the ids
 * of all replicas and restarts apart. Clients in Lua print only 14 digits exactly.
 */
const FIRST_CLIENT_ID = { min: 1e13, max: 9e13 } as const;

/** Serves the Redis protocol on the sockets that it is given, and holds the state that their connections share. */
export class RespService implements ConnectionHost, ClientPort {
  readonly router: Router;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** The subscriptions of this replica's clients. */
  readonly pubsub: PubSub;
  /** The clock of the command TIME, which never repeats a reading. */
  readonly time: RisingClock;
  /** The commands such as BLPOP that wait at this replica. */
  readonly blockedCalls: BlockedCalls;
  readonly limits: RespLimits;
  /** The size limits of the request parser after a login, and the stricter ones before it. */
  readonly scanLimits: ConnectionHost['scanLimits'];
  readonly loginScanLimits: ConnectionHost['scanLimits'];
  /** The budgets of query and reply buffers after a login and before it. They are separate, so that strangers evict no user. */
  readonly buffers: BufferPool;
  readonly loginBuffers: BufferPool;
  /** The heap budget of unanswered commands. Beyond it, the connection that holds the most is closed. */
  readonly commandHeap: BufferPool;
  /** The heap budget of commands with many arguments. Beyond it, further such commands wait. */
  readonly argumentHeap: ArgumentHeap;
  /** Sends heartbeats if they are due. Long loops call it, so that they cause no election. */
  readonly keepAlive = (): void => this.router.keepAlive();
  /** Divides the heap for subscribed channels and patterns among connections and users. */
  readonly subscriptionBudget: SubscriptionBudget;
  /** Divides the heap for the commands that MULTI has queued, and for watched keys, in the same way. */
  readonly transactionMemory: Shares;
  /** The counters and gauges of INFO. */
  readonly stats: ServerStats = {
    connectionsAccepted: 0,
    connectionsRejected: 0,
    commandsProcessed: 0,
    errorReplies: 0,
    keyspaceHits: 0,
    keyspaceMisses: 0,
    queryBufferDisconnections: 0,
    outputBufferDisconnections: 0,
    evictedClients: 0,
    expiredBefore: NONE_EXPIRED,
    evictedBefore: 0,
    blockedClients: 0,
    commandRate: new Rate(),
  };
  /** The reader through which commands look keys up. It records hits, misses and idle times. */
  readonly lookups = new Lookups(this);
  readonly #options: RespServerOptions;
  readonly #logger: Logger;
  /** The logger for events that a client can repeat at will, limited to one line per event and WARNING_MS. */
  readonly #warnings: Logger;
  readonly #connections = new Set<Connection>();
  /** Every socket until it closes, including refused ones, which have no Connection. */
  readonly #sockets = new Set<ClientSocket>();
  readonly host: string;
  /** The port that clients are told. The listener replaces 0 by the port that it has bound. */
  port: number;
  /** Limits the KEYS commands that collect a large reply at the same time. */
  readonly largeListings = new Semaphore(LARGE_LISTINGS_MAX);
  /** The key that the last RANDOMKEY has chosen in each large keyspace. The next call walks on from it. */
  readonly randomKeys = new WeakMap<Keyspace, KeyString>();
  /** Maps the numeric cursors of SCAN to the keys at which they resume. */
  /** The values that CONFIG GET shows at this replica. */
  readonly settings = new Settings();
  /** Replicates CONFIG SET through the system group, and keeps `settings` equal to the stored values. */
  readonly lastingSettings: LastingSettings;
  /** The latencies of commands, for INFO, SLOWLOG and LATENCY. */
  readonly times = new CommandTimes(this.settings);
  /** The connections that have sent MONITOR. */
  readonly monitors = new Monitors();
  readonly hotKeys = new HotKeys(this);
  /** Applies the setting notify-keyspace-events to `pubsub`. */
  readonly notifications = new Notifications(this);
  /** The table of CLIENT TRACKING. It is null while no client tracks keys, so that other requests pay nothing for it. */
  tracking: Tracking | null = null;
  /** Tracks the masters that SENTINEL names, and publishes events such as +switch-master. */
  readonly sentinel: SentinelMonitor;
  /** The hash slots still served for a moment after a change of master, so that two replicas do not redirect to each other. */
  readonly yieldedSlots: YieldedSlots;
  /** The state of CLIENT PAUSE. */
  readonly pause: Pause;
  /** The keyspaces that a rewind has closed. */
  readonly rewinds = new RewindPause(this);
  /** Carries CLIENT LIST, KILL, UNBLOCK and PAUSE to all replicas. Each one runs them in `obey`. */
  readonly orders: ClientOrders;
  /** Tells a write whether clients of other replicas are blocked on its key. */
  readonly peerWaiters: PeerWaiters;
  /** Observes absent keys under WATCH, since a key that is created and deleted again leaves no trace. */
  readonly watched = new WatchedKeys();
  /** The counts in the section Keyspace of INFO. */
  readonly keyCounts = new KeyCounts(this);
  /** The peaks and rates of INFO. */
  readonly infoSamples = new InfoSamples(usedMemoryBytes());
  readonly access: AccessControl;
  /** The limits per client address or user, or null if the topology sets none. */
  readonly quota: Quota | null;
  /** The entries of ACL LOG. */
  readonly denials = new Denials(describeClient);
  /** Logs a failed login. */
  readonly failedLogin: FailedLogin;
  /** Writes FLUSHDB and FLUSHALL to the audit log. */
  readonly flushAudit: FlushAudit;
  /** These four end the subscriptions to changes of rights, to `orders`, to changes of keyspaces, and to this replica's departure. */
  readonly #stopWatching: () => void;
  readonly #stopObeying: () => void;
  readonly #stopListening: (() => void) | undefined;
  readonly #stopDismissing: () => void;
  /** The traffic of connections that have been closed. */
  #receivedBytes = 0;
  #sentBytes = 0;
  #nextClientId: number;
  #warnedCrossProtocolMs = Number.NEGATIVE_INFINITY;

  constructor(router: Router, options: RespServerOptions) {
    const { clock = systemClock, scheduler = systemScheduler } = options;
    this.router = router;
    this.clock = clock;
    this.scheduler = scheduler;
    this.pubsub = options.pubsub ?? new PubSub();
    this.time = new RisingClock(this.clock);
    this.blockedCalls = options.blockedCalls ?? new BlockedCalls({ clock, scheduler });
    this.pause = new Pause(clock, scheduler, (isPaused) => this.blockedCalls.setPaused(isPaused));
    this.#options = options;
    this.#nextClientId = options.firstClientId ?? randomInt(FIRST_CLIENT_ID.min, FIRST_CLIENT_ID.max);
    this.#logger = options.logger ?? silentLogger;
    this.#warnings = limitRepeats(this.#logger, { intervalMs: WARNING_MS, clock });
    this.access = router.access;
    const { leaderWaitMs: downAfterMs = PARKED_MS_MAX } = options;
    this.sentinel = new SentinelMonitor(this, { clock, scheduler, downAfterMs });
    this.yieldedSlots = new YieldedSlots(clock);
    this.quota = router.quota ?? null;
    this.flushAudit = new FlushAudit(this.#logger, clock, scheduler);
    this.failedLogin = failedLogins(this.#logger, 'redis');
    this.#stopWatching = this.access.watch(() => this.#onRightsChanged());
    this.orders = router.clientOrders;
    this.#stopObeying = this.orders.attach(this);
    const { blockedCalls: calls, orders } = this;
    orders.waiters = this.peerWaiters = new PeerWaiters({
      calls,
      scheduler,
      orders,
      keyspace: (name) => router.keyspace(name),
    });
    const connections = options.connectionsMax ?? RESP_LIMITS.connections;
    this.limits = { ...RESP_LIMITS, connections, ...options.limits };
    this.scanLimits = { ...PROTOCOL_LIMITS, lineBytesMax: this.limits.inlineBytes, authenticated: true };
    this.loginScanLimits = { ...this.scanLimits, authenticated: false };
    this.buffers = new BufferPool(this.limits.bufferBytes);
    this.loginBuffers = new BufferPool(this.limits.loginBufferBytes);
    this.commandHeap = new BufferPool(this.limits.commandHeapBytes);
    this.argumentHeap = new ArgumentHeap(this.limits.argumentHeapBytes);
    this.subscriptionBudget = new SubscriptionBudget(this.limits);
    this.transactionMemory = new Shares(this.limits.transactionBytes);
    this.host = options.host;
    this.port = options.port;
    this.lastingSettings = new LastingSettings(this, options.settings ?? new Map());
    const scripts = new ScriptConnection(this);
    router.scriptReplica.serverCommand = scripts.run;
    router.scriptReplica.onDenied = scripts.onDenied;
    this.#stopListening = router.defaultKeyspace.lineage?.listen(() => this.#onMetadataChanged());
    this.#stopDismissing = router.departure.onDismissal(
      () => this.#dismissClients(),
      () => [...this.#connections].some(({ hasInputEnded }) => hasInputEnded),
    );
  }

  /** Closes the connections of a replica that is stopping or being removed, so that their clients move to another one. */
  #dismissClients(): void {
    for (const connection of this.#connections) {
      if (this.router.departure.isFenced) connection.dismiss();
      else connection.release();
    }
  }

  obey(order: ClientOrder): readonly string[] {
    return obey(this, order);
  }

  get hasOpenWrites(): boolean {
    return [...this.#connections].some(({ hasOpenWrites }) => hasOpenWrites);
  }

  pauseForRewind(): boolean {
    const { recorded } = this.rewinds;
    for (const keyspace of recorded) this.rewinds.begin(keyspace);
    return recorded.length === 0 || ![...this.#connections].some((each) => each.hasWritesInFlight(recorded));
  }

  startTracking(): Tracking {
    return (this.tracking ??= new Tracking(this, () => this.#stopTracking()));
  }

  #stopTracking(): void {
    this.tracking?.close();
    this.tracking = null;
  }

  onMiss(key: string, database: number): void {
    this.notifications.missed(key, database);
  }

  get redirects(): boolean {
    return this.#options.redirects === true || this.isCluster;
  }

  get isCluster(): boolean {
    return this.#options.isCluster === true;
  }

  get isStandalone(): boolean {
    return this.#options.isStandalone === true;
  }

  get databases(): readonly (Keyspace | undefined)[] {
    return this.router.databases;
  }

  database(number: number): Keyspace | KvorumError | undefined {
    return this.router.database(number);
  }

  /**
   * Disconnects the clients whose database number no longer names their keyspace: it was dropped, the number was not
   * final, or a new keyspace has claimed that of an unwritten database. A client that has reconnected meanwhile, and was
   * refused its database, is disconnected again when that exists.
   */
  #onMetadataChanged(): void {
    for (const connection of this.#connections) {
      const { database, gate, keyspace } = connection;
      const refused = gate.refusedDatabase;
      const wanted = refused === null ? undefined : this.isCluster ? this.databases[refused] : this.database(refused);
      const isBack = wanted !== undefined && !(wanted instanceof KvorumError);
      if (isBack || (database !== 0 && this.database(database) !== keyspace)) connection.dismiss();
    }
  }

  /** CONFIG RESETSTAT resets the counters. As in Redis, gauges keep their values. */
  resetStats(): void {
    const { stats } = this;
    stats.connectionsAccepted = 0;
    stats.connectionsRejected = 0;
    stats.commandsProcessed = 0;
    stats.errorReplies = 0;
    stats.keyspaceHits = 0;
    stats.keyspaceMisses = 0;
    stats.queryBufferDisconnections = 0;
    stats.outputBufferDisconnections = 0;
    stats.evictedClients = 0;
    this.infoSamples.resetPeaks();
    this.denials.resetCounts();
    stats.expiredBefore = countExpired(this.router.keyspaces);
    stats.evictedBefore = countEvicted(this.router.keyspaces);
    this.times.usage.reset();
    const { receivedBytes, sentBytes } = this.traffic();
    this.#receivedBytes -= receivedBytes;
    this.#sentBytes -= sentBytes;
  }

  traffic(): Traffic {
    let receivedBytes = this.#receivedBytes;
    let sentBytes = this.#sentBytes;
    for (const { bytesRead, bytesWritten } of this.#sockets) {
      receivedBytes += bytesRead;
      sentBytes += bytesWritten;
    }
    return { receivedBytes, sentBytes };
  }

  accept(socket: ClientSocket): void {
    this.#sockets.add(socket);
    socket.once('close', () => {
      this.#sockets.delete(socket);
      this.#receivedBytes += socket.bytesRead;
      this.#sentBytes += socket.bytesWritten;
    });
    if (this.#connections.size >= this.limits.connections) {
      this.stats.connectionsRejected++;
      socket.on('error', () => socket.destroy());
      socket.write('-ERR max number of clients reached\r\n');
      socket.destroySoon();
      return;
    }
    const { remoteAddress = '' } = socket;
    if (this.quota?.connected(remoteAddress) === false) {
      this.refuse(socket, 'BUSY Too many connections from this address');
      return;
    }
    if (this.quota !== null) socket.once('close', () => this.quota?.disconnected(remoteAddress));
    this.stats.connectionsAccepted++;
    this.sentinel.onConnection();
    this.#connections.add(new Connection(this, socket, this.#nextClientId++));
  }

  /** Refuses a new connection. `why` is a Redis error line with its prefix. */
  refuse(socket: ClientSocket, why: string): void {
    this.stats.connectionsRejected++;
    this.router.countRefused('resp', 'connection_refused');
    socket.on('error', () => socket.destroy());
    socket.write(`-${why}\r\n`);
    lingeringClose(socket, this.scheduler);
  }

  onClosed(connection: Connection): void {
    this.#connections.delete(connection);
  }

  clients(): Iterable<Connection> {
    return this.#connections;
  }

  get clientCount(): number {
    return this.#connections.size;
  }

  warn(event: string, fields: Readonly<Record<string, unknown>>): void {
    this.#warnings.warn(event, fields);
  }

  warnCrossProtocol(client: Client): void {
    const nowMs = this.clock.monotonicMs();
    if (nowMs - this.#warnedCrossProtocolMs < CROSS_PROTOCOL_WARNING_MS) return;
    this.#warnedCrossProtocolMs = nowMs;
    this.#logger.warn('cross_protocol_request', { client: client.address, detail: 'HTTP was sent to the Redis port' });
  }

  audit(client: Client, action: string, details: Readonly<Record<string, unknown>>, result: string): void {
    const { token, user } = client.principal;
    const who = { user, ...(token !== null && { token }), from: client.address };
    this.#logger.warn('audit', { action, ...who, details, result });
  }

  /** Disconnects monitors and subscribers that have lost the right to their messages, as Redis does. */
  #onRightsChanged(): void {
    for (const connection of this.#connections) {
      connection.onRightsChanged();
      const { principal } = connection;
      const monitors = this.monitors.has(connection) && !principal.rights.mayRun('monitor');
      if (monitors || (connection.subscriber.active && !maySubscribe(connection))) connection.destroy();
    }
  }

  /** Closes each connection once its commands in progress are answered. */
  drain(): void {
    // The pause ends with the service, and the commands that it has held must not run then.
    if (this.pause.isOn) for (const connection of this.#connections) connection.dismiss();
    this.#stop();
    for (const connection of this.#connections) connection.release();
  }

  close(): void {
    this.#stop();
    for (const connection of this.#connections) connection.destroy();
    for (const socket of this.#sockets) socket.destroy();
    this.#stopTracking();
    this.flushAudit.close();
    assert(this.#connections.size === 0, 'every connection was closed');
  }

  #stop(): void {
    this.#stopWatching();
    this.#stopObeying();
    this.#stopListening?.();
    this.#stopDismissing();
    this.lastingSettings.stop();
    this.notifications.stop();
    this.sentinel.stop();
    this.hotKeys.stop();
    this.blockedCalls.close();
    this.peerWaiters.close();
    this.pause.end();
    this.rewinds.stop();
  }
}
