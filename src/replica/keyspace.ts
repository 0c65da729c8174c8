/**
 * The contract for reading and writing data. Managing a group is another interface: group-admin.ts.
 *
 * Everything runs on the replica's event loop, and nothing returns a promise: a waiter is called once, in the turn in
 * which the answer is known. Writes that are submitted to one keyspace one after another are applied in that order.
 */
import type { Author } from '../base/author.js';
import type { ReplicaId, Revision, Term } from '../base/brand.js';
import type { Dot } from '../base/dot.js';
import type { KvorumError } from '../base/errors/error.js';
import type { History, Label } from '../base/session-format.js';
import type { Reply } from '../commands/types.js';
import type { EngineName } from '../config/topology.js';
import type {
  CallWords,
  CallRequest,
  Command,
  CommandResult,
  KeyString,
  KvReader,
  PutValue,
  ScanOptions,
  ValueRef,
} from '../kv/types.js';
import type { ChangeFeed } from './change-feed.js';
import type { GroupAdmin, LeaderlessWrites } from './group-admin.js';

export interface WriteWaiter {
  /** The client that writes; absent unless the cluster has an archive. A waiter that wraps another passes it on. */
  readonly author?: Author | undefined;
  /**
   * How long a local member waits for the outcome of a proposed write, if that is longer than for other writes. It is
   * for a write whose result cannot be had again, such as a pop.
   */
  readonly patienceMs?: number;
  /**
   * True once the write is no longer wanted. If this replica has yet to send it, or would send it again, it then has no effect:
   * it is refused, or answered without replies.
   */
  readonly isWithdrawn?: (() => boolean) | undefined;
  /** Set if the waiter consults the local member, so that the write cannot be passed on to another replica. */
  readonly needsMember?: true;
  /**
   * Reports a single unconditional put without allocating a result (see ResultSink.onPut). In a leaderless keyspace,
   * `dot` identifies the write and `revision` is its Lamport counter.
   */
  onPut(token: number, created: boolean, revision: Revision, dot?: Dot): void;
  onResult(token: number, result: CommandResult): void;
  /** Reports a failed write. It had no effect, unless the code is `outcome_unknown` or `storage_failed`. */
  onError(token: number, error: KvorumError): void;
}

export interface ReadWaiter {
  /**
   * Set if the waiter handles `checkpoint_corrupt` and UnderRepair itself, and so may omit the keys of a local read.
   * Otherwise routing repeats the read at other replicas, which need its keys, range or call.
   */
  readonly repeatsItself?: true;
  /** Set for a barrier, which reads no key, and so is served while a rewind has closed the group. */
  readonly passesRewind?: true;
  /** Reports that a read of `readInOrder` has left the write path, so that a later write could overtake it. */
  onDetached?(token: number): void;
  /**
   * Serves the read; `reader` is valid only during this call. `reply` is the result of `ReadOptions.call` if the
   * partition is on another replica; if it is undefined, the reader holds the data and the waiter runs the call itself.
   * If the reader throws `checkpoint_corrupt`, the waiter lets it pass without having answered, and is called again.
   */
  onReadable(token: number, reader: KvReader, reply?: Reply): void;
  onError(token: number, error: KvorumError): void;
}

/**
 * The read consistencies of a Raft keyspace. `bounded` reads the local state unless it is older than
 * ReadOptions.maxStalenessMs.
 */
export type OrderedConsistency = 'linearizable' | 'lease' | 'stale' | 'bounded';
/**
 * The read consistencies of a semisync keyspace, all of which show only writes acknowledged by a write quorum. `leader`
 * reads the leader's state, `strong` confirms its leadership first, and `follower` reads the local state.
 */
export type SemisyncConsistency = 'leader' | 'strong' | 'follower' | 'bounded';
/**
 * The consistency levels: how many members, including this one, must have a write before it is acknowledged (in every
 * engine), and how many a leaderless read asks. `session` and `one` mean this member (all levels honour session
 * tokens); `quorum` a majority; `local_one` and `local_quorum` one member and a majority of the region; `each_quorum` a
 * majority of every region. R + W > N with last-writer-wins is not linearizable, and is never called so.
 */
export const LEVELS = ['session', 'one', 'local_one', 'quorum', 'local_quorum', 'each_quorum', 'all'] as const;
export type Level = (typeof LEVELS)[number];
/** The consistency of a read in any engine; `bounded` exists in all of them. */
export type Consistency = OrderedConsistency | SemisyncConsistency | Level;

