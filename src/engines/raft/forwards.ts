import type { ReplicaId, Term } from '../../base/brand.js';
import type { Entry, ForwardProposal, ForwardProposalResponse, ProposalRefusal } from './messages.js';
import { send } from './send.js';
import type { ForwardedProposal, RaftState } from './state.js';
import { MultiMap } from '../../base/multi-map.js';

/** Election timeouts after which an unanswered forwarded proposal is dropped, with unknown outcome. */
const FORWARD_AGE_TIMEOUTS_MAX = 8;
/** The id ranges remembered per follower, as a multiple of the limit on forwarded proposals in flight. */
const SEEN_FACTOR = 4;
const ONE_KEY = [0] as const;

/** Forwards a proposal to the leader. `id` is the driver's id, and `kind` selects the list for the outcome. */
export function forward(
  state: RaftState,
  id: number,
  kind: ForwardProposal['kind'],
  payload: Uint8Array,
  to: ReplicaId,
): void {
  const { term, tick } = state;
  const forwardId = state.forwards.nextId++;
  const forwarded = { id, kind, to, term, payload, maybeCommitted: false, isSent: false, sentTick: tick };
  state.forwards.pending.set(forwardId, forwarded);
  if (state.forwards.unseen !== null) index(state, 'add', forwardId, forwarded);
  sendIfDurable(state, forwardId, forwarded);
}

/** Adds a proposal to the index of unseen batches, or deletes it there. */
function index(
  { forwards, options }: RaftState,
  op: 'add' | 'delete',
  forwardId: number,
  forwarded: ForwardedProposal,
): void {
  if (forwarded.kind !== 'commands' || forwarded.maybeCommitted) return;
  for (const key of options.batchKeys?.(forwarded.payload, false) ?? ONE_KEY) forwards.unseen?.[op](key, forwardId);
}

function forget(state: RaftState, forwardId: number, forwarded: ForwardedProposal): void {
  const { forwards } = state;
  forwards.pending.delete(forwardId);
  if (forwards.pending.size === 0) forwards.unseen = null;
  else if (forwards.unseen !== null) index(state, 'delete', forwardId, forwarded);
}

/** Sends, in order, the proposals that have waited for their term. Must follow each rise of the durable term. */
export function releaseForwards(state: RaftState): void {
  for (const [forwardId, forwarded] of state.forwards.pending) sendIfDurable(state, forwardId, forwarded);
}

/**
 * Sends a forwarded proposal once its term is durable on this member. The proposal does not wait in `afterPersist`, whose
 * messages also wait for all later fsyncs. The next proposal, whose term is durable by then, would be sent at once and
 * overtake the first proposal, which reorders a client's writes.
 */
function sendIfDurable(state: RaftState, id: number, forwarded: ForwardedProposal): void {
  const { isSent, kind, payload, term, to } = forwarded;
  if (isSent || term > state.persistence.durableTerm) return;
  forwarded.isSent = true;
  send(state, { type: 'forwardProposal', from: state.self, to, term, id, kind, payload });
}

/** Refuses a forwarded proposal that the transport did not accept, since the leader cannot have appended it. */
export function onForwardDropped(state: RaftState, forwardId: number): void {
  const dropped = state.forwards.pending.get(forwardId);
  if (dropped === undefined) return;
  forget(state, forwardId, dropped);
  refuse(state, dropped);
}

function refuse({ outbox }: RaftState, { id, kind }: ForwardedProposal): void {
  const outcome = { id, accepted: null, refused: 'no_leader' } as const;
  if (kind === 'membership') outbox.membershipOutcomes.push(outcome);
  else outbox.proposals.push(outcome);
}

/**
 * Resolves forwarded proposals whose leader was deposed. For example, this member has forwarded a batch in term 4, and
 * now sees the first committed entry of term 5. No further entry of term 4 can commit (Raft paper §5.4.3). If the batch
 * was not among the committed entries, the proposal is refused, and the client may retry.
 *
 * If an identical batch was committed, that batch may be another replica's, so the outcome stays unknown. Membership
 * changes are skipped: the leader completes a change before it appends it, so the entry never equals the request.
 */
