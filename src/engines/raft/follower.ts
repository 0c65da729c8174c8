import { assert } from '../../base/assert.js';
import { indexAfter, type LogIndex, type ReplicaId } from '../../base/brand.js';
import { commitTo } from './commit.js';
import { abstains, predatesRejoin } from './rejoin.js';
import { contradiction, onContradiction, isQuarantined } from './lost-history.js';
import { promiseLease, promiseMsOf } from './lease-promise.js';
import { readMembership } from './membership-rules.js';
import type { AppendRequest, Entry, Heartbeat } from './messages.js';
import { onQuiescenceOffer } from './quiescence.js';
import { becomeFollower, activateMembership, setLeader } from './role.js';
import { send } from './send.js';
import type { RaftState } from './state.js';

/** Accepts `from` as the leader of the current term and resets the election timer. */
export function followLeader(state: RaftState, from: ReplicaId): void {
  assert(state.role !== 'leader', () => `E10: ${from} and ${state.self} both lead term ${state.term}`);
  assert(
    state.leader === null || state.leader === from,
    () => `E10: ${from} and ${state.leader} both lead ${state.term}`,
  );
  if (state.role !== 'follower') becomeFollower(state, state.term, from);
  setLeader(state, from);
  state.electionElapsed = 0;
}

export function noteLeaderCommit(state: RaftState, index: LogIndex): void {
  if (state.reportedCommit === null || index > state.reportedCommit) state.reportedCommit = index;
}

/** Handles AppendEntries (Raft paper §5.3). The response waits until the acknowledged entries are durable (rule R1). */
export function onAppendRequest(state: RaftState, message: AppendRequest): void {
  followLeader(state, message.from);
  noteLeaderCommit(state, message.commit);
  if (state.installing !== null || isQuarantined(state)) return;
  if (!isWellFormed(state, message)) return; // Rule A7: a malformed append is neither stored nor acknowledged.
  const lost = message.prevIndex <= state.commit ? contradiction(state, message) : null;
  if (lost !== null) {
    onContradiction(state, message.from, message.prevIndex, lost);
    return;
  }
  if (message.prevIndex < state.commit) {
    // Committed entries match the leader's: acknowledge the commit index, so that the leader continues from there.
    respond(state, message, state.commit);
    return;
  }
  if (state.log.termOf(message.prevIndex) !== message.prevTerm) {
    reject(state, message);
    return;
  }
  appendEntries(state, message.entries);
  const matched = indexAfter(message.prevIndex, message.entries.length);
  commitTo(state, Math.min(message.commit, matched) as LogIndex); // Rule C2: the local log beyond `matched` may be stale.
  respond(state, message, matched);
}

/** True if the entries are contiguous, their terms do not decrease, and every membership decodes (rule M2). */
function isWellFormed({ options }: RaftState, message: AppendRequest): boolean {
  let index: number = message.prevIndex;
  let term = message.prevTerm;
  for (const entry of message.entries) {
    if (entry.index !== index + 1 || entry.term < term || entry.term > message.term) return false;
    if (entry.kind === 'membership' && readMembership(options.codec, entry.payload) === null) return false;
    index = entry.index;
    term = entry.term;
  }
  return true;
}

/** Appends the leader's entries, truncating only at a conflict; duplicates and later entries are kept (rule A1). */
function appendEntries(state: RaftState, entries: readonly Entry[]): void {
  const { log, persistence, memberships } = state;
  let at = 0;
  for (const entry of entries) {
    const term = log.termOf(entry.index);
    if (term === null) break;
    if (term !== entry.term) {
      assert(entry.index > state.commit, () => `a committed entry (${entry.index}) conflicts with the leader's`);
      log.truncateFrom(entry.index);
      withdrawAcknowledgements(state, entry.index);
      persistence.onTruncated(entry.index);
      if (memberships.truncateFrom(entry.index)) persistence.markMemberships(); // Rule M2: the previous membership is active again.
      break;
    }
    at++;
  }
  for (const entry of at === 0 ? entries : entries.slice(at)) {
    log.append(entry);
    if (entry.kind === 'membership') activateMembership(state, entry);
  }
}

/**
 * Drops queued acknowledgements to an earlier leader for truncated entries, which will never reach the disk (rule R1).
 * Sending them would be harmless, as the new leader was elected without this member, but every response sent is true.
 */
function withdrawAcknowledgements(state: RaftState, index: LogIndex): void {
  const { outbox, term } = state;
  outbox.afterPersist = outbox.afterPersist.filter(
    (message) =>
      message.type !== 'appendResponse' || message.rejected || message.term === term || message.index < index,
  );
}

function respond(state: RaftState, { entries, from, isNotice }: AppendRequest, index: LogIndex): void {
  if (isNotice === true && entries.length === 0) return;
  assert(index <= state.log.lastIndex, 'only entries in the log are acknowledged');
  sendAppendResponse(state, from, index);
}

export function sendAppendResponse(state: RaftState, to: ReplicaId, index: LogIndex): void {
  const { self, term } = state;
  send(state, {
    type: 'appendResponse',
    from: self,
    to,
    term,
    rejected: false,
    index,
    hintIndex: index,
    hintTerm: state.log.termOf(index) ?? state.log.baseTerm,
  });
}

/** Rejects an append with a hint at where the logs may match, so that the leader probes once per term (rule A2). */
function reject(state: RaftState, message: AppendRequest): void {
  const hint = state.log.lastAtMost(message.prevIndex, message.prevTerm);
  send(state, {
    type: 'appendResponse',
    from: state.self,
    to: message.from,
    term: state.term,
    rejected: true,
    index: message.prevIndex,
    hintIndex: hint.index,
    hintTerm: hint.term,
  });
}

/** Rule E3: answers a leader of an older term with the current one, so that it steps down. */
export function rejectStaleLeader(state: RaftState, to: ReplicaId): void {
  send(state, {
    type: 'appendResponse',
    from: state.self,
    to,
    term: state.term,
    rejected: true,
    index: 0 as LogIndex,
    hintIndex: 0 as LogIndex,
    hintTerm: state.log.termOf(0 as LogIndex) ?? state.log.baseTerm,
  });
}

/** Marks the local log as lost: a peer knows of entries that this member acknowledged and no longer has (rule C4). */
export function loseLog(state: RaftState): void {
  if (state.role !== 'follower') becomeFollower(state, state.term, null);
  state.logLost = true;
  state.outbox.changed = true;
}

/**
 * Handles a heartbeat. Its commit index never exceeds this member's acknowledgements (rule C3), so one beyond the log
 * proves that the disk lost entries (rule C4).
 */
export function onHeartbeat(state: RaftState, message: Heartbeat): void {
  followLeader(state, message.from);
  if (isQuarantined(state)) return;
  if (state.installing === null && !predatesRejoin(state, message.commit)) {
    if (message.commit > state.log.lastIndex) {
      loseLog(state);
      return;
    }
    commitTo(state, message.commit);
    // A leader offers quiescence only at the end of its log. A restarted, up-to-date follower may have seen no append,
    // and learns the group's commit index here.
    if (message.quiesce === true) noteLeaderCommit(state, message.commit);
  }
  const { self, term } = state;
  send(state, {
    type: 'heartbeatResponse',
    from: self,
    to: message.from,
    term,
    readRound: abstains(state) ? 0 : message.readRound,
    quiesce: onQuiescenceOffer(state, message),
    ...(promiseLease(state, message) && { promiseMs: promiseMsOf(state.options) }),
  });
}
