// Linearizable reads by ReadIndex (Raft thesis §6.4). The leader notes its commit index, confirms its leadership with a
// heartbeat round, and releases the round's reads at that index. Followers ask the leader for the index; lease reads
// skip the round.
//
// Invariant: a read index covers every write acknowledged before the read arrived.

import { assert } from '../../base/assert.js';
import type { LogIndex, ReplicaId } from '../../base/brand.js';
import type { ReadOutcome } from './events.js';
import { acknowledgedCommit } from './rejoin.js';
import type { HeartbeatResponse, ReadIndexRequest, ReadIndexResponse } from './messages.js';
import { becomeQuiescent, isAgreed, noteAnswer, offersQuiescence } from './quiescence.js';
import { reachedByMajority } from './quorum.js';
import { send } from './send.js';
import { membershipOf, termStartCommitted, type PendingRead, type RaftState } from './state.js';
import { skipsRound } from './deferred-replication.js';

/** Election timeouts after which a waiting read is refused, so that abandoned requests cannot fill the queue. */
const READ_AGE_TIMEOUTS_MAX = 4;
/** Unconfirmed heartbeat rounds kept; further ones are merged. Enough for a round trip of several seconds. */
const ROUNDS_MAX = 64;
/** Bounds the timeout of a ReadIndex request at four minimum election timeouts. */
const TIMEOUT_FACTOR_MAX = 8;

/** Handles a local read request, with exactly one outcome. `lease` allows serving it under the leader's lease. */
export function requestRead(state: RaftState, id: number, lease: boolean): void {
  if (state.reads.count >= state.options.limits.pendingReads) refuse(state, id, 'busy');
  else if (state.role === 'leader') enqueueOnLeader(state, { id, origin: null, sinceTick: state.tick }, lease);
  else if (leaderlessForLong(state)) refuse(state, id, 'no_leader');
  else enqueue(state, { id, origin: null, sinceTick: state.tick });
}

/** Handles a follower's ReadIndex request, which counts as one read however many client reads it batches. */
export function onReadIndexRequest(state: RaftState, message: ReadIndexRequest): void {
  const read = { id: message.id, origin: message.from, sinceTick: state.tick };
  const full = state.reads.count >= state.options.limits.pendingReads;
  if (state.role !== 'leader' || full) answerFollower(state, read, message.from, null);
  else enqueueOnLeader(state, read, false);
}

function enqueueOnLeader(state: RaftState, read: PendingRead, lease: boolean): void {
  if (lease && leaseValid(state)) answer(state, read, state.commit, true);
  else enqueue(state, read);
}

function enqueue(state: RaftState, read: PendingRead): void {
  state.reads.waiting.push(read);
  state.reads.count++;
}

function leaderlessForLong(state: RaftState): boolean {
  return state.leader === null && state.tick - state.leaderlessSinceTick >= state.options.electionTicks[1];
}

/** True if `flushReads` would start a round or send a request. Reads that arrive during a round share the next. */
export function hasReadsToFlush(state: RaftState): boolean {
  const { reads } = state;
  if (reads.waiting.length === 0) return false;
  if (state.role !== 'leader') return state.leader !== null && reads.request === null;
  return termStartCommitted(state) && !reads.rounds.some((round) => round.reads.length > 0);
}

/** Batches the waiting reads into one heartbeat round, or one request to the leader. Called once per drain. */
export function flushReads(state: RaftState): void {
  if (!hasReadsToFlush(state)) return;
  if (state.role === 'leader') startRound(state, false);
  else sendRequest(state);
}

/**
 * Leader: broadcasts a heartbeat round, numbered by its own counter (rule L2). Answers from a quorum confirm that no
 * other leader committed anything before the round began, so its reads may be served at the commit index of that
 * moment. Until the term's first commit that index may be stale, and reads wait (rules L1, L8).
 */
export function startRound(state: RaftState, isToAll: boolean): void {
  const { reads } = state;
  assert(state.role === 'leader', 'only a leader starts a round');
  const ready = termStartCommitted(state);
  const round = ++reads.lastRound;
  // A later round also confirms earlier ones, so unanswered rounds without reads need not accumulate.
  if (reads.rounds.length >= ROUNDS_MAX && reads.rounds.at(-1)?.reads.length === 0) reads.rounds.pop();
  const quiesce = offersQuiescence(state);
  let isPartial = false;
  for (const progress of state.progress.values()) {
    if (!isToAll && skipsRound(state, progress)) {
      isPartial = true;
      continue;
    }
    const commit = acknowledgedCommit(state, progress); // Rule C3: never beyond the follower's match index.
    const { self: from, term } = state;
    send(state, { type: 'heartbeat', from, to: progress.peer, term, commit, readRound: round, quiesce });
    if (commit > progress.commitSent) progress.commitSent = commit;
  }
  reads.rounds.push({ round, sentTick: state.tick, index: state.commit, reads: ready ? reads.waiting : [], isPartial });
  if (ready) reads.waiting = [];
  if (!isPartial) state.heartbeatElapsed = 0;
  if (isToAll || membershipOf(state).voters.length === 1) confirmRounds(state); // A sole voter is its own quorum.
  if (quiesce) quiesceIfAgreed(state); // A group without followers quiesces at once.
}