export function settleForwards(state: RaftState, committed: readonly Entry[]): void {
  const { forwards } = state;
  for (let at = 0; at < committed.length && forwards.pending.size > 0; at++) {
    const { kind, payload, term } = committed[at] as Entry;
    if (term > forwards.settledTerm) refuseBefore(state, term);
    if (kind === 'commands' && forwards.pending.size > 0) markSame(state, payload);
  }
}

/**
 * Refuses the unseen batches that were forwarded before `term`. One run per term suffices: once an entry of `term` is
 * committed here, this member forwards nothing to the leader of an earlier term.
 */
function refuseBefore(state: RaftState, term: Term): void {
  state.forwards.settledTerm = term;
  for (const [forwardId, forwarded] of state.forwards.pending) {
    if (forwarded.kind !== 'commands' || forwarded.maybeCommitted || forwarded.term >= term) continue;
    forget(state, forwardId, forwarded);
    refuse(state, forwarded);
  }
}

function markSame(state: RaftState, payload: Uint8Array): void {
  const { forwards, options } = state;
  const { batchKeys, isSameBatch = sameBytes } = options;
  if (forwards.unseen === null) {
    forwards.unseen = new MultiMap();
    for (const [forwardId, forwarded] of forwards.pending) index(state, 'add', forwardId, forwarded);
  }
  for (const key of batchKeys?.(payload, true) ?? ONE_KEY) {
    for (const forwardId of forwards.unseen.get(key)) {
      const forwarded = forwards.pending.get(forwardId) as ForwardedProposal;
      if (!isSameBatch(payload, forwarded.payload)) continue;
      index(state, 'delete', forwardId, forwarded);
      forwarded.maybeCommitted = true;
    }
  }
}

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}

/** Marks all forwarded proposals as possibly committed, after a snapshot replaced entries that were never inspected. */
export function markForwardsUncertain({ forwards }: RaftState): void {
  for (const forwarded of forwards.pending.values()) forwarded.maybeCommitted = true;
  forwards.unseen = null;
}

/** Deduplicates forwarded proposals within a term: returns false for a message seen before. */
export function isFirstCopy(state: RaftState, message: ForwardProposal): boolean {
  const { forwards, options } = state;
  if (forwards.seenTerm !== state.term) {
    forwards.seenTerm = state.term;
    forwards.seen.clear();
  }
  let ranges = forwards.seen.get(message.from);
  if (ranges === undefined) forwards.seen.set(message.from, (ranges = []));
  const { id } = message;
  for (const { first, last } of ranges) if (id >= first && id <= last) return false;
  // A follower numbers its proposals consecutively, so only a lost message or a restart begins a new range.
  const latest = ranges.at(-1);
  if (latest?.last === id - 1) latest.last = id;
  else ranges.push({ first: id, last: id });
  if (ranges.length > SEEN_FACTOR * options.limits.forwardedProposals) ranges.shift();
  return true;
}

/** Handles the leader's answer to a forwarded proposal. An acceptance or refusal stays valid in any later term. */
export function onForwardProposalResponse(state: RaftState, message: ForwardProposalResponse): void {
  const pending = state.forwards.pending.get(message.id);
  if (pending === undefined || pending.to !== message.from) return;
  if (state.forwards.unseen === null) state.forwards.pending.delete(message.id);
  else forget(state, message.id, pending);
  const { refused } = message;
  const accepted = refused === null ? { index: message.index, term: message.entryTerm } : null;
  const { proposals, membershipOutcomes } = state.outbox;
  if (pending.kind === 'membership') membershipOutcomes.push({ id: pending.id, accepted, refused });
  // A batch of commands is never refused with a MembershipRefusal, so the cast is safe.
  else proposals.push({ id: pending.id, accepted, refused: refused as ProposalRefusal | null });
}

/**
 * Drops forwarded proposals that timed out, for which the driver reports an unknown outcome. A batch whose leader is
 * gone stays, because the first entry of the next term settles it, however long the election takes.
 */
export function tickForwards(state: RaftState): void {
  const oldestTick = state.tick - FORWARD_AGE_TIMEOUTS_MAX * state.options.electionTicks[1];
  for (const [id, forwarded] of state.forwards.pending) {
    const { kind, maybeCommitted, sentTick, term } = forwarded;
    if (sentTick > oldestTick) return;
    const willSettle = kind === 'commands' && !maybeCommitted && (state.leader === null || term < state.term);
    if (!willSettle) forget(state, id, forwarded);
  }
}
