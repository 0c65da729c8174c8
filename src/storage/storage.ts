import type { Seats } from '../base/seats.js';
import type { AddressEntry } from '../base/addresses.js';
import type { GroupId, LogIndex, OriginId, ReplicaId, Term } from '../base/brand.js';
import type { NumberClaim } from '../base/databases.js';
import type { KvorumError } from '../base/errors/error.js';
import type { Entry } from '../engines/entry.js';
import type { TermStart } from '../engines/log/term-starts.js';
import type { HardState } from '../engines/raft/events.js';
import type { MembershipPair, PlacedMembership } from '../engines/raft/membership.js';
import type { PlacedQuorum } from '../engines/semisync/messages.js';
import type { RepairRecord } from './repair-record.js';
import type { ReserveFile } from './reserve.js';
import type { RunStats } from './runs/stats.js';
import type { Loan, RecordCursor } from '../kv/records.js';

/**
 * The contract of a replica's storage: one write-ahead log for all groups, and one checkpoint store per group. `wal/`
 * and `runs/` implement it on disk, `memory/` without one; test/contract/storage.ts runs against both.
 */

/** One record of the write-ahead log, which all groups of a replica share. */
export type LogRecord =
  | { readonly kind: 'entry'; readonly group: GroupId; readonly entry: Entry }
  | {
      readonly kind: 'hardState';
      readonly group: GroupId;
      readonly hardState: HardState;
      /** The membership pair; null for semisync groups, which do not store one here. */
      readonly memberships: MembershipPair | null;
    }
  /** Records a durable checkpoint at (index, term), which voids a log that ends before it or conflicts with it. */
  | {
      readonly kind: 'checkpoint';
      readonly group: GroupId;
      readonly index: LogIndex;
      readonly term: Term;
      /** True if the checkpoint is of another history (semisync, forced promotion): the log restarts, maybe lower. */
      readonly replaces?: boolean;
      /** Only from `Storage.setAside`, with `replaces` at index 0: voids the hard state and the origin logs too. */
      readonly resets?: boolean;
    };

export interface RecoveredGroup {
  readonly hardState: HardState | null;
  /** The membership pair stored with the last hard state. */
  readonly memberships: MembershipPair | null;
  /** Index of the entry before the first of `entries`; 0 for a new group. */
  readonly baseIndex: LogIndex;
  readonly baseTerm: Term;
  readonly entries: readonly Entry[];
}

export interface RecoveryReport {
  readonly segments: number;
  readonly records: number;
  readonly bytes: number;
  /** The torn tail that recovery truncated, with the file to which its bytes were saved; null if there was none. */
  readonly tornTail: {
    readonly file: string;
    readonly offset: number;
    readonly bytes: number;
    readonly savedAs: string;
  } | null;
}

/**
 * The write-ahead log. Appends become durable in order, and wait for space on a full disk. The first failed write or
 * fsync poisons the log: `onFailed` is called once and no later append completes (rule F1).
 */
export interface Log {
  readonly recovered: ReadonlyMap<GroupId, RecoveredGroup>;
  readonly report: RecoveryReport;
  /**
   * Appends the records of one turn as one atomic unit. Calls `done`, never synchronously, once they and all earlier
   * records are durable, or merely written if `sync` is false. Appends made during an fsync share the next one (group
   * commit).
   */
  append(records: readonly LogRecord[], sync: boolean, done: () => void): void;
  /**
   * Compacts the log of `group` up to and including the entry (index, term). A segment is deleted once no group needs
   * it.
   */
  cut(group: GroupId, index: LogIndex, term: Term): void;
  /** Milliseconds for which the current fsync has been running; 0 if none is, even while waiting for disk space. */
  stalledMs(): number;
  /** The number and the total duration of the appends' fsyncs so far; absent without a disk. */
  readonly syncs?: { readonly count: number; readonly totalMs: number };
  /** Adds an fsync to `syncs`, unless one is running. */
  probe?(): void;
  readonly failed: Error | null;
  /** Total size of the log on disk. */
  readonly bytes: number;
  /** Log bytes from the oldest segment that `group` still needs; 0 if it needs only the active segment. */
  heldBytes(group: GroupId): number;
  /** The index to which `group` must compact to free all segments over `bytes` behind the log's end; 0 if none. */
  heldBefore(group: GroupId, bytes: number): number;
  /**
   * The index to which `group` must compact for the log to shrink to `bytes`, or to its active segment, and to lose its
   * damaged segments; 0 if none.
   */
  heldBeyond(group: GroupId, bytes: number): number;
  /** Waits for pending appends, fsyncs, and closes the files. */
  close(): Promise<void>;
}

