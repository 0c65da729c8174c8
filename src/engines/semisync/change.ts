import type { ReplicaId } from '../../base/brand.js';
import type { MembersRefusal } from './events.js';
import { followersIn, membersOf, receivers } from './active-members.js';
import { changed, idsOf, isMember, type MemberChange, type Members } from './members.js';
import { quorumPayload } from './quorum-history.js';
import { epochStarted, restartRounds } from './reads.js';
import { appendOwn, progressOf } from './role.js';
import { send } from './send.js';
import type { SemisyncState } from './state.js';

/** Maximum lag, in entries, at which a new member is added; it catches up on these almost at once. */
const CATCH_UP_ENTRIES_MAX = 256;
/** Election timeouts after the last add request for which the leader keeps replicating to a learner. */
const LEARNER_TIMEOUTS_MAX = 64;

/**
 * Begins a membership change. Members change one at a time, by two entries (rule Q3):
 *
 * 1. The new membership with `changing` set, committed by the old members. Later entries need the new ones.
 * 2. The same without `changing`, which proves the first committed. No later leader then needs a promise from a removed
 * replica, which may have deleted its data.
 */
export function requestChange(state: SemisyncState, id: number, change: MemberChange): void {
  const refused = begin(state, change);
  const { lastIndex: index, lastTerm: term } = state.log;
  state.outbox.memberChanges.push({ id, accepted: refused === null ? { index, term } : null, refused });
}

function begin(state: SemisyncState, change: MemberChange): MembersRefusal | null {
  if (state.role !== 'leader') return 'not_leader';
  const { commit, quorums, self } = state;
  const members = membersOf(state);
  if (members.changing.length > 0 || quorums.lastChange > commit || !epochStarted(state)) return 'change_pending';
  const isThere = isMember(members, change.replica);
  if (change.op === 'add' ? isThere : !isThere) return isThere ? 'already_member' : 'unknown_member';
  if (change.replica === self) return 'is_leader';
  const next = changed(members, change);
  if (next === null) return 'too_many_members';
  if (change.op === 'add' && !hasCaughtUp(state, change.replica)) return 'not_caught_up';
  if (!staysWritable(state, change.replica, next)) return 'would_lose_quorum';
  if (change.op === 'remove' && !keepsSuccessor(state, next)) return 'change_pending';
  append(state, next);
  return null;
}

/** True if enough followers are available to commit both the change and the entries after it. */
function staysWritable(state: SemisyncState, replica: ReplicaId, next: Members): boolean {
  const { options, quorums, tick } = state;
  // The last follower acknowledges its own removal.
  const others = followersIn(state).filter(({ peer }) => peer !== replica || idsOf(next).length === 1);
  return others.filter((each) => each.isAvailable(tick, options.maxLagTicks)).length >= quorums.latest.writeQuorum;
}

/**
 * False while the only remaining follower lacks the latest configuration. That follower may not know of its own addition, and
 * the leaving member cannot lead, so the loss of the leader's disk would leave no candidate.
 */
function keepsSuccessor({ progress, quorums: { latest }, self }: SemisyncState, next: Members): boolean {
  const followers = idsOf(next).filter((id) => id !== self);
  if (followers.length !== 1 || latest.writeQuorum === 0) return true;
  return followers.every((id) => (progress.get(id)?.match ?? 0) >= latest.index);
}

/** The write quorum after a change: the same, except 0 without followers and at least 1 with any (unless async). */
function writeQuorumWith({ options, quorums }: SemisyncState, members: Members): number {
  const followers = idsOf(members).length - 1;
  const least = options.allowAsync ? 0 : 1;
  return Math.min(followers, Math.max(least, quorums.latest.writeQuorum));
}

function append(state: SemisyncState, members: Members): void {
  state.learner = null;
  appendOwn(state, 'quorum', quorumPayload(writeQuorumWith(state, members), members));
  trackReceivers(state);
}

/** Replicates to `replica` as a learner, which counts in no quorum, and returns true once it has caught up. */
function hasCaughtUp(state: SemisyncState, replica: ReplicaId): boolean {
  const { log, options, reads, tick } = state;
  if (state.learner?.id === replica) state.learner.askedTick = tick;
  else {
    state.learner = { id: replica, askedTick: tick, round: reads.lastRound + 1, confirmed: false };
    trackReceivers(state);
  }
  const progress = state.progress.get(replica);
  if (progress === undefined || !progress.isAvailable(tick, options.maxLagTicks)) return false;
  return log.lastIndex - progress.match <= CATCH_UP_ENTRIES_MAX;
}

/** Leader: appends the second entry of a membership change once the first is committed. */
export function completeChange(state: SemisyncState): void {
  const { commit, quorums } = state;
  const { members } = quorums.latest;
  if (!members) return;
  if (members.changing.length > 0 && quorums.lastChange <= commit) append(state, { ...members, changing: [] });
  else trackReceivers(state);
}

/**
 * Expires the learner, or invites an empty one once a heartbeat round has confirmed that no later epoch has a leader.
 * Any leader that still counts the replica's acknowledgements as a former member then has an older epoch, and is
 * ignored.
 */
export function tickLearner(state: SemisyncState): void {
  const { learner, options, progress, self, term, tick } = state;
  if (learner === null) return;
  const { askedTick, confirmed, id } = learner;
  if (tick - askedTick >= LEARNER_TIMEOUTS_MAX * options.electionTicks[1]) {
    state.learner = null;
    trackReceivers(state);
  } else if (confirmed && progress.get(id)?.match === 0 && tick % options.heartbeatTicks === 0) {
    send(state, { type: 'invitation', from: self, to: id, term, slot: membersOf(state).slots.length });
  }
}

/** Aligns the leader's follower progress with the replicas that must receive the log. */
function trackReceivers(state: SemisyncState): void {
  const ids = receivers(state);
  for (const id of ids) if (!state.progress.has(id)) state.progress.set(id, progressOf(state, id));
  for (const id of state.progress.keys()) {
    if (ids.has(id)) continue;
    state.progress.delete(id);
    restartRounds(state); // Pending rounds may be waiting for the dropped follower.
  }
}
