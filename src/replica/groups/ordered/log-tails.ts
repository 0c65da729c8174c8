import type { Revision } from '../../../base/brand.js';
import type { Entry } from '../../../engines/entry.js';
import type { LogBreak, LogCursor, LogSlice, LogTailReader } from '../../group-admin.js';

/** For how long the tails are kept, and their total size. */
const KEPT = { ms: 60_000, bytes: 64 * 1024 * 1024 } as const;

/** The last applied entries of a member whose group a split or a drop has ended. */
export interface LogTail {
  /** The positions before and after `entries`. */
  readonly start: LogCursor;
  readonly cursor: LogCursor;
  readonly entries: readonly Entry[];
  readonly bytes: number;
  readonly revision: Revision;
  /** The answer to a reader that has all of `entries`. */
  readonly end: Extract<LogBreak, 'dropped' | 'replaced' | 'split'>;
}

/** Keeps the tails of deleted logs in memory, since an archiver polls, and so lacks the last writes before a split or a drop. */
export class LogTails implements LogTailReader {
  /** By the name of the group, oldest first. */
  readonly #tails = new Map<string, LogTail & { readonly untilMs: number }>();
  #bytes = 0;

  keep(tail: LogTail | null, nowMs: number): void {
    if (tail === null || this.#tails.has(tail.start.group)) return;
    this.#tails.set(tail.start.group, { ...tail, untilMs: nowMs + KEPT.ms });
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

  read({ group, index, term }: LogCursor): LogSlice | LogBreak | undefined {
    const tail = this.#tails.get(group);
    if (tail === undefined) return undefined;
    const { cursor, end, entries, revision, start } = tail;
    const known = index - start.index;
    if ((known === 0 ? start : entries[known - 1])?.term !== term) return 'replaced';
    return known === entries.length ? end : { entries: entries.slice(known), cursor, isLast: false, revision };
  }
}
