/** The cluster as an archiver sees it. All times are cluster time, in milliseconds since 1970. */
import type { Rewind } from '../../replica/system-control.js';
import type { PartHead, SavedLibrary } from '../backup/format/documents.js';
import type { ClusterSettings } from '../backup/format/settings.js';

/** A position in the log of a partition. */
export interface Cursor {
  /** The name that all members have for the group. A split and a new creation of the keyspace change it. */
  readonly group: string;
  readonly index: number;
  readonly term: number;
  /** The term id (engines/log/term-starts.ts). */
  readonly termId: number;
  /** Set without a leader: the last batch of each origin. `index` then counts the batches up to those, and there are no terms. */
  readonly vector?: readonly (readonly [origin: string, seq: number, boot: number])[];
}

/** The `timeMs` of a batch without a timestamp: one that may write, and one that only raises the group's feature level. */
export const UNTIMED = { write: 0, level: 1 } as const;

/** A committed batch of commands. Other kinds of entries change no key, and are left out. */
export interface LoggedBatch {
  /** The leader's timestamp plus its lag, which may be later than `LogPage.nowMs`. Without a timestamp, see UNTIMED. */
  readonly timeMs: number;
  /** The entry's payload, as it is in the log. Without a leader, that is a batch of an origin with its header. */
  readonly payload: Uint8Array;
}

export interface LogPage {
  readonly batches: readonly LoggedBatch[];
  /** The position of the last entry that the page covers. */
  readonly cursor: Cursor;
  /** The page ends after every write that was acknowledged before this time; 0 if the page is full, and more follows. */
  readonly completeMs: number;
  /** The replica's cluster time when it read the page. */
  readonly nowMs: number;
  /** The group's own time then, from which its timestamps are taken. */
  readonly groupMs: number;
  /** The partition's revision at the replica, which may be beyond the page. */
  readonly revision: number;
  /** The members of a leaderless group whose writes `completeMs` does not cover. */
  readonly unheard?: readonly string[] | undefined;
}

/**
 * Why a log does not continue a cursor.
 *
 * - `compacted`: the next entry is gone.
 * - `replaced`: the name belongs to another group, or to none. Another replica may still have further entries of the cursor's group.
 * - `split`, `dropped`: the same, from a replica that knows of no write after the cursor.
 * - `diverged`: the group has lost the cursor's entry, as by a forced promotion.
 * - `lost`: no member of a leaderless group has all batches of the cursor, as after the loss of a disk.
 */
export type Break = 'compacted' | 'replaced' | 'split' | 'dropped' | 'diverged' | 'lost';

/** The breaks after which the other replicas are worth asking, the most informative one first. */
export const DOUBTFUL_BREAKS: readonly Break[] = ['dropped', 'compacted', 'lost', 'replaced'];

export interface PartitionSnapshot {
  /** The position of the snapshot. */
  readonly cursor: Cursor;
  /**
   * Set if the snapshot is the state with which its group began: empty at index 0, or else its part of a parent. The lineage is
   * that of `SavedKeyspace`.
   */
  readonly origin: { readonly revision: number; readonly lineage: string | null } | null;
  /** The fields of a backup's part header that describe the keyspace and the partition. */
  readonly place: Omit<PartHead, 'revision' | 'replica' | 'taken_at_ms' | 'keys'>;
  /** The chunks that a `SnapshotSink` takes. The iteration throws if the snapshot breaks off. */
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Releases the snapshot, whether or not its chunks were read. */
  close(): void;
}

export interface Catalog {
  readonly cluster: string;
  /** The cluster's history id; null while the replica knows none. */
  readonly historyId: string | null;
  /** The catalog has every change that was acknowledged before this time; 0 if the system group has no quorum. */
  readonly completeMs: number;
  readonly settings: ClusterSettings;
  /** The latest drops of keyspaces, oldest first. Each has a higher revision than the one before. */
  readonly drops: readonly { readonly keyspace: string; readonly revision: number }[];
  /** Changes whenever the function libraries do. */
  readonly librariesRevision: number;
  /** The last rewind, running or ended. */
  readonly rewind?: Rewind | undefined;
  /** Until this time a command waits for the archive. */
  readonly hurryUntilMs?: number | undefined;
  /** The cluster's feature level. A replica of 0.10 does not tell it. */
  readonly featureLevel?: number | undefined;
}

/** An archiver's claim to an archive, and its progress. Each report renews the claim. */
export interface Report {
  /** The target's address without credentials. */
  readonly target: string;
  /** See `ArchiveTarget`. */
  readonly server?: string | undefined;
  /** See `Summary.id`. The cluster knows an archive by it, and by the target and the server only while it has none. */
  readonly archiveId?: string | undefined;
  /** The random id of this archiver. */
  readonly writer: string;
  /** The highest `Verdict.reports` that the target is known to hold. */
  readonly reports: number;
  /** The latest time that the target can restore; null if there is none, or the archiver does not know it yet. */
  readonly restorableToMs: number | null;
  /** The archiver's present error; null if it has none. */
  readonly trouble: string | null;
  /** True when the archiver stops, which lets a standby take over at once. */
  readonly isLast: boolean;
}

export type Verdict =
  /**
   * `reports` counts the granted reports for this target, and is above that of the report. `written` is set once any archiver
   * has reported a restorable time for this target.
   */
  | { readonly kind: 'granted'; readonly reports: number; readonly written?: true }
  /** Another archiver has reported within CLAIM_MS, and has stored the archive up to `storedMs`. */
  | { readonly kind: 'standby'; readonly storedMs?: number }
  /** The cluster's count is below that of the report: the target was written for a copy of this cluster. */
  | { readonly kind: 'foreign' };

/** For how long a report keeps other archivers on standby. */
export const CLAIM_MS = 10_000;

/**
 * Each call may reject with a KvorumError, and may then be repeated. A partition is named like `orders/3`, or `orders` if
 * the keyspace has only one.
 */
export interface ArchiveSource {
  catalog(): Promise<Catalog>;
  libraries(): Promise<readonly SavedLibrary[]>;
  report(report: Report): Promise<Verdict>;
  /** Opens a snapshot of a partition: a fresh one, or with `prefersOrigin` the group's origin if it is left. */
  openSnapshot(partition: string, prefersOrigin?: boolean): Promise<PartitionSnapshot>;
  /** Reads the entries after `cursor` behind a read barrier, and asks the replica to retain them for a while. With `among`, only those replicas answer. */
  readLog(partition: string, cursor: Cursor, among?: readonly string[]): Promise<LogPage | Break>;
}

/**
 * While a cluster has an archive, a deletion by prefix or range first writes this private record with the call
 * `private.set`, so that the log shows its start. The name may be followed by a hash tag. The value describes the bounds.
 */
export const DELETION_RECORD = 'group:range-deletion';
