import { unreachable } from '../../base/assert.js';
import type { RaftEvent } from './events.js';
import { isBoundByPromise } from './lease-promise.js';
import { isQuarantined } from './lost-history.js';
import type { Heartbeat, HeartbeatResponse } from './messages.js';
import type { Progress } from './progress.js';
import { isJoint, isVoter } from './quorum.js';
import { send } from './send.js';
import { membershipOf, type RaftState } from './state.js';

/**
 * Quiescence, as in CockroachDB: an idle group stops counting ticks and sending heartbeats until an event wakes it. The
 * leader offers it in its heartbeats once every member has been caught up for an election timeout. A follower quiesces
 * when it accepts, the leader when all have accepted.
 *
 * Invariant: quiescence changes only timing. An event finds each member as if no time had passed. Failure detection
 * moves from heartbeats to the peer links, which the driver monitors for all groups at once (rule E12).
 */

/** Called before every event: ends quiescence, or restarts the idle period, unless the event is normal when idle. */
export function noteEvent(state: RaftState, event: RaftEvent): void {
  if (state.options.quiesces !== true || isIdleEvent(state, event)) return;
  if (state.quiescence.active) wake(state, event);
  else begin(state);
}

function begin({ quiescence, reads, tick }: RaftState): void {
  quiescence.eventTick = tick;
  quiescence.fromRound = reads.lastRound + 1;
}

function isIdleEvent(state: RaftState, event: RaftEvent): boolean {
  switch (event.type) {
    case 'tick':
    case 'stalled': // A quiescent leader has no lease to lose.
    case 'overdue':
    case 'persisted':
    case 'applied':
    case 'checkpointed':
    case 'reachable':
    case 'sendToAll':
    case 'saturated':
    case 'holdReads': // The read itself follows as an event of its own.
      return true;
    case 'unreachable':
    case 'forget':
    case 'silent':
      return state.role === 'leader' ? !state.progress.has(event.peer) : state.leader !== event.peer;
    case 'message': {
      const { term, type } = event.message;
      return term === state.term && (type === 'heartbeat' || type === 'heartbeatResponse'); // Heartbeats carry their own `quiesce` flag.
    }
    case 'propose':
    case 'expedite':
    case 'forwardDropped':
    case 'readIndex':
    case 'leaseRead':
    case 'transfer':
    case 'stand':
    case 'continueAlone':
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
    state.heartbeatElapsed = state.options.heartbeatTicks; // The heartbeat of the next tick wakes the followers.
    return;
  }
  state.electionElapsed = event?.type === 'silent' ? event.ticks : 0;
  const { leader, self, term } = state;
  if (leader === null || (event?.type === 'message' && event.message.from === leader)) return;
  // A woken follower would time out without heartbeats. A response to round 0 wakes the leader, if it is alive.
  send(state, { type: 'heartbeatResponse', from: self, to: leader, term, readRound: 0 });
}

/** True if this member has applied and persisted its whole log, and has no pending work. */
export function isSettled(state: RaftState): boolean {
  const { applied, commit, forwards, installing, log, memberships, persistence, reads } = state;
  if (applied !== log.lastIndex || !persistence.isSettled(log, commit)) return false;
  if (reads.count > 0 || forwards.pending.size > 0 || installing !== null || isQuarantined(state)) return false;
  return memberships.latest === memberships.committed && !isBoundByPromise(state);
}

/** Leader: true if this heartbeat round should offer quiescence. */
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

/** Leader: true if every follower has accepted quiescence since the last activity. */
export function isAgreed(state: RaftState): boolean {
  const { active, fromRound } = state.quiescence;
  if (active) return false;
  for (const { quiescentRound } of state.progress.values()) if (quiescentRound < fromRound) return false;
  return offersQuiescence(state);
}

/** Enters quiescence. Ticks stop, so the term is marked stable lest election backoff mistake it for a short one. */
export function becomeQuiescent({ backoff, quiescence, tick }: RaftState): void {
  quiescence.active = true;
  backoff.markTermStable(tick);
}

/** Leader: records whether a follower accepts quiescence; a refusal wakes the leader. */
export function noteAnswer(state: RaftState, progress: Progress, message: HeartbeatResponse): void {
  const agrees = message.quiesce === true;
  progress.quiescentRound = agrees ? message.readRound : 0;
  if (!agrees && state.quiescence.active) wake(state, null);
}

/** Follower: quiesces and returns true if it accepts the heartbeat's offer. A heartbeat without an offer wakes it. */
export function onQuiescenceOffer(state: RaftState, message: Heartbeat): boolean {
  const agrees = message.quiesce === true && state.options.quiesces === true;
  if (agrees && message.commit === state.log.lastIndex && isSettled(state)) becomeQuiescent(state);
  else state.quiescence.active = false;
  return state.quiescence.active;
}
