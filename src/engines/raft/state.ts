import { assert } from '../../base/assert.js';
import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import { firstRequestId } from '../../base/request-id.js';
import { recoverLog } from '../log/recovery.js';
import { rejoinFloorOf } from './rejoin.js';
import type { MembershipOutcome, ProposalOutcome, RaftOptions, ReadOutcome } from './events.js';
import type { RaftLog } from '../log/log.js';
import type { LostHistory } from './lost-history.js';
import type { MembershipHistory } from './membership-history.js';
import type { Membership, PlacedMembership } from './membership.js';
import { faultOf } from './membership-rules.js';
import type { ForwardProposal, RaftMessage, SnapshotChunk } from './messages.js';
import { ElectionBackoff } from '../log/election-timeout.js';
import { Persistence } from '../log/persistence.js';
import type { RemoteFollowers } from '../log/relays.js';
import type { Progress } from './progress.js';
import { recoverMemberships } from './recovery.js';
import type { MultiMap } from '../../base/multi-map.js';
import type { MemberState } from '../log/member.js';

const ZERO = 0 as LogIndex & Term;

/** A read waiting for its read index. `origin` is the requesting follower, or null for a local read. */
export interface PendingRead {
  readonly id: number;
  readonly origin: ReplicaId | null;
  readonly sinceTick: number;
}

/** One broadcast of heartbeats. A quorum that answers it confirms leadership as of `sentTick` (rules L2, L4). */
export interface HeartbeatRound {
  readonly round: number;
  readonly sentTick: number;
  /** The read index of this round: the commit index when it began. */
  readonly index: LogIndex;
  readonly reads: readonly PendingRead[];
  /** True if deferred replication left some followers out of this round. */
  readonly isPartial: boolean;
}

export interface ReadState {
  /** Reads not yet assigned to a round (leader) or a request (follower), oldest first. */
  waiting: PendingRead[];
  /** Leader: heartbeat rounds not yet confirmed by a quorum, oldest first. */
  rounds: HeartbeatRound[];
  lastRound: number;
  /** Follower: the single ReadIndex request in flight to the leader. */
  request: { readonly id: number; readonly sentTick: number; readonly reads: readonly PendingRead[] } | null;
  nextRequestId: number;
  /** Follower: the multiplier of the request's timeout, which grows while responses come too late. */
  timeoutFactor: number;
  /** Reads in `waiting`, `rounds` and `request` together; bounded by limits.pendingReads. */
  count: number;
  /** Leader: the minimum read index, set by `holdReads`; may exceed the commit index. */
  minIndex: LogIndex;
  /** Start of the lease: the tick at which the last confirmed round was sent; null without a lease (rule L4). */
  leaseTick: number | null;
  /** The ticks from `leaseTick` for which a quorum has promised to withhold its votes. */
  promisedTicks: number;
  /** True once timeoutNow was sent in this term. Its election ignores leases and can start at any time (rule L5). */
  leaseForbidden: boolean;
}

export interface ForwardedProposal {
  /** The driver's id of the proposal or membership change. */
  readonly id: number;
  readonly kind: ForwardProposal['kind'];
  readonly to: ReplicaId;
  /** Term of the leader to which the proposal was forwarded. */
  readonly term: Term;
  readonly payload: Uint8Array;
  /** True if an identical batch, or a snapshot, was committed since the proposal was forwarded. */
  maybeCommitted: boolean;
  /** False while the proposal waits for its term to become durable. */
  isSent: boolean;
  readonly sentTick: number;
}

/** Consecutive ids of forwarded proposals, both ends included. */
export interface IdRange {
  readonly first: number;
  last: number;
}

export interface ForwardState {
  /** Unanswered forwarded proposals, oldest first. Bounded by limits.forwardedProposals and by age. */
  readonly pending: Map<number, ForwardedProposal>;
  /** The ids of the batches that are not `maybeCommitted`, by `batchKeys`; null until an entry overtakes an answer. */
  unseen: MultiMap<number, number> | null;
  /** The highest term of an entry that has settled the proposals of earlier terms. */
  settledTerm: Term;
  nextId: number;
  /** The term of `seen`, the bounded per-peer record of forwarded ids that keeps duplicates from being appended. */
  seenTerm: Term;
  readonly seen: Map<ReplicaId, IdRange[]>;
}

