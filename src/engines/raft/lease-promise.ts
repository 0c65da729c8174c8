// The follower's part in a leader lease (rule L10). A follower that acknowledges a heartbeat round promises to help
// elect no other leader, itself included, for its own minimum election timeout, and states that length. The leader's part
// is in read-index.ts.
//
// Invariant: only a leadership transfer releases a member from its promise; a closed link or a newer term does not.

import type { RaftOptions } from './events.js';
import type { Heartbeat } from './messages.js';
import type { RaftState } from './state.js';

/**
 * The factor by which the random part of the election timeout shrinks after a promise. The promises of all followers
 * end together, so some of that part must remain to prevent split votes.
 */
const JITTER_DIVISOR = 3;

/** The length of the promises that a member with these options makes. */
export function promiseMsOf({ electionTicks, tickMs }: Pick<RaftOptions, 'electionTicks' | 'tickMs'>): number {
  return Math.floor(electionTicks[0] * tickMs);
}

/** The end of a promise made now. The next tick does not count, because it may be due already. */
function endOfNewPromise({ options, tick }: RaftState): number {
  return tick + 1 + options.electionTicks[0];
}

/**
 * Makes the promise for a heartbeat, and returns whether it did. An offer of quiescence gets none: ticks stop in a
 * quiescent member, so its promise would never end.
 */
export function promiseLease(state: RaftState, { quiesce, readRound }: Heartbeat): boolean {
  if (!state.options.leaseReads || readRound === 0 || quiesce === true) return false;
  state.voteHoldUntilTick = Math.max(state.voteHoldUntilTick, endOfNewPromise(state));
  return true;
}

/**
 * Extends a promise that was made since the last tick, by the overdue ticks that now follow. For example, the event loop
 * pauses for 10 ticks, handles a heartbeat, and then catches up on the 10 ticks. Those ticks passed before the promise
 * was made, so they must not shorten the promise.
 */
export function onTicksOverdue(state: RaftState, ticks: number): void {
  if (state.voteHoldUntilTick === endOfNewPromise(state)) state.voteHoldUntilTick += ticks;
}

/** True while a leader may rely on this member for its lease. */
export function isBoundByPromise(state: RaftState): boolean {
  return state.tick < state.voteHoldUntilTick;
}

/** True until the promises of this member and, a tick later, of the other followers have ended. */
export function delaysCampaign({ electionTimeout, options, tick, voteHoldUntilTick }: RaftState): boolean {
  if (voteHoldUntilTick === 0) return false;
  return tick <= voteHoldUntilTick + Math.floor((electionTimeout - options.electionTicks[0]) / JITTER_DIVISOR);
}
