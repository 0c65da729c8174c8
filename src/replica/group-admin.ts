import type { MovingKey } from '../transfer/backup/format/documents.js';
import type { BackupItem } from '../transfer/backup/format/items.js';
import type { GroupId, LogIndex, ReplicaId, Revision, Term } from '../base/brand.js';
import type { EngineStatus } from '../engines/engine.js';
import type { Entry } from '../engines/entry.js';
import type { MemberInfo, MembershipPair, PlacedMembership } from '../engines/raft/membership.js';
import type { CollectionChunk } from '../kv/collections/chunk.js';
import type { Overwritten } from '../kv/dotted/types.js';
import type { LoggedCommand } from '../kv/batch-reader.js';
import type { KeyString } from '../kv/types.js';
import type { BoundStatus } from '../base/eviction.js';

/**
 * Inspection and management of one group through this replica's own member. A keyspace with several partitions has one
 * for each partition that is held here; routing/keyspace-admin.ts combines them.
 */
export interface GroupAdmin {
  status(): KeyspaceStatus;
  /** The group's committed and latest membership, as far as known here. */
  memberships(): MembershipPair;
  /**
   * Transfers leadership to `target`, or if null to the most advanced follower. Rejects with transfer_failed,
   * not_leader, …
   */
  transferLeader(target: ReplicaId | null): Promise<ReplicaId>;
  /** Takes a snapshot of the member's state for a backup; absent if the member cannot make one. */
  copy?(): Promise<StateCopy>;
  /** The log for an archive. */
  readonly log?: GroupLog;
  /**
   * Replicates to all followers now, for a client that waits for more than a quorum; absent if the engine always does.
   * A follower asks its leader to do so, and for the answer that `followerIndexes` shows.
   */
  sendToAll?(): void;
  /** Raft only: the last durable index of each of the leader's voting followers, as far as known here. */
  followerIndexes?(): readonly LogIndex[];
  /** Raft only: whether this member's log is durable up to a committed index. */
  isDurable?(index: LogIndex): boolean;
  /** The leaderless controls; null unless the engine is `lww` or `causal`. */
  readonly leaderless: LeaderlessControl | null;
  /** The semisync controls; null for other engines. */
  readonly semisync: SemisyncControl | null;
}

/** A position in a group's log that means the same at every member (`Cursor` in archive/source.ts). */
export interface LogCursor {
  readonly group: string;
  readonly index: number;
  readonly term: number;
  readonly termId: number;
  readonly vector?: readonly (readonly [origin: string, seq: number, boot: number])[];
}

/** See `Break` in archive/source.ts. */
export type LogBreak = 'compacted' | 'replaced' | 'split' | 'dropped' | 'diverged' | 'lost';

export interface LogSlice {
  /** A batch of a leaderless group has its timestamp beside it. */
  readonly entries: readonly (Pick<Entry, 'kind' | 'payload'> & { readonly timeMs?: number })[];
  /** The position after `entries`. */
  readonly cursor: LogCursor;
  /** True if no write that was acknowledged before the read follows `entries`. */
  readonly isLast: boolean;
  /** Without a leader, `isLast` holds only for this earlier time, and not for the writes of the `unheard` members. */
  readonly completeMs?: number;
  readonly unheard?: readonly ReplicaId[];
  readonly revision: Revision;
  /** The group's time at the read, or at the group's end. */
  readonly groupMs: number;
}

export interface LogSnapshot {
  readonly cursor: LogCursor;
  /** The revision of a snapshot that is the state with which the group began; null for any later snapshot. */
  readonly originRevision: Revision | null;
  /** Returns the next chunk for a SnapshotSink; null at the end. */
  next(): Uint8Array | null;
  close(): void;
}

/** The checkpoint and the applied entries of the local member. Both calls first pass a read barrier at that member. */
export interface GroupLog {
  read(cursor: LogCursor): Promise<LogSlice | LogBreak>;
  /**
   * Resolves to null until an entry has had a timestamp, from which on leaders stamp every batch. With `prefersOrigin`, the
   * snapshot is the state with which the group began, if the member still has that state and all later entries.
   */
  openSnapshot(prefersOrigin?: boolean): Promise<LogSnapshot | null>;
}

/** The last entries of the groups that a split or a drop has lately ended at this replica. */
export interface LogTailReader {
  /** Returns undefined unless the cursor is of such a group. */
  read(cursor: LogCursor): LogSlice | LogBreak | undefined;
}

