import { ROLES } from '../access/grants.js';
import type { ReplicaId } from '../base/brand.js';
import type { EvictionPolicy } from '../base/eviction.js';

/**
 * A topology with every value decided: what `loadTopology` makes of defaults, file, environment and flags. Plain data,
 * so that it can be handed to a worker thread (structured clone). The options are described in options.ts, one by one.
 */
export interface Topology {
  /** The cluster name. Peers of another cluster are refused. */
  readonly cluster: string;
  /** The file as it was named, or null when the topology came from memory. */
  readonly file: string | null;
  /** The absolute data path. Replica `n1` uses `<dataDir>/n1`. Unused when `memory` is true. */
  readonly dataDir: string;
  /** Keep nothing on disk: a replica that stops forgets everything. */
  readonly memory: boolean;
  /** Accept listeners that other machines can reach although they are not encrypted, or ask for neither certificate nor user. */
  readonly insecureAllowRemote: boolean;
  /** Every replica of the cluster, in the order of the file. Never empty, ids unique. */
  readonly replicas: readonly ReplicaConfig[];
  /**
   * The replicas that this host process runs, in the order of `replicas`. Empty if the file only serves CLI commands.
   */
  readonly local: readonly ReplicaId[];
  /** The keyspaces, with unique names: the default one first, the others in file order. Never empty. */
  readonly keyspaces: readonly KeyspaceConfig[];
  /** The keyspace of `/kv/…` and of Redis database 0: the one named `default`, or the only one. */
  readonly defaultKeyspace: string;
  /** TLS settings; absent if no port is encrypted. */
  readonly tls?: TlsConfig;
  readonly timing: TimingConfig;
  readonly limits: LimitsConfig;
  readonly storage: StorageConfig;
  readonly raft: RaftConfig;
  readonly session: SessionConfig;
  readonly network: NetworkConfig;
  readonly auth: AuthConfig;
  readonly api: ApiConfig;
  readonly redis: RedisConfig;
  readonly repair: RepairConfig;
  readonly supervisor: SupervisorConfig;
  readonly log: LogConfig;
}

export interface ReplicaConfig {
  readonly id: ReplicaId;
  readonly region: string | null;
  /** The failure domain within the region. */
  readonly rack?: string;
  /** Whether the replica joins later rather than taking part in the bootstrap. */
  readonly joining: boolean;
  readonly peer: Address;
  /** The HTTP address; null if the replica does not serve HTTP. */
  readonly http: Address | null;
  /** The Redis address; null if the replica does not serve the Redis protocol. */
  readonly redis: Address | null;
  /**
   * Artificial delay of messages to this replica, drawn per message from [min, max] milliseconds without reordering.
   * For tests and demonstrations (rule Q7); null for none.
   */
  readonly delayMs: readonly [min: number, max: number] | null;
}

/** `listen` is what the replica binds, `advertise` what others connect to. Mostly the same. */
export interface Address {
  readonly listen: HostPort;
  readonly advertise: HostPort;
}

export interface HostPort {
  /** A host name, an IPv4 address, an IPv6 address without brackets, or `*` for every interface of both families. */
  readonly host: string;
  /** The port, 1 to 65535. Client ports may be 0, for an ephemeral port; peer ports must be known in advance. */
  readonly port: number;
}

/** The connections that a port accepts. `both` is for migrating a cluster to or from TLS. */
export const ACCEPTED = ['tls', 'both', 'plain'] as const;
/** The client certificate policies of a TLS port. */
export const CLIENT_CERTIFICATES = ['none', 'optional', 'required'] as const;
export const TLS_VERSIONS = ['TLSv1.2', 'TLSv1.3'] as const;

/** TLS settings per kind of port; null for a plaintext port. */
export interface TlsConfig {
  readonly http: TlsPortConfig | null;
  readonly redis: TlsPortConfig | null;
  readonly peer: TlsPortConfig | null;
}

export type PortKind = keyof TlsConfig;

/** TLS settings of one port, with absolute paths of PEM files. */
export interface TlsPortConfig {
  readonly cert: string;
  readonly key: string;
  /** The file of trusted certificate authorities; null for the defaults of Node.js. */
  readonly ca: string | null;
  /** The client certificate policy; always `required` on the peer port. */
  readonly clients: (typeof CLIENT_CERTIFICATES)[number];
  readonly minVersion: (typeof TLS_VERSIONS)[number];
  readonly accept: 'tls' | 'both';
}

/** Engines that this version can run. The one list: schema, checks and documentation follow it. */
export const ENGINES_AVAILABLE = ['raft', 'semisync', 'causal', 'lww'] as const;
export type EngineName = (typeof ENGINES_AVAILABLE)[number];

