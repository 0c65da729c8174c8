import { DATABASE_MAX } from '../base/databases.js';
import type { OptionScope, OptionSpec } from './option.js';
import { REDIS_OPTIONS } from './redis-options.js';
import { SERVER_OPTIONS } from './server-options.js';
import { TLS_OPTIONS } from './tls-options.js';
import { CONFLICTS, PLAIN_RULES, ENGINES_AVAILABLE, PROMOTIONS, READS, WRITE_LEVELS } from './topology.js';
import { BOUND_BYTES_MAX, EVICTION_POLICIES } from '../base/eviction.js';

const HOUR_MS = 3_600_000;

/** The syntax of ids, restricted because they appear in file and directory names. */
export const ID = {
  pattern: '^[A-Za-z0-9_-]{1,64}$',
  patternDoc: 'a text of 1 to 64 characters A-Z a-z 0-9 _ -',
} as const;
const NAME = { pattern: '^[a-z0-9_-]{1,64}$', patternDoc: 'a text of 1 to 64 characters a-z 0-9 _ -' } as const;

export const KEYSPACE_NAME = NAME;
/** Replicas in one topology: connections and votes grow with the square of it. */
export const REPLICAS_MAX = 64;
/** Partitions per keyspace, so that each has at least four of the 16384 hash slots. */
export const PARTITIONS_MAX = 4096;
export const KEYSPACES_MAX = 64;

/**
 * The one table of options. The JSON schema, the command-line flags, the environment variables and
 * docs/configuration.md are made from it; topology.ts is its resolved form, and a test keeps the two in step.
 */
