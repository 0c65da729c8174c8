import { assert } from '../../base/assert.js';
import type { ReadOutcome } from './events.js';
import { knowFresh } from './freshness.js';
import { followerCount, followersIn } from './active-members.js';
import type { HeartbeatResponse } from './messages.js';
import { send } from './send.js';
import type { Round, SemisyncState } from './state.js';

/** Election timeouts after which an unconfirmed read is refused, so that abandoned requests cannot fill the queue. */
const READ_AGE_TIMEOUTS_MAX = 4;
/** Unconfirmed heartbeat rounds kept; enough for a round trip of several seconds. */
const ROUNDS_MAX = 64;

/** Handles a local strong read request, with exactly one outcome. */
export function requestRead(state: SemisyncState, id: number): void {
  const { options, reads, role, tick } = state;
  if (role !== 'leader') return refuse(state, id, 'not_leader');
  if (reads.count >= options.limits.pendingReads) return refuse(state, id, 'busy');
  reads.waiting.push({ id, sinceTick: tick });
  reads.count++;
}

/** True once the leader's no-op is committed; before that its commit index may be stale (rule L1). */
export function epochStarted({ commit, epochStartIndex, role }: SemisyncState): boolean {
  return role === 'leader' && commit >= epochStartIndex;
}

/** True if `flushReads` would start a round. Reads that arrive during a round share the next. */
export function hasReadsToFlush(state: SemisyncState): boolean {
  const { rounds, waiting } = state.reads;
  return waiting.length > 0 && epochStarted(state) && !rounds.some((round) => round.reads.length > 0);
}

/** Batches the waiting reads into one heartbeat round. Called once per drain. */
export function flushReads(state: SemisyncState): void {
  if (hasReadsToFlush(state)) startRound(state);
}

/**
 * Leader: broadcasts a heartbeat round, numbered by its own counter (rule L2). Enough answers in this epoch intersect
 * every promise quorum, so no other leader committed before the round began (rule Q4). The number needed is fixed now,
 * because later promises cannot harm a read that has already begun.
 */
export function startRound(state: SemisyncState): void {
  const { commit, progress, quorums, reads, rules, self, term, tick } = state;
  const round = ++reads.lastRound;
  const started = epochStarted(state);
  const answers = started ? reads.waiting.map(({ id }) => id) : [];
  if (started) reads.waiting = [];
  if (reads.rounds.length >= ROUNDS_MAX) dropOldestRound(state);
  const config = quorums.after(commit);
  reads.rounds.push({
    round,
    index: commit,
    reads: answers,
    sentTick: tick,
    config,
    required: rules.confirmations(followerCount(state, config), config.writeQuorum),
    clocks: started ? new Map([...progress.values()].map(({ peer, clock }) => [peer, clock])) : new Map(),
  });
  for (const { match, peer, fresh } of progress.values()) {
    send(state, {
      type: 'epochHeartbeat',
      from: self,
      to: peer,
      term,
      round,
      commit,
      acked: match,
      freshCommit: fresh.commit,
      freshClock: fresh.clock,
    });
  }
  state.heartbeatElapsed = 0;
  confirmRounds(state);
}

function dropOldestRound(state: SemisyncState): void {
  const oldest = state.reads.rounds.shift();
  for (const id of oldest?.reads ?? []) expire(state, id, 'unconfirmed');
}

export function onHeartbeatResponse(state: SemisyncState, message: HeartbeatResponse): void {
  const progress = state.progress.get(message.from);
  if (progress === undefined) return;
  progress.activeTick = state.tick;
  progress.paused = false;
  if (message.clock > progress.clock || message.round > progress.ackedRound) progress.clock = message.clock;
  if (progress.match === state.log.lastIndex) progress.keptUpTick = state.tick;
  // The follower is alive, so a lost append must not block it, even if its window is full.
  else progress.wantsEmpty = true;
  if (progress.state === 'probe') progress.wantsEmpty = true;
  if (message.round <= progress.ackedRound || message.round > state.reads.lastRound) return;
  progress.ackedRound = message.round;
  confirmRounds(state);
}

function confirmRounds(state: SemisyncState): void {
  const { reads } = state;
  const confirmed = reads.rounds.filter((round) => isConfirmed(state, round));
  if (confirmed.length === 0) return;
  reads.rounds = reads.rounds.filter((round) => !confirmed.includes(round));
  for (const round of confirmed) onConfirmed(state, round);
}

function isConfirmed(state: SemisyncState, { config, round, required }: Round): boolean {
  return followersIn(state, config).filter(({ ackedRound }) => ackedRound >= round).length >= required;
}

/** Leader: requeues the reads of pending rounds, which may be waiting for a follower that was dropped. */
export function restartRounds({ reads }: SemisyncState): void {
  const ids = reads.rounds.flatMap((round) => round.reads.map((id) => ({ id, sinceTick: round.sentTick })));
  reads.rounds = [];
  reads.waiting = [...ids, ...reads.waiting];
}

function onConfirmed(state: SemisyncState, { clocks, index, reads, round, sentTick }: Round): void {
  if (state.learner !== null && round >= state.learner.round) state.learner.confirmed = true;
  for (const id of reads) {
    state.reads.count--;
    state.outbox.reads.push({ id, index, refused: null });
  }
  if (index < state.epochStartIndex) return; // Before the epoch's first commit, the round's index may be stale.
  state.reads.confirmedRound = Math.max(state.reads.confirmedRound, round);
  knowFresh(state, index, sentTick);
  for (const progress of state.progress.values()) {
    const clock = clocks.get(progress.peer) ?? 0;
    if (clock > 0 && index >= progress.fresh.commit) progress.fresh = { commit: index, clock };
  }
}

function refuse(state: SemisyncState, id: number, refused: NonNullable<ReadOutcome['refused']>): void {
  state.outbox.reads.push({ id, index: null, refused });
}

function expire(state: SemisyncState, id: number, refused: NonNullable<ReadOutcome['refused']>): void {
  state.reads.count--;
  assert(state.reads.count >= 0, 'every pending read is counted');
  refuse(state, id, refused);
}

/** Refuses all pending reads when the leader steps down. */
export function refuseReads(state: SemisyncState, refused: NonNullable<ReadOutcome['refused']>): void {
  const { reads } = state;
  const ids = [...reads.rounds.flatMap((round) => round.reads), ...reads.waiting.map(({ id }) => id)];
  reads.rounds = [];
  reads.waiting = [];
  for (const id of ids) expire(state, id, refused);
}

export function tickReads(state: SemisyncState): void {
  const { options, reads, tick } = state;
  const beforeTick = tick - READ_AGE_TIMEOUTS_MAX * options.electionTicks[1];
  while ((reads.rounds[0]?.sentTick ?? tick) < beforeTick) dropOldestRound(state);
  while ((reads.waiting[0]?.sinceTick ?? tick) < beforeTick) {
    const oldest = reads.waiting.shift();
    if (oldest !== undefined) expire(state, oldest.id, 'unconfirmed');
  }
}
