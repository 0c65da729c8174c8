// The leader's side of log replication: pipelined appends within each follower's in-flight window, probing after a
// rejection, and a snapshot when the needed entries are compacted.
//
// Invariant: `match` counts only entries that the follower reported as durable, and `next` stays above it (rule A3).

import { assert } from '../../base/assert.js';
import { indexAfter, type LogIndex } from '../../base/brand.js';
import { awaitsRelay, noteRejected, noteRelayed, waitsForOthers } from '../log/relays.js';
import { advanceCommit } from './commit.js';
import { hasJoined } from './rejoin.js';
import { disagrees, onLostHistory } from './lost-history.js';
import type { AppendResponse, Entry } from './messages.js';
import type { Progress } from './progress.js';
import { isVoter } from './quorum.js';
import { send } from './send.js';
import { membershipOf, recentlyActive, type RaftState } from './state.js';
import { defersEntries } from './deferred-replication.js';
import { continueTransfer } from './transfer.js';

const NONE: readonly Progress[] = [];

/**
 * Leader: sends each follower the entries it lacks, as far as its window allows. Called once per drain, so that all
 * proposals of a turn share one append per follower.
 */
export function replicate(state: RaftState): void {
  for (const progress of state.progress.values()) if (isOwed(state, progress)) replicateTo(state, progress);
}

/** Leader: sends the unsent entries up to `cutIndex`, whose compaction would otherwise cost a healthy follower a snapshot. */
export function replicateBeforeCompaction(state: RaftState, cutIndex: LogIndex): void {
  for (const progress of state.progress.values()) {
    if (progress.state !== 'replicate' || progress.next > cutIndex) continue;
    progress.entriesTick = Number.NEGATIVE_INFINITY; // Ends a deferral.
    replicateTo(state, progress);
  }
}

/** False for a follower that has been sent the commit index that it waits for, and all entries that are not deferred. */
function isOwed(state: RaftState, progress: Progress): boolean {
  if (progress.wantsEmpty || progress.commitSent < progress.commitToSend) return true;
  return progress.next <= state.log.lastIndex && (progress.state !== 'replicate' || !defersEntries(state, progress));
}

/** True when `replicate` would send something. */
export function hasToReplicate(state: RaftState): boolean {
  for (const progress of state.progress.values()) {
    if (!isOwed(state, progress) || awaitsRelay(state, progress)) continue;
    if (progress.wantsEmpty || wantsCommit(state, progress)) return true;
    if (progress.next <= state.log.lastIndex && maySendEntries(state, progress)) return true;
  }
  return false;
}

function maySendEntries(state: RaftState, progress: Progress): boolean {
  if (progress.state === 'probe') return !progress.paused;
  if (progress.state !== 'replicate' || progress.inflight.full) return false;
  return !defersEntries(state, progress) && !waitsForOthers(state, progress);
}

/** True if the follower waits for a commit index that no message in flight carries. */
function wantsCommit(state: RaftState, progress: Progress): boolean {
  if (progress.state !== 'replicate' || progress.commitSent >= progress.commitToSend) return false;
  return Math.min(state.commit, progress.next - 1) > progress.commitSent;
}

function replicateTo(state: RaftState, progress: Progress): void {
  if (awaitsRelay(state, progress)) {
    progress.wantsEmpty = false;
    return;
  }
  while (progress.next <= state.log.lastIndex && maySendEntries(state, progress)) {
    if (!sendAppend(state, progress, true)) break;
    if (progress.next > state.log.lastIndex) progress.entriesTick = state.tick;
  }
  if (progress.wantsEmpty) {
    // An empty append may pass a full window; its response shows which entries arrived (rule A4).
    if (progress.state !== 'snapshot' && !progress.paused) sendAppend(state, progress, false);
  } else if (wantsCommit(state, progress)) sendCommitNotice(state, progress);
  progress.wantsEmpty = false;
}

/** Sends the commit index in an empty append that needs no acknowledgement. A heartbeat makes up for a lost one. */
function sendCommitNotice(state: RaftState, progress: Progress): void {
  const prevIndex = indexAfter(progress.next, -1);
  const prevTerm = state.log.termOf(prevIndex);
  if (prevTerm === null) return void sendAppend(state, progress, false);
  const { commit, self: from, term } = state;
  const { peer: to } = progress;
  send(state, { type: 'appendRequest', from, to, term, prevIndex, prevTerm, commit, entries: [], isNotice: true });
  noteSent(progress, commit, prevIndex, []);
}