export interface Transfer {
  readonly target: ReplicaId;
  readonly sinceTick: number;
  timeoutNowSent: boolean;
}

/** A fully received snapshot whose installation the driver has not reported yet. */
export interface Installing {
  readonly index: LogIndex;
  readonly sinceTick: number;
}

/** A member's state in the quiescence protocol (quiescence.ts). */
export interface Quiescence {
  /** True while this member is quiescent and ignores ticks. */
  active: boolean;
  /** Tick of the last event that showed activity in the group. */
  eventTick: number;
  /** Leader: first heartbeat round since the last activity; acceptances of earlier rounds are void. */
  fromRound: number;
}

/** The effects accumulated for the next drain. */
export interface Outbox {
  messages: RaftMessage[];
  afterPersist: RaftMessage[];
  proposals: ProposalOutcome[];
  reads: ReadOutcome[];
  membershipOutcomes: MembershipOutcome[];
  sendSnapshots: { readonly to: ReplicaId; readonly term: Term }[];
  snapshotChunks: SnapshotChunk[];
  changed: boolean;
}

/** The complete state of one Raft member. Only the functions of this directory modify it. */
export interface RaftState extends MemberState {
  readonly options: RaftOptions;
  readonly memberships: MembershipHistory;
  /** The active membership as last reported to the driver. */
  reportedMembership: PlacedMembership;

  vote: ReplicaId | null;
  /** The first term since the start in which a leader was known; null before it. */
  firstLedTerm: Term | null;

  readonly log: RaftLog;
  readonly persistence: Persistence;
  /** Evidence of lost committed entries, found locally or, on a leader, reported by a follower. */
  lostHistory: LostHistory | null;
  /** The committed index that each peer acknowledged while this member led, for detecting rollbacks. */
  readonly acknowledged: Map<ReplicaId, LogIndex>;
  installing: Installing | null;

  leaderlessSinceTick: number;
  /** Tick until which the member withholds its vote for a lease that it has or may have promised (rules L10, E9). */
  voteHoldUntilTick: number;
  votes: Map<ReplicaId, boolean>;

  /** Leader only: replication progress of every other member, including learners. */
  progress: Map<ReplicaId, Progress>;
  /** Leader only: the cached relay order of each remote region. */
  distant: RemoteFollowers<Membership> | null;
  /** Index of the leader's no-op. Until it commits, the commit index may be stale (rules C1, L1). */
  termStartIndex: LogIndex;
  transfer: Transfer | null;
  /** Tick until which the leader suspends deferred replication. */
  toAllUntilTick: number;
  /** True while the driver reports that the replica is saturated. */
  isSaturated: boolean;
  /** Leader: the last log index at the latest tick. */
  tickedIndex: LogIndex;
  /** Leader: the last log index one tick earlier. A saturated leader defers no entries until that is committed. */
  overdueIndex: LogIndex;
  /** Leader: true if the log grew during the last tick, and no entry is overdue (deferred-replication.ts). */
  isStreaming: boolean;
  readonly reads: ReadState;
  readonly forwards: ForwardState;
  readonly quiescence: Quiescence;
  outbox: Outbox;
}

export function emptyOutbox(): Outbox {
  return {
    messages: [],
    afterPersist: [],
    proposals: [],
    reads: [],
    membershipOutcomes: [],
    sendSnapshots: [],
    snapshotChunks: [],
    changed: false,
  };
}

function checkOptions(options: RaftOptions): void {
  const [min, max] = options.electionTicks;
  const fault = faultOf(options.membership);
  assert(fault === null, () => `the initial membership is valid: ${fault}`);
  assert(options.heartbeatTicks >= 1, 'a heartbeat takes at least one tick');
  assert(min > options.heartbeatTicks && max >= min, 'heartbeatTicks < electionTicks min <= max');
  assert(options.diskStallTicks >= 1, 'the disk stall limit is at least one tick');
}

