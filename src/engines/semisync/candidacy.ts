// Promotion from the candidate's side: a pre-vote, then a durable ballot and promises, then adoption of the most
// up-to-date promised log from its holder (the donor), then a no-op that starts the epoch.
//
// Invariant: without force, a candidate leads only with P promises in every configuration that may be active.

import { assert, assertDefined } from '../../base/assert.js';
import type { ReplicaId } from '../../base/brand.js';
import { diskStalled, effectiveElectionTimeout } from '../log/election-timeout.js';
import { nextBallot } from './ballot.js';
import { followerCount, mayBecomeLeader, membersOf } from './active-members.js';
import { idsOf, idsOfBoth, isMember, slotOf, type Members } from './members.js';
import { declareRebuilt, endOf, isGreater, isWellFormed, lastPosition, mergeEntries } from './merge.js';
import type { FetchResponse, PromiseResponse, Tail } from './messages.js';
import type { PromotionOutcome } from './events.js';
import type { Configuration } from './quorum.js';
import { backedPromises, lacksFloor, logsOf } from './rejoin.js';
import { becomeFollower, becomeLeader, concludeCandidacy, setLeader } from './role.js';
import { send } from './send.js';
import { isWriteQuorum, tailOf, type Candidacy, type PromotionRequest, type SemisyncState } from './state.js';
import { resetElectionTimer } from '../log/member.js';

/**
 * True if this replica may campaign: it is a member, is not installing a snapshot, has a healthy disk and log, and is
 * not rebuilding. A forced promotion waives the last condition, as this log may be all that is left.
 */
export function mayCampaign(state: SemisyncState): boolean {
  const knowsItsLog = !mayLackEntries(state) || state.candidacy?.request?.force === true;
  return state.installing === null && !state.logLost && knowsItsLog && !diskStalled(state) && mayBecomeLeader(state);
}

function mayLackEntries(state: SemisyncState): boolean {
  return state.rebuilding || lacksFloor(state);
}

/** Handles an operator's request that this member lead; a forced one may also set a new write quorum. */
export function promote(state: SemisyncState, request: PromotionRequest): void {
  const { id } = request;
  const refused = refusal(state, request);
  if (refused === null) {
    if (state.candidacy !== null) concludeCandidacy(state, 'replaced');
    // A leader steps down and campaigns again to start an epoch with the new write quorum.
    if (state.role === 'leader') becomeFollower(state, state.term, null);
    startCandidacy(state, request);
    return;
  }
  const followers = refused === 'not_member' ? 0 : followerCount(state);
  const required = state.rules.promises(followers, state.quorums.latest.writeQuorum);
  state.outbox.promotions.push({ id, accepted: null, refused, promised: [], required, lossPossible: false });
}

function refusal(state: SemisyncState, { force, writeQuorum }: PromotionRequest): PromotionOutcome['refused'] {
  const { options, role } = state;
  if (!mayBecomeLeader(state)) return 'not_member';
  const followers = followerCount(state);
  if (writeQuorum !== null && !(force && isWriteQuorum(writeQuorum, followers, options.allowAsync))) return 'invalid';
  if (role === 'leader' && writeQuorum === null) return 'already_leader';
  if (mayLackEntries(state) && !force) return 'diverged';
  const unable = state.installing !== null || state.logLost || diskStalled(state);
  // Force replaces an unforced request, because a rebuild that cannot finish repeats its request without a pause.
  const running = state.candidacy?.request ?? null;
  return unable || (running !== null && (running.force || !force)) ? 'busy' : null;
}

/**
 * Starts a candidacy with a pre-vote, which changes no state, so that a hopeless attempt disturbs no leader (rule E1).
 * The ballot is taken only once enough members would promise.
 */
export function startCandidacy(state: SemisyncState, request: Candidacy['request']): void {
  assert(state.role !== 'leader', 'a leader does not campaign');
  state.role = 'pre-candidate';
  state.outbox.changed = true;
  if (request === null) setLeader(state, null);
  resetElectionTimer(state);
  state.candidacy = {
    request,
    ballot: nextBallot(state.term, slotOf(membersOf(state), state.self)),
    sinceTick: state.tick,
    answers: new Map([[state.self, tailOf(state)]]),
    donor: null,
    askedTick: state.tick,
    lossPossible: false,
    required: 0,
  };
  ask(state);
  tally(state);
}

/**
 * All replicas whose promise may count, according to the local log and the answers so far. A member that is being removed is
 * asked too, because only its log may reach a rebuilt member's floor.
 */
