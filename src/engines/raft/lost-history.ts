import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import { acknowledgedCommit, predatesRejoin } from './rejoin.js';
import type { AppendRequest, AppendResponse, VoteResponse } from './messages.js';
import type { Progress } from './progress.js';
import { send } from './send.js';
import type { RaftState } from './state.js';

/**
 * Evidence that the group lost committed entries. Leader completeness (Raft paper §5.4.3) holds only while members keep
 * what they acknowledged; one whose data directory was rolled back may help elect a leader that lacks committed
 * entries. They cannot be restored, but a member that still holds one detects the loss when it is sent a different
 * entry.
 */
export interface LostHistory {
  /** Index of a committed entry that `leader` lacks. */
  readonly index: LogIndex;
  /** The member that holds the lost entry; it is quarantined. */
  readonly holder: ReplicaId;
  readonly leader: ReplicaId;
  /** Members that acknowledged the entry to `holder`; one of them was rolled back. Empty if `holder` did not lead. */
  readonly acknowledgedBy: readonly ReplicaId[];
}

/** True if this member lost entries, or holds entries that others lost; it must not vote or acknowledge (rule C4). */
export function isQuarantined({ logLost, lostHistory, self }: RaftState): boolean {
  return logLost || lostHistory?.holder === self;
}

/**
 * Returns the first index at which an append conflicts with a committed local entry, or null. A compacted entry is
 * known to conflict only if the append's term for it exceeds the base term.
 */
export function contradiction(state: RaftState, message: AppendRequest): LogIndex | null {
  if (contradicts(state, message.prevIndex, message.prevTerm)) return message.prevIndex;
  for (const { index, term } of message.entries) {
    if (index > state.commit) return null;
    if (contradicts(state, index, term)) return index;
  }
  return null;
}

export function contradicts({ commit, log }: RaftState, index: LogIndex, term: Term): boolean {
  if (index > commit) return false;
  const own = log.termOf(index);
  return own === null ? term > log.baseTerm : term !== own;
}

/** Follower: reports to the leader that it lacks an entry committed here, and enters quarantine. */
export function onContradiction(state: RaftState, leader: ReplicaId, prevIndex: LogIndex, index: LogIndex): void {
  const acknowledgedBy = [...state.acknowledged].filter(([, upTo]) => upTo >= index).map(([peer]) => peer);
  state.lostHistory = { index, holder: state.self, leader, acknowledgedBy };
  state.outbox.changed = true;
  send(state, {
    type: 'appendResponse',
    from: state.self,
    to: leader,
    term: state.term,
    rejected: true,
    index: prevIndex,
    hintIndex: index,
    hintTerm: state.log.termOf(index) ?? state.log.baseTerm,
    diverged: true,
  });
}

/** Leader: records that a follower holds a different, committed entry at `index`. */
export function onLostHistory(state: RaftState, progress: Progress, index: LogIndex): void {
  if (progress.diverged) return;
  progress.diverged = true;
  const { peer: holder } = progress;
  state.lostHistory = { index, holder, leader: state.self, acknowledgedBy: [] };
  state.outbox.changed = true;
}

/** Leader: true if a follower acknowledges a committed entry whose term differs from the leader's at that index. */
export function disagrees({ log }: RaftState, { index, hintIndex, hintTerm }: AppendResponse): boolean {
  if (hintIndex !== index) return false;
  const own = log.rememberedTermOf(index);
  return own !== null && own !== hintTerm;
}

/** On stepping down, remembers the committed index that a follower acknowledged and must keep for ever. */
export function rememberAcknowledged(state: RaftState, progress: Progress): void {
  const { peer } = progress;
  const index = acknowledgedCommit(state, progress);
  if (state.options.volatile !== true && index > (state.acknowledged.get(peer) ?? 0)) {
    state.acknowledged.set(peer, index);
  }
}

/** Reminds a reconnected peer of its acknowledged index, so that it detects a rollback of its disk before voting. */
export function resendAcknowledged(state: RaftState, peer: ReplicaId): void {
  const acknowledged = state.acknowledged.get(peer);
  if (acknowledged === undefined || isQuarantined(state)) return;
  const term = 0 as Term; // Term 0 answers no request, and has no effect on a version that does not know `acknowledged`.
  send(state, { type: 'voteResponse', from: state.self, to: peer, term, preVote: true, granted: false, acknowledged });
}

/**
 * True if a vote response shows that this member has lost entries. For example, the voter remembers that this member
 * acknowledged index 90, but this member's log ends at 80, because its data directory was put back.
 *
 * The answer is false once this member has committed an entry of a leader that it has met. A majority has then gone on
 * without the entries 81 to 90, and the voter that still holds those entries stops instead.
 */
export function hasLostHistory(state: RaftState, { acknowledged = 0 as LogIndex }: VoteResponse): boolean {
  if (state.options.volatile === true || state.installing !== null) return false;
  if ((state.log.termOf(state.commit) ?? 0) >= (state.firstLedTerm ?? Infinity)) return false;
  return acknowledged > state.log.lastIndex && !predatesRejoin(state, acknowledged);
}
