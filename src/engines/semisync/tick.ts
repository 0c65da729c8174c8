import { diskStalled, effectiveElectionTimeout } from '../log/election-timeout.js';
import { tickInstalling } from '../log/installing.js';
import { mayCampaign, startCandidacy, tickCandidacy } from './candidacy.js';
import { tickLearner } from './change.js';
import { followerCount, followersIn } from './active-members.js';
import { campaignsAutomatically } from './promise.js';
import { startRound, tickReads } from './reads.js';
import { becomeFollower, setLeader } from './role.js';
import type { SemisyncState } from './state.js';

/** Election timeouts with too few active followers after which a leader steps down. */
const INACTIVE_TIMEOUTS_MAX = 4;

/** Advances the group's logical clock by one tick; the engine has no other source of time. */
export function onTick(state: SemisyncState): void {
  state.tick++;
  tickInstalling(state);
  if (state.role === 'leader') tickLeader(state);
  else tickOthers(state);
  tickReads(state);
  state.persistence.noteCommit(state.log, state.commit, state.tick, state.options.heartbeatTicks);
}

/** The ticks until a steady member's next heartbeat or election timeout; 1 in any other state. */
export function dueTicks(state: SemisyncState): number {
  if (state.leader === null || state.candidacy !== null || state.installing !== null) return 1;
  if (state.role !== 'leader') return Math.max(1, Math.floor(effectiveElectionTimeout(state) - state.electionElapsed));
  return state.commit < state.log.lastIndex ? 1 : Math.max(1, state.options.heartbeatTicks - state.heartbeatElapsed);
}

function tickLeader(state: SemisyncState): void {
  // A leader with a stalled disk (rule R7) or too few followers stops its heartbeats, so that another can take over.
  if (diskStalled(state) || isCutOff(state)) return becomeFollower(state, state.term, null);
  tickLearner(state);
  state.heartbeatElapsed++;
  if (state.heartbeatElapsed >= state.options.heartbeatTicks) startRound(state);
}

/**
 * Check-quorum: true if too few followers respond to confirm a ballot, and so to acknowledge any write. Followers that
 * still hear this leader would otherwise wait for ever. With manual promotion the leader stays, since no other member
 * would campaign and it can still serve reads.
 */
function isCutOff(state: SemisyncState): boolean {
  const { commit, options, backoff, quorums, rules, tick } = state;
  if (options.promotion === 'manual') return false;
  const sinceTick = tick - INACTIVE_TIMEOUTS_MAX * options.electionTicks[1] * backoff.factor(tick);
  const config = quorums.after(commit);
  const active = followersIn(state, config).filter(({ activeTick }) => activeTick >= sinceTick).length;
  return active < rules.confirmations(followerCount(state, config), config.writeQuorum);
}

function tickOthers(state: SemisyncState): void {
  state.electionElapsed++;
  const { candidacy } = state;
  if (candidacy !== null) return tickCandidacy(state, candidacy);
  if (state.electionElapsed < effectiveElectionTimeout(state)) return;
  if (campaignsAutomatically(state) && mayCampaign(state)) startCandidacy(state, null);
  else setLeader(state, null); // The timer stays expired, so the member campaigns as soon as it may.
}
