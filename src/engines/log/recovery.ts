import { assert } from '../../base/assert.js';
import type { LogIndex, Term } from '../../base/brand.js';
import type { HardState } from '../raft/events.js';
import { RaftLog, type LogEntry } from './log.js';
import type { TermStart } from './term-starts.js';

/** A member's log as recovered from storage. `entries` follow (baseIndex, baseTerm) without a gap. */
export interface RecoveredLog<E extends LogEntry> {
  readonly hardState: HardState | null;
  /** Index of the last compacted entry, of which only the term is known; 0 for a new log. */
  readonly baseIndex: LogIndex;
  readonly baseTerm: Term;
  readonly entries: readonly E[];
  /** Applied index of the checkpoint; at least `baseIndex`. */
  readonly appliedIndex: LogIndex;
  /**
   * Term of the checkpoint. Needed if the checkpoint is ahead of the log or conflicts with it, after a crash between
   * installing a snapshot and compacting the log (rules S3, S5). The log then restarts at the checkpoint.
   */
  readonly appliedTerm?: Term;
  /** The term starts that the checkpoint has stored. */
  readonly termStarts?: readonly TermStart[] | undefined;
}

/**
 * Rebuilds the log. A checkpoint ahead of it or in conflict with it wins, being committed and durable (rules S3, S5).
 */
export function recoverLog<E extends LogEntry>(recovered: RecoveredLog<E>): RaftLog<E> {
  const { baseIndex, baseTerm, entries, appliedIndex, appliedTerm, termStarts } = recovered;
  assert(appliedIndex >= baseIndex, 'the checkpoint covers all compacted entries');
  const log = new RaftLog(baseIndex, baseTerm, entries, termStarts);
  const term = log.termOf(appliedIndex);
  if (appliedTerm === undefined) assert(term !== null, 'a checkpoint ahead of the log needs appliedTerm');
  else if (term !== appliedTerm) log.reset(appliedIndex, appliedTerm, termStarts);
  return log;
}
