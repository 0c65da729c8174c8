import { assert, assertDefined } from '../../base/assert.js';
import { indexAfter, type LogIndex, type ReplicaId, type Term } from '../../base/brand.js';
import { withTermId } from '../log/term-starts.js';
import { nextBallot } from './ballot.js';
import type { PromotionOutcome } from './events.js';
import { membersOf, receivers } from './active-members.js';
import { slotOf } from './members.js';
import type { SemisyncEntryKind } from './messages.js';
import { encodeEpochHeader, type EpochHeader } from './epoch-header.js';
import { Progress } from './progress.js';
import { refuseReads } from './reads.js';
import { backedPromises } from './rejoin.js';
import { type SemisyncState } from './state.js';
import { resetElectionTimer } from '../log/member.js';

export function setLeader(state: SemisyncState, leader: ReplicaId | null): void {
  if (state.leader === leader) return;
  state.leader = leader;
  state.outbox.changed = true;
}

/**
 * Becomes a follower of `leader` (or of none yet) in `term`; adopting a higher term is a promise to its owner. A leader
 * steps down before answering anything in flight (rule Q4), so its pending writes have an unknown outcome.
 */
export function becomeFollower(state: SemisyncState, term: Term, leader: ReplicaId | null): void {
  assert(term >= state.term, 'epochs never go back');
  const led = state.role === 'leader';
  const { candidacy } = state;
  const yields = term > state.term && state.role === 'pre-candidate' && candidacy?.request?.yields === true;
  if (term > state.term) {
    state.term = term;
    state.backoff.noteTerm(state.tick);
    state.matched = 0 as LogIndex;
    state.serving.clear();
    state.persistence.markHardState();
    state.outbox.changed = true;
  }
  if (candidacy !== null && candidacy.request !== null && state.role === 'pre-candidate' && !yields) {
    // An operator's pre-vote restarts with a ballot above the term just learned.
    candidacy.ballot = nextBallot(state.term, slotOf(membersOf(state), state.self));
    candidacy.answers.clear();
    candidacy.askedTick = Number.NEGATIVE_INFINITY;
  } else {
    if (candidacy !== null) concludeCandidacy(state, yields ? 'yielded' : 'replaced');
    if (state.role !== 'follower') state.outbox.changed = true;
    state.role = 'follower';
  }
  if (led) {
    state.progress.clear();
    state.learner = null;
    state.uncommittedBytes = 0;
    refuseReads(state, 'not_leader');
  }
  setLeader(state, leader);
  resetElectionTimer(state);
}

/** Starts leading once the promises suffice, or force was used, and the best promised log has been adopted. */
export function becomeLeader(state: SemisyncState, header: EpochHeader): void {
  const { log, options, persistence, self } = state;
  assert(state.role === 'candidate', 'only a candidate becomes leader');
  assert(persistence.durableTerm === state.term, 'a leader has its ballot on disk');
  assert(state.installing === null && !state.rebuilding, 'a leader is neither installing a snapshot nor rebuilding');
  assert(log.lastTerm < state.term, 'a ballot is used for one log only');
  state.role = 'leader';
  state.outbox.changed = true;
  setLeader(state, self);
  state.progress = new Map([...receivers(state)].map((id) => [id, progressOf(state, id)]));
  state.uncommittedBytes = 0;
  for (let at = indexAfter(state.commit); at <= log.lastIndex; at = indexAfter(at)) {
    state.uncommittedBytes += log.at(at).payload.length;
  }
  state.heartbeatElapsed = options.heartbeatTicks; // The next tick sends a heartbeat to all.
  state.epochStartIndex = indexAfter(log.lastIndex);
  const payload = encodeEpochHeader(header);
  appendOwn(state, 'noop', options.hasTermIds === true ? withTermId(payload, options.prng) : payload);
}

/** Leader: the initial progress of a follower, to be probed at the end of the log. */
export function progressOf({ log, options, tick }: SemisyncState, id: ReplicaId): Progress {
  const { inflightBytes, inflightMessages } = options.limits;
  return new Progress(id, indexAfter(log.lastIndex), tick, { messages: inflightMessages, bytes: inflightBytes });
}

/** Leader: appends an entry to its log; the next drain persists and replicates it. */
export function appendOwn(state: SemisyncState, kind: SemisyncEntryKind, payload: Uint8Array): void {
  assert(state.role === 'leader', 'only a leader appends new entries');
  const entry = { index: indexAfter(state.log.lastIndex), term: state.term, kind, payload };
  state.log.append(entry);
  state.quorums.append(entry);
  state.uncommittedBytes += payload.length;
}

/** Ends a candidacy, and answers the operator who requested it. With `refused` null, this member leads from `index`. */
export function concludeCandidacy(
  state: SemisyncState,
  refused: PromotionOutcome['refused'],
  index: LogIndex = 0 as LogIndex,
): void {
  const { answers, lossPossible, request, required } = assertDefined(state.candidacy, 'a candidacy is in progress');
  state.candidacy = null;
  if (request === null) return;
  state.outbox.promotions.push({
    id: request.id,
    accepted: refused === null ? { term: state.term, index } : null,
    refused,
    promised: backedPromises(answers)
      .map(([id]) => id)
      .sort(),
    required,
    lossPossible: refused === null && lossPossible,
  });
}
