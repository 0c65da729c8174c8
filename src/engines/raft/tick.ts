import { tickInstalling } from '../log/installing.js';
import { completeChange } from './change.js';
import { appendsReplaceHeartbeat, isRoundOverdue, tickDeferral } from './deferred-replication.js';
import { mayCampaign, preCampaign } from './election.js';
import { tickForwards } from './forwards.js';
import { delaysCampaign } from './lease-promise.js';
import { isJoint, majorityHolds } from './quorum.js';
import { startRound, tickReads } from './read-index.js';
import { becomeFollower, dropRemovedPeers, setLeader } from './role.js';
import { diskStalled, effectiveElectionTimeout } from '../log/election-timeout.js';
import { membershipOf, recentlyActive, type RaftState } from './state.js';
import { tickTransfer } from './transfer.js';

/** Advances the group's logical clock by one tick; the engine has no other source of time. */
export function onTick(state: RaftState): void {
  if (state.quiescence.active) return;
  state.tick++;
  tickForwards(state);
  tickInstalling(state);
  if (state.role === 'leader') tickLeader(state);
  else tickOthers(state);
  tickReads(state);
  const { electionTicks, heartbeatTicks } = state.options;
  state.persistence.noteCommit(
    state.log,
    state.commit,
    state.tick,
    state.isSaturated || (state.role === 'leader' && state.isStreaming) ? electionTicks[1] : heartbeatTicks,
  );
}

/** The ticks until a steady member's next heartbeat or election timeout; 1 in any other state. */
export function dueTicks(state: RaftState): number {
  const { memberships, options } = state;
  if (state.leader === null || state.installing !== null) return 1;
  if (state.role !== 'leader') return Math.max(1, Math.floor(effectiveElectionTimeout(state) - state.electionElapsed));
  const isChanging =
    state.transfer !== null || memberships.latest !== memberships.committed || isJoint(membershipOf(state));
  if (isChanging) return 1;
  const ticks = options.heartbeatTicks - state.heartbeatElapsed;
  // While appends replace the heartbeat, `awaitsAnswers` asks for the tick that resumes it.
  return ticks > 0 ? ticks : awaitsAnswers(state) ? options.heartbeatTicks : 1;
}

/** True while a tick may repeat a request, or send a deferred message. */
export function awaitsAnswers(state: RaftState): boolean {
  const { commit, forwards, log, reads } = state;
  if (reads.count > 0 || forwards.pending.size > 0) return true;
  if (state.role !== 'leader') return false;
  if (commit < log.lastIndex || reads.rounds.at(-1)?.isPartial === true) return true;
  if (state.isStreaming && state.heartbeatElapsed >= state.options.heartbeatTicks) return true;
  for (const { next, state: phase } of state.progress.values())
    if (phase === 'replicate' && next <= log.lastIndex) return true;
  return false;
}

function tickLeader(state: RaftState): void {
  // A leader steps down if its disk is stalled (rule R7) or it has lost its majority (check-quorum).
  if (diskStalled(state) || !hasQuorum(state)) {
    becomeFollower(state, state.term, null);
    return;
  }
  dropRemovedPeers(state);
  tickTransfer(state);
  completeChange(state);
  if (!leads(state)) return; // Rule M7: a removed leader has just stepped down.
  tickDeferral(state);
  state.heartbeatElapsed++;
  const isDue = state.heartbeatElapsed >= state.options.heartbeatTicks && !appendsReplaceHeartbeat(state);
  if (isDue || isRoundOverdue(state)) startRound(state, true);
}

function leads({ role }: RaftState): boolean {
  return role === 'leader';
}

export function hasQuorum(state: RaftState): boolean {
  return majorityHolds(membershipOf(state), (voter) => recentlyActive(state, voter));
}

function tickOthers(state: RaftState): void {
  state.electionElapsed++;
  if (state.role !== 'follower' && diskStalled(state)) becomeFollower(state, state.term, null);
  if (state.electionElapsed < effectiveElectionTimeout(state) || delaysCampaign(state)) return;
  if (mayCampaign(state)) preCampaign(state);
  else setLeader(state, null); // The timer stays expired, so the member campaigns as soon as it may.
}
