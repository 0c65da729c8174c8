import type { AccessControl } from '../../access/access-control.js';
import type { Principal } from '../../access/principal.js';
import type { Quota } from '../../access/quota.js';
import type { Author } from '../../base/author.js';
import type { Clock } from '../../base/clock.js';
import { parseDatabaseName } from '../../base/databases.js';
import type { KvorumError } from '../../base/errors/error.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { Semaphore } from '../../base/semaphore.js';
import type { Shares } from '../../base/shares.js';
import type { KeyString } from '../../kv/types.js';
import type { ClientOrders } from '../../replica/client-orders.js';
import type { Keyspace, Router } from '../../replica/router.js';
import type { BlockedCalls } from '../../replica/streams/blocking/blocked-calls.js';
import type { PeerWaiters } from '../../replica/streams/blocking/peer-waiters.js';
import type { PubSub } from '../../replica/streams/pubsub/pubsub.js';
import type { FlushAudit } from '../flush-audit.js';
import type { FailedLogin } from '../logins.js';
import type { ArgumentHeap } from './argument-heap.js';
import type { CommandTimes } from './command-times.js';
import type { Denials } from './denials.js';
import type { HotKeys } from './hot-keys.js';
import type { InfoSamples, Traffic } from './info-samples.js';
import type { KeyCounts } from './key-counts.js';
import type { Expired } from './removed-keys.js';
import { SUPPORTED_LEVEL } from '../../state-machine/supported-level.js';
import type { KeyspaceAccount } from '../../replica/accounts/account.js';
import type { RespLimits } from './limits.js';
import type { Monitors } from './monitors.js';
import type { Notifications } from './notifications.js';
import type { Pause } from './pause.js';
import type { PlacedSession } from './placed-session.js';
import type { Rate } from './rate.js';
import type { RewindPause } from './rewind-pause.js';
import type { RewindWait } from './rewind-wait.js';
import type { RespVersion } from './reply-writer.js';
import { hostIn } from './client-host.js';
import type { SentinelMonitor } from './sentinel-monitor.js';
import type { SettingChanges, Settings } from './settings.js';
import type { ReplyMode } from './reply-mode.js';
import type { ClientSubscriber, PushTarget } from './subscriber.js';
import type { Transaction, Watches } from './transaction.js';
import type { WatchedKeys } from './watched-keys.js';
import type { YieldedSlots } from './yielded-slots.js';
import type { Tracker } from './tracking/tracker.js';
import type { Tracking } from './tracking/tracking.js';
import type { RisingClock } from '../../base/rising-clock.js';
import { formatAddress, unmapped } from '../../config/address.js';

/** The server's counters, shown by INFO. */
export interface ServerStats {
  connectionsAccepted: number;
  connectionsRejected: number;
  commandsProcessed: number;
  errorReplies: number;
  /** Key lookups of reads that found their key; `keyspaceMisses` counts the others. */
  keyspaceHits: number;
  keyspaceMisses: number;
  /** The connections that were closed for too many bytes of requests, and of replies. */
  queryBufferDisconnections: number;
  outputBufferDisconnections: number;
  /** The connections that were closed because the buffers of all were full. */
  evictedClients: number;
  /** The number of expired keys at the last CONFIG RESETSTAT, which INFO subtracts. */
  expiredBefore: Expired;
  /** The evicted keys at the last CONFIG RESETSTAT. */
  evictedBefore: number;
  /** The number of connections blocked in WAIT or in a blocking data command. */
  blockedClients: number;
  readonly commandRate: Rate;
}

