import { assert } from '../../base/assert.js';
import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import { raiseCommit } from '../log/commit.js';
import { clockOf, confirmFresh } from './freshness.js';
import { findOwnSlot } from './active-members.js';
import { beginRebuild, discard, endOf, endRebuild, isWellFormed, mergeEntries } from './merge.js';
import type { AppendRequest, AppendResponse, Heartbeat } from './messages.js';
import { becomeFollower, setLeader } from './role.js';
import { send } from './send.js';
import type { SemisyncState } from './state.js';
import { lacksFloor } from './rejoin.js';

/** Accepts `from`, the owner of the current ballot, as leader, and resets the election timer. */
export function followLeader(state: SemisyncState, from: ReplicaId): void {
  assert(state.role !== 'leader', 'an epoch belongs to one member');
  const campaignsAutomatically = state.candidacy !== null && state.candidacy.request === null;
  if (campaignsAutomatically) becomeFollower(state, state.term, from);
  setLeader(state, from);
  state.electionElapsed = 0;
}

/** Handles AppendEntries (Raft paper §5.3). The response waits until the acknowledged entries are durable. */
export function onAppendRequest(state: SemisyncState, message: AppendRequest): void {
  followLeader(state, message.from);
  const { entries, prevIndex, prevTerm } = message;
  const { log } = state;
  if (state.installing !== null || state.logLost) return;
  if (!isWellFormed(state, message, entries, message.term)) return; // Rule A7: a malformed append is dropped.
  if (state.diverged) return reject(state, message, { diverged: true });
  if (prevIndex < log.baseIndex) return reject(state, message, { hint: baseOf(state) });
  if (log.termOf(prevIndex) !== prevTerm) {
    const { index, term } = log.lastAtMost(prevIndex, prevTerm);
    return reject(state, message, { hint: { index, term } });
  }
  const conflict = mergeEntries(state, entries);
  if (conflict !== null) {
    // A forced promotion discarded entries applied here. Save them to a file, and take the leader's state instead.
    discard(state, conflict, true);
    beginRebuild(state);
    return reject(state, message, { diverged: true });
  }
  endRebuild(state);
  const matched = endOf(prevIndex, entries);
  if (matched > state.matched) state.matched = matched;
  raiseCommit(state, Math.min(message.commit, state.matched) as LogIndex); // The local log beyond `matched` may be stale.
  findOwnSlot(state);
  sendAppendResponse(state, message.from, matched);
}

export function baseOf({ log }: SemisyncState): { readonly index: LogIndex; readonly term: Term } {
  return { index: log.baseIndex, term: log.baseTerm };
}

/** Acknowledges that the local log matches the leader's up to `index`, once pending writes are durable. */
export function sendAppendResponse(state: SemisyncState, to: ReplicaId, index: LogIndex): void {
  assert(index <= state.log.lastIndex, 'only entries in the log are acknowledged');
  respond(state, to, { rejected: false, index, hintIndex: index, hintTerm: 0 as Term, diverged: false });
}

export function reject(
  state: SemisyncState,
  { from, prevIndex }: { readonly from: ReplicaId; readonly prevIndex: LogIndex },
  { hint, diverged = false }: { hint?: { readonly index: LogIndex; readonly term: Term }; diverged?: boolean },
): void {
  const hintIndex = hint?.index ?? (0 as LogIndex);
  const hintTerm = hint?.term ?? (0 as Term);
  respond(state, from, { rejected: true, index: prevIndex, hintIndex, hintTerm, diverged });
}

function respond(
  state: SemisyncState,
  to: ReplicaId,
  answer: Pick<AppendResponse, 'rejected' | 'index' | 'hintIndex' | 'hintTerm' | 'diverged'>,
): void {
  send(state, { type: 'appendResponse', from: state.self, to, term: state.term, ...answer });
}

export function onHeartbeat(state: SemisyncState, message: Heartbeat): void {
  followLeader(state, message.from);
  state.reportedCommit = message.commit;
  const { from, acked } = message;
  const round = lacksFloor(state) ? 0 : message.round; // Round 0 confirms nothing.
  const stands = state.installing === null && !state.diverged;
  // Entries acknowledged by a previous run must still be in the log; those matched in this run are known to be.
  if (stands && state.matched === 0 && acked > state.log.lastIndex && !lacksFloor(state)) {
    state.logLost = true;
    state.outbox.changed = true;
  }
  if (state.logLost) return;
  if (stands) {
    raiseCommit(state, Math.min(message.commit, state.matched) as LogIndex);
    findOwnSlot(state);
    confirmFresh(state, message.freshCommit, message.freshClock);
  }
  const { self, term } = state;
  send(state, { type: 'epochHeartbeatResponse', from: self, to: from, term, round, clock: clockOf(state) });
}
