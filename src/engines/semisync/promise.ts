import { indexAfter } from '../../base/brand.js';
import { ownerOf } from './ballot.js';
import { isIncumbent, type SemisyncState } from './state.js';
import type { FetchRequest, PromiseRequest } from './messages.js';
import { becomeFollower } from './role.js';
import { send } from './send.js';
import { lacksFloor, promisedTail } from './rejoin.js';

/**
 * Handles a promise request whose ballot is at least the local term. A member that promises reports its log and
 * acknowledges no lower ballot again; the promise is durable before the answer leaves (send.ts).
 */
export function onPromiseRequest(state: SemisyncState, message: PromiseRequest): void {
  // A member that may lack acknowledged entries must not count towards P. A removed one answers, since it knows that
  // its removal is committed.
  if (state.logLost || state.rebuilding) return;
  if (message.ask) return answer(state, message, wouldPromise(state, message));
  if (message.term > state.term) becomeFollower(state, message.term, null);
  // A duplicate request is answered again, but only until the ballot's epoch has begun.
  if (state.role === 'leader' || state.log.lastTerm >= message.term) return;
  answer(state, message, true);
}

/**
 * Decides a pre-vote. A member with an active leader refuses, unless an operator asked. With manual promotion, a
 * candidate may only resume the epoch that it led, and is refused by members that know a newer one of another
 * leader. The candidate's log may lack its own newest epoch, since a leader sends entries before they are durable.
 */
function wouldPromise(state: SemisyncState, { from, lastTerm, term, wanted }: PromiseRequest): boolean {
  const { electionElapsed, leader, options, role } = state;
  if (term <= state.term) return false;
  if (wanted) return true;
  if (role === 'leader') return false;
  if (leader !== null && leader !== from && electionElapsed < options.electionTicks[0]) return false;
  if (options.promotion === 'auto') return true;
  const newest = promisedTail(state).lastTerm;
  return lastTerm >= newest || ownerOf(state.quorums.membersOf()?.slots ?? [], newest) === from;
}

function answer(state: SemisyncState, { ask, from, term }: PromiseRequest, granted: boolean): void {
  send(state, {
    type: 'promiseResponse',
    from: state.self,
    to: from,
    term: granted ? term : state.term,
    ask,
    granted,
    tail: promisedTail(state),
  });
}

/** True if this member may campaign without an operator: with automatic promotion, or as the last leader. */
export function campaignsAutomatically(state: SemisyncState): boolean {
  return state.options.promotion === 'auto' || isIncumbent(state);
}

/** Donor: serves entries, or a snapshot, to the candidate that is adopting this member's log. */
export function onFetchRequest(state: SemisyncState, message: FetchRequest): void {
  if (state.role !== 'follower' || state.installing !== null || lacksFloor(state)) return;
  const { from, prevIndex, prevTerm } = message;
  const { log, options, self, term } = state;
  if (prevIndex < log.baseIndex) {
    if (state.serving.has(from)) return;
    state.serving.add(from);
    const { forcedTerm } = state.quorums.latest;
    state.outbox.sendSnapshots.push({ to: from, term, replaces: false, forcedTerm });
    return;
  }
  const matches = log.termOf(prevIndex) === prevTerm;
  const hint = matches ? { index: prevIndex, term: prevTerm } : log.lastAtMost(prevIndex, prevTerm);
  const { appendEntries, appendBytes } = options.limits;
  send(state, {
    type: 'fetchResponse',
    from: self,
    to: from,
    term,
    rejected: !matches,
    prevIndex,
    prevTerm,
    hintIndex: hint.index,
    hintTerm: hint.term,
    entries: matches && prevIndex < log.lastIndex ? log.slice(indexAfter(prevIndex), appendEntries, appendBytes) : [],
  });
}
