import { assert } from '../../base/assert.js';
import { indexAfter, type LogIndex } from '../../base/brand.js';
import { awaitsRelay, noteRejected, noteShared, waitsForOthers } from '../log/relays.js';
import { advanceCommit } from './commit.js';
import { hasJoined } from './floor.js';
import { disagrees, onLostHistory } from './lost-history.js';
import type { AppendResponse, Entry } from './messages.js';
import type { Progress } from './progress.js';
import { isVoter } from './quorum.js';
import { send } from './send.js';
import { membershipOf, recentlyActive, type RaftState } from './state.js';
import { defersEntries } from './thrift.js';
import { continueTransfer } from './transfer.js';

const NONE: readonly Progress[] = [];

/**
 * Leader to followers: sends whatever each one lacks and its window lets through. Called once per drain, so that all
 * proposals of a turn share one append per follower.
 */
export function replicate(state: RaftState): void {
  for (const progress of state.progress.values()) replicateTo(state, progress);
}

/** True when `replicate` would send something. */
export function hasToReplicate(state: RaftState): boolean {
  for (const progress of state.progress.values()) {
    if (awaitsRelay(state, progress)) continue;
    if (progress.wantsEmpty || wantsCommit(state, progress)) return true;
    if (maySendEntries(state, progress) && progress.next <= state.log.lastIndex) return true;
  }
  return false;
}

function maySendEntries(state: RaftState, progress: Progress): boolean {
  if (progress.state === 'probe') return !progress.paused;
  if (progress.state !== 'replicate' || progress.inflight.full) return false;
  return !defersEntries(state, progress) && !waitsForOthers(state, progress);
}

/** The follower waits for a commit index that nothing on its way carries. */
function wantsCommit(state: RaftState, progress: Progress): boolean {
  if (progress.state !== 'replicate' || progress.commitSent >= progress.commitToSend) return false;
  return Math.min(state.commit, progress.next - 1) > progress.commitSent;
}

function replicateTo(state: RaftState, progress: Progress): void {
  if (awaitsRelay(state, progress)) {
    progress.wantsEmpty = false;
    return;
  }
  while (maySendEntries(state, progress) && progress.next <= state.log.lastIndex) {
    if (!sendAppend(state, progress, true)) break;
    if (progress.next > state.log.lastIndex) progress.entriesTick = state.tick;
  }
  if (progress.wantsEmpty || wantsCommit(state, progress)) {
    // A full window lets an empty append pass: its answer shows what arrived (rule A4).
    if (progress.state !== 'snapshot' && !progress.paused) sendAppend(state, progress, false);
  }
  progress.wantsEmpty = false;
}

/** `others`: followers at the same position, to which this one passes the request on. False when it cannot be served from the log now. */
export function sendAppend(
  state: RaftState,
  progress: Progress,
  withEntries: boolean,
  others: readonly Progress[] = NONE,
): boolean {
  const { log, options } = state;
  const prevIndex = indexAfter(progress.next, -1);
  const prevTerm = log.termOf(prevIndex);
  if (prevTerm === null) {
    assert(prevIndex < log.baseIndex, 'next never runs past the log');
    return progress.compares ? sendComparison(state, progress, prevIndex) : startSnapshot(state, progress);
  }
  const { appendEntries, appendBytes } = options.limits;
  const entries = withEntries ? log.slice(progress.next, appendEntries, appendBytes) : [];
  const lastIndex = indexAfter(prevIndex, entries.length);
  const { commit, self: from, term } = state;
  const request = {
    type: 'appendRequest',
    from,
    to: progress.peer,
    term,
    prevIndex,
    prevTerm,
    commit,
    entries,
  } as const;
  send(state, others.length === 0 ? request : { ...request, relayTo: others.map(({ peer }) => peer) });
  noteSent(progress, commit, lastIndex, entries);
  if (others.length === 0) return true;
  for (const other of others) noteSent(other, commit, lastIndex, entries);
  noteShared(state, progress, others);
  return true;
}

function noteSent(progress: Progress, commit: LogIndex, lastIndex: LogIndex, entries: readonly Entry[]): void {
  progress.commitSent = Math.max(progress.commitSent, Math.min(commit, lastIndex)) as LogIndex;
  progress.noteSent(lastIndex, entries);
}

/**
 * The follower's last entry is none of ours, and what we had there was cut away. A snapshot would replace whatever it has; it
 * must be asked first whether that is committed (lost-history.ts).
 */