export function onHeartbeatResponse(state: RaftState, message: HeartbeatResponse): void {
  const progress = state.progress.get(message.from);
  if (progress === undefined) return;
  progress.noteReceived(state.tick);
  progress.paused = false;
  // Rule A4: the follower is alive, so a lost append must not block it, even if its window is full.
  if (progress.state === 'probe' || progress.match < state.log.lastIndex) progress.wantsEmpty = true;
  if (message.readRound > progress.ackedRound && message.readRound <= state.reads.lastRound) {
    progress.ackedRound = message.readRound;
    if (message.promiseMs !== undefined) {
      progress.promisedRound = message.readRound;
      progress.promiseMs = message.promiseMs;
    }
    confirmRounds(state);
  }
  if (state.options.quiesces !== true) return;
  noteAnswer(state, progress, message);
  if (message.quiesce === true) quiesceIfAgreed(state);
}

/** Quiesces the leader once all followers accept, and voids its lease, which is measured in ticks. */
function quiesceIfAgreed(state: RaftState): void {
  if (!isAgreed(state)) return;
  becomeQuiescent(state);
  voidLease(state);
}

function confirmRounds(state: RaftState): void {
  const { reads } = state;
  if (reads.rounds.length === 0) return;
  const confirmed = reachedByMajority(membershipOf(state), (voter) =>
    voter === state.self ? reads.lastRound : (state.progress.get(voter)?.ackedRound ?? 0),
  );
  for (;;) {
    const oldest = reads.rounds[0];
    if (oldest === undefined || oldest.round > confirmed) return;
    reads.rounds.shift();
    for (const progress of state.progress.values()) progress.inRoundQuorum = progress.ackedRound >= oldest.round;
    const promised = promisedTicks(state, oldest.round);
    if (state.transfer === null && !reads.leaseForbidden && promised > 0) {
      reads.leaseTick = oldest.sentTick;
      reads.promisedTicks = promised;
    }
    for (const read of oldest.reads) {
      reads.count--;
      answer(state, read, oldest.index, false);
    }
  }
}

/**
 * The ticks for which a quorum has promised after the round; 0 without such a quorum (rule L10). The leader's own minimum
 * election timeout caps it.
 */
function promisedTicks(state: RaftState, round: number): number {
  const { electionTicks, leaseReads, tickMs } = state.options;
  if (!leaseReads) return 0;
  const ticks = reachedByMajority(membershipOf(state), (voter) => {
    if (voter === state.self) return electionTicks[0];
    const progress = state.progress.get(voter);
    return progress !== undefined && progress.promisedRound >= round ? Math.floor(progress.promiseMs / tickMs) : 0;
  });
  return Math.min(ticks, electionTicks[0]);
}

/**
 * True while the leader's lease holds. The lease starts when the last promised round was sent (rule L4), as its voters
 * withhold their votes for the promised time after that (rules L10, E9). The lease is shorter by a tenth, and by at least
 * one tick, to allow for clock drift.
 */
export function leaseValid(state: RaftState, uncountedTicks = 0): boolean {
  const { reads } = state;
  if (reads.leaseTick === null || state.transfer !== null || reads.leaseForbidden) return false;
  if (!termStartCommitted(state)) return false;
  const leaseTicks = Math.min(Math.floor(reads.promisedTicks * 0.9), reads.promisedTicks - 1);
  return state.tick + uncountedTicks - reads.leaseTick < leaseTicks;
}

/** Voids the lease after ticks were missed, and keeps rounds already sent from renewing it (rules R8, L6). */
export function voidLease(state: RaftState): void {
  state.reads.leaseTick = null;
  state.reads.rounds = state.reads.rounds.map((round) => ({ ...round, sentTick: Number.NEGATIVE_INFINITY }));
}

