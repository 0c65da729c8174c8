/** The table of contents of an archive, which its segments build up (FORMAT.md). Times are cluster time, in milliseconds since 1970. */
import type { Author } from '../../base/author.js';
import type { SavedLibrary } from '../backup/format/documents.js';
import type { ClusterSettings } from '../backup/format/settings.js';
import type { Blob } from './blobs.js';
import type { Break, Cursor, PartitionSnapshot } from './source.js';

/** Whole milliseconds, with both ends included. Lists of spans are sorted, and their spans are apart. */
export type Span = readonly [fromMs: number, toMs: number];

/**
 * One creation of a keyspace. The archiver polls the catalog, so it knows only bounds: the keyspace may have existed after
 * `fromMs`, and up to `toMs`.
 */
export interface Lifetime {
  readonly kind: 'lifetime';
  readonly id: string;
  readonly keyspace: string;
  readonly lineage: string | null;
  readonly hasLeader: boolean;
  readonly fromMs: number;
  /** Null while the keyspace exists. */
  readonly toMs: number | null;
  /** Set after the keyspace's end, if the archiver has ever seen it: the last time at which the catalog had it. */
  readonly seenMs?: number;
}

/** A snapshot of one partition, and the committed entries after it without a gap. */
export interface Chain {
  readonly kind: 'chain';
  readonly id: string;
  readonly place: PartitionSnapshot['place'];
  /** Null until the whole snapshot is stored. */
  readonly snapshot: Blob | null;
  /** The index of the snapshot's last entry. */
  readonly snapshotIndex: number;
  /** The last entry in the archive, and the partition's revision at about that entry. */
  readonly cursor: Cursor;
  readonly revision: number;
  /** The chain gives the partition's state at any time from `fromMs` to `toMs`. Both are 0 until its first entries were read. */
  readonly fromMs: number;
  readonly toMs: number;
  /** The times that it does not give, because the time of a write is unknown. */
  readonly gaps?: readonly Span[] | undefined;
  /** The time of its last batch, which may be after `toMs`. */
  readonly lastMs: number;
  /** The segments that may hold its entries, and the size of those entries. */
  readonly firstSequence: number;
  readonly lastSequence: number;
  readonly logBytes: number;
  /** Null while the chain is continued. `diverged` means that the cluster has since lost some of its entries. */
  readonly end: Break | 'renewed' | 'abandoned' | null;
  /** Set if the chain is known to have the last write of its group, which a split or a drop has ended. */
  readonly isFinal?: true;
}

/** The parts of a backup of one leaderless keyspace, which were complete at `atMs`. Only 0.9 has written copies. */
export interface Copy {
  readonly kind: 'copy';
  readonly id: string;
  readonly keyspace: string;
  readonly atMs: number;
  readonly blob: Blob;
}

/** A version of the settings, users and libraries, which was first seen at `atMs`. Its blob is a CatalogDocument in JSON. */
export interface CatalogVersion {
  readonly kind: 'catalog';
  readonly id: string;
  readonly atMs: number;
  readonly sha256: string;
  readonly blob: Blob;
}

export interface CatalogDocument {
  readonly settings: ClusterSettings;
  readonly functions: readonly SavedLibrary[];
}

/** A command that has deleted many keys at once. A drop is not stored as a record, but follows from its lifetime. */
export interface Deletion {
  readonly kind: 'deletion';
  readonly id: string;
  readonly keyspaces: readonly string[];
  readonly action: 'flush' | 'range' | 'drop' | 'rewind';
  /** The bounds of a range, or a note that the last writes before a drop are not in the archive. */
  readonly detail: string;
  /** Absent if the log names none, and for a drop or rewind. */
  readonly author?: Author;
  /** The last time at which the keys were there. */
  readonly beforeMs: number;
  /** Of a rewind: the time up to which its keyspaces were a mix of two states; null while they are. */
  readonly untilMs?: number | null;
}

export type ArchiveRecord = Lifetime | Chain | Copy | CatalogVersion | Deletion;

/** Consecutive segments of one writer. */
export interface SegmentRange {
  readonly writer: string;
  readonly first: number;
  readonly last: number;
}

export interface Summary {
  /** The archive's identity: the id of the writer that has begun it. An archive of 0.9 gets one when it is continued. */
  readonly id?: string;
  readonly cluster: string;
  readonly historyId: string | null;
  /** See `Report.reports`. */
  readonly reports: number;
  /** No earlier time is restored: the archive had not begun, or has deleted what such a time needs. */
  readonly fromMs: number;
  /** The time up to which the lifetimes and the catalog are known. */
  readonly catalogMs: number;
  /** The cluster's `Catalog.hurryUntilMs` at `catalogMs`, by which a command tells its own cluster's archive from a clone's. */
  readonly hurriedMs?: number;
  /** The revision of the last drop that the lifetimes account for. */
  readonly dropRevision?: number;
  /** The retention of the last archiver. The next one goes on with it, unless it is given another. */
  readonly keepMs?: number;
  /** The spans that no archiver has seen pass: outages, and jumps of the clock. Retention does not count them. */
  readonly unseen?: readonly Span[];
}

export interface Contents {
  readonly summary: Summary;
  /** By id, in the order of their creation. */
  readonly records: ReadonlyMap<string, ArchiveRecord>;
  /** The segments that lead to these contents. Any other one was written by a deposed archiver, or follows a damaged one. */
  readonly segments: readonly SegmentRange[];
}

export function recordsOf<Kind extends ArchiveRecord['kind']>(
  { records }: Pick<Contents, 'records'>,
  kind: Kind,
): Extract<ArchiveRecord, { readonly kind: Kind }>[] {
  return [...records.values()].filter((record) => record.kind === kind) as Extract<ArchiveRecord, { kind: Kind }>[];
}

export function blobOf(record: ArchiveRecord): Blob | null {
  return record.kind === 'chain' ? record.snapshot : 'blob' in record ? record.blob : null;
}

/** True if the chain can be restored. */
export function isUsable({ fromMs, snapshot, toMs }: Chain): boolean {
  return snapshot !== null && fromMs > 0 && fromMs <= toMs;
}

export function withSegment(
  ranges: readonly SegmentRange[],
  writer: string,
  sequence: number,
): readonly SegmentRange[] {
  const newest = ranges.at(-1);
  if (newest?.writer === writer && newest.last === sequence - 1)
    return [...ranges.slice(0, -1), { ...newest, last: sequence }];
  return [...ranges, { writer, first: sequence, last: sequence }];
}
