import { logIndex, type Revision } from '../../../base/brand.js';
import type { Entry } from '../../../engines/entry.js';
import { startAt, UNKNOWN_ID, type TermStart } from '../../../engines/log/term-starts.js';
import type { LogBreak, LogCursor, LogSlice, LogTailReader } from '../../group-admin.js';

/** For how long the tails are kept, and their total size. */
const KEPT = { ms: 60_000, bytes: 64 * 1024 * 1024 } as const;

/** The last applied entries of a member whose group a split or a drop has ended. */
export interface LogTail {
  /** The positions before and after `entries`. */
  readonly start: LogCursor;
  readonly cursor: LogCursor;
  readonly entries: readonly Entry[];
  readonly termStarts: readonly TermStart[];
  readonly bytes: number;
  readonly revision: Revision;
  readonly groupMs: number;
  /** The answer to a reader that has all of `entries`. */
  readonly end: Extract<LogBreak, 'dropped' | 'replaced' | 'split'>;
}

type TermOf = Pick<LogCursor, 'term' | 'termId'>;

/** A forced promotion may reuse the number of a term, but not its id. */
export function isSameTerm(one: TermOf, other: TermOf): boolean {
  const isUnknown = one.termId === UNKNOWN_ID || other.termId === UNKNOWN_ID;
  return one.term === other.term && (isUnknown || one.termId === other.termId);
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

  read(asked: LogCursor): LogSlice | LogBreak | undefined {
    const tail = this.#tails.get(asked.group);
    if (tail === undefined) return undefined;
    const { cursor, end, entries, groupMs, revision, start, termStarts } = tail;
    const known = asked.index - start.index;
    const term = (known === 0 ? start : entries[known - 1])?.term;
    const termId = startAt(termStarts, logIndex(asked.index))?.id ?? UNKNOWN_ID;
    if (term === undefined || !isSameTerm(asked, { term, termId })) return 'replaced';
    return known === entries.length ? end : { entries: entries.slice(known), cursor, isLast: false, revision, groupMs };
  }
}
