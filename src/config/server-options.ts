import { LIMITS } from '../base/limits.js';
import type { OptionSpec } from './option.js';
import { REGION_PAIR } from './region-delays.js';
import { ANONYMOUS, COMPRESSIONS, LOG_LEVELS } from './topology.js';

/** The default of `api.connectionsMax`, which is that of Redis' `maxclients`. */
export const DEFAULT_CONNECTIONS_MAX = 10_000;

const MIB = 1024 * 1024;
const HOUR_MS = 3_600_000;

/** The options of how a replica runs, the same for every replica and keyspace; ./options.ts has the others. */
export const SERVER_OPTIONS: readonly OptionSpec[] = [
  {
    path: 'timing.heartbeatMs',
    scope: 'timing',
    type: 'integer',
    min: 1,
    max: 60_000,
    default: 50,
    unit: 'ms',
    doc:
      'The interval between heartbeats of an idle leader. Set it to about the round-trip time between replicas, ' +
      'or slightly more.',
  },
  {
    path: 'timing.electionTimeoutMs',
    scope: 'timing',
    type: 'range',
    min: 10,
    max: 600_000,
    default: [150, 300],
    unit: 'ms',
    doc:
      'The time a follower waits for a leader before it starts an election, drawn from [min, max] for each ' +
      'attempt. The minimum must exceed two heartbeats. Across regions use at least ten round trips, for example ' +
      '[1000, 2000].',
  },
  {
    path: 'timing.gossipMs',
    scope: 'timing',
    type: 'integer',
    min: 1,
    max: 60_000,
    default: 200,
    unit: 'ms',
    doc:
      'The mean interval between anti-entropy rounds, with 20 % jitter. In each round a replica compares its ' +
      'version vector with one random member. New writes are pushed as soon as they are durable; gossip repairs ' +
      'lost pushes. A lagging replica uses a tenth of the interval. For lww and causal only.',
  },
  {
    path: 'timing.startGraceMs',
    scope: 'timing',
    type: 'integer',
    min: 0,
    max: HOUR_MS,
    default: 2000,
    unit: 'ms',
    doc:
      'The time a starting replica waits to hear from another member before it accepts writes to leaderless ' +
      'keyspaces, so that it can detect a rolled-back data directory. About ten gossip rounds. Afterwards it ' +
      'accepts writes alone, except to a partition of which it has never held a write. Such a partition waits for a ' +
      'writable peer, or for a majority that has not written either.',
  },
  {
    path: 'timing.tickMs',
    scope: 'timing',
    type: 'integer',
    min: 1,
    max: 1000,
    default: 10,
    unit: 'ms',
    doc: 'The tick interval of the engines. All other engine timers are rounded to it.',
  },
  {
    path: 'timing.requestTimeoutMs',
    scope: 'timing',
    type: 'integer',
    min: 10,
    max: HOUR_MS,
    default: 5000,
    unit: 'ms',
    doc:
      'The deadline of a client request, after which a write fails with `outcome_unknown` and a read with ' +
      '`read_timeout`. Set it longer than an election.',
  },
  {
    path: 'timing.drainTimeoutMs',
    scope: 'timing',
    type: 'integer',
    min: 0,
    max: HOUR_MS,
    default: 10_000,
    unit: 'ms',
    doc: 'The time a stopping replica waits for requests in progress, after transferring leadership.',
  },
  {
    path: 'timing.diskStallMs',
    scope: 'timing',
    type: 'integer',
    min: 10,
    max: HOUR_MS,
    default: 1000,
    unit: 'ms',
    doc: 'A leader whose disk stalls for this long steps down, so that a replica with a working disk can take over.',
  },
  {
    path: 'limits.keyBytes',
    scope: 'limits',
    type: 'integer',
    min: 1,
    max: LIMITS.keyBytesCeiling,
    default: LIMITS.keyBytes,
    unit: 'bytes',
    doc: 'The maximum length of a key.',
  },
  {
    path: 'limits.valueBytes',
    scope: 'limits',
    type: 'integer',
    min: 1,
    max: LIMITS.valueBytesCeiling,
    default: LIMITS.valueBytes,
    unit: 'bytes',
    doc: 'The maximum length of a value. The replica that receives a write checks it, so give all replicas the same limit.',
  },
  {
    path: 'limits.commandTimeMs',
    scope: 'limits',
    type: 'integer',
    min: 1,
    max: HOUR_MS,
    default: 30_000,
    unit: 'ms',
    doc:
      'The longest time for which one command, script or transaction may run, while other clients of its replica ' +
      'wait. A request that needs longer is refused, and changes nothing.',
  },
  {
    path: 'storage.segmentBytes',
    scope: 'storage',
    type: 'integer',
    min: 65_536,
    max: 1024 * MIB,
    default: 64 * MIB,
    unit: 'bytes',
    doc:
      'The maximum size of a WAL segment; a short log uses segments of 16 MiB. Log compaction deletes whole ' +
      'segments, so smaller ones free disk space sooner.',
  },
  {
    path: 'storage.checkpointBytes',
    scope: 'storage',
    type: 'integer',
    min: 65_536,
    max: 16_384 * MIB,
    default: 128 * MIB,
    unit: 'bytes',
    doc:
      'The maximum WAL bytes that a replica writes between memtable flushes, for all keyspaces together; at twice ' +
      'as many, writes stall. A partition flushes sooner: after 110,000 changed keys, or when its WAL reaches ' +
      '48 MiB, 1 KiB per changed key and 1/64 of its size (after a minute: 4 MiB and 1/64). This bounds the ' +
      'memtables and the log replayed at restart; docs/storage.md estimates disk usage.',
  },
  {
    path: 'storage.cacheBytes',
    scope: 'storage',
    type: 'integer',
    min: 0,
    max: 16_384 * MIB,
    default: 64 * MIB,
    unit: 'bytes',
    doc:
      'The size of the cache for recently read or written keys and values, which saves checkpoint reads. All ' +
      'keyspaces of a replica share it. Overwrites are fastest with 45 bytes per key, plus 1.25 times its length.',
  },
  {
    path: 'storage.retainBytes',
    scope: 'storage',
    type: 'integer',
    min: 0,
    max: 16_384 * MIB,
    default: 16 * MIB,
    unit: 'bytes',
    doc:
      'The WAL bytes per keyspace that are retained before its checkpoint. A replica that lags by less catches ' +
      'up from the log; otherwise it receives a snapshot. A keyspace with few writes retains less if it would ' +
      'block log compaction for the others. Watches can start or resume within about as much log, shared by ' +
      'the partitions of a keyspace (docs/watching.md).',
  },
  {
    path: 'storage.fsync',
    scope: 'storage',
    type: 'boolean',
    default: true,
    doc:
      'Fsync each write before acknowledging it. With false, a process crash loses nothing, but a power failure ' +
      'may lose acknowledged writes; after an unclean shutdown, a member of a leaderless keyspace continues ' +
      'under a new origin, since others may hold writes that it lost. Disable it only for measurements.',
  },
  {
    path: 'storage.compression',
    scope: 'storage',
    type: 'choice',
    choices: COMPRESSIONS,
    default: 'snappy',
    doc:
      'The compression of client writes, applied where it pays: to values from about 1 KiB, such as JSON ' +
      'documents. They stay compressed in every WAL and between replicas; each replica compresses its own ' +
      'checkpoints (docs/storage.md). With `none`, existing compressed data remains readable.',
  },
  {
    path: 'raft.leaseReads',
    scope: 'raft',
    type: 'boolean',
    default: false,
    doc:
      'Let the leaders of all raft keyspaces hold a lease, as those with `reads: lease` always do, so that single ' +
      'requests may ask for `lease`. In a keyspace without a lease they are served as `linearizable`. Excessive ' +
      'clock drift can make a lease read stale, and a failover waits until the lease has ended.',
  },
  {
    path: 'raft.thrifty',
    scope: 'raft',
    type: 'boolean',
    default: true,
    doc:
      'Let a busy leader replicate immediately only to the followers of its last majority, and to the others ' +
      'within `timing.heartbeatMs`. This saves messages and fsyncs; if a member of that majority stalls, requests ' +
      'wait up to two ticks longer. With false, and always in multi-region clusters, every follower receives ' +
      'entries immediately.',
  },
  {
    path: 'session.waitMs',
    scope: 'session',
    type: 'integer',
    min: 0,
    max: HOUR_MS,
    default: 1000,
    unit: 'ms',
    doc:
      'The maximum time a request waits for this replica to apply the writes in its session token. It then ' +
      'fails, without effect, with `dependencies_not_satisfied` and a list of the missing writes. A request can ' +
      'set a shorter time.',
  },
  {
    path: 'session.key',
    scope: 'session',
    type: 'text',
    pattern: '^[\\x21-\\x7e]{16,256}$',
    patternDoc: 'a text of 16 to 256 printable ASCII characters without blanks',
    secret: true,
    defaultDoc: 'a key derived from the cluster name',
    doc:
      'The key that signs session tokens; must be equal on all replicas. The default only catches accidents, ' +
      'such as a truncated token or one of another cluster: anyone who knows the cluster name can forge tokens ' +
      'and make requests wait for nonexistent writes. With untrusted clients, set a random key, preferably ' +
      'through the environment. Changing it invalidates all tokens.',
  },
  {
    path: 'network.delaySeed',
    scope: 'network',
    type: 'integer',
    min: 0,
    max: 2 ** 32 - 1,
    default: 1,
    doc:
      'The random seed for `replicas.*.delayMs`, `network.regionDelayMs` and `network.regionPairs`. The same ' +
      'seed gives the same delays.',
  },
  {
    path: 'network.regionDelayMs',
    scope: 'network',
    type: 'range',
    min: 0,
    max: 60_000,
    unit: 'ms',
    doc:
      'Artificial one-way delay of messages between regions, drawn from [min, max] per message without ' +
      'reordering. For tests and demonstrations.',
  },
  {
    path: 'network.regionPairs',
    scope: 'network',
    type: 'list',
    ...REGION_PAIR,
    doc:
      'Artificial delays for specific pairs of regions, in both directions, overriding `network.regionDelayMs`: ' +
      '`["eu us 40 45", "eu ap 110 130"]`.',
  },
  {
    path: 'network.moveRateBytes',
    scope: 'network',
    type: 'integer',
    min: 65_536,
    max: 16_384 * MIB,
    default: 32 * MIB,
    unit: 'bytes',
    doc:
      'The maximum bytes per second that a replica sends for partition moves, so that `kvorum rebalance` leaves ' +
      'network and disk capacity for clients.',
  },
  {
    path: 'auth.user',
    scope: 'auth',
    type: 'text',
    pattern: '^[A-Za-z0-9._@-]{1,64}$',
    patternDoc: 'a text of 1 to 64 characters A-Z a-z 0-9 . _ @ -',
    default: 'admin',
    doc: 'The first user, with the role admin: it is created when the cluster has none, if `auth.password` or `auth.passwordFile` is set.',
  },
  {
    path: 'auth.password',
    scope: 'auth',
    type: 'text',
    pattern: '^[^\\0]{8,512}$',
    patternDoc: 'a text of 8 to 512 characters',
    secret: true,
    doc:
      'The initial password of the first user, preferably set through the environment. It is ignored once the ' +
      'user exists; change it with `kvorum user passwd`.',
  },
  {
    path: 'auth.passwordFile',
    scope: 'auth',
    type: 'text',
    pattern: '^[^\\0]+$',
    patternDoc: 'the path of a file',
    doc:
      'A file whose first line is the initial password of the first user. A relative path is resolved against ' +
      'the topology file.',
  },
  {
    path: 'auth.anonymous',
    scope: 'auth',
    type: 'choice',
    choices: ANONYMOUS,
    default: 'none',
    doc:
      'The role of unauthenticated clients once users exist. `read` and `write` apply to all keys of all ' +
      'keyspaces.',
  },
  {
    path: 'auth.openMetrics',
    scope: 'auth',
    type: 'boolean',
    default: false,
    doc: 'Serve `/metrics` without authentication even if users exist, for a Prometheus without credentials.',
  },
  {
    path: 'auth.openSentinel',
    scope: 'auth',
    type: 'boolean',
    default: false,
    doc:
      "Answer Sentinel's discovery and failover events without a login, for clients that send sentinels none. " +
      'This reveals the names of keyspaces and the addresses of replicas.',
  },
  {
    path: 'api.connectionsMax',
    scope: 'api',
    type: 'integer',
    min: 1,
    max: 1_000_000,
    default: DEFAULT_CONNECTIONS_MAX,
    doc: 'Client connections per listener (HTTP, Redis) of one replica. Further ones are closed; streams are refused earlier.',
  },
  {
    path: 'api.clientRequestsPerSecond',
    scope: 'api',
    type: 'integer',
    min: 1,
    max: 1_000_000_000,
    doc:
      'The average requests and Redis commands per second allowed per client and replica, with bursts of twice ' +
      'as many. A client is a user, or an unauthenticated address. Excess requests get 429 or `-BUSY`, with the ' +
      'time to wait. Administrators are exempt. Unlimited by default.',
  },
  {
    path: 'api.clientBytesPerSecond',
    scope: 'api',
    type: 'integer',
    min: 1024,
    max: 1_000_000_000_000,
    doc:
      'The average bytes per second that a client may send and receive per replica. A request in progress ' +
      'completes and lengthens the next wait; a watch is throttled to this rate.',
  },
  {
    path: 'api.clientConnectionsMax',
    scope: 'api',
    type: 'integer',
    min: 1,
    max: 1_000_000,
    doc: 'Connections from one address to one replica, HTTP and Redis together. Further ones get an error and are closed.',
  },
  {
    path: 'api.allowedHosts',
    scope: 'api',
    type: 'list',
    pattern: '^(\\*|(\\*\\.)?[A-Za-z0-9_][A-Za-z0-9._-]{0,252})$',
    patternDoc: 'a host name without a port, `*.example.com`, or `*` for all',
    mayBeEmpty: true,
    default: [],
    doc:
      'Additional values allowed in the `Host` header, such as the names of a proxy. To prevent DNS rebinding, a ' +
      'plaintext loopback HTTP port of a cluster without users otherwise accepts only IP addresses, `localhost`, ' +
      'the name of the machine and those of the replicas.',
  },
  {
    path: 'api.ui',
    scope: 'api',
    type: 'boolean',
    default: true,
    doc: 'Serve the web page at `/` of the HTTP port, and its event stream `/admin/live`.',
  },
  {
    path: 'api.redirect',
    scope: 'api',
    type: 'boolean',
    default: false,
    doc:
      'Reply `-MOVED` for a key that this replica does not hold, instead of forwarding the request. For Redis ' +
      'Cluster clients, which locate keys with `CLUSTER SLOTS` anyway. The HTTP equivalent is `?forward=false`.',
  },
  {
    path: 'api.redisCluster',
    scope: 'api',
    type: 'boolean',
    default: false,
    doc: 'Answer Redis clients as a node of Redis Cluster does: `KEYS`, `SCAN`, `DBSIZE`, `RANDOMKEY` and `FLUSHDB` cover the hash slots of this replica only, and keys of other masters get `-MOVED`. All Redis clients then have to be cluster clients. Give every replica the same value.',
  },
  {
    path: 'api.redisStandalone',
    scope: 'api',
    type: 'boolean',
    default: true,
    doc:
      'Describe each replica as a standalone Redis, for clients that detect their server: `CLUSTER` is refused, and ' +
      'only replicas whose role is `slave` are listed as slaves. `api.redirect` and `api.redisCluster` enable ' +
      '`CLUSTER` again.',
  },
  {
    path: 'repair.auto',
    scope: 'repair',
    type: 'boolean',
    default: true,
    doc:
      'Rebuild a replica from its peers when it starts with an empty data directory or finds damaged data. With false, ' +
      'an operator must replace such a replica. Give every replica the same value.',
  },
  {
    path: 'repair.deadAfterMs',
    scope: 'repair',
    type: 'integer',
    min: 0,
    max: 30 * 24 * HOUR_MS,
    default: 0,
    unit: 'ms',
    doc:
      'When no replica has had a link with a member for this time, its partitions are copied to other replicas, in ' +
      'keyspaces with `replicationFactor` or `replicasPerRegion`. 0 means never. Give every replica the same value.',
  },
  {
    path: 'repair.scrubRateBytes',
    scope: 'repair',
    type: 'integer',
    min: 0,
    max: 1024 * MIB,
    default: 2 * MIB,
    unit: 'bytes',
    doc:
      'The bytes per second at which each replica reads its files to verify their checksums, also without ' +
      '`repair.auto`. It rests between passes for as long as a pass takes, and at least 10 s. ' +
      'The same rate bounds the comparison of copies between replicas. 0 turns both off.',
  },
  {
    path: 'supervisor.backoffMinMs',
    scope: 'supervisor',
    type: 'integer',
    min: 1,
    max: HOUR_MS,
    default: 100,
    unit: 'ms',
    doc: 'The initial delay before a crashed replica is restarted. It doubles with every crash.',
  },
  {
    path: 'supervisor.backoffMaxMs',
    scope: 'supervisor',
    type: 'integer',
    min: 1,
    max: HOUR_MS,
    default: 10_000,
    unit: 'ms',
    doc: 'The maximum delay before a crashed replica is restarted.',
  },
  {
    path: 'supervisor.crashLoopCount',
    scope: 'supervisor',
    type: 'integer',
    min: 1,
    max: 1000,
    default: 5,
    doc: 'A replica that crashes this often within `supervisor.crashLoopWindowMs` stays down, and the others go on.',
  },
  {
    path: 'supervisor.crashLoopWindowMs',
    scope: 'supervisor',
    type: 'integer',
    min: 1,
    max: 24 * HOUR_MS,
    default: 60_000,
    unit: 'ms',
    doc: 'The time over which crashes are counted.',
  },
  {
    path: 'log.level',
    scope: 'log',
    type: 'choice',
    choices: LOG_LEVELS,
    default: 'warn',
    doc: 'The minimum severity that is logged. `info` adds elections, connections and checkpoints.',
  },
];
