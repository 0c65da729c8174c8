import type { Pin } from '../pinned-directory.js';
import { BatchCursor } from './batch.js';
import { DescriptorCache } from './descriptor-cache.js';
import { MergeCursor } from './merge-cursor.js';
import { higher, lower, successor, UNBOUNDED, type Span } from './record.js';
import { RunCursor } from './run-cursor.js';
import {
  bytesBelow,
  firstRange,
  lastRange,
  mapTables,
  rangesIn,
  runFrom,
  sliceFrom,
  type Run,
  type Slice,
} from './run.js';
import { TableBuilder, type BuildOptions, type JobEnvironment } from './table-builder.js';
import { Table, type TableInfo } from './table.js';
import type { RunTuning } from './tuning.js';

/** Least share of a table that a merge must be able to keep; the rest stays in the file as dead space. */
const KEPT_SHARE_MIN = 3 / 4;
/** Least size of a kept slice relative to a new table, so that small tables are merged into large ones. */
const KEPT_SIZE_MIN = 1 / 4;
/**
 * Largest share of tombstones in a table that is kept as part of the oldest run, where they are useless. It is below
 * every share of garbage that starts a merge, so that a merge never makes the next one due.
 */
const KEPT_TOMBSTONES_MAX = 1 / 64;
/** Slices per run that a merge step examines for keeping, at two seeks in each other run. */
const CANDIDATES_MAX = 2;
/** Slices that one merge step may keep, which bounds its length. */
const KEPT_SLICES_MAX = 64;

/** Input files that a job keeps open. It reads 64 KiB at a time, so reopening a file costs little. */
const FILES_MAX = 8;

/** A table as a job receives it, with its index if the replica's thread has loaded that. */
export interface SharedTable {
  readonly info: TableInfo;
  readonly index: SharedArrayBuffer | null;
}

interface CommonJob {
  readonly dir: string;
  readonly tuning: RunTuning;
  readonly tableBytes: number;
  /** The id of the first table that the job writes; further tables take the following ids. */
  readonly firstId: number;
  readonly older: readonly Run<SharedTable>[];
  /** The job's pace; Infinity for none. */
  readonly bytesPerSecond: number;
  /** A flag in shared memory that cancels the job at its next pause. */
  readonly stopped: Int32Array;
  /** The flag of the pacer, if the job may be paced. */
  readonly paced?: Int32Array | undefined;
  /** The pin of the data directory, for the job thread. */
  readonly pin?: Pin | undefined;
}

/** Sorts a batch and writes it as one run. */
export interface FlushJob extends CommonJob {
  readonly kind: 'flush';
  readonly batch: Uint8Array<ArrayBuffer>;
  readonly ranges: readonly Span[];
  readonly compresses: boolean;
  readonly isEmbedded: boolean;
}

/** Merges adjacent runs into the oldest of them, from the key `position` on, until one table is written. */
export interface MergeJob extends CommonJob {
  readonly kind: 'merge';
  readonly inputs: readonly Run<SharedTable>[];
  readonly position: string;
}

/** A job is plain data, so that it can move to another thread. It changes no file but the tables that it creates. */
export type Job = FlushJob | MergeJob;

export interface JobResult {
  /** The run of a flush, or the replacement of each input of a merge. */
  readonly runs: readonly Run<TableInfo>[];
  /** The key at which a merge continues; UNBOUNDED if it is complete. */
  readonly position: string;
}

export function shareTables(runs: readonly Run[]): Run<SharedTable>[] {
  return mapTables(runs, ({ info, loadedIndex }) => ({ info, index: loadedIndex }));
}

export async function runJob(job: Job, environment: JobEnvironment): Promise<JobResult> {
  const { dir, tableBytes, tuning } = job;
  const descriptors = new DescriptorCache(environment.fs, FILES_MAX);
  const open = (runs: readonly Run<SharedTable>[]): Run[] => {
    return mapTables(runs, ({ index, info }) => new Table(dir, info, descriptors, index));
  };
  const common = { environment, dir, tuning, tableBytes, older: open(job.older) };
  try {
    if (job.kind === 'flush') {
      const { compresses, isEmbedded, ranges } = job;
      return await flush(job, { ...common, compresses, isEmbedded, rangesIn: () => ranges });
    }
    const inputs = open(job.inputs);
    return await merge(job, inputs, {
      ...common,
      compresses: false,
      isEmbedded: false,
      rangesIn: (start, end) => rangesIn(inputs, start, end),
    });
  } finally {
    descriptors.close();
  }
}