/** The server state that command handlers use. */
export interface ServerView {
  readonly router: Router;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly pubsub: PubSub;
  /** The clock of the command TIME. */
  readonly time: RisingClock;
  readonly blockedCalls: BlockedCalls;
  readonly peerWaiters: PeerWaiters;
  readonly settings: Settings;
  readonly lastingSettings: SettingChanges;
  readonly times: CommandTimes;
  readonly monitors: Monitors;
  readonly hotKeys: HotKeys;
  readonly notifications: Notifications;
  /** Null while no client tracks keys. */
  readonly tracking: Tracking | null;
  startTracking(): Tracking;
  readonly sentinel: SentinelMonitor;
  readonly yieldedSlots: YieldedSlots;
  readonly pause: Pause;
  readonly rewinds: RewindPause;
  readonly orders: ClientOrders;
  readonly watched: WatchedKeys;
  readonly argumentHeap: ArgumentHeap;
  /** Sends heartbeats if they are due. Loops over many arguments or commands call it. */
  readonly keepAlive: () => void;
  /** The heap budget for queued commands and watched keys. */
  readonly transactionMemory: Shares;
  /** Limits the KEYS commands that collect a large reply at the same time. */
  readonly largeListings: Semaphore;
  /** The key that the last RANDOMKEY has chosen in each large keyspace. */
  readonly randomKeys: WeakMap<Keyspace, KeyString>;
  readonly limits: RespLimits;
  readonly port: number;
  readonly host: string;
  /** Clients may be answered -MOVED, and so are told that this is a cluster (option api.redirect or api.redisCluster). */
  readonly redirects: boolean;
  /** The replica answers as a node of Redis Cluster, for the keys of its shard (option api.redisCluster). */
  readonly isCluster: boolean;
  /** Clients are told of no cluster and no slave that INFO and ROLE would deny (option api.redisStandalone). */
  readonly isStandalone: boolean;
  readonly stats: ServerStats;
  /** Keyspaces by database number, with gaps. Unwritten databases are not among them. */
  readonly databases: readonly (Keyspace | undefined)[];
  /** As `Router.database`. */
  database(number: number): Keyspace | KvorumError | undefined;
  readonly keyCounts: KeyCounts;
  readonly infoSamples: InfoSamples;
  readonly access: AccessControl;
  /** The per-client rate limits, or null if there are none. */
  readonly quota: Quota | null;
  readonly denials: Denials<Client>;
  readonly failedLogin: FailedLogin;
  readonly flushAudit: FlushAudit;
  /** Writes an administrative action to the audit log. */
  audit(client: Client, action: string, details: Readonly<Record<string, unknown>>, result: string): void;
  traffic(): Traffic;
  resetStats(): void;
  clients(): Iterable<Client>;
  readonly clientCount: number;
  /** Logs a warning about a connection, at most once a second for each event. */
  warn(event: string, fields: Readonly<Record<string, unknown>>): void;
  /** Logs, at most once a minute, that a client sent HTTP to the Redis port (rule F8). */
  warnCrossProtocol(client: Client): void;
}

/** The buffer sizes of a connection and its file descriptor (-1 if unknown), for CLIENT LIST. */
export interface ClientBuffers {
  readonly fd: number;
  readonly query: number;
  readonly queryFree: number;
  /** Reply bytes not yet passed to the socket; `replyBuffer` is the capacity of their buffer. */
  readonly reply: number;
  readonly replyBuffer: number;
  /** Bytes that the socket has not sent yet. */
  readonly socket: number;
  /** The bytes that the socket has received and has been given to send, since it was opened. */
  readonly received: number;
  readonly sent: number;
}

/** The feature level of the cluster, as far as this replica knows it. */
export function levelOf({ server }: Pick<Client, 'server'>): number {
  return server.router.featureLevel?.current ?? SUPPORTED_LEVEL;
}

/** Formats a client address as Redis does, with IPv6 in brackets. */
export function addressText(host: string | undefined, port: number | undefined): string {
  return formatAddress({ host: unmapped(host ?? ''), port: port ?? 0 });
}

