import { assert, assertDefined } from '../../base/assert.js';
import { indexAfter, type LogIndex, type ReplicaId, type Term } from '../../base/brand.js';
import { withTermId } from '../log/term-starts.js';
import { rememberAcknowledged } from './lost-history.js';
import { readMembership } from './membership-rules.js';
import type { Entry, EntryKind } from './messages.js';
import { Progress } from './progress.js';
import { abandonRequest, releaseReads } from './read-index.js';
import { membershipOf, type RaftState } from './state.js';
import { resetElectionTimer } from '../log/member.js';

/** Records the current leader, which the local membership may not list yet (rule M2). */
export function setLeader(state: RaftState, leader: ReplicaId | null): void {
  if (state.leader === leader) return;
  state.firstLedTerm ??= state.term;
  state.leader = leader;
  state.outbox.changed = true;
  if (leader === null) state.leaderlessSinceTick = state.tick;
  abandonRequest(state);
}

/**
 * Becomes a follower of `leader` in `term`. `keepTimer` preserves the election timer, so that other members' vote
 * requests cannot starve this member's candidacy (rule E8).
 */
export function becomeFollower(state: RaftState, term: Term, leader: ReplicaId | null, keepTimer = false): void {
  assert(term >= state.term, 'terms never go back');
  const led = state.role === 'leader';
  if (term > state.term) {
    state.term = term;
    state.backoff.noteTerm(state.tick);
    state.vote = null;
    state.persistence.markHardState();
    state.outbox.changed = true;
  }
  if (state.role !== 'follower') {
    state.role = 'follower';
    state.outbox.changed = true;
  }
  state.votes.clear();
  if (led) {
    for (const progress of state.progress.values()) rememberAcknowledged(state, progress);
    state.progress.clear();
    state.transfer = null;
    state.uncommittedBytes = 0;
    releaseReads(state);
  }
  setLeader(state, leader);
  if (led || !keepTimer) resetElectionTimer(state);
}

/** Enters the pre-vote phase, which changes no durable state, not even the term (rule E1). */
export function becomePreCandidate(state: RaftState): void {
  assert(state.role !== 'leader', 'a leader does not campaign');
  state.role = 'pre-candidate';
  state.outbox.changed = true;
  state.votes.clear();
  setLeader(state, null);
  resetElectionTimer(state);
}

export function becomeCandidate(state: RaftState): void {
  assert(state.role !== 'leader', 'a leader does not campaign');
  state.role = 'candidate';
  state.term = (state.term + 1) as Term;
  state.backoff.noteTerm(state.tick);
  state.vote = state.self;
  state.outbox.changed = true;
  state.votes.clear();
  setLeader(state, null);
  resetElectionTimer(state);
  state.persistence.markHardState(state.term); // The self-vote counts once it is durable (rule R1).
}

export function becomeLeader(state: RaftState): void {
  assert(state.role === 'candidate', 'leaders come from an election');
  assert(state.vote === state.self && state.persistence.durableTerm === state.term, 'a leader has its term on disk');
  const { log, options, self } = state;
  state.role = 'leader';
  state.outbox.changed = true;
  setLeader(state, self);
  state.votes.clear();
  state.progress = new Map();
  trackMembers(state, indexAfter(log.lastIndex));
  state.uncommittedBytes = 0;
  for (let at = indexAfter(state.commit); at <= log.lastIndex; at = indexAfter(at)) {
    state.uncommittedBytes += log.at(at).payload.length;
  }
  state.reads.rounds = [];
  state.reads.leaseTick = null;
  state.reads.leaseForbidden = false;
  state.forwards.seenTerm = state.term;
  state.forwards.seen.clear();
  state.heartbeatElapsed = 0;
  state.termStartIndex = indexAfter(log.lastIndex);
  const empty = new Uint8Array(0);
  const payload = options.hasTermIds === true ? withTermId(empty, options.prng) : empty;
  appendOwn(state, 'noop', payload); // Rule C1: entries of earlier terms commit only with this no-op.
}

/**
 * Leader: aligns follower progress with the active membership. A new member is probed at `next`; one that is no longer
 * listed is marked as leaving.
 */
export function trackMembers(state: RaftState, next: LogIndex): void {
  const { memberships, progress, self, tick, options } = state;
  const { latest } = memberships;
  const window = { messages: options.limits.inflightMessages, bytes: options.limits.inflightBytes };
  const ids = new Set(membershipOf(state).members.map(({ id }) => id));
  for (const [peer, each] of progress) {
    if (ids.has(peer) || each.leaving !== null) continue;
    each.leaving = { index: latest.index, sinceTick: tick };
    each.commitToSend = each.leaving.index;
  }
  for (const peer of ids) {
    if (peer === self || progress.get(peer)?.leaving === null) continue;
    const each = new Progress(peer, next, tick, window); // Also replaces the progress of a leaving member that rejoins.
    if (next === latest.index) each.joinedAt = next;
    progress.set(peer, each);
  }
}

/** Leader: appends an entry to its log; the next drain persists and replicates it. */
export function appendOwn(state: RaftState, kind: EntryKind, payload: Uint8Array): void {
  assert(state.role === 'leader', 'only a leader appends new entries');
  state.log.append({ index: indexAfter(state.log.lastIndex), term: state.term, kind, payload });
  state.uncommittedBytes += payload.length;
}

/** Election timeouts after which the leader stops tracking an unresponsive removed member. */
const LEAVING_AGE_TIMEOUTS_MAX = 2;

/**
 * Leader: stops tracking removed members once they were notified or timed out; the handshake then bars them (rule M5).
 */
export function dropRemovedPeers(state: RaftState): void {
  for (const [peer, { commitSent, leaving, match }] of state.progress) {
    if (leaving === null) continue;
    const notified = match >= leaving.index && commitSent >= leaving.index;
    const expired = state.tick - leaving.sinceTick >= LEAVING_AGE_TIMEOUTS_MAX * state.options.electionTicks[1];
    if (notified || expired) state.progress.delete(peer);
  }
}

/**
 * Activates the membership of an appended entry (rule M2). Even the leader decodes it from the entry's bytes, so that
 * every replica holds exactly what the log says.
 */
export function activateMembership(state: RaftState, { index, payload }: Entry): void {
  const membership = assertDefined(
    readMembership(state.options.codec, payload),
    () => `entry ${index} holds a membership`,
  );
  state.memberships.append({ index, membership });
  state.persistence.markMemberships();
}