export const OPTIONS: readonly OptionSpec[] = [
  {
    path: 'cluster',
    scope: 'topology',
    type: 'text',
    ...ID,
    required: true,
    doc:
      'The cluster name, fixed at the first start. Replicas refuse peers and data directories with another name, or with ' +
      'another history id (docs/architecture.md#identity).',
  },
  {
    path: 'dataDir',
    scope: 'topology',
    type: 'text',
    pattern: '^[^\\0]+$',
    patternDoc: 'the path of a directory',
    default: './data',
    doc:
      'The parent of the data directories, one per replica. A relative path is resolved against the working ' +
      'directory of the process, not the topology file. A leading `~` or `$HOME` is expanded; other variables ' +
      'are refused.',
  },
  {
    path: 'memory',
    scope: 'topology',
    type: 'boolean',
    default: false,
    doc:
      'Keep nothing on disk, for experiments and tests. A replica that stops loses everything, including its ' +
      'votes, so restart one only if you can afford to lose the data. Not allowed with semisync keyspaces, which ' +
      'need acknowledged writes to survive a restart.',
  },
  {
    path: 'insecureAllowRemote',
    scope: 'topology',
    type: 'boolean',
    default: false,
    doc:
      'Allow listeners that other machines can reach without encryption or authentication. Anyone who reaches ' +
      'such a port can read and change everything, so set this only behind a firewall or in a private network. ' +
      'Not needed if `tls` covers every port and `tls.clients` is `required`.',
  },
  {
    path: 'local',
    scope: 'topology',
    type: 'list',
    ...ID,
    mayBeEmpty: true,
    flag: '--replica',
    doc:
      'The replicas that this host runs; by default, all. Every host can use the same file and select its ' +
      'replicas with `--replica`. Use an empty list on machines that only run CLI commands against the cluster.',
  },
  {
    path: 'replicas.*.id',
    scope: 'replica',
    type: 'text',
    ...ID,
    required: true,
    doc:
      'The unique name of the replica, used in the topology, its data directory and every log line. It cannot be ' +
      'changed once the replica has data.',
  },
  {
    path: 'replicas.*.region',
    scope: 'replica',
    type: 'text',
    ...ID,
    doc: 'The region or data center of the replica. Shown at /status, and used by the levels `local_quorum` and `each_quorum`.',
  },
  {
    path: 'replicas.*.rack',
    scope: 'replica',
    type: 'text',
    ...ID,
    doc:
      'The failure domain within a region, such as a rack, room or host. Keyspaces with `replicationFactor` or ' +
      '`replicasPerRegion` spread the copies of each partition over racks as far as possible, and the followers of one rack ' +
      'count once towards a `semisync` write quorum.',
  },
  {
    path: 'replicas.*.joining',
    scope: 'replica',
    type: 'boolean',
    default: false,
    doc:
      'Marks a replica that joins an existing cluster and waits for `kvorum member add`. The cluster is ' +
      'bootstrapped once, when all replicas without this option are running; afterwards the log holds the ' +
      'membership, and the topology only provides addresses. `kvorum start --join` sets this option for the ' +
      'local replicas.',
  },
  {
    path: 'replicas.*.peer',
    scope: 'replica',
    type: 'address',
    required: true,
    doc: 'The address for connections from other replicas. The port must be fixed.',
  },
  {
    path: 'replicas.*.http',
    scope: 'replica',
    type: 'address',
    doc: 'The address for HTTP clients. If unset, the replica does not serve HTTP. Port 0 selects a free port.',
  },
  {
    path: 'replicas.*.redis',
    scope: 'replica',
    type: 'address',
    doc:
      'The address for Redis clients. If unset, the replica does not serve the Redis protocol. Port 0 selects a ' +
      'free port.',
  },
  {
    path: 'replicas.*.delayMs',
    scope: 'replica',
    type: 'range',
    min: 0,
    max: 60_000,
    unit: 'ms',
    doc:
      'Artificial delay of messages from other replicas to this one, drawn from [min, max] per message without ' +
      'reordering. For tests and demonstrations of a slow network; seeded by `network.delaySeed`.',
  },
  {
    path: 'keyspaces.*.engine',
    scope: 'keyspace',
    type: 'choice',
    choices: ENGINES_AVAILABLE,
    default: 'raft',
    doc:
      'The replication protocol, fixed once the keyspace has data. `raft`: an elected leader orders all writes, ' +
      'and a majority commits them. `semisync`: a leader orders all writes and acknowledges each once ' +
      '`writeQuorum` followers have fsynced it; every voter of the cluster is a member. `lww`: every replica ' +
      'accepts writes, even when isolated; among concurrent writes to a key the last wins (by Lamport clock, ' +
      'then by replica) and the others are discarded. `causal`: like `lww`, but no replica shows a write before ' +
      'everything its author had seen.',
  },
  {
    path: 'keyspaces.*.database',
    scope: 'keyspace',
    type: 'integer',
    min: 0,
    max: DATABASE_MAX,
    defaultDoc:
      '`0` for the default keyspace; its position among the others, or the next free number from 16 if that ' +
      'one is taken; the next free one from 64 if it is created at run time',
    doc:
      'The Redis database number. A keyspace keeps its first number, and a number its first keyspace, whatever the ' +
      'file says later. `kvorum start` shows the numbers.',
  },
  {
    path: 'keyspaces.*.reads',
    scope: 'keyspace',
    type: 'choice',
    choices: READS,
    defaultDoc: '`"linearizable"` with the engine raft, `"strong"` with semisync, `"session"` with lww and causal',
    doc:
      'The default consistency level of reads. With raft: `linearizable` sees every write acknowledged before ' +
      'the read began; `lease` does the same without a quorum round, provided that clock rates differ by ' +
      'less than a tenth; `stale` reads the local state, however old. With semisync: `strong` sees every ' +
      'acknowledged write; `leader` saves its quorum round, and is stale at a deposed leader; `follower` reads the ' +
      'local state, however old (a request may also ask for `bounded:<ms>`). With lww and causal: `session` and ' +
      '`one` read the local state after waiting for the writes in the session token; `quorum` returns the newest ' +
      'version among a majority of the members, `local_quorum` among a majority in the local region, ' +
      '`each_quorum` among a majority in every region, and `all` among all members.',
  },
  {
    path: 'keyspaces.*.writes',
    scope: 'keyspace',
    type: 'choice',
    choices: WRITE_LEVELS,
    defaultDoc: '`"one"` with the engines lww and causal; raft has no choice, semisync has `writeQuorum`',
    doc:
      'The default consistency level of writes with lww and causal: the members that must have a write on disk ' +
      'before it is acknowledged. The levels are those of reads: `one`, `quorum`, `local_quorum`, `each_quorum` ' +
      'or `all`. Every member eventually receives the write at any level. Raft always uses a majority, and ' +
      'semisync `writeQuorum` followers.',
  },
  {
    path: 'keyspaces.*.maxBytes',
    scope: 'keyspace',
    type: 'integer',
    unit: 'bytes',
    min: 1,
    max: BOUND_BYTES_MAX,
    defaultDoc: 'no bound of its own',
    doc:
      'The bound on the stored bytes of a raft or semisync keyspace, in all its partitions together. It needs ' +
      '`eviction`, and may exceed memory.',
  },
  {
    path: 'keyspaces.*.eviction',
    scope: 'keyspace',
    type: 'choice',
    choices: EVICTION_POLICIES,
    defaultDoc: '`maxmemory-policy`, with `maxmemory` as the bound',
    doc: 'The keys that are evicted beyond `maxBytes`. `noeviction` keeps all keys, whatever `maxmemory-policy` says.',
  },
  {
    path: 'keyspaces.*.boundScripts',
    scope: 'keyspace',
    type: 'boolean',
    default: true,
    doc: 'Whether a full raft or semisync keyspace refuses a script whose first write adds data, as Redis does.',
  },
  {
    path: 'keyspaces.*.conflicts',
    scope: 'keyspace',
    type: 'choice',
    choices: CONFLICTS,
    defaultDoc: '`"lww"` with the engines lww and causal; with raft and semisync nothing conflicts',
    doc:
      'The resolution of concurrent writes to a key. `lww`: the last write wins, and the others are recorded in ' +
      'the conflict log. `siblings` (engine causal only): all values are kept and returned to readers until a ' +
      'write that has seen them replaces them. `merge`: counters add up, and hashes, sets and sorted sets merge by ' +
      'element. A keyspace with data can be switched to `merge`, one replica at a ' +
      'time, but not back.',
  },
  {
    path: 'keyspaces.*.switchedFrom',
    scope: 'keyspace',
    type: 'choice',
    choices: PLAIN_RULES,
    defaultDoc: '`"lww"` with `conflicts: merge`',
    doc:
      'The value that `conflicts` had before the keyspace was switched to `merge`. Every replica applies the earlier ' +
      'writes by that rule, also after the loss of its disk, so the option stays in the file.',
  },
  {
    path: 'keyspaces.*.conflictLog',
    scope: 'keyspace',
    type: 'integer',
    min: 0,
    max: 1_000_000,
    defaultDoc: '`1000` with the engines lww and causal',
    doc:
      'The number of discarded concurrent values that a replica keeps for `GET /admin/conflicts`. With 0 they ' +
      'are only counted.',
  },
  {
    path: 'keyspaces.*.forwardTo',
    scope: 'keyspace',
    type: 'text',
    ...ID,
    doc:
      'The id of the replica to which the others forward causal API (`/kvs`) requests. By default each replica ' +
      'serves them itself. Engine causal only; useful for clients that do not keep their causal metadata.',
  },
  {
    path: 'keyspaces.*.leader',
    scope: 'keyspace',
    type: 'text',
    ...ID,
    defaultDoc: 'the first replica that is not `joining`, with the engine semisync',
    doc: 'The id of the initial leader. Engine semisync only. Later leaders are chosen by `promotion`.',
  },
  {
    path: 'keyspaces.*.writeQuorum',
    scope: 'keyspace',
    type: 'integer',
    min: 0,
    max: REPLICAS_MAX - 1,
    defaultDoc: '`1` with the engine semisync',
    doc:
      'The number of followers, excluding the leader, that must fsync a write before it is acknowledged. Engine ' +
      'semisync only. This is the initial value; change it later with `POST /admin/quorum`. A small quorum is ' +
      'faster; a large one needs fewer members for a lossless promotion: with F followers, F - writeQuorum + 1 ' +
      'members, and at least a majority.',
  },
  {
    path: 'keyspaces.*.allowAsync',
    scope: 'keyspace',
    type: 'boolean',
    defaultDoc: '`false` with the engine semisync',
    doc:
      'Allow a write quorum of 0. A write is then acknowledged once it is on the disk of the leader, and is lost ' +
      'with that disk. Engine semisync only.',
  },
  {
    path: 'keyspaces.*.promotion',
    scope: 'keyspace',
    type: 'choice',
    choices: PROMOTIONS,
    defaultDoc: '`"auto"` with the engine semisync',
    doc:
      'The failover mode. With `auto`, a follower starts a promotion when the leader is lost, and leads once it ' +
      'has enough promises to keep every acknowledged write. With `manual`, only an operator promotes. Engine ' +
      'semisync only.',
  },
  {
    path: 'keyspaces.*.maxLagMs',
    scope: 'keyspace',
    type: 'integer',
    min: 10,
    max: HOUR_MS,
    unit: 'ms',
    defaultDoc: '`1000` with the engine semisync',
    doc:
      'The time after which a follower that acknowledges none of its outstanding writes counts as unavailable. ' +
      'With fewer available followers than the write quorum, writes are refused immediately. Engine semisync ' +
      'only.',
  },
  {
    path: 'keyspaces.*.partitions',
    scope: 'keyspace',
    type: 'integer',
    min: 1,
    max: PARTITIONS_MAX,
    default: 1,
    doc:
      'The number of partitions, a power of two; each is replicated by its own group. Conditions and atomic ' +
      'batches are limited to one partition, and keys with the same {tag} share one. The value must be equal on ' +
      'all replicas and cannot be edited once the keyspace has data; use `kvorum keyspace split` for more ' +
      'partitions.',
  },
  {
    path: 'keyspaces.*.hashSeed',
    scope: 'keyspace',
    type: 'integer',
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
    defaultDoc: 'the hash slots of Redis Cluster',
    doc:
      'Map keys to partitions by XXH64 with this seed. Redis Cluster clients cannot compute that mapping, so the ' +
      'replica they contact forwards their requests. The value must be equal on all replicas and cannot be ' +
      'changed once the keyspace has data.',
  },
  {
    path: 'keyspaces.*.replicationFactor',
    scope: 'keyspace',
    type: 'integer',
    min: 1,
    max: REPLICAS_MAX,
    defaultDoc: 'all replicas',
    doc:
      'The number of replicas that hold each partition. They are chosen when the keyspace is created, spread ' +
      'over regions and racks with equal load. Every replica still serves every key, forwarding requests for ' +
      'partitions it does not hold.',
  },
  {
    path: 'keyspaces.*.replicasPerRegion',
    scope: 'keyspace',
    type: 'integer',
    min: 1,
    max: REPLICAS_MAX,
    doc: 'The number of replicas per region that hold each partition. An alternative to `replicationFactor`.',
  },
  {
    path: 'keyspaces.*.leaderRegion',
    scope: 'keyspace',
    type: 'text',
    ...ID,
    doc:
      'The preferred region for partition leaders. Needs the engine raft or semisync, and `replicationFactor` or ' +
      '`replicasPerRegion`.',
  },
  ...TLS_OPTIONS,
  ...SERVER_OPTIONS,
  ...REDIS_OPTIONS,
];

