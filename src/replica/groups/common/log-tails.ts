import type { LogBreak, LogCursor, LogSlice, LogTailReader } from '../../group-admin.js';

/** For how long the tails are kept, and their total size. */
const KEPT = { ms: 60_000, bytes: 64 * 1024 * 1024 } as const;
/** The size of one log's tail, and of the tails of a keyspace beyond their unread entries: the writes of half a second at the highest rate. */
export const TAIL_BYTES = 16 * 1024 * 1024;

/** The last applied entries of a member whose group a split or a drop has ended. */
export interface LogTail {
  /** As `LogCursor.group`. */
  readonly group: string;
  readonly bytes: number;
  read(cursor: LogCursor): LogSlice | LogBreak;
}

/** Keeps the tails of deleted logs in memory, since an archiver polls, and so lacks the last writes before a split or a drop. */
export class LogTails implements LogTailReader {
  /** By the name of the group, oldest first. */
  readonly #tails = new Map<string, LogTail & { readonly untilMs: number }>();
  #bytes = 0;

  keep(tail: LogTail | null, nowMs: number): void {
    if (tail === null || this.#tails.has(tail.group)) return;
    this.#tails.set(tail.group, { ...tail, untilMs: nowMs + KEPT.ms });
    this.#bytes += tail.bytes;
    this.expire(nowMs);
  }

  expire(nowMs: number): void {
    for (const [group, { bytes, untilMs }] of this.#tails) {
      if (nowMs < untilMs && this.#bytes <= KEPT.bytes) return;
      this.#tails.delete(group);
      this.#bytes -= bytes;
    }
  }

  read(cursor: LogCursor): LogSlice | LogBreak | undefined {
    return this.#tails.get(cursor.group)?.read(cursor);
  }
}
