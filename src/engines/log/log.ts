import { assert, assertDefined } from '../../base/assert.js';
import { indexAfter, type LogIndex, type Term } from '../../base/brand.js';
import type { Entry } from '../raft/messages.js';
import { startAt, termIdOf, TermStarts, type TermStart } from './term-starts.js';

/** The index and term of a log entry. */
export interface LogPosition {
  readonly index: LogIndex;
  readonly term: Term;
}

/** True if a log that ends at `end` is less up to date than one that ends at `other` (Raft paper §5.4.1). */
export function isBefore(end: LogPosition, other: LogPosition): boolean {
  return end.term < other.term || (end.term === other.term && end.index < other.index);
}

/** The fields that the log requires of an entry; each engine adds its own entry kinds. */
export interface LogEntry extends LogPosition {
  readonly kind: string;
  readonly payload: Uint8Array;
}

/**
 * The in-memory log of one member:
 *
 *       compacted         retained, contiguous
 *     1 ........ base | base+1 .......... last
 *                 ^ only its term is known
 *
 * Entries are whole batches, a few thousand a second at most, and immutable, so slices share them.
 */
export class RaftLog<E extends LogEntry = Entry> {
  /** The position of the last entry, or the base of an empty log. Only the log itself changes these fields. */
  lastIndex: LogIndex;
  lastTerm: Term;
  #baseIndex: LogIndex;
  #baseTerm: Term;
  #entries: E[];
  readonly #terms = new TermStarts();

  constructor(baseIndex: LogIndex, baseTerm: Term, entries: readonly E[], starts: readonly TermStart[] = []) {
    this.#baseIndex = this.lastIndex = baseIndex;
    this.#baseTerm = this.lastTerm = baseTerm;
    this.#entries = [];
    this.#terms.reset(baseIndex, baseTerm, starts);
    for (const entry of entries) this.append(entry);
  }

  get baseIndex(): LogIndex {
    return this.#baseIndex;
  }

  get baseTerm(): Term {
    return this.#baseTerm;
  }

  get termStarts(): readonly TermStart[] {
    return this.#terms.all;
  }

  get firstIndex(): LogIndex {
    return indexAfter(this.#baseIndex);
  }

  /** The term of the entry at `index`; null if the entry is compacted or does not exist yet. */
  termOf(index: LogIndex): Term | null {
    if (index === this.#baseIndex) return this.#baseTerm;
    if (index < this.#baseIndex) return null; // V8 would look up a negative array index as a property name.
    return this.#entries[index - this.#baseIndex - 1]?.term ?? null;
  }

  at(index: LogIndex): E {
    return assertDefined(this.#entries[index - this.#baseIndex - 1], () => `entry ${index} is retained`);
  }

  append(entry: E): void {
    assert(entry.index === this.lastIndex + 1, () => `A7: entry ${entry.index} does not follow ${this.lastIndex}`);
    assert(entry.term >= this.lastTerm, () => `terms never decrease along the log (entry ${entry.index})`);
    if (entry.term > this.lastTerm) this.#terms.begin({ index: entry.index, term: entry.term, id: termIdOf(entry) });
    this.#entries.push(entry);
    this.lastIndex = entry.index;
    this.lastTerm = entry.term;
  }

  /** Removes the entries from `index` on. Allowed only for a conflict with the leader's log (rule A1). */
  truncateFrom(index: LogIndex): void {
    assert(index > this.#baseIndex, 'compacted entries are committed and never truncated');
    assert(index <= this.lastIndex, 'the truncation index is within the log');
    this.#entries.length = index - this.#baseIndex - 1;
    this.#terms.truncateFrom(index);
    this.lastIndex = indexAfter(index, -1);
    this.lastTerm = this.#entries.at(-1)?.term ?? this.#baseTerm;
  }

  /** Returns up to `countMax` entries starting at `from`, within `bytesMax` of payload; the first entry always fits. */
  slice(from: LogIndex, countMax: number, bytesMax: number): E[] {
    assert(from > this.#baseIndex, 'only retained entries are sliced');
    const start = from - this.#baseIndex - 1;
    let end = start;
    let bytes = 0;
    for (; end < this.#entries.length && end - start < countMax; end++) {
      bytes += this.#entries[end]?.payload.length ?? 0;
      if (bytes > bytesMax && end > start) break;
    }
    return this.#entries.slice(start, end);
  }

  /** Returns the entries with `from` <= index <= `to`. */
  range(from: LogIndex, to: LogIndex): E[] {
    assert(from > this.#baseIndex && to <= this.lastIndex, () => `entries ${from} to ${to} are retained`);
    return this.#entries.slice(from - this.#baseIndex - 1, to - this.#baseIndex);
  }

  /** Compacts the log up to and including `index`, keeping only that entry's term. */
  cutPrefix(index: LogIndex): void {
    if (index <= this.#baseIndex) return;
    const term = assertDefined(this.termOf(index), 'the compaction index is within the log');
    this.#entries.splice(0, index - this.#baseIndex);
    this.#baseIndex = index;
    this.#baseTerm = term;
  }

  /** Empties the log and restarts it after a snapshot at (index, term), whose checkpoint has `starts`. */
  reset(index: LogIndex, term: Term, starts: readonly TermStart[] = []): void {
    this.#entries = [];
    this.#baseIndex = this.lastIndex = index;
    this.#baseTerm = this.lastTerm = term;
    this.#terms.reset(index, term, starts);
  }

  /** Like `termOf`, but also covers compacted entries; null if the term is unknown. */
  rememberedTermOf(index: LogIndex): Term | null {
    return index > this.lastIndex ? null : (startAt(this.#terms.all, index)?.term ?? null);
  }

  /**
   * Finds the last position with index <= `index` and term <= `term`: the last point at which two logs can match (rule
   * A2). Leader and follower both use it, so backtracking takes at most one probe per term. Terms never decrease along
   * the log, which allows a binary search.
   */
  lastAtMost(index: LogIndex, term: Term): LogPosition {
    let low = 0; // Number of leading entries known to satisfy both bounds.
    let high = Math.max(0, Math.min(index - this.#baseIndex, this.#entries.length));
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      const entry = this.#entries[middle - 1];
      if (entry !== undefined && entry.term <= term) low = middle;
      else high = middle - 1;
    }
    const found = indexAfter(this.#baseIndex, low);
    return { index: found, term: this.termOf(found) ?? this.#baseTerm };
  }
}