/** An operator's request to change the membership of a group. */
export type MembershipRequest =
  /** Adds a replica as a learner. */
  | { readonly op: 'add'; readonly member: MemberInfo }
  /** Promotes a learner to a voter. With `untilCaughtUp`, a lagging learner is awaited instead of refused (rule M6). */
  | { readonly op: 'promote'; readonly replica: ReplicaId; readonly untilCaughtUp: boolean }
  /** Removes a learner or a voter permanently (rule M3). */
  | { readonly op: 'remove'; readonly replica: ReplicaId };

/** The membership that resulted from a change. */
export interface MembershipResult extends PlacedMembership {
  /** Whether the membership changed; false if the request was already satisfied. */
  readonly changed: boolean;
}

/** The settings and the clock that writes to a leaderless keyspace depend on. */
export interface LeaderlessWrites {
  /** How concurrent values are resolved: the last writer wins, or they stay as siblings until a write merges them. */
  readonly conflicts: 'lww' | 'siblings' | 'merge';
  /** The expiry time of a value written now with `ttlMs`, in cluster time rather than by the local clock. */
  expiryMs(ttlMs: number): number;
  /** True while writes wait for the peers' clocks. A put then keeps its time to live, which its route converts afterwards. */
  awaitsClocks?(): boolean;
  /** The replica, possibly this one, to which /kvs requests are forwarded (option forwardTo). */
  readonly forwardTo?: ReplicaId | null;
}

/** Inspection and maintenance operations of a leaderless keyspace. */
export interface LeaderlessControl extends LeaderlessWrites {
  /** The last overwritten concurrent values, newest first. */
  overwritten(limit: number): { readonly total: number; readonly entries: readonly Overwritten[] };
  /** Starts an anti-entropy round with every live member now. */
  gossipNow(): void;
  /** Compares range hashes with all members now; resolves to the members that differ at the same vector. */
  scrub(): Promise<readonly ReplicaId[]>;
  readonly tombstones: { readonly count: number; readonly bytes: number };
  /** The minimum of the recent round-trip times of digests to a member; undefined if not measured yet. */
  roundTripMs(member: ReplicaId): number | undefined;
  /** By how many milliseconds each replica's clock is ahead of the cluster's time, as far as known. */
  clocksAheadMs(): ReadonlyMap<ReplicaId, number>;
}

export type { BoundStatus };

export interface KeyspaceStatus {
  readonly keyspace: string;
  readonly partition: number;
  readonly group: GroupId;
  readonly engine: EngineStatus;
  /** The applied revision; in a leaderless keyspace, the Lamport counter of the last applied change. */
  readonly revision: Revision;
  readonly keys: number;
  /** Set shortly after a start, while `keys` is an estimate and an exact count would be slow. */
  readonly isCounting?: boolean;
  /** Number of keys that have expired since the replica started; absent if they are not counted. */
  readonly expiredKeys?: number | undefined;
  /** The number of expired hash fields removed, counted like `expiredKeys`. */
  readonly expiredFields?: number | undefined;
  /** The number of evicted keys, counted like `expiredKeys`. */
  readonly evictedKeys?: number | undefined;
  /** Absent unless the partition is local and has a bound. */
  readonly bound?: BoundStatus | undefined;
  /** The log index of the last checkpoint; in a leaderless keyspace, the number of checkpoints written. */
  readonly checkpointIndex: LogIndex;
  /** Estimated size of the checkpoint plus the log after it; absent if the partition is on other replicas. */
  readonly dataBytes?: number;
  /** The applied feature level, or the lowest of several partitions; absent if leaderless or on other replicas. */
  readonly featureLevel?: number | undefined;
}

/** Inspection and failover operations of a semisync keyspace (rule Q1). */
export interface SemisyncControl {
  /** The number of followers in the group (F in the rules). */
  readonly followers: number;
  /** The epoch of the last entry applied here, which session tokens carry. */
  readonly epoch: Term;
  /** The newest epoch that this replica has led since its start; null if there is none, and while it leads. */
  readonly endedEpoch: Term | null;
  /** The duration of a tick, the unit of the times in the engine's status. */
  readonly tickMs: number;
  /**
   * Changes the write quorum, on the leader only; resolves when the change is committed. Rejects with not_leader,
   * bad_request (outside 1 to F; 0 needs allowAsync), not_enough_replicas, busy or outcome_unknown.
   */
  setWriteQuorum(writeQuorum: number): Promise<QuorumChange>;
  /**
   * Promotes this replica to leader. Rejects with not_enough_promises, diverged, transfer_failed or busy. `force`
   * proceeds with the members that answer, although acknowledged writes may be lost. `writeQuorum` requires `force`
   * (else bad_request) and sets the new epoch's quorum when too few followers are left; the current leader may use it
   * too.
   */
  promote(force: boolean, writeQuorum?: number): Promise<Promotion>;
  /** Promotions and lost writes that this replica knows of, newest first. */
  failovers(): Promise<readonly Failover[]>;
  /** Reads a lost-writes file that `failovers` listed; null if it does not exist. */
  lostWrites(file: string): Promise<LostWrites | null>;
  /**
   * Hashes the whole state at exactly the log position `index`, or if null at the applied index; members that agree get
   * equal digests. Waits until the index is applied; resolves to null if it has been passed, or on timeout.
   */
  digestAt(index: LogIndex | null, timeoutMs: number): Promise<StateDigest | null>;
  /** An upper bound on the age of the locally applied state, in milliseconds; Infinity if unknown. */
  stalenessMs(): number;
}