/** Leader: makes later reads wait for the current end of the log, whose entries may not be committed yet. */
export function holdReads({ log, reads, role }: RaftState): void {
  if (role === 'leader') reads.minIndex = log.lastIndex;
}

function answer(state: RaftState, read: PendingRead, confirmed: LogIndex, lease: boolean): void {
  const { minIndex } = state.reads;
  const index = state.role === 'leader' && minIndex > confirmed ? minIndex : confirmed;
  if (read.origin === null) state.outbox.reads.push({ id: read.id, index, refused: null, lease });
  else answerFollower(state, read, read.origin, index);
}

function answerFollower(state: RaftState, read: PendingRead, to: ReplicaId, index: LogIndex | null): void {
  const progress = state.progress.get(to);
  // The follower needs this commit index to serve the read, so send it before the next heartbeat.
  if (progress !== undefined && index !== null && index > progress.commitToSend) progress.commitToSend = index;
  send(state, {
    type: 'readIndexResponse',
    from: state.self,
    to,
    term: state.term,
    id: read.id,
    ok: index !== null,
    index: index ?? (0 as LogIndex),
  });
}

function refuse(state: RaftState, id: number, refused: NonNullable<ReadOutcome['refused']>): void {
  state.outbox.reads.push({ id, index: null, refused, lease: false });
}

function sendRequest(state: RaftState): void {
  const { reads, leader } = state;
  assert(leader !== null && reads.request === null, 'at most one ReadIndex request is in flight, to a known leader');
  const id = reads.nextRequestId++;
  reads.request = { id, sentTick: state.tick, reads: reads.waiting };
  reads.waiting = [];
  send(state, { type: 'readIndexRequest', from: state.self, to: leader, term: state.term, id });
}

export function onReadIndexResponse(state: RaftState, message: ReadIndexResponse): void {
  const { request } = state.reads;
  if (request === null || request.id !== message.id) {
    // A response to an abandoned request serves no read (rules L2, L7), but shows that the link is slow, not lossy.
    state.reads.timeoutFactor = Math.min(TIMEOUT_FACTOR_MAX, 2 * state.reads.timeoutFactor);
    return;
  }
  if (state.tick - request.sentTick < state.options.electionTicks[0] / 4) state.reads.timeoutFactor = 1;
  state.reads.request = null;
  for (const read of request.reads) {
    state.reads.count--;
    if (message.ok) answer(state, read, message.index, false);
    else refuse(state, read.id, 'not_leader');
  }
}

/** Abandons the pending ReadIndex request; its reads are sent again under a new id (rule L7). */
export function abandonRequest(state: RaftState): void {
  const { request } = state.reads;
  if (request === null) return;
  state.reads.request = null;
  state.reads.waiting = [...request.reads, ...state.reads.waiting];
}

/** On stepping down, requeues local reads for the new leader and tells followers to retry theirs. */
export function releaseReads(state: RaftState): void {
  const { reads } = state;
  const all = [...reads.rounds.flatMap((round) => round.reads), ...reads.waiting];
  reads.rounds = [];
  reads.waiting = [];
  reads.leaseTick = null;
  reads.minIndex = 0 as LogIndex;
  for (const read of all) {
    if (read.origin === null) {
      reads.waiting.push(read);
      continue;
    }
    reads.count--;
    answerFollower(state, read, read.origin, null);
  }
}

export function tickReads(state: RaftState): void {
  const { reads, options } = state;
  const [electionTicksMin, electionTicksMax] = options.electionTicks;
  const timeoutTicks = (reads.timeoutFactor * electionTicksMin) / 2;
  if (reads.request !== null && state.tick - reads.request.sentTick >= timeoutTicks) abandonRequest(state);
  const oldest = reads.waiting[0];
  if (oldest === undefined) return;
  if (leaderlessForLong(state)) expireWaiting(state, Number.POSITIVE_INFINITY, 'no_leader');
  const beforeTick = state.tick - READ_AGE_TIMEOUTS_MAX * electionTicksMax;
  if (oldest.sinceTick <= beforeTick) expireWaiting(state, beforeTick, state.role === 'leader' ? 'busy' : 'no_leader');
}

function expireWaiting(state: RaftState, upToTick: number, refused: NonNullable<ReadOutcome['refused']>): void {
  const { reads } = state;
  const expired = reads.waiting.filter((read) => read.sinceTick <= upToTick);
  reads.waiting = reads.waiting.filter((read) => read.sinceTick > upToTick);
  for (const read of expired) {
    reads.count--;
    if (read.origin === null) refuse(state, read.id, refused);
    else answerFollower(state, read, read.origin, null);
  }
}