/** Title and introduction of each section of docs/configuration.md, in page order. */
export const SCOPES: Readonly<Record<OptionScope, { readonly title: string; readonly doc: string }>> = {
  topology: {
    title: 'Topology',
    doc: 'Options of the whole cluster, and the selection of the replicas that run on this host.',
  },
  replica: {
    title: 'Replicas',
    doc: 'The list `replicas` names the founders of the cluster, on whatever host they run. A member that is added later needs an entry only in its own file. An address is `host:port`; where a replica must bind another address than others connect to (a container, a wildcard), write `{ listen: "*:7101", advertise: "192.0.2.1:7101" }`. The host `*` is every interface, with IPv4 and IPv6; `0.0.0.0` has only IPv4. There are no Unix sockets.',
  },
  keyspace: {
    title: 'Keyspaces',
    doc: 'The mapping `keyspaces` holds one entry per keyspace, by name. Left out, there is one, `default`, with the engine raft. `/kv/…` and Redis database 0 use the keyspace named `default`, or the only one.',
  },
  tls: {
    title: 'Encryption',
    doc: 'Certificates, for all ports or for one kind of them. With `tls.cert`, `tls.key` and `tls.ca` every port speaks TLS alone. Paths are relative to the topology file, and `~` and `$HOME` stand for the home directory; those of flags and environment variables are relative to the working directory. Files that change are read again while the replica runs. docs/security.md shows how to make certificates, and how to move a running cluster to TLS.',
  },
  timing: { title: 'Timing', doc: 'Intervals and timeouts.' },
  limits: { title: 'Limits', doc: 'Limits of keys, values and requests.' },
  storage: { title: 'Storage', doc: 'The write-ahead log (WAL), checkpoints and the cache.' },
  raft: { title: 'Raft', doc: 'Options of the engine raft.' },
  network: { title: 'Network', doc: 'Delays between replicas, for tests and demonstrations.' },
  session: {
    title: 'Sessions',
    doc:
      'A session token (`X-Kvorum-Session`) records the writes that a client has seen, which gives ' +
      'read-your-writes on any replica.',
  },
  auth: {
    title: 'Users',
    doc:
      'Authentication, described in docs/security.md. Create users with `kvorum user create`, or the ' +
      'first one with these options. A cluster without users allows everything to everyone.',
  },
  api: { title: 'Client interfaces', doc: 'HTTP and the Redis protocol.' },
  redis: {
    title: 'Redis settings',
    doc:
      'The settings of redis.conf that have an effect here. `CONFIG SET` overrides an option until the topology gives ' +
      'it another value (docs/redis-databases.md#settings). Give every replica the same values.',
  },
  repair: {
    title: 'Repair',
    doc: 'What the cluster does by itself about lost disks, damaged files and dead replicas.',
  },
  supervisor: { title: 'Supervisor', doc: 'The restart policy for crashed replicas.' },
  log: { title: 'Log messages', doc: 'Written to standard error, one JSON object per line.' },
};

const BY_PATH: ReadonlyMap<string, OptionSpec> = new Map(OPTIONS.map((spec) => [spec.path, spec]));

/** Looks up the option for a concrete path: `replicas.n1.peer` finds `replicas.*.peer`. */
export function findOption(path: string): OptionSpec | undefined {
  return BY_PATH.get(path.replace(/^(replicas|keyspaces)\.[^.]+\./, '$1.*.'));
}