async function flush({ batch, firstId }: FlushJob, options: BuildOptions): Promise<JobResult> {
  const source = new BatchCursor(batch);
  const run: Slice<TableInfo>[] = [];
  for (let position = ''; position !== UNBOUNDED;) {
    const { next, slice } = await new TableBuilder(options, firstId + run.length).build(source, position, UNBOUNDED);
    if (slice !== null) run.push(slice);
    position = next;
  }
  return { runs: [run], position: UNBOUNDED };
}

async function merge(job: MergeJob, inputs: readonly Run[], options: BuildOptions): Promise<JobResult> {
  const merged: Slice<TableInfo>[] = [];
  let { position } = job;
  for (let isWritten = false; !isWritten && position !== UNBOUNDED && merged.length < KEPT_SLICES_MAX;) {
    const kept = nextKeptSlice(inputs, position, options);
    const limit = kept?.start ?? UNBOUNDED;
    const source = new MergeCursor(inputs, position, limit);
    const { next, slice } = await new TableBuilder(options, job.firstId).build(source, position, limit);
    source.close();
    position = next;
    isWritten = slice !== null;
    if (slice !== null) merged.push(slice);
    if (kept === null || next !== limit) continue;
    merged.push({ ...kept, table: kept.table.info });
    position = kept.end;
  }
  const infosOf = (run: Run): Run<TableInfo> => mapTables([run], ({ info }) => info).flat();
  const runs = inputs.map((run, age) => {
    const rest = infosOf(runFrom(run, position));
    if (age < inputs.length - 1) return rest;
    return [...infosOf(run.slice(0, sliceFrom(run, job.position))), ...merged, ...rest];
  });
  return { runs, position };
}

/** The first large slice from `position` on that no other input overlaps, and that therefore needs no rewrite. */
function nextKeptSlice(inputs: readonly Run[], position: string, options: BuildOptions): Slice | null {
  const isOldest = options.older.length === 0;
  const bytesMin = ({ info }: Table): number =>
    Math.max(KEPT_SIZE_MIN * options.tableBytes, KEPT_SHARE_MIN * info.dataBytes);
  const isCandidate = ({ bytes, table }: Slice): boolean => {
    const { dataBytes, image, tombstoneBytes } = table.info;
    return (
      image === null && bytes >= bytesMin(table) && !(isOldest && tombstoneBytes > KEPT_TOMBSTONES_MAX * dataBytes)
    );
  };
  let first: Slice | null = null;
  for (const run of inputs) {
    const others = inputs.filter((other) => other !== run);
    for (const slice of runFrom(run, position).filter(isCandidate).slice(0, CANDIDATES_MAX)) {
      if (first !== null && first.start <= slice.start) break;
      const part = exclusivePart(slice, others, bytesMin(slice.table));
      if (part !== null && (first === null || part.start < first.start)) first = part;
    }
  }
  return first;
}

/** The part around the middle of a table in which `others` have nothing; null if it has fewer than `bytesMin`. */
function exclusivePart(slice: Slice, others: readonly Run[], bytesMin: number): Slice | null {
  const { table } = slice;
  const { index } = table;
  const middle = higher(slice.start, index.separator(index.blocks >>> 1));
  let { bytes, end, start } = slice;
  for (const run of others) {
    end = lower(firstKey(run, middle, end, false) ?? end, firstRange(run, middle, end)?.[0] ?? end);
    if (end <= middle) return null;
    const before = firstKey(run, start, middle, true);
    start = higher(before === null ? start : successor(before), lastRange(run, start, middle)?.[1] ?? start);
    // A block that is cut may hold nothing but one large overwritten value, so it does not count.
    const block = table.blockOf(start);
    const cutBytes = start === slice.start ? 0 : index.blockStart(block + 1) - index.blockStart(block);
    bytes = bytesBelow(slice, end) - bytesBelow(slice, start) - cutBytes;
    if (bytes < bytesMin) return null;
  }
  return { table, start, end, bytes };
}

function firstKey(run: Run, start: string, end: string, isReverse: boolean): string | null {
  const cursor = new RunCursor(run, start, end, isReverse);
  const key = cursor.isValid ? cursor.record.key : null;
  cursor.close();
  return key;
}