/** The log position and metadata of a checkpoint; `meta` is opaque to the storage. */
export interface CheckpointMark {
  readonly index: LogIndex;
  readonly term: Term;
  /** The membership active at `index` (rule M9). */
  readonly membership: PlacedMembership;
  /** Semisync only: the write quorum that applies after `index` (rule Q3). */
  readonly quorum?: PlacedQuorum;
  /** The starts of the latest terms up to `index`; absent if no leader-based member of 0.8 or later wrote the mark. */
  readonly termStarts?: readonly TermStart[];
  readonly meta: Uint8Array;
}

/** One change between two checkpoints. Keys are byte strings (U+0000 to U+00FF); a null value deletes the key. */
export type CheckpointChange = readonly [key: string, value: Uint8Array | null];

/** The keys in [start, end); a null `end` means no upper bound. */
export type KeyRange = readonly [start: string, end: string | null];

/** Reads a group's last durable checkpoint as an ordered byte map. Reads are synchronous. */
export interface CheckpointReader {
  /** Returns the value of `key`, which the caller may retain. */
  get(key: string): Uint8Array | undefined;
  /** Like `get` without the copy: the bytes are valid only until the next call of any store on this thread. */
  peek?(key: string): Uint8Array | undefined;
  has(key: string): boolean;
  /**
   * Iterates over [start, end) in byte order, or with `isReverse` from the highest key down; a null `end` means no
   * upper bound. The iterator keeps files from being deleted until it is exhausted or its `return` is called.
   */
  range(
    start: string,
    end: string | null,
    isReverse?: boolean,
    loan?: Loan,
  ): Iterable<readonly [key: string, value: Uint8Array]>;
  /** See KvBase.cursor. */
  cursor?(prefix: string, start: string, end: string, isReverse: boolean, loan?: Loan): RecordCursor;
  /** The seats of the records in [start, end), for one turn. A borrowed value lasts until the next read. */
  seats?(start: string, end: string, loan?: Loan): Seats<readonly [key: string, value: Uint8Array]>;
}

/** The state of one group as of its last checkpoint. */
export interface CheckpointStore extends CheckpointReader {
  /** Position and metadata of the last checkpoint; null for a new group. */
  readonly mark: CheckpointMark | null;
  /**
   * Writes the changes and the mark in one atomic, durable transaction, in time slices that keep the event loop
   * responsive. Readers see the old state until the promise resolves. Rejects with `storage_failed`, leaving the old
   * checkpoint intact.
   *
   * The `dropped` ranges are deleted before the changes apply, at a cost that does not depend on the number of their
   * keys. Changes may come in any order, and the last one of a key wins. Each value is copied before the next change
   * is taken, so the iterator may reuse one buffer.
   *
   * The promise resolves late while compaction is behind. That is the store's backpressure: the caller must bound what
   * it accumulates meanwhile.
   */
  write(mark: CheckpointMark, changes: Iterable<CheckpointChange>, dropped?: readonly KeyRange[]): Promise<void>;
  /** Lets writes and merges take some seconds longer, in favour of requests, or ends that. Absent in stores without jobs. */
  setPaced?(isPaced: boolean): void;
  /** Aborts a write in progress, for shutdown. Absent in stores whose writes are quick. */
  interrupt?(): void;
  /** Starts to drop even small amounts of garbage, because the disk is nearly full. Absent in stores without compaction. */
  reclaim?(): void;
  /** True while a compaction that drops garbage is under way. */
  readonly isReclaiming?: boolean;
  /**
   * Opens a consistent snapshot of the last checkpoint for streaming. The caller must close it. A store that cannot
   * give the wanted format gives `pairs`, the default.
   */
  openSnapshot(format?: SnapshotFormat): SnapshotSource;
  /** Starts receiving a snapshot, which replaces the state only when `finish` resolves. At most one at a time. */
  openInstall(): SnapshotSink;
  /** Opens a branch of the last checkpoint, which the caller closes before the store. */
  openBranch(): CheckpointBranch;
  /** Opens an empty spool beside the checkpoint. */
  openSpool(): Spool;
  /** Size of the checkpoint on disk, for metrics. */
  readonly bytes: number;
  close(): Promise<void>;
}

