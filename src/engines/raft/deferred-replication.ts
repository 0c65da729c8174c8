import { areSeveral } from '../regions.js';
import type { Progress } from './progress.js';
import { majorityHolds } from './quorum.js';
import { membershipOf, type RaftState } from './state.js';

/** The backlog that ends a deferral at the next tick: half of the lag at which a learner cannot be promoted (change.ts). */
const DEFERRED_ENTRIES_MAX = 128;

/**
 * Deferred replication (option `raft.thrifty`): the leader sends immediately only to the followers that formed its last
 * quorum. The other, **spare** followers get entries once per tick, and once per heartbeat interval while the leader is
 * streaming, which saves most of their fsyncs. If a quorum member stalls for a whole tick, the spare followers catch up,
 * answer first, and become the quorum.
 *
 * This only delays messages, as a network may, so no safety rule depends on it.
 */
function isThrifty({ options, tick, toAllUntilTick, transfer }: RaftState): boolean {
  // Deferral is off across regions, where relaying needs followers at the same index (relays.ts).
  return options.thrifty === true && !areSeveral(options.regions) && transfer === null && tick >= toAllUntilTick;
}

/** True if new entries for this follower are deferred to a later tick. */
export function defersEntries(state: RaftState, progress: Progress): boolean {
  if (state.isSaturated) return defersWhenSaturated(state, progress);
  if (progress.inCommitQuorum || hasClientWaiting(progress)) return false;
  const { isStreaming, log, options, tick } = state;
  // A follower whose clients watch changes asks for a commit index once per heartbeat interval.
  const isWatched = tick - progress.expeditedTick <= 2 * options.heartbeatTicks;
  const canWait = isStreaming && !isWatched && log.lastIndex - progress.next < DEFERRED_ENTRIES_MAX;
  return tick - progress.entriesTick < (canWait ? options.heartbeatTicks : 1) && isThrifty(state);
}

/** Leader: notes at a tick how far the log has grown, and whether the quorum has kept up. */
export function tickDeferral(state: RaftState): void {
  state.overdueIndex = state.tickedIndex;
  state.tickedIndex = state.log.lastIndex;
  state.isStreaming = state.tickedIndex > state.overdueIndex && state.commit >= state.overdueIndex && isThrifty(state);
}

function hasClientWaiting(progress: Progress): boolean {
  return progress.commitToSend >= progress.next;
}

/**
 * On a saturated replica a group appends about once per tick, so deferring to the next tick would save nothing. Entries
 * then go to one quorum only, preferably that of the followers whose clients wait for them. The other followers get
 * them once per heartbeat interval, or as soon as an entry has stayed uncommitted for a whole tick.
 */
function defersWhenSaturated(state: RaftState, progress: Progress): boolean {
  const { commit, log, options, overdueIndex, self, tick } = state;
  if (hasClientWaiting(progress) || tick - progress.entriesTick >= options.heartbeatTicks) return false;
  if (commit < overdueIndex || !isThrifty(state)) return false;
  if (!progress.inCommitQuorum || commit === log.lastIndex) return true;
  return majorityHolds(membershipOf(state), (voter) => voter === self || isServed(state, state.progress.get(voter)));
}

/** True if the follower has been sent the whole log, or will be in this drain because its client waits. */
function isServed({ log }: RaftState, progress: Progress | undefined): boolean {
  return progress?.state === 'replicate' && (progress.next > log.lastIndex || hasClientWaiting(progress));
}

/**
 * True if a saturated or streaming leader may skip the heartbeat that is due: every follower acknowledges an append per
 * heartbeat interval, which resets its election timer and counts for check-quorum. Only heartbeats renew a lease.
 */
export function appendsReplaceHeartbeat({
  isSaturated,
  isStreaming,
  log,
  options,
  progress,
  tick,
}: RaftState): boolean {
  if (!(isSaturated || isStreaming) || options.leaseReads || areSeveral(options.regions) || progress.size === 0)
    return false;
  for (const { activeTick, entriesTick, inflight, next, state } of progress.values()) {
    if (state !== 'replicate' || inflight.full || tick - activeTick > options.heartbeatTicks + 1) return false;
    if (tick - entriesTick >= options.heartbeatTicks && next > log.lastIndex) return false;
  }
  return true;
}

/** True if a round for reads skips this follower. A round that is due as the heartbeat skips none. */
export function skipsRound(state: RaftState, progress: Progress): boolean {
  return !progress.inRoundQuorum && state.heartbeatElapsed < state.options.heartbeatTicks && isThrifty(state);
}

/** True if a round that skipped followers has stayed unconfirmed for a whole tick. */
export function isRoundOverdue({ reads, tick }: RaftState): boolean {
  const round = reads.rounds.at(-1);
  return round?.isPartial === true && tick - round.sentTick > 1;
}

/** Suspends deferral for a heartbeat interval: a client waits for more than a quorum, and probably will again. */
export function sendToAll(state: RaftState): void {
  state.toAllUntilTick = state.tick + state.options.heartbeatTicks;
}