export interface QuorumChange {
  readonly before: number;
  readonly writeQuorum: number;
  /** The index after which entries need the new write quorum. */
  readonly effectiveIndex: LogIndex;
  /** Number of members that may fail while a lossless promotion remains possible. */
  readonly failoverTolerance: number;
}

export interface Promotion {
  readonly leader: ReplicaId;
  readonly epoch: Term;
  readonly promised: readonly ReplicaId[];
  /** The number of promises that guarantees that no acknowledged write is lost (P in the rules). */
  readonly required: number;
  readonly lossPossible: boolean;
  /** The write quorum with which the new epoch starts. */
  readonly writeQuorum: number;
}

/** The start of an epoch, with the entries that this replica had to discard because of it (rule Q5). */
export interface Failover {
  readonly epoch: Term;
  readonly leader: ReplicaId;
  /** The leader of the previous epoch, if known here. */
  readonly before: ReplicaId | null;
  readonly startIndex: LogIndex;
  /** Whether the epoch began with a forced promotion, with fewer promises than required. */
  readonly forced: boolean;
  /** The entries truncated from this replica's log; null if there were none. */
  readonly discarded: DiscardedWrites | null;
}

export interface DiscardedWrites {
  /** The name of the file in the data directory's `lost-writes` folder. */
  readonly file: string;
  readonly fromIndex: LogIndex;
  readonly toIndex: LogIndex;
  readonly entries: number;
  /** Number of commands in the discarded entries. */
  readonly writes: number;
  /** Number of discarded writes that were certainly acknowledged; possible only after a forced promotion. */
  readonly acknowledged: number;
  /** Number of further discarded writes that may have been acknowledged; possible only after a forced promotion. */
  readonly maybeAcknowledged: number;
  /** Whether the writes are certainly lost; if false, some may be in the new epoch's log after all. */
  readonly certain: boolean;
  /** Set if earlier writes were discarded too, which only the checkpoint held before a full sync replaced it. */
  readonly beforeLog?: boolean;
  /** Describes the corruption, if the file is damaged; the counts then come from its name, or are 0. */
  readonly damage?: string;
}

export interface LostWrites extends DiscardedWrites {
  /** Set if `commands` is incomplete, because of the limit or because the rest of the file is damaged. */
  readonly truncated?: boolean;
  readonly commands: readonly {
    readonly index: LogIndex;
    readonly epoch: Term;
    /** The timestamp of the entry, from which a time to live counts; absent if the entry has none. */
    readonly timeMs?: number;
    readonly command: LoggedCommand;
  }[];
}

export interface StateDigest {
  readonly index: LogIndex;
  readonly revision: Revision;
  readonly keys: number;
  readonly digest: string;
}

/** A point-in-time snapshot of one group's keys, read in chunks while the group keeps running. */
export interface StateCopy {
  /** True if the group was in import mode. */
  readonly isImporting?: boolean;
  /** True if a rewind had closed the group, so that its keys may be of two times. */
  readonly isRewinding?: boolean;
  /** The keys that a MOVE has taken, which `next` leaves out, in the order of their saved names. */
  moving?(): readonly { readonly facts: MovingKey; read(): CopiedKey }[];
  /** The revision of the snapshot's last change; in a leaderless group, its Lamport counter. */
  readonly revision: number;
  readonly keys: number;
  /** The history of the snapshot: revisions are comparable only between copies with the same one (see PartHead). */
  readonly history: string;
  /** Returns the next chunk of about `maxBytes`, in key order and possibly empty; null at the end. */
  next(maxBytes: number): readonly CopiedKey[] | null;
  close(): void;
}

export type CopiedKey = BackupItem | CopiedCollection;

/** A collection in a StateCopy, whose elements are read on demand until the copy is closed. */
export interface CopiedCollection extends Pick<CollectionChunk, 'type' | 'expiresAtMs'> {
  readonly key: KeyString;
  readonly revision: number;
  chunks(): Iterable<CollectionChunk>;
}