/** Read consistency levels of raft keyspaces. */
export const ORDERED_READS = ['linearizable', 'lease', 'stale'] as const;
/** Configurable read consistency levels of semisync keyspaces. `bounded:<ms>` is available per request only. */
export const SEMISYNC_READS = ['leader', 'strong', 'follower'] as const;
/** Failover modes of semisync keyspaces. */
export const PROMOTIONS = ['auto', 'manual'] as const;
export const MAX_LAG_MS_DEFAULT = 1000;
/** Write consistency levels of leaderless keyspaces (Level in replica/router.ts). */
export const WRITE_LEVELS = ['one', 'quorum', 'local_quorum', 'each_quorum', 'all'] as const;
export const READ_LEVELS = ['session', ...WRITE_LEVELS] as const;
export const READS = [...ORDERED_READS, ...SEMISYNC_READS, ...READ_LEVELS] as const;
export const CONFLICTS = ['lww', 'siblings', 'merge'] as const;
/** The rules for concurrent puts and deletes of whole values. */
export const PLAIN_RULES = ['lww', 'siblings'] as const;
export type PlainRule = (typeof PLAIN_RULES)[number];

interface KeyspaceBase {
  readonly name: string;
  /** The Redis database number that the keyspace states; absent if the cluster chooses it. */
  readonly database?: number;
  /** The initial number of partitions, each replicated by its own group. Fixed once the keyspace has data. */
  readonly partitions: number;
  /** Seed of the XXH64 that gives the partition of a key; absent: the hash slots of Redis Cluster do. */
  readonly hashSeed?: number;
  /** The placement policy; absent if every replica holds every partition. */
  readonly placement?: PlacementConfig;
  /** The bound on the stored bytes of one copy of all partitions. */
  readonly maxBytes?: number;
  /** The policy that enforces `maxBytes`; absent if `maxmemory` and `maxmemory-policy` apply. */
  readonly eviction?: EvictionPolicy;
  /** False if a full keyspace runs the scripts that add data; absent means true. */
  readonly boundScripts?: boolean;
}

export interface PlacementConfig {
  readonly copies: number;
  /** Whether `copies` counts per region rather than in total. */
  readonly perRegion: boolean;
  /** The preferred region of leaders; null for no preference. */
  readonly leaderRegion: string | null;
}

/** A raft keyspace: an elected leader orders all writes of a partition. */
export interface OrderedKeyspaceConfig extends KeyspaceBase {
  readonly engine: 'raft';
  /** The default consistency level of reads. */
  readonly reads: (typeof ORDERED_READS)[number];
}

/** A semisync keyspace: the leader acknowledges a write once `writeQuorum` followers have fsynced it (rule Q1). */
export interface SemisyncKeyspaceConfig extends KeyspaceBase {
  readonly engine: 'semisync';
  readonly reads: (typeof SEMISYNC_READS)[number];
  /** Set with `reads: leader`, to tell that choice from a stored default (stored-reads.ts). */
  readonly choseLeaderReads?: true;
  /** The leader of the first epoch. */
  readonly leader: ReplicaId;
  /** The initial write quorum, in followers. Later changes go through the log. */
  readonly writeQuorum: number;
  /** Whether a write quorum of 0 is allowed. */
  readonly allowAsync: boolean;
  readonly promotion: (typeof PROMOTIONS)[number];
  /** The lag beyond which a follower does not count as available. */
  readonly maxLagMs: number;
}

/** A lww or causal keyspace: every replica accepts writes. */
export interface LeaderlessKeyspaceConfig extends KeyspaceBase {
  readonly engine: 'lww' | 'causal';
  /** Default consistency levels of reads and writes. */
  readonly reads: (typeof READ_LEVELS)[number];
  readonly writes: (typeof WRITE_LEVELS)[number];
  /** The resolution policy for concurrent writes to a key. */
  readonly conflicts: (typeof CONFLICTS)[number];
  /** The policy before the switch to `merge`. Read it with `plainRuleOf`. */
  readonly switchedFrom?: PlainRule;
  /** How many overwritten concurrent values are remembered. */
  readonly conflictLog: number;
  /** The replica that serves the causal API (`/kvs`) for all; null if each serves it itself. */
  readonly forwardTo: ReplicaId | null;
}

export type KeyspaceConfig = OrderedKeyspaceConfig | SemisyncKeyspaceConfig | LeaderlessKeyspaceConfig;

/** Intervals and timeouts, in milliseconds. */
export interface TimingConfig {
  readonly heartbeatMs: number;
  /** The range from which each election timeout is drawn (rule E11). */
  readonly electionTimeoutMs: readonly [min: number, max: number];
  /** Mean time between gossip rounds of the leaderless engines. */
  readonly gossipMs: number;
  /** How long a replica waits at its start for a message from another member before it takes writes (leaderless engines). */
  readonly startGraceMs: number;
  /** Resolution of the engines' clock. */
  readonly tickMs: number;
  /** The deadline after which a client request fails with `outcome_unknown` or `read_timeout`. */
  readonly requestTimeoutMs: number;
  /** How long a stopping replica waits for requests in progress. */
  readonly drainTimeoutMs: number;
  /** A leader whose log write hangs this long steps down (rule R7). */
  readonly diskStallMs: number;
}

export interface LimitsConfig {
  /** The longest time for which one command, script or transaction may run. */
  readonly commandTimeMs: number;
  readonly keyBytes: number;
  readonly valueBytes: number;
}

export const COMPRESSIONS = ['snappy', 'none'] as const;

