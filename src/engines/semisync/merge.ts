import { indexAfter, type LogIndex, type Term } from '../../base/brand.js';
import { raiseCommit } from '../log/commit.js';
import type { TermStart } from '../log/term-starts.js';
import { MEMBERS_MAX } from './ballot.js';
import { idsOf } from './members.js';
import type { SemisyncEntry } from './messages.js';
import { decodeEpochHeader } from './epoch-header.js';
import { readQuorum } from './quorum-history.js';
import type { SemisyncState } from './state.js';
import { lacksFloor } from './rejoin.js';

/** True if the entries follow `prev` without gaps, with non-decreasing epochs up to `term` and valid write quorums. */
export function isWellFormed(
  { log, quorums }: SemisyncState,
  prev: { readonly prevIndex: LogIndex; readonly prevTerm: Term },
  entries: readonly SemisyncEntry[],
  term: Term,
): boolean {
  let index = prev.prevIndex;
  let before = prev.prevTerm;
  // A divergent history may have other members, so any follower count is accepted.
  let followers = log.termOf(index) === before ? quorums.followersAfter(index) : MEMBERS_MAX - 1;
  for (const entry of entries) {
    if (entry.index !== index + 1 || entry.term < before || entry.term > term) return false;
    if (entry.kind === 'quorum') {
      const changed = readQuorum(entry.payload, followers);
      if (changed === null) return false;
      if (changed.members !== null) followers = idsOf(changed.members).length - 1;
    }
    if (entry.kind === 'noop' && decodeEpochHeader(entry.payload, followers) === null) return false;
    index = entry.index;
    before = entry.term;
  }
  return true;
}

/**
 * Merges entries that follow a matching position. Only a conflict truncates the log (rule A1), and truncated entries
 * are reported as discarded. Returns null when done, or, changing nothing, the index of a conflict with a committed
 * entry.
 */
export function mergeEntries(state: SemisyncState, entries: readonly SemisyncEntry[]): LogIndex | null {
  const { log, persistence, quorums } = state;
  let at = 0;
  for (const { index, term } of entries) {
    const ours = log.termOf(index);
    if (ours === null) break;
    if (ours !== term) {
      if (index <= state.commit) return index;
      discard(state, index, true);
      withdrawAcknowledgements(state, index);
      log.truncateFrom(index);
      quorums.truncateFrom(index);
      persistence.onTruncated(index);
      break;
    }
    at++;
  }
  for (const entry of at === 0 ? entries : entries.slice(at)) {
    log.append(entry);
    quorums.append(entry);
  }
  raiseCommit(state, quorums.provenCommit);
  return null;
}

/** Reports the entries from `index` on as discarded, before truncation or a full sync removes them (rule Q5). */
export function discard(state: SemisyncState, index: LogIndex, certain: boolean, beforeLog = false): void {
  const { commit, log, outbox, term } = state;
  const entries = index <= log.lastIndex ? log.range(index, log.lastIndex) : [];
  if (log.lastIndex === 0) return; // A new member has nothing to lose.
  if (entries.length > 0 || beforeLog) outbox.discarded.push({ epoch: term, entries, commit, certain, beforeLog });
}

/** Drops queued acknowledgements to an earlier leader for truncated entries, which will never be durable (rule R1). */
function withdrawAcknowledgements(state: SemisyncState, index: LogIndex): void {
  const { outbox, term } = state;
  outbox.afterPersist = outbox.afterPersist.filter(
    (message) =>
      message.type !== 'appendResponse' || message.rejected || message.term === term || message.index < index,
  );
}

/** Restarts the log at a snapshot (index, term), keeping later entries only with `keepSuffix`. */
export function restartLog(
  state: SemisyncState,
  index: LogIndex,
  term: Term,
  keepSuffix: boolean,
  starts?: readonly TermStart[],
): void {
  const { log, persistence } = state;
  if (keepSuffix) {
    log.cutPrefix(index);
    persistence.onCovered(index);
  } else {
    log.reset(index, term, starts);
    persistence.onReset(index);
  }
  persistence.markHardState(); // The stored commit index may belong to another history.
}

/**
 * Marks the applied state as diverged from the leader's log. Until it is rebuilt, this member's promises do not count.
 */
export function beginRebuild(state: SemisyncState): void {
  state.diverged = true;
  if (state.rebuilding) return;
  state.rebuilding = true;
  // A queued promise would leave after the hard state that voids this member's promises, so it is withdrawn.
  state.outbox.afterPersist = state.outbox.afterPersist.filter(({ type }) => type !== 'promiseResponse');
  state.outbox.changed = true;
  state.persistence.markHardState();
}

/** Ends rebuilding once the log has an entry of the current epoch, and so everything that its leader adopted. */
export function endRebuild(state: SemisyncState): void {
  if (state.rebuilding && !state.diverged && state.log.lastTerm === state.term && !lacksFloor(state))
    declareRebuilt(state);
}

export function declareRebuilt(state: SemisyncState): void {
  state.diverged = false;
  state.rebuilding = false;
  state.outbox.changed = true;
  state.persistence.markHardState();
}

export function lastPosition({ log }: SemisyncState): { readonly index: LogIndex; readonly term: Term } {
  return { index: log.lastIndex, term: log.lastTerm };
}

/** True if log `a` is more up to date: later last epoch, then greater length, as in Raft. */
export function isGreater(
  a: { readonly lastIndex: LogIndex; readonly lastTerm: Term },
  b: { readonly lastIndex: LogIndex; readonly lastTerm: Term },
): boolean {
  return a.lastTerm > b.lastTerm || (a.lastTerm === b.lastTerm && a.lastIndex > b.lastIndex);
}

export function endOf(prevIndex: LogIndex, entries: readonly SemisyncEntry[]): LogIndex {
  return indexAfter(prevIndex, entries.length);
}
