import { assert } from '../../base/assert.js';
import { indexAfter, type LogIndex, type ReplicaId, type Term } from '../../base/brand.js';
import type { TermStart } from '../log/term-starts.js';
import { onFetchedSnapshot } from './candidacy.js';
import { followLeader, reject, sendAppendResponse } from './follower.js';
import { voidFreshness } from './freshness.js';
import { beginRebuild, discard, endRebuild, restartLog } from './merge.js';
import type { PlacedQuorum, SnapshotChunk } from './messages.js';
import { becomeFollower } from './role.js';
import type { SemisyncState } from './state.js';

/**
 * Passes a snapshot chunk from the leader, or from a candidate's donor, to the driver in order of arrival. From the
 * last chunk until the driver reports, the log is frozen.
 */
export function onSnapshotChunk(state: SemisyncState, message: SnapshotChunk): void {
  const { from, index, indexTerm, last, replaces, term } = message;
  if (state.role !== 'candidate') followLeader(state, from);
  if (state.installing !== null || state.logLost) return;
  const { commit, log, tick } = state;
  if (replaces ? log.lastTerm >= term && !state.diverged : index <= commit) return answerNotNeeded(state, message);
  if (replaces) giveUpLog(state);
  if (last) {
    if (!replaces && log.termOf(index) !== indexTerm) {
      // After a forced promotion even committed entries may be gone, and the sender's log is too short to compare.
      const unsure = message.forcedTerm > termAt(state, commit);
      discard(state, unsure ? log.firstIndex : indexAfter(commit), false, unsure);
    }
    state.installing = { index, term, sinceTick: tick };
  }
  state.outbox.snapshotChunks.push(message);
}

/** Reports the entries that a replacing snapshot may lack before they go. A divergence found locally is already reported. */
function giveUpLog(state: SemisyncState): void {
  if (state.diverged) return;
  discard(state, state.log.firstIndex, false, true);
  beginRebuild(state);
}

/** Makes the member ask `leader` for a replacing snapshot, because log matching would not find their divergence. */
export function onReplaced(state: SemisyncState, leader: ReplicaId, term: Term): void {
  if (term < state.term) return;
  if (term > state.term) becomeFollower(state, term, leader);
  giveUpLog(state);
}

/** Answers a snapshot that the local log has already passed, so that the leader resumes appends (rule S1). */
function answerNotNeeded(state: SemisyncState, { from, index, replaces }: SnapshotChunk): void {
  const { commit, matched, role } = state;
  if (role === 'candidate') return;
  if (replaces || matched >= commit) return sendAppendResponse(state, from, matched);
  const prevIndex = index === 0 ? index : indexAfter(index, -1);
  reject(state, { from, prevIndex }, { hint: { index: commit, term: termAt(state, commit) } });
}

function termAt({ log }: SemisyncState, index: LogIndex): Term {
  return log.termOf(index) ?? log.baseTerm;
}

export interface InstalledSnapshot {
  readonly index: LogIndex;
  readonly indexTerm: Term;
  readonly replaces: boolean;
  /** The write quorum active after the snapshot's index. */
  readonly quorum: PlacedQuorum;
  readonly termStarts?: readonly TermStart[] | undefined;
}

/** Adopts a durably installed snapshot, and resumes replication or the candidate's fetch. */
export function onSnapshotInstalled(state: SemisyncState, snapshot: InstalledSnapshot): void {
  const { index, indexTerm: term, quorum, replaces } = snapshot;
  const { installing, log, quorums } = state;
  state.installing = null;
  if (!replaces && index <= state.applied) return; // Log replication overtook the snapshot.
  const agrees = !replaces && log.termOf(index) === term;
  if (replaces || index > state.commit) {
    quorums.install(index, quorum, agrees);
    restartLog(state, index, term, agrees, snapshot.termStarts);
    state.commit = index;
    state.handedOut = index;
    state.diverged = false;
    if (replaces) voidFreshness(state);
    endRebuild(state);
    state.outbox.changed = true;
  }
  state.applied = index;
  if (state.handedOut < index) state.handedOut = index;
  const current = installing !== null && installing.term === state.term;
  if (!current) return;
  if (state.role === 'candidate') onFetchedSnapshot(state);
  else if (state.leader !== null) {
    // The snapshot came from the current leader, so the logs match up to its index.
    if (state.matched < index || replaces) state.matched = index;
    sendAppendResponse(state, state.leader, state.matched);
  }
}

export function onSnapshotAborted(state: SemisyncState): void {
  state.installing = null;
}

/** Returns to probing after a snapshot stream ended; the peer's next response shows the result. */
export function onSnapshotSent(state: SemisyncState, peer: ReplicaId, index: LogIndex, ok: boolean): void {
  state.serving.delete(peer);
  const progress = state.progress.get(peer);
  if (progress === undefined || progress.state !== 'fullsync') return;
  assert(index <= state.log.lastIndex, 'a leader streams a checkpoint of its own log');
  progress.replaces = false;
  progress.onSnapshotSent(index, ok);
}