function sendComparison(state: RaftState, progress: Progress, prevIndex: LogIndex): boolean {
  const prevTerm = state.log.rememberedTermOf(prevIndex);
  progress.compares = false;
  if (prevTerm === null) return startSnapshot(state, progress);
  const { commit } = state;
  send(state, { type: 'appendRequest', ...toPeer(state, progress), prevIndex, prevTerm, commit, entries: [] });
  progress.paused = true;
  return false;
}

/** What the follower needs was cut away. Only recently active followers get a snapshot; the others are probed when they answer (rule S12). */
function startSnapshot(state: RaftState, progress: Progress): false {
  if (recentlyActive(state, progress.peer) && progress.leaving === null) {
    progress.becomeSnapshot();
    state.outbox.sendSnapshots.push({ to: progress.peer, term: state.term });
  } else {
    progress.becomeProbe();
    progress.paused = true;
  }
  return false;
}

export function toPeer(state: RaftState, progress: Progress): Pick<AppendResponse, 'from' | 'to' | 'term'> {
  return { from: state.self, to: progress.peer, term: state.term };
}

export function onAppendResponse(state: RaftState, message: AppendResponse): void {
  const progress = state.progress.get(message.from);
  if (progress === undefined) return;
  progress.noteReceived(state.tick);
  if (message.rejected) onRejected(state, progress, message);
  else if (disagrees(state, message)) onDisagreement(state, progress, message.index);
  else onAccepted(state, progress, message.index);
}

/** The follower acknowledges committed entries that differ from ours. With our term it can detect that (lost-history.ts). */
function onDisagreement(state: RaftState, progress: Progress, index: LogIndex): void {
  const again = progress.diverged;
  onLostHistory(state, progress, index);
  if (index <= progress.match) return;
  progress.becomeProbe(indexAfter(index));
  progress.compares = true;
  progress.paused = again; // A replica that does not report it (protocol 3 as first released) would go on for ever.
}

function onAccepted(state: RaftState, progress: Progress, index: LogIndex): void {
  // No member of our term can match what we never had: a damaged or foreign message, not to be counted (rule C4).
  if (index > state.log.lastIndex) return;
  const advanced = progress.acknowledge(index);
  if (progress.state === 'replicate') progress.inflight.freeUpTo(index);
  else if (progress.state === 'probe' && index === progress.match) progress.becomeReplicate();
  // Rule S1: whatever reconnects its log to ours ends the snapshot, not only the end of our stream.
  else if (progress.state === 'snapshot' && progress.match >= state.log.baseIndex) progress.becomeReplicate();
  if (!advanced) return;
  advanceCommit(state);
  continueTransfer(state);
}

function onRejected(state: RaftState, progress: Progress, message: AppendResponse): void {
  const { log } = state;
  if (message.diverged === true) onLostHistory(state, progress, message.hintIndex);
  if (progress.state === 'snapshot') return;
  if (message.index <= progress.match && !hasJoined(state, progress)) {
    progress.match = 0 as LogIndex; // It acknowledged that in an earlier stay.
    progress.becomeProbe(indexAfter(message.index));
  }
  if (progress.state === 'replicate') {
    if (message.index <= progress.match) return; // A3: stale, it has acknowledged more since.
    noteRejected(state, progress);
    progress.becomeProbe();
    return;
  }
  if (message.index !== progress.next - 1) return; // A3: not the answer to our probe.
  const { hintIndex, hintTerm } = message;
  const cut = hintIndex < log.baseIndex;
  // Rule A2: skip every term of ours that the follower cannot have. Below our base its own hint decides: a snapshot will follow.
  const probe = cut ? hintIndex : log.lastAtMost(hintIndex, hintTerm).index;
  progress.becomeProbe(Math.max(progress.match + 1, Math.min(message.index, probe + 1)) as LogIndex);
  // It rejects what it acknowledged: no tight loop of appends, but one after each heartbeat.
  if (message.index <= progress.match || progress.diverged) progress.paused = true;
  progress.compares = cut && log.rememberedTermOf(hintIndex) !== hintTerm;
}

/** Rule A5: what was on its way is lost; without a disk, what the follower had may be lost as well. */
export function onUnreachable(state: RaftState, progress: Progress, directoryReplaced: boolean): void {
  const learns = !isVoter(membershipOf(state), progress.peer);
  if (state.options.volatile === true || (directoryReplaced && learns)) progress.reset();
  else if (progress.state === 'replicate') progress.becomeProbe();
}
