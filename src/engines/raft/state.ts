import { assert } from '../../base/assert.js';
import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import { firstRequestId } from '../../base/request-id.js';
import type { RaftStatus } from '../engine.js';
import { recoverLog } from '../log/recovery.js';
import { floorOf } from './floor.js';
import type { MembershipOutcome, ProposalOutcome, RaftOptions, ReadOutcome } from './events.js';
import type { RaftLog } from '../log/log.js';
import type { LostHistory } from './lost-history.js';
import type { MembershipHistory } from './membership-history.js';
import type { Membership, PlacedMembership } from './membership.js';
import { faultOf } from './membership-rules.js';
import type { EntryKind, RaftMessage, SnapshotChunk } from './messages.js';
import { Patience } from '../log/patience.js';
import { Persistence } from '../log/persistence.js';
import type { DistantFollowers } from '../log/relays.js';
import type { Progress } from './progress.js';
import { recoverMemberships } from './recovery.js';

const ZERO = 0 as LogIndex & Term;

/** A read that waits for its index. `origin` is the follower that asked, or null for our own driver. */
export interface PendingRead {
  readonly id: number;
  readonly origin: ReplicaId | null;
  readonly sinceTick: number;
}

/** One broadcast of heartbeats. A quorum that answers it confirms leadership as of `sentTick` (rules L2, L4). */
export interface HeartbeatRound {
  readonly round: number;
  readonly sentTick: number;
  /** The commit index when the round began: where its reads may be served. */
  readonly index: LogIndex;
  readonly reads: readonly PendingRead[];
  /** Some followers were left out (thrift.ts). */
  readonly isPartial: boolean;
}

export interface ReadState {
  /** Not yet in a round (leader) or a request (follower), oldest first. */
  waiting: PendingRead[];
  /** Leader: broadcasts without a quorum of answers, oldest first. */
  rounds: HeartbeatRound[];
  lastRound: number;
  /** Follower: the one request to the leader that is under way. */
  request: { readonly id: number; readonly sentTick: number; readonly reads: readonly PendingRead[] } | null;
  nextRequestId: number;
  /** Reads in `waiting`, `rounds` and `request` together; bounded by limits.pendingReads. */
  count: number;
  /** Leader: no read is served before this is applied, also when it is not committed yet. */
  floor: LogIndex;
  /** Send tick of the newest round that a quorum answered; null when there is no lease (rule L4). */
  leaseTick: number | null;
  /** A timeoutNow has left in this term: its election ignores leases, however late it arrives (rule L5). */
  leaseForbidden: boolean;
}

export interface ForwardedProposal {
  /** The driver's id; names a proposal or a change of membership. */
  readonly id: number;
  readonly kind: Exclude<EntryKind, 'noop'>;
  readonly to: ReplicaId;
  /** Of the leader that was to append it. */
  readonly term: Term;
  readonly payload: Uint8Array;
  /** Something that looks the same was committed since. */
  maybeCommitted: boolean;
  readonly sentTick: number;
}

export interface ForwardState {
  /** Forwards without an answer, oldest first. Bounded by limits.forwardedProposals and by age. */
  readonly pending: Map<number, ForwardedProposal>;
  nextId: number;
  /** Forwards received in `seenTerm`, so that a copy of a message is never appended twice. Bounded per peer. */
  seenTerm: Term;
  readonly seen: Map<ReplicaId, Set<number>>;
}

export interface Transfer {
  readonly target: ReplicaId;
  readonly sinceTick: number;
  timeoutNowSent: boolean;
}

/** A snapshot whose last piece was handed to the driver and whose installation has not been reported. */
export interface Installing {
  readonly index: LogIndex;
  readonly sinceTick: number;
}

/** See quiescence.ts. */
export interface Quiescence {
  /** This member is quiescent: no ticks count. */
  active: boolean;
  /** Tick of the last event that does not happen in an idle group. */
  eventTick: number;
  /** Leader: agreements to older rounds are void, because of what happened since. */
  fromRound: number;
}

/** What the next drain hands over. */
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

/** Everything that one member of a Raft group knows. Changed only by the functions of this directory. */
export interface RaftState {
  readonly options: RaftOptions;
  readonly self: ReplicaId;
  readonly memberships: MembershipHistory;
  /** The membership in force that was last reported to the driver. */
  reportedMembership: PlacedMembership;

  role: RaftStatus['role'];
  term: Term;
  vote: ReplicaId | null;
  leader: ReplicaId | null;