/**
 * A session's position in one keyspace: a revision if it has a leader, else dots and the highest Lamport counter.
 * session/token.ts encodes it for clients.
 */
export interface Seen {
  readonly revision?: Revision;
  /** The semisync epoch of `revision`, which detects that a forced promotion has discarded it. */
  readonly epoch?: Term;
  readonly dots?: readonly Dot[];
  readonly counter?: number;
  /** The position per partition, which replaces the other fields in a partitioned keyspace. */
  readonly partitions?: ReadonlyMap<number, Seen>;
}

export interface RequestOptions {
  /** Set for a request with many keys or arguments: routing calls it in long loops, so that heartbeats go on. */
  readonly onProgress?: () => void;
  /**
   * Writes that must be applied here first. The request waits for them, and on timeout fails naming the missing ones.
   */
  readonly seen?: Seen;
  /** The session's position in a keyspace with a `lineage`, which translates it into `seen` when the request runs. */
  readonly position?: Position;
  /**
   * Set if `position` omits writes that the session saw this many ms ago: all writes acknowledged by then must be
   * applied.
   */
  readonly unlistedMs?: number;
  /** How long to wait for the session's writes; session.waitMs is the default and the maximum. */
  readonly waitMs?: number;
  /** The partitions (at least one) that a request without keys covers; all by default. */
  readonly partitions?: readonly number[];
}

/** The members known to have a write on disk when it is acknowledged. */
export interface Acknowledged {
  /** The number of members that the write's level required. */
  readonly required: number;
  /** The number of acknowledging members per region; null if only the leader knows which members they were. */
  readonly regions: ReadonlyMap<string | null, number> | null;
}

export interface WriteOptions extends RequestOptions {
  /** Called after a wait for the session; throws if the client has lost the permission to write meanwhile. */
  readonly checkRights?: () => void;
  /**
   * The write's consistency level; by default the keyspace's `writes`. A leader-based engine's own quorum always
   * applies.
   */
  readonly level?: Level;
  /** For a forwarded write, the replica that the client contacted, whose region counts as the local one. */
  readonly askedAt?: ReplicaId;
  /** Called with the acknowledging members when the write has succeeded, before the waiter is called. */
  readonly onAcknowledged?: (acknowledged: Acknowledged) => void;
  /** In a sibling keyspace, the causal context of the preceding read; the write replaces the values that it covers. */
  readonly context?: readonly Dot[];
  /**
   * In a sibling keyspace, replaces all values that this replica has, for clients without a context such as Redis' SET.
   */
  readonly replacesAll?: true;
  /** Set by a restore or an import, which the keyspace's bound must not stop half-way. */
  readonly ignoresBound?: true;
  /** Set by the rewind that has closed a leaderless keyspace. */
  readonly rewindId?: number;
  /** Set for a put whose reply tells whether the key existed; leaderless keyspaces then avoid a damaged copy. */
  readonly reportsCreation?: true;
  /** The value's expiry as Unix time in milliseconds; leaderless keyspaces only. */
  readonly expiresAtMs?: number;
}

export interface ReadOptions extends RequestOptions {
  /**
   * The keys to be read, which select the partitions and which levels above `one` fetch from other members. Absent for
   * a scan, which those levels refuse.
   */
  readonly keys?: readonly KeyString[];
  /**
   * The range to be scanned, which is all that is fetched from remote partitions. A scan of them outside this range, or
   * without one, returns no items and a `next` key.
   */
  readonly range?: ScanOptions;
  /** Set if the values of `range` are not needed: items from remote partitions may then have empty ones. */
  readonly keysOnly?: true;
  /** Set if the read is no use of its keys, for the replica that serves a remote partition. */
  readonly noTouch?: true;
  /**
   * A read-only command or script, which then runs on a replica that holds the partition of `keys` (see
   * routing/read-call.ts). Required for calls that read more than the keys they name.
   */
  readonly call?: CallRequest;
  /**
   * Lets another replica hold the answer to a supply `call` (routing/supply.ts) for one key until it would wake a
   * blocked call, at most for the request timeout. A local member answers at once.
   */
  readonly holds?: true;
  /** Called for each partial copy that is fetched from another replica, with the set that records reads beyond it. */
  readonly onFetched?: (misses: ReadonlySet<KeyString | null>) => void;
  /** Set for a repeated read, which other replicas answer for the partitions whose local copy is damaged. */
  readonly avoidsDamage?: true;
  /** Set for a client without a session token whose reads must not go back when another holder serves them. */
  readonly isMonotonic?: true;
  /** The staleness bound, required with the consistency `bounded`. */
  readonly maxStalenessMs?: number;
  /** Makes a `bounded` read wait until this member is fresh enough, instead of passing the read to the leader. */
  readonly here?: true;
  /** The members whose acknowledged writes a leaderless `bounded` read must reflect; all others by default. */
  readonly from?: readonly ReplicaId[];
}