/** A copy-on-write copy of a checkpoint. The store and the branch are written independently, and a crash discards the branch. */
export interface CheckpointBranch extends CheckpointReader, Pick<CheckpointStore, 'close' | 'mark' | 'write'> {
  /** Replaces the store's checkpoint by the branch, with the guarantees of a `write` of the store. Only `close` may follow. */
  promote(): Promise<void>;
}

/** A temporary queue of records that may exceed memory. A crash discards the spool. */
export interface Spool {
  /** Appends a record, which must not change. Throws storage_failed. */
  push(record: Uint8Array): void;
  /** Removes the oldest record; null if the spool is empty. Throws storage_failed or checkpoint_corrupt. */
  shift(): Uint8Array | null;
  close(): void;
}

/** Every store reads `pairs`. `runs` is the files of a run store, and other stores refuse its second chunk. */
export type SnapshotFormat = 'pairs' | 'runs';

export interface SnapshotSource {
  readonly mark: CheckpointMark;
  /** Point and range reads of the same checkpoint, until `close`. Absent in the format `runs`. */
  readonly reader?: CheckpointReader | undefined;
  /** Returns the next self-contained, checksummed chunk of about `maxBytes` at most; null at the end. */
  next(maxBytes: number): Uint8Array | null;
  close(): void;
}

export interface SnapshotSink {
  /** Stores the next snapshot chunk. Throws checkpoint_corrupt if its checksum is wrong. */
  write(chunk: Uint8Array): void;
  /** Makes the snapshot durable and replaces the group's checkpoint by it (rule S3). Resolves to its mark. */
  finish(): Promise<CheckpointMark>;
  abort(): void;
}

/** A founding replica of a cluster. `folder` is the id of its data directory, or null if unknown. */
export interface FirstReplica {
  readonly id: ReplicaId;
  readonly folder: string | null;
}

/** The bootstrap state in a data directory (see Formation in peer.proto). Fields are named as in the file IDENTITY. */
export interface BootstrapRecord {
  /**
   * The founding replicas with their data directories. Immutable once durable, since peers may have completed the
   * bootstrap on its strength. Empty if not prepared yet, or if the cluster predates bootstrap records; in that case
   * the directory ids are filled in as they become known.
   */
  readonly prepared: readonly FirstReplica[];
  /** True once all of `prepared` have persisted the same list, so that the cluster exists. */
  readonly formed: boolean;
  /** True if the replica is no founder, but was added later or waits to be. */
  readonly joining: boolean;
  /**
   * The reason for which a member permanently refused this data directory before bootstrap: a wiped disk or a removed
   * replica. Such a replica never bootstraps, since with other refused ones it would create a second cluster.
   */
  readonly refused?: string;
  /** Replicas removed by `kvorum recover`. Their data belongs to the former cluster, and their ids are never reused. */
  readonly removed?: readonly ReplicaId[];
}

/** Header of a lost-writes file: describes entries rolled back when a group's log was replaced (rule Q5). */
export interface LostWritesHead {
  readonly group: GroupId;
  /** The epoch whose log replaced the lost entries. */
  readonly epoch: number;
  readonly fromIndex: number;
  readonly toIndex: number;
  /** Epoch of the last lost entry. */
  readonly lastEpoch: number;
  readonly entries: number;
  /** Number of commands in the lost entries; `acknowledged` counts those known here to have been acknowledged. */
  readonly writes: number;
  readonly acknowledged: number;
  /**
   * Number of further commands that may have been acknowledged: only the former leader knows, and a restart loses the
   * commit index. Meaningful only if an epoch after `firstEpoch` began by force. Older files omit both fields, which
   * then mean all further commands and epoch 0.
   */
  readonly unsure?: number;
  /** Epoch of the first lost entry. */
  readonly firstEpoch?: number;
  readonly commit: number;
  /** False if the logs could not be compared, so that some of the entries may be in the new log after all. */
  readonly certain: boolean;
  /** True if the histories diverge before the first entry, so that more writes were lost in a replaced checkpoint. */
  readonly beforeLog: boolean;
}

