import type { CheckpointChange } from '../storage.js';
import type { Batch } from './batch.js';
import { shareTables } from './jobs.js';
import type { Span } from './record.js';
import { tablesOf, type Run } from './run.js';
import { tableBytesFor } from './tuning.js';
import type { VersionSet } from './version-set.js';

export interface FlushOptions {
  readonly ranges: readonly Span[];
  /** The runs below the new one; the caller keeps their files. */
  readonly older: readonly Run[];
  /** Size of the store, which decides the size of the tables and the thread of the job. */
  readonly storeBytes: number;
  readonly mayEmbed: boolean;
}

/** Copies changes into `batch` in time slices until it is full. Returns true if there may be more changes. */
export async function fillBatch(
  versions: VersionSet,
  batch: Batch,
  changes: Iterator<CheckpointChange>,
): Promise<boolean> {
  let hasMore = true;
  const next = (): IteratorResult<CheckpointChange> => {
    if (batch.isFull) return { done: true, value: undefined };
    const result = changes.next();
    if (result.done === true) hasMore = false;
    return result;
  };
  const take = (change: CheckpointChange): void => {
    versions.throwIfStopped();
    batch.add(change[0], change[1]);
  };
  await versions.host.inSlices({ [Symbol.iterator]: () => ({ next }) }, take, versions.paced);
  return hasMore;
}

/** Writes a batch as a run that is durable but not committed. */
export async function flushBatch(versions: VersionSet, batch: Batch, options: FlushOptions): Promise<Run> {
  const { directory, host, stopped } = versions;
  const { tuning } = host;
  const { older, ranges } = options;
  const { content } = batch;
  const inputBytes = ranges.reduce((sum, [start, end]) => sum + start.length + end.length, content.length);
  if (inputBytes === 0) return [];
  const isEmbedded = options.mayEmbed && inputBytes <= tuning.embeddedBytes;
  if (!isEmbedded) await versions.prepareForTables();
  const storeBytes = options.storeBytes + inputBytes;
  const tableBytes = tableBytesFor(tuning, storeBytes);
  const { runs } = await versions.runJob(Math.floor(content.length / tableBytes) + 1, storeBytes, (firstId) => ({
    kind: 'flush',
    dir: directory.path,
    tuning,
    tableBytes,
    firstId,
    older: shareTables(older),
    bytesPerSecond: Number.POSITIVE_INFINITY,
    stopped,
    batch: content,
    ranges,
    compresses: host.options.compresses === true,
    isEmbedded,
  }));
  for (const { bytes } of tablesOf(runs)) host.counters.flushedBytes += bytes;
  return runs.flat();
}
