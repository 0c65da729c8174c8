/**
 * Compares two logs by their term starts (term-starts.ts), to find an entry that a member must keep and its leader lacks.
 * Raft rules that case out, unless a majority has been put back to older data directories.
 */
import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import { startAt, UNKNOWN_ID, type TermStart } from './term-starts.js';

/** The part of a log that a member must find in the log of its leader. */
export interface LogSummary {
  readonly commit: LogIndex;
  /** The start of the term at `commit`, and all later ones. */
  readonly starts: readonly TermStart[];
}

/** Asks whether the receiver's log continues the sender's. */
export interface CompareRequest extends LogSummary {
  readonly type: 'compareRequest';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** The term of the messages that the sender holds back until the answer. The receiver does not adopt this term. */
  readonly term: Term;
  /** The latest forced epoch in the sender's log; 0 if there is none, and in raft. */
  readonly forcedTerm: Term;
}

export interface CompareResponse {
  readonly type: 'compareResponse';
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** The term of the request. */
  readonly term: Term;
  /** An entry of the requester that the sender lacks; 0 if log matching may proceed. */
  readonly index: LogIndex;
  /** True if a forced promotion has discarded that entry. */
  readonly isForced: boolean;
  /**
   * True if a quorum has confirmed the sender's leadership after the request arrived. The sender is then no deposed
   * leader with an old log, so the whole group has lost the entry at `index`.
   */
  readonly isConfirmed: boolean;
}

/**
 * An entry that a log lacks. With `isReused`, both logs have the entry's term, but from two different leaders. Log
 * matching compares only indexes and terms, so it would take the entries of those leaders for equal.
 */
export interface Conflict {
  readonly index: LogIndex;
  readonly isReused: boolean;
}

export function summaryOf(all: readonly TermStart[], commit: LogIndex): LogSummary {
  const first = startAt(all, commit)?.index ?? 0;
  return { commit, starts: all.filter(({ index }) => index >= first) };
}

/**
 * Finds an entry of the summarized log that the own log lacks. The own log has the term starts `own`, and ends at
 * `lastIndex`. Two kinds of entry count:
 *
 * - The first entry of a term that has begun twice. For example, term 5 starts at index 80 in both logs, with different ids.
 * - The entry at `commit`, if the own log ends before that index, or has another term there.
 *
 * Returns null if there is no such entry, or if `own` does not reach back far enough to tell.
 */
export function conflictWith(
  own: readonly TermStart[],
  lastIndex: LogIndex,
  { commit, starts }: LogSummary,
): Conflict | null {
  const byTerm = new Map(own.map((start) => [start.term, start]));
  const reused = starts.find((start) => isAnotherStart(start, byTerm.get(start.term)));
  if (reused !== undefined) return { index: reused.index, isReused: true };
  return commit > lastIndex || hasAnotherTerm(own, commit, startAt(starts, commit)?.term)
    ? { index: commit, isReused: false }
    : null;
}

function isAnotherStart(start: TermStart, other: TermStart | undefined): boolean {
  if (other === undefined || other.id === UNKNOWN_ID || start.id === UNKNOWN_ID) return false;
  return other.id !== start.id || other.index !== start.index;
}

function hasAnotherTerm(own: readonly TermStart[], index: LogIndex, term: Term | undefined): boolean {
  if (term === undefined || index === 0) return false;
  const known = startAt(own, index);
  // Terms never decrease along a log, so the first known term bounds all earlier ones.
  return known === undefined ? term > (own[0]?.term ?? term) : known.term !== term;
}