/** Sends one append, to be relayed to `others` at the same index. Returns false if the entries are compacted. */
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
    assert(prevIndex < log.baseIndex, 'the next index never runs past the log');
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
  noteRelayed(state, progress, others);
  return true;
}

function noteSent(progress: Progress, commit: LogIndex, lastIndex: LogIndex, entries: readonly Entry[]): void {
  progress.commitSent = Math.max(progress.commitSent, Math.min(commit, lastIndex)) as LogIndex;
  progress.noteSent(lastIndex, entries);
}

/**
 * Sends an empty append to a follower whose last entry conflicts with the leader's compacted prefix. A snapshot would
 * overwrite that entry, so the follower must first get the chance to report it as committed (lost-history.ts).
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

/** Starts a snapshot for a follower that needs compacted entries; an inactive one is probed instead (rule S12). */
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

function toPeer(state: RaftState, progress: Progress): Pick<AppendResponse, 'from' | 'to' | 'term'> {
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

/**
 * Handles an acknowledgement of divergent committed entries: probes with the leader's term, so the follower notices.
 */
function onDisagreement(state: RaftState, progress: Progress, index: LogIndex): void {
  const again = progress.diverged;
  onLostHistory(state, progress, index);
  if (index <= progress.match) return;
  progress.becomeProbe(indexAfter(index));
  progress.compares = true;
  progress.paused = again; // Early protocol 3 replicas never report divergence, and would be probed in a loop.
}

function onAccepted(state: RaftState, progress: Progress, index: LogIndex): void {
  // An acknowledgement beyond the leader's log is corrupt or foreign, and must not count (rule C4).
  if (index > state.log.lastIndex) return;
  const advanced = progress.acknowledge(index);
  if (progress.state === 'replicate') progress.inflight.freeUpTo(index);
  else if (progress.state === 'probe' && index === progress.match) progress.becomeReplicate();
  // Rule S1: any acknowledgement that reconnects the logs ends the snapshot state, even before the stream ends.
  else if (progress.state === 'snapshot' && progress.match >= state.log.baseIndex) progress.becomeReplicate();
  if (!advanced) return;
  progress.noteAdvanced(state.log.lastIndex, state.tick);
  advanceCommit(state);
  continueTransfer(state);
}

function onRejected(state: RaftState, progress: Progress, message: AppendResponse): void {
  const { log } = state;
  if (message.diverged === true) onLostHistory(state, progress, message.hintIndex);
  if (progress.state === 'snapshot') return;
  if (message.index <= progress.match && !hasJoined(state, progress)) {
    progress.match = 0 as LogIndex; // The acknowledgement dates from before the follower's removal.
    progress.becomeProbe(indexAfter(message.index));
  }
  if (progress.state === 'replicate') {
    if (message.index <= progress.match) return; // Rule A3: a later acknowledgement supersedes this rejection.
    noteRejected(state, progress);
    progress.becomeProbe();
    return;
  }
  if (message.index !== progress.next - 1) return; // Rule A3: the rejection does not answer the current probe.
  const { hintIndex, hintTerm } = message;
  const cut = hintIndex < log.baseIndex;
  // Rule A2: skip the terms that the follower cannot have. A hint in the compacted prefix is used as is, and leads to a
  // snapshot.
  const probe = cut ? hintIndex : log.lastAtMost(hintIndex, hintTerm).index;
  progress.becomeProbe(Math.max(progress.match + 1, Math.min(message.index, probe + 1)) as LogIndex);
  // A follower that rejects entries it acknowledged is probed once per heartbeat, to avoid a tight loop.
  if (message.index <= progress.match || progress.diverged) progress.paused = true;
  progress.compares = cut && log.rememberedTermOf(hintIndex) !== hintTerm;
}

/** Handles a lost link: appends in flight are gone (rule A5), and so is the log of a follower without its disk. */
export function onUnreachable(state: RaftState, progress: Progress, directoryReplaced: boolean): void {
  const learns = !isVoter(membershipOf(state), progress.peer);
  if (state.options.volatile === true || (directoryReplaced && learns)) progress.reset();
  else if (progress.state === 'replicate') progress.becomeProbe();
}