export interface StorageConfig {
  /** The size at which a WAL segment is rotated. */
  readonly segmentBytes: number;
  /** WAL bytes since the last checkpoint that trigger the next one. */
  readonly checkpointBytes: number;
  /** Size of the cache of keys and values recently read from or written to checkpoints. */
  readonly cacheBytes: number;
  /** Log kept behind a checkpoint, so that a follower which lags a little needs no snapshot. */
  readonly retainBytes: number;
  /** Whether replies wait for fsync. Without it, a power failure may lose acknowledged writes. */
  readonly fsync: boolean;
  /** The compression of batches with large values, on disk and between replicas. */
  readonly compression: (typeof COMPRESSIONS)[number];
}

export interface RaftConfig {
  /** Allow reads under the leader's lease (rule L4). They trust that clocks run at nearly the same rate. */
  readonly leaseReads: boolean;
  /** Whether followers beyond the leader's majority are replicated to only once per tick. */
  readonly thrifty: boolean;
}

export interface SessionConfig {
  /** The longest time a request waits for the writes in its session token. */
  readonly waitMs: number;
  /** The secret key that signs session tokens; null to derive one from the cluster name. */
  readonly key: string | null;
}

export interface NetworkConfig {
  /** The seed of artificial delays. */
  readonly delaySeed: number;
  readonly moveRateBytes: number;
  /** Artificial delay of messages between regions; null for none. */
  readonly regionDelayMs: readonly [min: number, max: number] | null;
  /** Artificial delays for specific pairs of regions (region-delays.ts). */
  readonly regionPairs: readonly string[] | null;
}

/** The roles that unauthenticated clients may be given once users exist. */
export const ANONYMOUS = ['none', ...ROLES] as const;

export interface AuthConfig {
  /** The first user, with the role admin. */
  readonly user: string;
  /** The first user's secret password. If it and `passwordFile` are null, no user is created at startup. */
  readonly password: string | null;
  readonly passwordFile: string | null;
  readonly anonymous: (typeof ANONYMOUS)[number];
  /** Whether `/metrics` is readable without authentication. */
  readonly openMetrics: boolean;
  /** True if Sentinel's discovery needs no login. */
  readonly openSentinel: boolean;
}

export interface ApiConfig {
  /** Connections per listener (HTTP, Redis) of one replica; further ones are closed at once. */
  readonly connectionsMax: number;
  /** Per-client rate limits on one replica; null for unlimited. */
  readonly clientRequestsPerSecond: number | null;
  readonly clientBytesPerSecond: number | null;
  /** Connections allowed from one client address; null for unlimited. */
  readonly clientConnectionsMax: number | null;
  /** Host names of proxies, under which a loopback cluster without users is served beside its own. */
  readonly allowedHosts: readonly string[];
  /** Whether the HTTP port serves the web page and its event stream. */
  readonly ui: boolean;
  /** Whether Redis clients get `-MOVED` for keys held elsewhere, instead of forwarding. */
  readonly redirect: boolean;
  /** Whether each replica answers Redis clients as a Redis Cluster node. */
  readonly redisCluster: boolean;
  /** Whether Redis clients are told of no cluster and no slave that INFO and ROLE would deny. */
  readonly redisStandalone: boolean;
}

export type LuaNumberFormat = 'shortest' | '17-digits';

/** The initial values of Redis settings (redis-options.ts); null where the topology gives none. */
export interface RedisConfig {
  readonly notifyKeyspaceEvents: string | null;
  readonly maxmemoryBytes: number | null;
  readonly maxmemoryPolicy: EvictionPolicy | null;
  readonly slowlogLogSlowerThanMicros: number | null;
  readonly luaNumberFormat: LuaNumberFormat | null;
  readonly slowlogMaxLen: number | null;
  readonly latencyMonitorThresholdMs: number | null;
  readonly hashMaxListpackEntries: number | null;
  readonly hashMaxListpackValue: number | null;
  readonly setMaxIntsetEntries: number | null;
  readonly setMaxListpackEntries: number | null;
  readonly setMaxListpackValue: number | null;
  readonly listMaxListpackSize: number | null;
  readonly zsetMaxListpackEntries: number | null;
  readonly zsetMaxListpackValue: number | null;
}

export interface RepairConfig {
  /** Whether an empty disk and damaged data are rebuilt from peers without an operator. */
  readonly auto: boolean;
  /** The replacements of one replica within an hour after which it is held. No option: only the lab sets it. */
  readonly replacementsMax?: number;
  /** The time without any link after which the partitions of a replica are copied elsewhere; 0 for never. */
  readonly deadAfterMs: number;
  /** The bytes per second at which the scrubber reads the data directory; 0 turns it off. */
  readonly scrubRateBytes: number;
}

export interface SupervisorConfig {
  /** Pause before a crashed replica starts again; doubles up to `backoffMaxMs`. */
  readonly backoffMinMs: number;
  readonly backoffMaxMs: number;
  /** The number of crashes within `crashLoopWindowMs` after which a replica stays down. */
  readonly crashLoopCount: number;
  readonly crashLoopWindowMs: number;
}

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error', 'silent'] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

export interface LogConfig {
  readonly level: LogLevel;
}
