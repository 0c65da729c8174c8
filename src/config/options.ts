import type { OptionScope, OptionSpec } from './option.js';
import { SERVER_OPTIONS } from './server-options.js';
import { TLS_OPTIONS } from './tls-options.js';
import { CONFLICTS, ENGINES_AVAILABLE, PROMOTIONS, READS, WRITE_LEVELS } from './topology.js';

const HOUR_MS = 3_600_000;

/** Ids become directory names and parts of file names. */
const ID = { pattern: '^[A-Za-z0-9_-]{1,64}$', patternDoc: 'a text of 1 to 64 characters A-Z a-z 0-9 _ -' } as const;
const NAME = { pattern: '^[a-z0-9_-]{1,64}$', patternDoc: 'a text of 1 to 64 characters a-z 0-9 _ -' } as const;

export const KEYSPACE_NAME = NAME;
/** Replicas in one topology: connections and votes grow with the square of it. */
export const REPLICAS_MAX = 64;
/** Each has four of the 16384 hash slots at least. */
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
    doc: 'Names the cluster. Replicas refuse peers, and data directories, of another cluster. It is written into the data directory at the first start and cannot be changed afterwards.',
  },
  {
    path: 'dataDir',
    scope: 'topology',
    type: 'text',
    pattern: '^[^\\0]+$',
    patternDoc: 'the path of a directory',
    default: './data',
    doc: 'Where the data is kept: one directory per replica beneath it. A relative path is relative to the working directory of the process, not to the topology file. `~` and `$HOME` at the beginning stand for the home directory; other variables are refused.',
  },
  {
    path: 'memory',
    scope: 'topology',
    type: 'boolean',
    default: false,
    doc: 'Keep nothing on disk. A replica that stops loses everything, its votes included, so restart a replica only in a cluster whose data you can lose. For experiments and tests. Refused where a keyspace has the engine semisync, which needs acknowledged writes to survive a restart.',
  },
  {
    path: 'insecureAllowRemote',
    scope: 'topology',
    type: 'boolean',
    default: false,
    doc: 'Accept listeners that other machines can reach, although they have no encryption or let in clients without a certificate: anyone who reaches such a port can read and change everything. Set it only behind a firewall or in a private network. Not needed where `tls` protects every port and `tls.clients` is `required`.',
  },
  {
    path: 'local',
    scope: 'topology',
    type: 'list',
    ...ID,
    mayBeEmpty: true,
    flag: '--replica',
    doc: 'The replicas that this host runs. Left out, the host runs all of them. The same file can be given to every host, with `--replica` choosing. An empty list is for machines where no replica runs, and commands find the cluster by the file.',
  },
  {
    path: 'replicas.*.id',
    scope: 'replica',
    type: 'text',
    ...ID,
    required: true,
    doc: 'Names the replica, in the topology, in its data directory and in every log line. Unique. It cannot be changed once the replica has data.',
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
    doc: 'What fails together within a region: a rack, a room, a host. Copies of a partition are spread over racks as far as possible. Used by keyspaces with `replicationFactor` or `replicasPerRegion`.',
  },
  {
    path: 'replicas.*.joining',
    scope: 'replica',
    type: 'boolean',
    default: false,
    doc: 'This replica joins an existing cluster: it waits to be added by `kvorum member add`. The cluster is bootstrapped once, when all replicas without this option run; afterwards its members are kept in its log, and the topology only provides addresses. `kvorum start --join` sets it for the local replicas.',
  },
  {
    path: 'replicas.*.peer',
    scope: 'replica',
    type: 'address',
    required: true,
    doc: 'Where the other replicas reach this one. The port must be fixed.',
  },
  {
    path: 'replicas.*.http',
    scope: 'replica',
    type: 'address',
    doc: 'Where clients reach this replica over HTTP. Left out, it does not serve HTTP. Port 0 lets the system choose a free one.',
  },
  {
    path: 'replicas.*.redis',
    scope: 'replica',
    type: 'address',
    doc: 'Where clients reach this replica with the Redis protocol. Left out, it does not serve it. Port 0 lets the system choose a free one.',
  },
  {
    path: 'replicas.*.delayMs',
    scope: 'replica',
    type: 'range',
    min: 0,
    max: 60_000,
    unit: 'ms',
    doc: 'What the other replicas send to this one arrives that much later: drawn anew from [min, max] for each message, without changing their order. For tests and demonstrations of a slow network; what it draws follows from `network.delaySeed`.',
  },
  {
    path: 'keyspaces.*.engine',
    scope: 'keyspace',
    type: 'choice',
    choices: ENGINES_AVAILABLE,
    default: 'raft',
    doc: 'How the keyspace is replicated. `raft`: one order of all writes, decided by a leader; needs a majority. `semisync`: one order as well, and a write is answered as soon as `writeQuorum` followers have it on their disks; every voter of the cluster is a member. `lww`: every replica takes writes, also alone; of concurrent writes to a key the last one (by Lamport clock, then by replica) wins on all of them, and the others are gone. `causal`: as `lww`, and no replica shows a write before everything that its author had seen. It cannot be changed once the keyspace has data.',
  },
  {
    path: 'keyspaces.*.reads',
    scope: 'keyspace',
    type: 'choice',
    choices: READS,
    defaultDoc: '`"linearizable"` with the engine raft, `"leader"` with semisync, `"session"` with lww and causal',
    doc: 'What a read sees that does not ask for anything else. With the engine raft: `linearizable`, every write acknowledged before the read began; `lease`, the same without a round to the other replicas, as long as clocks run at nearly the same rate (needs `raft.leaseReads`); `stale`, what the asked replica has, however old. With semisync: `leader`, every write that was acknowledged, as the leader has it; `strong`, the same after the leader made sure that it still leads; `follower`, what the asked replica has, however old (a request may also ask for `bounded:<ms>`). With lww and causal: `session` and `one`, what the asked replica has, after waiting for what a session token brings along; `quorum`, the newest that a majority of the members has; `local_quorum`, the same of the members in the region of the asked one; `each_quorum`, of each region; `all`, of all members.',
  },
  {
    path: 'keyspaces.*.writes',
    scope: 'keyspace',
    type: 'choice',
    choices: WRITE_LEVELS,
    defaultDoc: '`"one"` with the engines lww and causal; raft has no choice, semisync has `writeQuorum`',
    doc: 'On how many disks a write is before it is answered, when it does not ask for anything else: `one`, `quorum`, `local_quorum`, `each_quorum` or `all`, as for reads. Whatever the level, every member gets it. With lww and causal; with raft it is always a majority, with semisync `writeQuorum` followers.',
  },
  {
    path: 'keyspaces.*.conflicts',
    scope: 'keyspace',
    type: 'choice',
    choices: CONFLICTS,
    defaultDoc: '`"lww"` with the engines lww and causal; with raft and semisync nothing conflicts',
    doc: 'What becomes of values that were written to one key concurrently. `lww`: the last one wins, the others are gone and are remembered in the conflict log. `siblings`: all of them are kept, and given to readers, until a write that has seen them replaces them; with the engine causal only.',
  },
  {
    path: 'keyspaces.*.conflictLog',
    scope: 'keyspace',
    type: 'integer',
    min: 0,
    max: 1_000_000,
    defaultDoc: '`1000` with the engines lww and causal',
    doc: 'How many overwritten concurrent values a replica remembers, for `GET /admin/conflicts`. 0 keeps none and only counts them.',
  },
  {
    path: 'keyspaces.*.forwardTo',
    scope: 'keyspace',
    type: 'text',
    ...ID,
    doc: 'The id of the replica that serves the causal API (`/kvs`) for all: the others hand such requests over to it. Left out, each one serves them itself. With the engine causal only; clients that do not keep their causal metadata want it.',
  },
  {
    path: 'keyspaces.*.leader',
    scope: 'keyspace',
    type: 'text',
    ...ID,
    defaultDoc: 'the first replica that is not `joining`, with the engine semisync',
    doc: 'The id of the replica that leads at first. With the engine semisync only. Later the cluster itself knows who leads: see `promotion`.',
  },
  {
    path: 'keyspaces.*.writeQuorum',
    scope: 'keyspace',
    type: 'integer',
    min: 0,
    max: REPLICAS_MAX - 1,
    defaultDoc: '`1` with the engine semisync',
    doc: 'How many followers have a write on their disks before it is answered; the leader has it as well, but is not counted. With the engine semisync only. It is what the keyspace begins with: afterwards `POST /admin/quorum` changes it, and this value is not looked at any more. Small is fast; large needs fewer members for a promotion without loss: of F followers and the leader, F - writeQuorum + 1 have to be there, and a majority in any case.',
  },
  {
    path: 'keyspaces.*.allowAsync',
    scope: 'keyspace',
    type: 'boolean',
    defaultDoc: '`false` with the engine semisync',
    doc: 'Allow a write quorum of 0: a write is then answered when only the leader has it on its disk, and is lost with that disk. With the engine semisync only.',
  },
  {
    path: 'keyspaces.*.promotion',
    scope: 'keyspace',
    type: 'choice',
    choices: PROMOTIONS,
    defaultDoc: '`"auto"` with the engine semisync',
    doc: 'Who replaces a leader that is gone: with `auto` a follower starts a promotion by itself, and leads as soon as enough members promise to follow that nothing acknowledged can be lost; with `manual` only an operator promotes one. With the engine semisync only.',
  },
  {
    path: 'keyspaces.*.maxLagMs',
    scope: 'keyspace',
    type: 'integer',
    min: 10,
    max: HOUR_MS,
    unit: 'ms',
    defaultDoc: '`1000` with the engine semisync',
    doc: 'A follower that has acknowledged nothing new for this long, although there was something, does not count as available: with fewer available followers than the write quorum asks for, writes are refused at once. With the engine semisync only.',
  },
  {
    path: 'keyspaces.*.partitions',
    scope: 'keyspace',
    type: 'integer',
    min: 1,
    max: PARTITIONS_MAX,
    default: 1,
    doc: 'Slices that the keys are spread over, each replicated by a group of its own: a power of two. Conditions and atomic batches stay within one partition; keys with the same {tag} in their names are in the same one. It stays as it is while the data exists, and is the same for all replicas: `kvorum keyspace split` makes more partitions.',
  },
  {
    path: 'keyspaces.*.hashSeed',
    scope: 'keyspace',
    type: 'integer',
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
    defaultDoc: 'the hash slots of Redis Cluster',
    doc: 'Keys are spread over the partitions by XXH64 with this seed. Clients that know Redis Cluster cannot compute that: the replica that they ask forwards their requests. It stays as it is while the data exists, and is the same for all replicas.',
  },
  {
    path: 'keyspaces.*.replicationFactor',
    scope: 'keyspace',
    type: 'integer',
    min: 1,
    max: REPLICAS_MAX,
    defaultDoc: 'all replicas',
    doc: 'On how many replicas each partition is. They are chosen when the keyspace is created: spread over regions and racks, with equal loads. Every replica answers for every key all the same, and passes on what others hold.',
  },
  {
    path: 'keyspaces.*.replicasPerRegion',
    scope: 'keyspace',
    type: 'integer',
    min: 1,
    max: REPLICAS_MAX,
    doc: 'The same in each region, instead of `replicationFactor`.',
  },
  {
    path: 'keyspaces.*.leaderRegion',
    scope: 'keyspace',
    type: 'text',
    ...ID,
    doc: 'The region whose replicas lead the partitions, as long as they can. With the engines raft and semisync, and `replicationFactor` or `replicasPerRegion`.',
  },
  ...TLS_OPTIONS,
  ...SERVER_OPTIONS,
];