function electorate(state: SemisyncState): ReadonlySet<ReplicaId> {
  const ids = new Set<ReplicaId>();
  const formed = assertDefined(state.quorums.formed, 'a candidate knows the membership');
  for (const { members, quorums } of [tailOf(state), ...logsOf(open(state).answers)]) {
    const changes = quorums.flatMap((placed) => placed.members ?? []);
    for (const id of [members ?? formed, ...changes].flatMap(idsOfBoth)) ids.add(id);
  }
  return ids;
}

/** Sends the promise request to every member of the electorate that has not answered. */
function ask(state: SemisyncState): void {
  const { log, role, self } = state;
  const candidacy = open(state);
  candidacy.askedTick = state.tick;
  for (const to of electorate(state)) {
    if (to === self || candidacy.answers.has(to)) continue;
    send(state, {
      type: 'promiseRequest',
      from: self,
      to,
      term: candidacy.ballot,
      ask: role === 'pre-candidate',
      wanted: candidacy.request !== null,
      lastTerm: log.lastTerm,
    });
  }
}

function open({ candidacy }: SemisyncState): Candidacy {
  return assertDefined(candidacy, 'a candidacy is in progress');
}

export function onPromiseResponse(state: SemisyncState, message: PromiseResponse): void {
  const { candidacy, role } = state;
  if (candidacy === null || candidacy.donor !== null || !message.granted) return;
  if (message.ask !== (role === 'pre-candidate') || message.term !== candidacy.ballot) return; // The response belongs to another phase or ballot.
  candidacy.answers.set(message.from, message.tail);
  tally(state);
}

/** Counts the candidate's own promise once its ballot is durable. */
export function onBallotPersisted(state: SemisyncState, ballot: number): void {
  const { candidacy } = state;
  if (state.role !== 'candidate' || candidacy === null || candidacy.ballot !== ballot) return;
  candidacy.answers.set(state.self, tailOf(state));
  tally(state);
}

function tally(state: SemisyncState): void {
  const candidacy = open(state);
  const { answers, request, sinceTick } = candidacy;
  if (candidacy.donor !== null) return;
  const { options, rules, tick } = state;
  if (state.role === 'pre-candidate') answers.set(state.self, tailOf(state)); // The local log may have grown during the pre-vote.
  else if (!answers.has(state.self)) return;
  const configurations = rules.possibleConfigurations(logsOf(answers)).map((each) => countPromises(state, each));
  candidacy.required = Math.max(...configurations.map(({ required }) => required));
  const enough = configurations.every(({ promised, required }) => promised >= required);
  // A forced promotion proceeds without a quorum once all have answered or half its time has passed.
  const waited = answers.size === electorate(state).size || tick - sinceTick >= options.promotionTicks / 2;
  if (!enough && !(request?.force === true && waited)) return;
  candidacy.lossPossible = !enough;
  if (state.role === 'candidate') chooseLog(state);
  else if (mayCampaign(state)) takeBallot(state);
}

/** Promises received and required (P) for one configuration. A rejoined replica does not count in its old slot. */
function countPromises(
  state: SemisyncState,
  { members, writeQuorum }: Configuration,
): { readonly promised: number; readonly required: number } {
  const { quorums, rules, self } = state;
  const formed = assertDefined(quorums.formed, 'a candidate knows the membership');
  const config = members ?? formed;
  let promised = 0;
  for (const [id, tail] of backedPromises(open(state).answers)) {
    // A rebuilding log does not count, not even the candidate's own.
    if (id === self && mayLackEntries(state)) continue;
    const slot = tail.slotMin ? config.slots.indexOf(id, tail.slotMin) : slotOf(lastOf(tail) ?? formed, id);
    // A floor lies after its member's addition, so the configurations with an older slot have ended.
    if (isMember(config, id) && (tail.isFloor === true || slotOf(config, id) === slot)) promised++;
  }
  return { promised, required: rules.promises(idsOf(config).length - 1, writeQuorum) };
}

/** The last membership in a promised log; null for the founding one. */
function lastOf({ members, quorums }: Tail): Members | null {
  return quorums.findLast((placed) => placed.members)?.members ?? members ?? null;
}

function takeBallot(state: SemisyncState): void {
  const candidacy = open(state);
  assert(candidacy.ballot > state.term, 'a new ballot is above every promised ballot');
  state.role = 'candidate';
  state.term = candidacy.ballot;
  state.backoff.noteTerm(state.tick);
  state.matched = 0 as typeof state.matched;
  state.serving.clear();
  state.outbox.changed = true;
  setLeader(state, null);
  candidacy.sinceTick = state.tick;
  candidacy.answers = new Map();
  state.persistence.markHardState(candidacy.ballot);
  ask(state);
}

