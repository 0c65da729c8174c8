import { unreachable } from '../../base/assert.js';
import type { RaftEvent } from './events.js';
import { takesNoPart } from './lost-history.js';
import type { Heartbeat, HeartbeatResponse } from './messages.js';
import type { Progress } from './progress.js';
import { isJoint, isVoter } from './quorum.js';
import { send } from './send.js';
import { membershipOf, type RaftState } from './state.js';

/**
 * A group in which nothing happens is quiescent: no ticks count and no heartbeats are sent, until an event ends it (CockroachDB has
 * the same under this name). A leader offers it in its heartbeats when every member has everything, and has had it for an election
 * timeout. A follower that agrees in its response is quiescent from then on, the leader when all have agreed.
 *
 * It changes when things happen, and never what may happen: an event finds each member as if no time had passed. Instead of heartbeats
 * members rely on the links between their replicas, which the driver watches for all groups at once (rule E12).
 */

/** Before every event: most of them end the quiescence. */
export function noteEvent(state: RaftState, event: RaftEvent): void {
  if (state.options.quiesces !== true || isOfIdleGroup(state, event)) return;
  if (state.quiescence.active) wake(state, event);
  else begin(state);
}

function begin({ quiescence, reads, tick }: RaftState): void {
  quiescence.eventTick = tick;
  quiescence.fromRound = reads.lastRound + 1;
}

function isOfIdleGroup(state: RaftState, event: RaftEvent): boolean {
  switch (event.type) {
    case 'tick':
    case 'stalled': // A quiescent leader has no lease to lose.
    case 'persisted':
    case 'applied':
    case 'checkpointed':
    case 'reachable':
    case 'sendToAll':
    case 'holdReads': // The read that it is for follows.
      return true;
    case 'unreachable':
    case 'silent':
      return state.role === 'leader' ? !state.progress.has(event.peer) : state.leader !== event.peer;
    case 'message': {
      const { term, type } = event.message;
      return term === state.term && (type === 'heartbeat' || type === 'heartbeatResponse'); // They say it themselves.
    }
    case 'propose':
    case 'forwardDropped':
    case 'readIndex':
    case 'transfer':
    case 'stand':
    case 'changeMembership':
    case 'snapshotSent':
    case 'snapshotInstalled':
    case 'snapshotAborted':
      return false;
    default:
      return unreachable(event);
  }
}

function wake(state: RaftState, event: RaftEvent | null): void {
  state.quiescence.active = false;
  begin(state);
  if (state.role === 'leader') {
    state.heartbeatElapsed = state.options.heartbeatTicks; // The next tick wakes the others.
    return;
  }
  state.electionElapsed = event?.type === 'silent' ? event.ticks : 0;
  const { leader, self, term } = state;
  if (leader === null || (event?.type === 'message' && event.message.from === leader)) return;
  // Without heartbeats we would stand for election. An answer to no round wakes a leader that is still there.
  send(state, { type: 'heartbeatResponse', from: self, to: leader, term, readRound: 0 });
}

/** This member has everything, on its disk too, and waits for nothing. */
export function isSettled(state: RaftState): boolean {
  const { applied, commit, forwards, installing, log, memberships, persistence, reads } = state;
  if (applied !== log.lastIndex || !persistence.isSettled(log, commit)) return false;
  if (reads.count > 0 || forwards.pending.size > 0 || installing !== null || takesNoPart(state)) return false;
  return memberships.latest === memberships.committed && state.tick >= state.voteHoldUntilTick;
}

/** Leader: true when this round of heartbeats is to offer quiescence. */
export function offersQuiescence(state: RaftState): boolean {
  const { log, options, quiescence, self, tick, transfer } = state;
  if (options.quiesces !== true || tick - quiescence.eventTick < options.electionTicks[1]) return false;
  const membership = membershipOf(state);
  if (transfer !== null || isJoint(membership) || !isVoter(membership, self) || !isSettled(state)) return false;
  for (const { diverged, leaving, match, state: phase } of state.progress.values()) {
    if (match !== log.lastIndex || phase !== 'replicate' || leaving !== null || diverged) return false;
  }
  return true;
}

/** Leader: every member has agreed since the last event. */
export function isAgreed(state: RaftState): boolean {
  const { active, fromRound } = state.quiescence;
  if (active) return false;
  for (const { quiescentRound } of state.progress.values()) if (quiescentRound < fromRound) return false;
  return offersQuiescence(state);
}

/** No tick counts from now on: without this, a term that lasts for weeks would be taken for a short one (../log/patience.ts). */
export function becomeQuiescent({ patience, quiescence, tick }: RaftState): void {
  quiescence.active = true;
  patience.countAsLasting(tick);
}

/** Leader: a follower agrees, or does not. */
export function noteAnswer(state: RaftState, progress: Progress, message: HeartbeatResponse): void {
  const agrees = message.quiesce === true;
  progress.quiescentRound = agrees ? message.readRound : 0;
  if (!agrees && state.quiescence.active) wake(state, null);
}

/** Follower: true when it agrees. A heartbeat without an offer ends what an earlier one began. */
export function onQuiescenceOffer(state: RaftState, message: Heartbeat): boolean {
  const agrees = message.quiesce === true && state.options.quiesces === true;
  if (agrees && message.commit === state.log.lastIndex && isSettled(state)) becomeQuiescent(state);
  else state.quiescence.active = false;
  return state.quiescence.active;
}
