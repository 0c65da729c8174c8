/** The invariants of the log and of replication progress that hold in raft and in semisync. Each throws InvariantViolation. */
import { assert } from '../../base/assert.js';
import { indexAfter, type LogIndex, type Term } from '../../base/brand.js';
import type { Entry } from '../entry.js';
import type { LoggedState } from './member.js';
import type { LogProgress } from './progress.js';

/** Number of entries at the log's tail whose order is checked; new entries are always among them. */
const TAIL_ENTRIES = 16;

/** State seen by the previous check, for invariants about change over time. */
export interface LogMemory {
  term: Term;
  commit: LogIndex;
  /** The term that this member led at the previous check, or null; `ledLastIndex` is its last index then. */
  ledTerm: Term | null;
  ledLastIndex: LogIndex;
  /** The last entry at the previous order check. Entries are immutable, so an unchanged tail needs no new check. */
  tail: Entry | null;
}

export function createLogMemory({ commit, log, term }: LoggedState): LogMemory {
  return { term, commit, ledTerm: null, ledLastIndex: log.lastIndex, tail: null };
}

/** Checks the log pointers, as openraft does: base <= applied <= handed out <= commit <= last; persisted <= last. */
export function checkPointers({ applied, commit, handedOut, log, persistence, term }: LoggedState): void {
  assert(log.baseIndex <= applied, 'no entry is compacted before it is applied');
  assert(applied <= handedOut, 'no entry is applied before it is handed out');
  assert(handedOut <= commit, 'no entry is handed out before it is committed');
  assert(commit <= log.lastIndex, 'C4: commit is within the log');
  assert(persistence.persistedIndex <= log.lastIndex, 'the persisted index is within the log');
  assert(persistence.durableTerm <= term, 'the durable term does not exceed the current term');
  assert(log.lastTerm <= term, 'no entry is newer than the current term');
}

export function checkTail({ log }: LoggedState, memory: LogMemory): void {
  const last = log.lastIndex > log.baseIndex ? log.at(log.lastIndex) : null;
  if (last !== null && last === memory.tail) return;
  memory.tail = last;
  const from = Math.max(log.firstIndex, log.lastIndex - TAIL_ENTRIES) as LogIndex;
  for (let at = from; at <= log.lastIndex; at = indexAfter(at)) {
    assert(log.at(at).index === at, 'the log has no gaps');
    assert((log.termOf(indexAfter(at, -1)) ?? 0) <= log.at(at).term, 'terms never decrease along the log');
  }
}

export function checkFollowers({ log }: LoggedState, all: Iterable<LogProgress<string>>, lastRound: number): void {
  for (const { ackedRound, inflight, match, next, state } of all) {
    assert(next > match, 'A3: next stays above match');
    assert(match <= log.lastIndex, 'no match index is beyond the log of the leader');
    assert(next <= log.lastIndex + 1, 'no next index is beyond the end of the log');
    assert(state === 'replicate' || inflight.count === 0, 'only the replicate state has appends in flight');
    assert(ackedRound <= lastRound, 'no round is acknowledged before it began');
  }
}

export function checkHistory({ commit, log, role, term }: LoggedState, memory: LogMemory): void {
  assert(term >= memory.term, 'terms never go back');
  assert(commit >= memory.commit, 'C4: commit never moves back');
  if (role === 'leader' && memory.ledTerm === term)
    assert(log.lastIndex >= memory.ledLastIndex, 'a leader only appends to its log (Raft paper §5.3)');
  memory.term = term;
  memory.commit = commit;
  memory.ledTerm = role === 'leader' ? term : null;
  memory.ledLastIndex = log.lastIndex;
}
