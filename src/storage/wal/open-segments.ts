import { assert } from '../../base/assert.js';
import type { GroupId } from '../../base/brand.js';
import type { Clock } from '../../base/clock.js';
import type { Scheduler } from '../../base/scheduler.js';
import { VERSION } from '../../version.js';
import type { File, FileSystem } from '../file-system.js';
import type { RecoveredGroup, RecoveryReport, StorageIdentity } from '../storage.js';
import { FORMAT_VERSION } from './format.js';
import { LiveGroups } from './live-groups.js';
import { markNewestSegment } from './newest-segment.js';
import type { SealedSegment } from './sealed-segments.js';
import { recoverLog, type StorageLogger } from './recovery.js';
import { createSegmentFile, PREALLOCATE_BYTES, SegmentWriter, type NewSegment } from './segment-writer.js';
import type { SegmentHeader } from './unit-decoder.js';

export interface LogOptions {
  readonly fs: FileSystem;
  readonly dir: string;
  readonly identity: StorageIdentity;
  /** Segment size at which the log rolls over; a single larger append still goes into one segment. */
  readonly segmentBytes: number;
  /** Whether appends wait for fsync. Without it, a power loss may drop acknowledged writes. */
  readonly fsync: boolean;
  readonly preallocateBytes?: number;
  /** Idle time (up to twice this) before a sync mark, which tells corruption of the last batch from a torn write. */
  readonly idleMarkMs?: number;
  readonly clock?: Clock;
  readonly scheduler?: Scheduler;
  readonly logger?: StorageLogger;
  /** Called on a full disk to free space; returns true if it freed some. */
  readonly freeSpace?: () => boolean;
  /** Called once when the log fails, never synchronously. */
  readonly onFailed?: (error: Error) => void;
}

/** Buffer size for rewriting the log's unconfirmed tail at startup. */
const REWRITE_BYTES = 1024 * 1024;
/** The state in which a log resumes: the active segment and the recovered groups. */
export interface OpenedSegments {
  readonly current: SegmentWriter;
  /** False if a full disk has refused the marker of the active segment. */
  readonly isMarked: boolean;
  readonly old: SealedSegment[];
  readonly lastSeq: number;
  readonly lastCrc: number;
  readonly groups: LiveGroups;
  /** The highest index of each group in the active segment. */
  readonly highest: Map<GroupId, number>;
  readonly recovered: Map<GroupId, RecoveredGroup>;
  readonly report: RecoveryReport;
}

/** Recovers the log in the directory, or creates one. Throws log_corrupt, data_dir_mismatch or data_dir_newer. */
export function openSegments(options: LogOptions): OpenedSegments {
  const { fs, dir, identity, logger = () => undefined } = options;
  const { replay, report } = recoverLog(fs, dir, identity, logger);
  const groups = new LiveGroups(replay.groups);
  const last = replay.segments.at(-1);
  if (last === undefined) {
    const created = createSegmentFile(fs, dir, headerFor(identity, 1, null, groups), 0);
    created.file.syncSync();
    fs.renameSync(created.temporaryPath, created.path);
    fs.syncDirSync(dir);
    const current = writerFor(options, created, 1);
    const nothing = { old: [], highest: new Map<GroupId, number>(), recovered: new Map<GroupId, RecoveredGroup>() };
    return { ...nothing, current, isMarked: true, lastSeq: 1, lastCrc: created.salt, groups, report };
  }
  const file = fs.openSync(last.path, 'write');
  // After kill -9 the recovered tail may be only in the page cache; engines may count it durable only after this.
  rewrite(file, last.provenBytes, last.endBytes);
  file.syncSync();
  fs.syncDirSync(dir);
  const isMarked = markNewestSegment(fs, dir, last.firstSeq);
  fs.syncDirSync(dir);
  return {
    current: new SegmentWriter({ ...last, file, ...sizesOf(options) }),
    isMarked,
    old: replay.segments.slice(0, -1).map((segment) => ({ ...segment, bytes: segment.fileBytes })),
    lastSeq: last.lastSeq,
    lastCrc: last.lastCrc,
    groups,
    highest: new Map(last.highest),
    recovered: new Map(replay.groups),
    report,
  };
}

/**
 * Rewrites a range of a file with its own content. After a failed fsync the page cache marks pages clean that the disk
 * lacks; the next process reads them, but its fsyncs would never write them (fsyncgate).
 */
function rewrite(file: File, from: number, to: number): void {
  for (let at = from; at < to; at += REWRITE_BYTES) {
    const bytes = Buffer.allocUnsafe(Math.min(REWRITE_BYTES, to - at));
    const length = file.readSync(bytes, at);
    assert(length === bytes.length, 'the recovered range of a segment is readable');
    file.writevSync([bytes], at);
  }
}

export function headerFor(
  identity: StorageIdentity,
  firstSeq: number,
  previous: SegmentHeader['previous'],
  groups: LiveGroups,
): SegmentHeader {
  const { cluster, replica } = identity;
  return {
    formatVersion: FORMAT_VERSION,
    cluster,
    replica,
    firstSeq,
    previous,
    groups: groups.heads(),
    createdBy: VERSION,
  };
}

export function writerFor(options: LogOptions, created: NewSegment, firstSeq: number): SegmentWriter {
  return new SegmentWriter({ ...created, firstSeq, endBytes: created.bytes, ...sizesOf(options) });
}

function sizesOf(options: LogOptions): { readonly targetBytes: number; readonly preallocateBytes: number } {
  return {
    targetBytes: options.segmentBytes,
    preallocateBytes: options.preallocateBytes ?? PREALLOCATE_BYTES,
  };
}
