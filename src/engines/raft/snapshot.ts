import { assert } from '../../base/assert.js';
import type { LogIndex, ReplicaId } from '../../base/brand.js';
import { commitTo } from './commit.js';
import { followLeader, noteLeaderCommit, sendAppendResponse } from './follower.js';
import { markForwardsUncertain } from './forwards.js';
import type { LogPosition } from '../log/log.js';
import type { TermStart } from '../log/term-starts.js';
import { contradicts, onContradiction, isQuarantined } from './lost-history.js';
import type { PlacedMembership } from './membership.js';
import type { SnapshotChunk } from './messages.js';
import { becomeFollower } from './role.js';
import type { RaftState } from './state.js';

/**
 * Passes a snapshot chunk to the driver, in order of arrival. From the last chunk until the driver reports, the log is
 * frozen: no appends, commits or campaigns (rule E6).
 */
export function onSnapshotChunk(state: RaftState, message: SnapshotChunk): void {
  followLeader(state, message.from);
  noteLeaderCommit(state, message.index);
  if (state.installing !== null || isQuarantined(state)) return;
  if (contradicts(state, message.index, message.indexTerm)) {
    onContradiction(state, message.from, message.index, message.index);
    return;
  }
  if (message.index <= state.commit) {
    sendAppendResponse(state, message.from, state.commit); // Rule S1: the leader can resume appends from here.
    return;
  }
  if (message.last) state.installing = { index: message.index, sinceTick: state.tick };
  state.outbox.snapshotChunks.push(message);
}

/** The position of a snapshot, and the term starts up to it. */
type SnapshotEnd = LogPosition & { readonly starts: readonly TermStart[] | undefined };

/** Adopts a durably installed snapshot at position `at`, with its membership (rule M9). */
export function onSnapshotInstalled(state: RaftState, at: SnapshotEnd, membership: PlacedMembership): void {
  const { index } = at;
  state.installing = null;
  if (index <= state.applied) return; // Log replication overtook the snapshot.
  markForwardsUncertain(state);
  if (index > state.commit) restartLog(state, at, membership);
  state.applied = index;
  if (state.handedOut < index) state.handedOut = index;
  if (state.leader !== null && state.leader !== state.self) sendAppendResponse(state, state.leader, state.commit);
}

/** Moves the log to a snapshot. Later entries are kept only if the entry at `index` has the same term (rule S5). */
function restartLog(state: RaftState, { index, starts, term }: SnapshotEnd, membership: PlacedMembership): void {
  assert(index > state.commit, 'a snapshot moves the log forward only');
  if (state.role !== 'follower') becomeFollower(state, state.term, null);
  const agrees = state.log.termOf(index) === term;
  state.memberships.install(index, membership, agrees);
  state.persistence.markMemberships();
  if (agrees) {
    state.log.cutPrefix(index);
    state.persistence.onCovered(index);
  } else {
    state.log.reset(index, term, starts);
    state.persistence.onReset(index);
  }
  commitTo(state, index);
}

export function onSnapshotAborted(state: RaftState): void {
  state.installing = null;
}

/** Leader: returns to probing after a snapshot stream ended; the peer's next response shows the result (rule S1). */
export function onSnapshotSent(state: RaftState, peer: ReplicaId, index: LogIndex, ok: boolean): void {
  const progress = state.progress.get(peer);
  if (progress === undefined || progress.state !== 'snapshot') return;
  assert(index <= state.log.lastIndex, 'a leader streams a checkpoint of its own log');
  progress.onSnapshotSent(index, ok);
}