export interface LostWritesFile {
  readonly file: string;
  readonly head: LostWritesHead;
  /** Description of the file's damage, or null. A damaged header is reconstructed from the file name. */
  readonly damage: string | null;
}

export interface LostWritesContent extends LostWritesFile {
  /** The leading lost entries, up to the requested size or the first damage. */
  readonly entries: readonly Entry[];
}

/** The store of lost-writes files. Only an operator ever changes or removes them. */
export interface LostWritesStore {
  /** Durably saves lost entries and returns the file name. Throws storage_failed, after which the replica must stop. */
  save(head: LostWritesHead, entries: readonly Entry[]): string;
  /** Lists a group's lost-writes files, newest epochs first, up to a few hundred. */
  list(group: GroupId): readonly LostWritesFile[];
  /** Reads about `bytesMax` of a lost-writes file; null if the group has no such file. */
  read(group: GroupId, file: string, bytesMax: number): LostWritesContent | null;
}

/** A group's checkpoint that is damaged, or lacks a file. */
export interface Damage {
  readonly group: GroupId;
  /** Has the code checkpoint_corrupt, and names the file. */
  readonly error: KvorumError;
  /** `read` includes scans, snapshots and flushes. After `compaction` the store compacts no more. */
  readonly foundBy: 'read' | 'compaction' | 'scrubber';
}

export interface ScrubStats {
  bytes: number;
  passes: number;
  /** The damaged or missing files that were found, by kind. */
  readonly damaged: Record<'identity' | 'segment' | 'manifest' | 'table', number>;
}

/** A group's member, which checkpoints and then compacts its logs as far as `Log.heldBeyond` asks for `logBytes`. */
export interface Reclaimable {
  reclaim(order: {
    readonly logBytes: number;
    readonly snapshotBytes: number;
    readonly isShort: boolean;
  }): Promise<void>;
}

/** The scrubber of a storage, which verifies all files in the background. */
export interface Scrubbing {
  readonly stats: Readonly<ScrubStats>;
  /** The number of damaged WAL segments that are still needed. While there is one, a restart finds the WAL damaged. */
  readonly damagedSegments: number;
  /** Sets the members whose checkpoints make a damaged WAL segment unnecessary. */
  watch(members: ReadonlyMap<GroupId, Reclaimable>): void;
  /** Verifies the tables of a group now, without the rate limit. Damage is announced before the promise resolves. */
  verify(group: GroupId): Promise<void>;
}

/** Keeps the batches of a leaderless group from the time that its logs are voided until it is rebuilt. */
export interface Salvage {
  /** The stored batches, without damaged ones. */
  read(group: GroupId): readonly Uint8Array[];
  /** Durably replaces the group's batches. Throws a system error. */
  write(group: GroupId, batches: readonly Uint8Array[]): void;
}