export interface Keyspace {
  readonly name: string;
  /** The keyspace's name in session tokens, which includes the layout after a split; defaults to `name`. */
  readonly scope?: string | undefined;
  /** Set while the keyspace is an undeclared database that, as far as known here, has never been written. */
  readonly unwritten?: Unwritten | undefined;
  /** The keyspace's history and layout; absent for a single partition and for the system group. */
  readonly lineage?: KeyspaceLineage | undefined;
  readonly engine: EngineName;
  /** The capabilities of the keyspace's engine. */
  readonly can: Capabilities;
  /** The limits of new writes. Longer keys may exist, up to `LIMITS.keyBytesCeiling`. */
  readonly limits: { readonly keyBytes: number; readonly valueBytes: number };
  /** The consistency of reads that specify none; /admin/read-policy changes it at run time. */
  defaultConsistency: Consistency;
  /**
   * The hot path: one unconditional put without a client session. The bytes are copied before the call returns. The
   * caller must have checked the sizes against `limits`; a violation is an InvariantViolation.
   */
  put(key: ValueRef, value: PutValue, waiter: WriteWaiter, token: number, options?: WriteOptions): void;
  /**
   * The hot path of a light call (commands/light.ts), whose bytes are copied into a local batch. Returns false, without
   * taking the call, if it has to be held, forwarded, measured or refused: use `submit` then.
   */
  call?(name: string, words: CallWords, waiter: WriteWaiter, token: number): boolean;
  /**
   * Submits any command, which is encoded before the call returns. A leaderless keyspace accepts only single
   * unconditional puts and deletes, and refuses conditions, increments, appends, atomic batches and client sequence
   * numbers with `unsupported_by_engine`. A merging one also accepts calls, increments and batches (`runsCalls`).
   */
  submit(command: Command, waiter: WriteWaiter, token: number, options?: WriteOptions): void;
  /**
   * Reads at a consistency that the engine must support. All linearizable reads of one turn share one read index round.
   */
  read(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void;
  /**
   * Orders a read among the pending writes submitted here: it sees all earlier ones and no later one. Returns false,
   * without taking the read, if that is not possible now; use `read` after the writes are answered. The waiter is never
   * called synchronously. `keys` is as in ReadOptions.
   */
  readInOrder(consistency: Consistency, waiter: ReadWaiter, token: number, keys?: readonly KeyString[]): boolean;
  /** The change feed; absent if remote or partitioned (each partition has one). A leaderless one is silent until it merges. */
  readonly feed?: ChangeFeed | undefined;
  /** The keyspace's partitions; absent if it is a single group. */
  readonly partitions?: Partitions | undefined;
  /** Set if another replica serves the reads, which must then declare their keys or range, as at levels above `one`. */
  readonly isRemote?: true | undefined;
  /** Whether a write may be held now, and then take another route than the reads before it. */
  readonly isRerouting?: boolean;
  /** The applied state of the serving local member; null or absent without one. */
  readonly reader?: KvReader | null | undefined;
  /** Whether the group is remote only until its local member is repaired. */
  readonly isUnderRepair?: boolean | undefined;
  /** The error with which the serving local member of a leaderless group refuses all reads; otherwise absent. */
  readonly readRefusal?: KvorumError | undefined;
  /** Whether other replicas are about to serve the group, if its local copy has just shown damage. */
  readonly expectsHandover?: boolean | undefined;
  /** The write settings of a leaderless keyspace; null for a keyspace with a leader. */
  readonly leaderless: LeaderlessWrites | null;
  /** `semisync` groups only: the epoch of the last applied entry, which is part of session tokens. */
  readonly epoch?: Term | undefined;
  /** The group's management interface; null unless the keyspace is one group of which this replica is a member. */
  readonly admin: GroupAdmin | null;
  /** The current leader as far as known here; always null in a leaderless keyspace. */
  leader(): { readonly id: ReplicaId; readonly http: string | null; readonly isSelf: boolean } | null;
}

export interface Unwritten {
  readonly database: number;
  /** The default keyspace, whose options the database will get, and whose status it reports until then. */
  readonly like: Keyspace;
  /** A new keyspace that stays empty. It answers at once, and refuses a command that would change it as `starting`. */
  empty(): Keyspace;
}

/** The partitions of a keyspace whose keys are spread over several groups. */
export interface Partitions {
  /** The groups by partition number; each must be asked only about its own keys. */
  readonly groups: readonly Keyspace[];
  /** The seed of the key hash; undefined if each partition is a range of Redis Cluster hash slots. */
  readonly hashSeed: number | undefined;
  /** The partition of a key. */
  of(key: KeyString): number;
  /** Whether each partition is assigned to a subset of the replicas by the system group. */
  readonly arePlaced: boolean;
  /** Whether this replica holds the partition; requests for other partitions are forwarded. */
  isHere(partition: number): boolean;
  /** The semisync epoch of the replica that answered for the partition; valid only inside the waiter's callback. */
  epochOf(partition: number): Term | undefined;
}

/**
 * A reader's progress per partition: a revision (with its epoch) or dots. Partitions that it has not read are absent.
 */
export type Marks = ReadonlyMap<number, Seen>;

/** A position in a keyspace. Session tokens, watch ids and listings all carry one, and only `locate` interprets it. */
export interface Position {
  /** The history of the position; null for the current one, as with the bare revisions from which a watch may begin. */
  readonly history: History | null;
  /** The number of partitions that the marks refer to; null for the keyspace's original layout. */
  readonly partitions: number | null;
  readonly marks: Marks;
}

/** The history and the layout of a keyspace, as one replica knows them. */
export interface Lineage extends Label {
  /** `history.created` before any recovery of a partition; the same if absent. */
  readonly creation?: number;
  /** The former cluster's identity, and its system group's last revision, for each `kvorum recover` that kept a keyspace of this name. */
  readonly recoveries?: readonly { readonly cluster: string | null; readonly revision: number }[];
  /** The last forced semisync epoch of each group that a split has replaced, keyed `<partitions>/<partition>`. */
  readonly forcedEpochs?: Readonly<Record<string, Term>> | undefined;
}

/** The groups that the last split has replaced. They serve no requests; only their feeds are read. */
export interface Parents {
  readonly lineage: Lineage;
  readonly groups: readonly Keyspace[];
}

/** The lineage of one creation of a keyspace at this replica, and the means to wait for its changes. */
export interface KeyspaceLineage {
  readonly current: Lineage;
  readonly history: History;
  /** The lineage as a session token names it. */
  readonly label: string;
  /** The error for requests after the keyspace was dropped; null while it exists. */
  readonly ended: KvorumError | null;
  /** The parents of the last split; null if it was too long ago, or there was none since the replica started. */
  readonly parents: Parents | null;
  /** Calls `listener` whenever the cluster metadata has changed; returns a function that unsubscribes. */
  listen(listener: () => void): () => void;
  /**
   * Calls `done` with the marks in the present layout once this replica has reached the position's history and layout.
   */
  reach(
    position: Position,
    waitMs: number | undefined,
    done: (marks: Marks) => void,
    fail: (error: KvorumError) => void,
  ): void;
  /** Calls `then` when the cluster's identity is known, or after session.waitMs. */
  whenIdentified(then: () => void): void;
}

/**
 * The capabilities of an engine. Refusals, forwarding and the API's descriptions derive from this table, to which a new
 * engine adds a row.
 */
export interface Capabilities {
  /**
   * Whether writes are totally ordered, as conditions, increments, appends, atomic batches and client sessions require.
   */
  readonly order: boolean;
  /** Whether values may have a time to live. */
  readonly expiry: boolean;
  /** Whether the engine has an adjustable write quorum; its followers do not forward requests that need the leader. */
  readonly writeQuorum: boolean;
  /** The read consistencies that the engine supports, by its own names. */
  readonly reads: ReadonlyMap<string, Consistency>;
  /** Further accepted consistency names, each mapped to one that is at least as strong (see `sharedNames`). */
  readonly aliases: ReadonlyMap<string, Consistency>;
  /** Other engines' consistency names that are refused, each with the closest alternative to suggest. */
  readonly nearest: ReadonlyMap<string, string>;
}