export function createState(options: RaftOptions): RaftState {
  checkOptions(options);
  const { recovered, prng } = options;
  const log = recoverLog(options.recovered);
  const hard = recovered.hardState ?? { term: ZERO, vote: null, commit: ZERO };
  const floor = rejoinFloorOf(options);
  // The stored term can lag only behind a snapshot from a newer term, or behind the rejoin floor.
  const term = Math.max(hard.term, log.lastTerm, floor.term) as Term;
  const behind = term > hard.term;
  const commit = Math.max(recovered.appliedIndex, Math.min(hard.commit, log.lastIndex)) as LogIndex;
  const memberships = recoverMemberships(options, log, commit);
  const restarted = recovered.hardState !== null || floor.index > 0;
  const state: RaftState = {
    options,
    self: options.self,
    memberships,
    reportedMembership: memberships.latest,
    role: 'follower',
    term,
    vote: behind ? null : hard.vote,
    leader: null,
    firstLedTerm: null,
    log,
    persistence: new Persistence(log.lastIndex, hard.term, hard.commit),
    commit,
    handedOut: recovered.appliedIndex,
    applied: recovered.appliedIndex,
    logLost: false,
    lostHistory: null,
    reportedCommit: null,
    acknowledged: new Map(),
    installing: null,
    tick: 0,
    electionElapsed: 0,
    electionTimeout: prng.between(...options.electionTicks),
    backoff: new ElectionBackoff(options.electionTicks),
    heartbeatElapsed: 0,
    leaderlessSinceTick: 0,
    voteHoldUntilTick: restarted ? restartHoldTicks(options) : 0,
    votes: new Map(),
    progress: new Map(),
    distant: null,
    termStartIndex: ZERO,
    uncommittedBytes: 0,
    transfer: null,
    toAllUntilTick: 0,
    isSaturated: false,
    tickedIndex: ZERO,
    overdueIndex: ZERO,
    isStreaming: false,
    reads: createReadState(prng.uint32()),
    forwards: {
      pending: new Map(),
      unseen: null,
      settledTerm: ZERO,
      nextId: firstRequestId(prng.uint32()),
      seenTerm: ZERO,
      seen: new Map(),
    },
    quiescence: { active: false, eventTick: 0, fromRound: 1 },
    outbox: emptyOutbox(),
  };
  if (behind) state.persistence.markHardState();
  return state;
}

/** The ticks for which a restarted member withholds its vote (rule E9). Releases before 0.5 recorded no promise. */
function restartHoldTicks({ earlierPromiseTicks = 0, electionTicks, leaseReads }: RaftOptions): number {
  return Math.max(earlierPromiseTicks, leaseReads ? electionTicks[0] : 0);
}

function createReadState(random: number): ReadState {
  return {
    waiting: [],
    rounds: [],
    lastRound: 0,
    request: null,
    timeoutFactor: 1,
    nextRequestId: firstRequestId(random),
    count: 0,
    leaseTick: null,
    promisedTicks: 0,
    leaseForbidden: false,
    minIndex: 0 as LogIndex,
  };
}

/** True once the leader has committed an entry of its term, and so knows the true commit index (rules C1, L1, L8). */
export function termStartCommitted(state: RaftState): boolean {
  return state.role === 'leader' && state.commit >= state.termStartIndex;
}

/** True if `voter` is this member or was heard from within an election timeout. */
export function recentlyActive(state: RaftState, voter: ReplicaId): boolean {
  if (voter === state.self) return true;
  const progress = state.progress.get(voter);
  return progress !== undefined && progress.activeTick >= activeSinceTick(state);
}

export function activeSinceTick(state: RaftState): number {
  return state.tick - state.options.electionTicks[1] * state.backoff.factor(state.tick);
}

/** The active membership: the latest in the log. */
export function membershipOf(state: RaftState): Membership {
  return state.memberships.pair.latest.membership;
}