export interface Storage {
  readonly log: Log;
  /** The reserve file for a full disk; null for in-memory storage. */
  readonly reserve: ReserveFile | null;
  readonly lostWrites: LostWritesStore;
  /**
   * The random, permanent id of the data directory (rule M4); null for in-memory storage. A replica that returns with
   * another id has lost its votes and acknowledgements.
   */
  readonly folder: string | null;
  /** The bootstrap record; null for a new data directory or in-memory storage. */
  readonly formation: BootstrapRecord | null;
  /** Durably stores the bootstrap record. Throws storage_failed, after which the replica must stop. */
  recordBootstrap(record: BootstrapRecord): void;
  /** The id of the history that the data belongs to; null until it is known, and for in-memory storage. */
  readonly history: string | null;
  /** Durably stores or erases the history id. Throws storage_failed. */
  recordHistory(history: string | null): void;
  /** The recorded feature level; 0 in a new directory, until all members have been up. */
  readonly featureLevel: number;
  /** Durably raises the feature level, after which older versions refuse the directory. Throws storage_failed. */
  recordFeatureLevel(level: number): void;
  /** The state of self-repair. */
  readonly repair: RepairRecord;
  /** Durably replaces the state of self-repair. Throws storage_failed. */
  recordRepair(record: RepairRecord): void;
  /** Absent without a data directory. */
  readonly salvage?: Salvage;
  /** The longest time for which a lease promise of this replica may hold; 0 if it makes none. */
  readonly promiseMs: number;
  /** Durably replaces that time. Throws storage_failed. */
  recordPromise(promiseMs: number): void;
  /** The heap limit that each peer has last reported. */
  readonly peerHeapsMiB: Readonly<Record<string, number>>;
  /** Durably replaces the heap limits of the peers. Throws storage_failed. */
  recordPeerHeaps(heapsMiB: Readonly<Record<string, number>>): void;
  /** The keyspaces of the topology at the last start, in its order, and then the removed ones that still have data. */
  readonly formerKeyspaces: readonly string[];
  readonly numberClaims: readonly NumberClaim[];
  /** Durably replaces `numberClaims`. Throws storage_failed. */
  recordNumberClaims(claims: readonly NumberClaim[]): void;
  /** The addresses that the replicas have last stated. */
  readonly addresses: readonly AddressEntry[];
  /** Durably replaces the stated addresses. Throws storage_failed. */
  recordAddresses(addresses: readonly AddressEntry[]): void;
  /**
   * Returns the identity under which this replica writes in leaderless groups. The first call durably increments the
   * boot count; later calls return the same identity. A new writer id is generated for a new data directory, and
   * whenever the log's tail may be lost: after an unclean exit without fsync (rule G1).
   */
  beginWriting(): WritingIdentity;
  /**
   * Durably starts a new writer id, because this data directory lacks writes of the old one. It is greater than the
   * old one and than this replica's origins in `above`. Like `beginWriting`, throws storage_failed.
   */
  renewWriterId(above?: readonly OriginId[]): WritingIdentity;
  /**
   * Opens or creates a group's checkpoint store. Throws checkpoint_corrupt or storage_failed. Pass `none` for a
   * leaderless group, which has one log per origin and none of its own to reconcile with the checkpoint.
   */
  checkpoint(group: GroupId, log?: 'own' | 'none'): CheckpointStore;
  /** The figures of all run stores, for metrics. Absent for in-memory storage. */
  runStats?(): RunStats;
  /** Absent for in-memory storage, and if scrubbing is off. */
  readonly scrubber?: Scrubbing | undefined;
  /** The groups that have a log or a checkpoint here. */
  groups(): readonly GroupId[];
  /** Deletes the log and checkpoint of a dropped group. Its member must be closed, and the id is never used again. */
  forget(group: GroupId): Promise<void>;
  /**
   * Registers a listener for damage in open checkpoints, which is never called synchronously. It is called once per
   * group until that is set aside, and once more if a compaction then meets the damage too.
   */
  onDamaged(listener: (damage: Damage) => void): void;
  /** Closes a group's store, if it is open. The next `checkpoint` opens it again. */
  closeCheckpoint(group: GroupId): Promise<void>;
  /**
   * Moves a group's checkpoint to `set-aside/` and voids its logs and hard state, so that it is a new group under the
   * same id. Its member must be closed, and so must its store unless that has no mark. If a crash comes before the next
   * append completes, the group may be found damaged instead. Throws storage_failed.
   */
  setAside(group: GroupId): void;
  /**
   * Deletes the oldest entries of `set-aside/` beyond 8 or a tenth of the disk, and even the newest if writes need its
   * room, or to free `wantedBytes`. Call it only while every group has a sound copy, since an entry may hold the last good one.
   * `keepsDirectories` spares whole data directories. Throws storage_failed.
   */
  pruneSetAside(wantedBytes?: number, keepsDirectories?: boolean): void;
  /** Size of the files in `set-aside/`. */
  readonly setAsideBytes: number;
  /** Registers a listener for the first storage failure, after which the replica must stop. */
  onFailed(listener: (error: Error) => void): void;
  close(): Promise<void>;
}

export interface WritingIdentity {
  /** The writer id: 12 hex digits of its creation time in Unix milliseconds and 4 random ones. Increases. */
  readonly incarnation: string;
  readonly boot: number;
  /**
   * True if the writer id was created in this run, and so has no writes yet. An older writer id can also be new to
   * one group, if its origin has no position there.
   */
  readonly fresh: boolean;
}

export interface StorageIdentity {
  readonly cluster: string;
  readonly replica: ReplicaId;
}