/** What each section of the file is about, in the order of the documentation. */
export const SCOPES: Readonly<Record<OptionScope, { readonly title: string; readonly doc: string }>> = {
  topology: { title: 'Topology', doc: 'The cluster as a whole, and what this host does in it.' },
  replica: {
    title: 'Replicas',
    doc: 'The list `replicas` names every replica of the cluster, on whatever host it runs. An address is `host:port`; where a replica must bind another address than others connect to (a container, a wildcard), write `{ listen: "0.0.0.0:7101", advertise: "192.0.2.1:7101" }`.',
  },
  keyspace: {
    title: 'Keyspaces',
    doc: 'The mapping `keyspaces` holds one entry per keyspace, by name. Left out, there is one, `default`, with the engine raft. `/kv/…` and Redis database 0 use the keyspace named `default`, or the only one.',
  },
  tls: {
    title: 'Encryption',
    doc: 'Certificates, for all ports or for one kind of them. With `tls.cert`, `tls.key` and `tls.ca` every port speaks TLS alone. Paths are relative to the topology file, and `~` and `$HOME` stand for the home directory; those of flags and environment variables are relative to the working directory. Files that change are read again while the replica runs. docs/security.md shows how to make certificates, and how to move a running cluster to TLS.',
  },
  timing: { title: 'Timing', doc: 'Periods and time-outs.' },
  limits: { title: 'Limits', doc: 'What clients may send.' },
  storage: { title: 'Storage', doc: 'The log and the checkpoints on disk.' },
  raft: { title: 'Raft', doc: 'Options of the engine raft.' },
  network: { title: 'Network', doc: 'Delays between replicas, for tests and demonstrations.' },
  session: {
    title: 'Sessions',
    doc: 'What a client has seen travels with it, in a token (`X-Kvorum-Session`), so that it reads its own writes on any replica.',
  },
  auth: {
    title: 'Users',
    doc: 'Who may use the cluster: docs/security.md. Users are created with `kvorum user create`, or the first one here; without any, everybody may do everything.',
  },
  api: { title: 'Client interfaces', doc: 'HTTP and the Redis protocol.' },
  supervisor: { title: 'Supervisor', doc: 'What happens to a replica that crashes.' },
  log: { title: 'Log messages', doc: 'Written to standard error, one JSON object per line.' },
};

const BY_PATH: ReadonlyMap<string, OptionSpec> = new Map(OPTIONS.map((spec) => [spec.path, spec]));

/**
 * The option that a concrete path names: `replicas.n1.peer` finds `replicas.*.peer`. Undefined for what is no option.
 */
export function findOption(path: string): OptionSpec | undefined {
  return BY_PATH.get(path.replace(/^(replicas|keyspaces)\.[^.]+\./, '$1.*.'));
}