/** Adopts the most up-to-date promised log, which contains every acknowledged write (rule Q4). */
function chooseLog(state: SemisyncState): void {
  const candidacy = open(state);
  let best = { from: state.self, tail: tailOf(state) };
  for (const [from, tail] of candidacy.answers)
    if (tail.isFloor !== true && isGreater(tail, best.tail)) best = { from, tail };
  if (best.from === state.self) return lead(state);
  candidacy.donor = { ...best, at: state.log.lastAtMost(best.tail.lastIndex, best.tail.lastTerm) };
  candidacy.sinceTick = state.tick;
  fetchNext(state);
}

function lead(state: SemisyncState): void {
  const { lossPossible, request } = open(state);
  // The adopted log may contain the candidate's own removal.
  if (!mayBecomeLeader(state)) return abandonCandidacy(state, 'not_member');
  if ((request?.writeQuorum ?? 0) > followerCount(state)) return abandonCandidacy(state, 'invalid');
  if (state.rebuilding) declareRebuilt(state); // By force, the local log becomes authoritative.
  becomeLeader(state, { lossPossible, writeQuorum: request?.writeQuorum ?? null });
  concludeCandidacy(state, null, state.epochStartIndex);
}

/** Requests the donor's entries after the last position at which the logs may match. */
function fetchNext(state: SemisyncState): void {
  const candidacy = open(state);
  const { at, from } = assertDefined(candidacy.donor, 'the candidate has chosen a donor');
  candidacy.askedTick = state.tick;
  const { self, term } = state;
  send(state, { type: 'fetchRequest', from: self, to: from, term, prevIndex: at.index, prevTerm: at.term });
}

export function onFetchResponse(state: SemisyncState, message: FetchResponse): void {
  const { candidacy, log } = state;
  if (state.role !== 'candidate' || candidacy === null || state.installing !== null) return;
  const { donor } = candidacy;
  if (donor === null || donor.from !== message.from || donor.at.index !== message.prevIndex) return; // The response answers an earlier fetch.
  const { entries, hintIndex, hintTerm, prevIndex, prevTerm, rejected } = message;
  if (rejected) {
    const agree = log.lastAtMost(hintIndex, hintTerm);
    if (agree.index >= donor.at.index) return;
    donor.at = agree;
    candidacy.sinceTick = state.tick;
    return fetchNext(state);
  }
  if (log.termOf(prevIndex) !== prevTerm || !isWellFormed(state, message, entries, donor.tail.lastTerm)) return;
  if (mergeEntries(state, entries) !== null) return abandonCandidacy(state, 'diverged');
  if (entries.length > 0) candidacy.sinceTick = state.tick;
  const end = endOf(prevIndex, entries);
  donor.at = { index: end, term: assertDefined(log.termOf(end), 'merged entries are in the log') };
  continueFetch(state);
}

/** Becomes leader if the donor's log is fully adopted, and otherwise fetches more. */
function continueFetch(state: SemisyncState): void {
  const { candidacy } = state;
  if (candidacy === null || candidacy.donor === null) return;
  const { index, term } = lastPosition(state);
  if (!isGreater(candidacy.donor.tail, { lastIndex: index, lastTerm: term })) lead(state);
  else fetchNext(state);
}

/** Resumes fetching after the donor's snapshot has replaced the local log. */
export function onFetchedSnapshot(state: SemisyncState): void {
  const { candidacy } = state;
  if (candidacy === null || candidacy.donor === null) return;
  candidacy.donor.at = lastPosition(state);
  candidacy.sinceTick = state.tick;
  continueFetch(state);
}

/** Abandons the candidacy and returns to the follower role. */
function abandonCandidacy(state: SemisyncState, refused: NonNullable<PromotionOutcome['refused']>): void {
  concludeCandidacy(state, refused);
  state.role = 'follower';
  state.outbox.changed = true;
  resetElectionTimer(state);
}

/** Retransmits a candidacy's unanswered requests each heartbeat interval, until its deadline. */
export function tickCandidacy(state: SemisyncState, candidacy: Candidacy): void {
  const { options, tick } = state;
  const patient = candidacy.request !== null || candidacy.donor !== null;
  const deadline = patient ? options.promotionTicks : effectiveElectionTimeout(state);
  tally(state);
  if (state.candidacy !== candidacy) return;
  if (!mayCampaign(state) && state.installing === null) return abandonCandidacy(state, 'busy');
  if (tick - candidacy.sinceTick >= deadline) return abandonCandidacy(state, 'not_enough_promises');
  if (tick - candidacy.askedTick < options.heartbeatTicks) return;
  if (candidacy.donor === null) ask(state);
  else if (state.installing === null) fetchNext(state);
}
