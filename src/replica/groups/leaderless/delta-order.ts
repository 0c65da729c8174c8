/** Puts the batches of all origins that a reader lacks into one order, which is causal, and otherwise that of their timestamps. */
import type { OriginId } from '../../../base/brand.js';
import type { OriginBatch, Vector } from '../../../engines/leaderless/types.js';
import { positionOf } from '../../../engines/leaderless/vector.js';
import type { LogCursor, LogSlice } from '../../group-admin.js';

/** The overhead bounds the number of tiny batches in a page. */
export const BATCH_OVERHEAD_BYTES = 128;

/** The origin logs of a member, up to its applied state. */
export interface OriginLogs {
  readonly vector: Vector;
  /** Returns undefined for a batch that is compacted. */
  batchAt(origin: OriginId, seq: number): OriginBatch | undefined;
}

export interface PageBounds {
  /** The page ends with the batch that fills it. */
  readonly bytes: number;
  /** Selects the batches that wait for a later page, with all that depend on them. */
  isHeld(batch: OriginBatch): boolean;
}

/** The cursor's index counts the batches that its vector covers, and so is the same at every member. */
export function cursorAt(group: string, vector: NonNullable<LogCursor['vector']>): LogCursor {
  return { group, index: vector.reduce((sum, [, seq]) => sum + seq, 0), term: 0, termId: 0, vector };
}

export function vectorIn({ vector = [] }: LogCursor): Map<OriginId, number> {
  return new Map(vector.map(([origin, seq]) => [origin as OriginId, seq]));
}

/** Reads the batches after `cursor`, which may be ahead of the logs in some origins. Returns null if a needed batch is compacted. */
export function deltasAfter(
  logs: OriginLogs,
  cursor: LogCursor,
  bounds: PageBounds,
): Pick<LogSlice, 'cursor' | 'entries' | 'isLast'> | null {
  const read = vectorIn(cursor);
  const boots = new Map(cursor.vector?.map(([origin, , boot]) => [origin, boot]));
  const heads = new Map<OriginId, OriginBatch>();
  for (const [origin, seq] of logs.vector) {
    if (seq <= positionOf(read, origin)) continue;
    const head = logs.batchAt(origin, positionOf(read, origin) + 1);
    if (head === undefined) return null;
    heads.set(origin, head);
  }
  // A plain `lww` batch may depend on one that the member lacks.
  const isReady = ({ dependencies }: OriginBatch): boolean =>
    dependencies.every(({ origin, seq }) => seq <= positionOf(read, origin) || !heads.has(origin));
  const entries: LogSlice['entries'][number][] = [];
  let bytes = 0;
  while (heads.size > 0 && bytes < bounds.bytes) {
    const all = [...heads.values()];
    // The lowest Lamport counter has no unread cause, even if a reused dot makes its dependencies say so.
    const lowest = all.reduce((one, other) => (other.counter < one.counter ? other : one));
    const [batch] = all
      .filter((each) => (each === lowest || isReady(each)) && !bounds.isHeld(each))
      .sort((one, other) => one.wallMs - other.wallMs || one.counter - other.counter);
    if (batch === undefined) break;
    const { boot, encoded, origin, seq, wallMs } = batch;
    entries.push({ kind: 'commands', payload: encoded, timeMs: wallMs });
    bytes += encoded.length + BATCH_OVERHEAD_BYTES;
    read.set(origin, seq);
    boots.set(origin, boot);
    const next = seq < positionOf(logs.vector, origin) ? logs.batchAt(origin, seq + 1) : undefined;
    if (next === undefined) heads.delete(origin);
    else heads.set(origin, next);
  }
  const vector = [...read].map(([origin, seq]) => [origin, seq, boots.get(origin) ?? 0] as const);
  return { entries, cursor: cursorAt(cursor.group, vector), isLast: bytes < bounds.bytes };
}