  readonly log: RaftLog;
  readonly persistence: Persistence;
  commit: LogIndex;
  /** Committed entries up to here were given to the driver. */
  handedOut: LogIndex;
  applied: LogIndex;
  logLost: boolean;
  /** Proof that committed entries were lost, here (then this member is their holder) or, on a leader, from a follower. */
  lostHistory: LostHistory | null;
  /** The highest commit index that leaders have sent; may be beyond the log. Null before the first. */
  reportedCommit: LogIndex | null;
  /** Up to where others acknowledged what is committed, from the times when this member led. */
  readonly acknowledged: Map<ReplicaId, LogIndex>;
  installing: Installing | null;

  /** Ticks since the start. */
  tick: number;
  /** Ticks since the last message of the leader, vote or campaign. */
  electionElapsed: number;
  /** Drawn anew for every attempt (rule E11). */
  electionTimeout: number;
  readonly patience: Patience;
  heartbeatElapsed: number;
  leaderlessSinceTick: number;
  /** Until this tick no vote is given: a restarted member does not know whose lease it confirmed (rule E9). */
  voteHoldUntilTick: number;
  votes: Map<ReplicaId, boolean>;

  /** Leader only: every other member, learners too. */
  progress: Map<ReplicaId, Progress>;
  /** Leader only: for relays.ts. */
  distant: DistantFollowers<Membership> | null;
  /** The no-op of our term: what is read or counted before it is committed may be stale (rules C1, L1). */
  termStartIndex: LogIndex;
  uncommittedBytes: number;
  transfer: Transfer | null;
  /** Until this tick the leader is not thrifty (thrift.ts). */
  toAllUntilTick: number;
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
  assert(fault === null, () => `what the group was formed with makes sense: ${fault}`);
  assert(options.heartbeatTicks >= 1, 'a heartbeat takes at least one tick');
  assert(min > options.heartbeatTicks && max >= min, 'heartbeatTicks < electionTicks min <= max');
  assert(options.diskStallTicks >= 1, 'a disk may take at least one tick');
}

export function createState(options: RaftOptions): RaftState {
  checkOptions(options);
  const { recovered, prng } = options;
  const log = recoverLog(options.recovered);
  const hard = recovered.hardState ?? { term: ZERO, vote: null, commit: ZERO };
  const floor = floorOf(options);
  // Only a snapshot from a newer term, or the floor, can be ahead of what we promised.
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
    patience: new Patience(options.electionTicks),
    heartbeatElapsed: 0,
    leaderlessSinceTick: 0,
    voteHoldUntilTick: options.leaseReads && restarted ? options.electionTicks[0] : 0,
    votes: new Map(),
    progress: new Map(),
    distant: null,
    termStartIndex: ZERO,
    uncommittedBytes: 0,
    transfer: null,
    toAllUntilTick: 0,
    reads: createReadState(prng.uint32()),
    forwards: { pending: new Map(), nextId: firstRequestId(prng.uint32()), seenTerm: ZERO, seen: new Map() },
    quiescence: { active: false, eventTick: 0, fromRound: 1 },
    outbox: emptyOutbox(),
  };
  if (behind) state.persistence.markHardState();
  return state;
}

function createReadState(random: number): ReadState {
  return {
    waiting: [],
    rounds: [],
    lastRound: 0,
    request: null,
    nextRequestId: firstRequestId(random),
    count: 0,
    leaseTick: null,
    leaseForbidden: false,
    floor: 0 as LogIndex,
  };
}

/** Draws the next timeout and starts counting again. */
export function resetElectionTimer(state: RaftState): void {
  state.electionElapsed = 0;
  state.electionTimeout = state.options.prng.between(...state.options.electionTicks);
}

/** True once an entry of our own term is committed: the leader then knows everything that is (rules C1, L1, L8). */
export function termStartCommitted(state: RaftState): boolean {
  return state.role === 'leader' && state.commit >= state.termStartIndex;
}

/** Received from within an election timeout; a voter that is ourselves counts. */
export function recentlyActive(state: RaftState, voter: ReplicaId): boolean {
  if (voter === state.self) return true;
  const progress = state.progress.get(voter);
  return progress !== undefined && progress.activeTick >= activeSinceTick(state);
}

export function activeSinceTick(state: RaftState): number {
  return state.tick - state.options.electionTicks[1] * state.patience.factor(state.tick);
}

/** In force. */
export function membershipOf(state: RaftState): Membership {
  return state.memberships.pair.latest.membership;
}