/** The connection state that command handlers read and change. */
export interface Client extends PushTarget {
  readonly id: number;
  readonly server: ServerView;
  readonly address: string;
  readonly localAddress: string;
  readonly connectedAtMs: number;
  readonly lastActiveMs: number;
  /** The protocol version, RESP2 or RESP3. */
  version: RespVersion;
  readonly lastCommand: string;
  commandsProcessed: number;
  /** Keeps the latest TIME that the client was told. */
  readonly time: RisingClock;
  /** The authenticated user, or the anonymous principal. */
  principal: Principal;
  name: string;
  /** As `WriteWaiter.author`. */
  readonly author?: Author | undefined;
  /** The role that the client takes this replica for, as its first subcommand shows (commands/handshake.ts). */
  takenFor: 'sentinel' | 'server' | null;
  libName: string;
  libVersion: string;
  database: number;
  /** The keyspace of `database` at the time of SELECT. */
  readonly keyspace: Keyspace;
  readonly gate: { readonly isRefusing: boolean; onSelectRefused(database: number, isUnexpected: boolean): void };
  readonly rewindWait: RewindWait;
  noEvict: boolean;
  /** True if reads other than TOUCH leave the idle times of keys as they are. */
  noTouch: boolean;
  /** The account of the selected keyspace. */
  readonly account: KeyspaceAccount;
  /** The connection has sent MONITOR. */
  monitoring: boolean;
  /** The connection has sent READONLY, so followers serve its reads. */
  readOnly: boolean;
  /** The open transaction, or null outside MULTI. */
  transaction: Transaction | null;
  readonly watches: Watches;
  readonly replyMode: ReplyMode;
  readonly subscriber: ClientSubscriber;
  /** Steps of pattern matching that the running command has taken (patterns.ts). */
  matchSteps: number;
  /** The user has lost a right since the oldest unanswered command was checked. */
  readonly hasLostRights: boolean;
  readonly closed: boolean;
  /** Holds back all replies until the other replicas know the connection's subscriptions. */
  announceSubscriptions(): void;
  /** Holds back all replies and later commands until `work` has resolved. `work` must not reject. */
  holdReplies(work: Promise<void>): void;
  /** The connection reads no more commands, and closes after sending its pending replies. */
  closing: boolean;
  /** The connection closes immediately, without a reply. */
  killed: boolean;
  /** The connection waits in a blocking command, or is held by CLIENT PAUSE. */
  readonly blocked: boolean;
  /** Ends a blocked command, with an error or as on timeout. Returns false if there is none. */
  unblock(withError: boolean): boolean;
  /** The connection's session in a keyspace; null if it needs none there. */
  sessionIn(keyspace: Keyspace): PlacedSession | null;
  /** Sends the ready replies at the end of the turn. */
  scheduleFlush(): void;
  buffers(): ClientBuffers;
  /** CLIENT KILL: closes the connection immediately, or after the reply to a pop that is in flight. */
  kill(): void;
  /** Closes the connection immediately. Commands in progress still take effect, without a reply. */
  destroy(): void;
}

export function trackerOf(client: Client): Tracker | undefined {
  return client.server.tracking?.trackerOf(client);
}

/** The owner to which the client's memory is charged: its user, or its address if it has not logged in. */
export function shareName({ address, principal }: Client): string {
  return principal.user === null ? `address ${hostIn(address)}` : `user ${principal.user}`;
}

/** The keyspace that the connection has selected. A dropped one has no status, so the default keyspace stands in. */
export function keyspaceOf({ keyspace, server }: Client): Keyspace {
  return keyspace.lineage?.ended ? server.router.defaultKeyspace : keyspace;
}

/** Resolves a database number or keyspace name to a database number. Returns -1 for an unknown name. */
export function databaseNamed(databases: ServerView['databases'], text: string): number {
  if (/^(0|[1-9]\d{0,8})$/.test(text)) return Number(text);
  const undeclared = parseDatabaseName(text);
  const isUnwritten = undeclared !== null && undeclared.like === databases[0]?.name && !databases[undeclared.database];
  return isUnwritten ? undeclared.database : databases.findIndex((keyspace) => keyspace?.name === text);
}
