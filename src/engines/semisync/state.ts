import { assert } from '../../base/assert.js';
import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import { recoverLog } from '../log/recovery.js';
import type { Position, RaftLog } from '../log/log.js';
import { Patience } from '../log/patience.js';
import { Persistence } from '../log/persistence.js';
import type { DistantFollowers } from '../log/relays.js';
import { ownerOf, sortedMembers } from './ballot.js';
import { readVote } from './vote.js';
import type {
  Discarded,
  MembersOutcome,
  PromotionOutcome,
  ProposalOutcome,
  QuorumOutcome,
  ReadOutcome,
  SemisyncOptions,
  SnapshotOrder,
} from './events.js';
import type { Members } from './members.js';
import type { PlacedQuorum, SemisyncEntry, SemisyncMessage, SnapshotChunk, Tail } from './messages.js';
import type { Progress } from './progress.js';
import { QuorumHistory } from './quorum-history.js';
import type { QuorumRules } from './quorum.js';
import type { SemisyncStatus } from './semisync.js';

const ZERO = 0 as LogIndex & Term;
/** So many election timeouts longer the others leave the first epoch to the member that the topology names. */
const FIRST_ATTEMPTS = 3;

/** What an operator asks of the member that is to lead. */
export interface PromotionRequest {
  readonly id: number;
  /** With the members that answer in time. */
  readonly force: boolean;
  /** By force only: what the epoch begins with; null: with what is in force. */
  readonly writeQuorum: number | null;
}

/** An attempt to lead. First it is asked whether it could succeed (role pre-candidate), then promises are taken. */
export interface Candidacy {
  /** An operator's promotion; null when this member stands by itself. */
  readonly request: PromotionRequest | null;
  /** The ballot that it is, or would be, about. */
  ballot: Term;
  /** When the step that is under way began, or got further. */
  sinceTick: number;
  /** Who would promise, or has promised. */
  answers: Map<ReplicaId, Tail>;
  /** Whose log is being adopted, once there are promises enough; and from where on. */
  donor: { readonly from: ReplicaId; readonly tail: Tail; at: Position } | null;
  /** When the question that is open was asked last: messages get lost. */
  askedTick: number;
  /** Set by force with fewer promises than it takes. */
  lossPossible: boolean;
  /** P, when last computed. */
  required: number;
}

/** One broadcast of heartbeats. Followers enough that answer it confirm the ballot as of when it was sent. */
export interface Round {
  readonly round: number;
  /** The commit index when it began: where its reads may be served. */
  readonly index: LogIndex;
  readonly reads: readonly number[];
  readonly sentTick: number;
  /** Who must confirm it, and how many of them: decided when it began, because it must meet the promises that were made before. */
  readonly inForce: PlacedQuorum;
  readonly required: number;
  /** What each follower's clock said, as far as known when it began. */
  readonly clocks: ReadonlyMap<ReplicaId, number>;
}

export interface ReadState {
  /** Not yet in a round, oldest first. Together with those in rounds bounded by limits.pendingReads. */
  waiting: { readonly id: number; readonly sinceTick: number }[];
  rounds: Round[];
  lastRound: number;
  count: number;
}

/** Follower: how old its state can be, in its own time. See Heartbeat. */
export interface Freshness {
  /** Where our clock begins: random for every process, so that messages to an earlier process are ignored. */
  readonly clockBase: number;
  /** Everything that was committed then is applied. */
  freshTick: number;
  /** Up to then time may have passed unnoticed: an older confirmation does not count. */
  stalledTick: number;
  /** The same as soon as `commit` is applied. */
  pending: { readonly commit: LogIndex; readonly tick: number } | null;
}

/** A snapshot whose last piece was handed to the driver and whose installation has not been reported. */
export interface Installing {
  readonly index: LogIndex;
  readonly term: Term;
  readonly sinceTick: number;
}

/** What the next drain hands over. */
export interface Outbox {
  messages: SemisyncMessage[];
  afterPersist: SemisyncMessage[];
  proposals: ProposalOutcome[];
  quorumChanges: QuorumOutcome[];
  memberChanges: MembersOutcome[];
  reads: ReadOutcome[];
  promotions: PromotionOutcome[];
  discarded: Discarded[];
  sendSnapshots: SnapshotOrder[];
  snapshotChunks: SnapshotChunk[];
  changed: boolean;
}

export interface Learner {
  readonly id: ReplicaId;
  askedTick: number;
  /** A round of heartbeats that began after it was asked for; then whether it, or a later one, was confirmed: no other member leads. */
  readonly round: number;
  confirmed: boolean;
}

/** Everything that one member of a group knows. Changed only by the functions of this directory. */
export interface SemisyncState {
  readonly options: SemisyncOptions;
  readonly rules: QuorumRules;
  readonly self: ReplicaId;

  role: SemisyncStatus['role'];
  /** The highest ballot that was promised, or taken for oneself. */
  term: Term;
  leader: ReplicaId | null;

  readonly log: RaftLog<SemisyncEntry>;
  readonly quorums: QuorumHistory;
  readonly persistence: Persistence<SemisyncEntry, null>;
  commit: LogIndex;
  /** Committed entries up to here were given to the driver. */
  handedOut: LogIndex;
  applied: LogIndex;
  /** Follower: up to here our log is known to equal the leader's of this epoch. */
  matched: LogIndex;
  logLost: boolean;
  /** The highest commit index that leaders have sent; may be beyond the log. Null before the first. */
  reportedCommit: LogIndex | null;
  /** We applied what the leader does not have (a forced promotion): nothing is appended until a snapshot replaces it. */
  diverged: boolean;
  /**
   * Set when that is found, cleared when our log reaches an entry of the current epoch: in between it may lack what we
   * acknowledged, so we do not count towards P. On disk: a hard state without a vote.
   */
  rebuilding: boolean;
  /** It joined, and does not find itself in its log yet: its slot is this one or a later one. On disk: in place of the vote. */
  slotMin: number | null;
  installing: Installing | null;
  /** Members that fetch from us and need a snapshot. */
  readonly serving: Set<ReplicaId>;

  /** Ticks since the start. */
  tick: number;
  /** Ticks since the last message of the leader, promise or candidacy. */
  electionElapsed: number;
  electionTimeout: number;
  readonly patience: Patience;
  heartbeatElapsed: number;
  candidacy: Candidacy | null;

  /** Leader only: everyone else who receives the log. */
  progress: Map<ReplicaId, Progress>;
  /** Leader only: for relays.ts. */
  distant: DistantFollowers<Members> | null;
  /** Leader only: it is to become a member, and receives the log until it has caught up, or is not asked for any more. */
  learner: Learner | null;
  /** Leader only: the no-op of our epoch. */
  epochStartIndex: LogIndex;
  uncommittedBytes: number;
  readonly reads: ReadState;
  readonly freshness: Freshness;
  outbox: Outbox;
}

export function emptyOutbox(): Outbox {
  return {
    messages: [],
    afterPersist: [],
    proposals: [],
    quorumChanges: [],
    memberChanges: [],
    reads: [],
    promotions: [],
    discarded: [],
    sendSnapshots: [],
    snapshotChunks: [],
    changed: false,
  };
}

/** 0 is a write quorum only where writes may be asynchronous. */
export function isWriteQuorum(writeQuorum: number, followers: number, allowAsync: boolean): boolean {
  return Number.isInteger(writeQuorum) && writeQuorum >= (allowAsync ? 0 : 1) && writeQuorum <= followers;
}

function checkOptions(options: SemisyncOptions): void {
  const { allowAsync, electionTicks, members, writeQuorum } = options;
  const [min, max] = electionTicks;
  if (members.length > 0) {
    assert(members.includes(options.leader), 'a member leads the first epoch');
    const valid = isWriteQuorum(writeQuorum, members.length - 1, allowAsync);
    assert(valid || members.length === 1, () => `${writeQuorum} is a number of followers that a write can wait for`);
  }
  assert(options.heartbeatTicks >= 1, 'a heartbeat takes at least one tick');
  assert(min > options.heartbeatTicks && max >= min, 'heartbeatTicks < electionTicks min <= max');
  assert(options.maxLagTicks > options.heartbeatTicks, 'a follower is asked before it lags');
  assert(options.diskStallTicks >= 1 && options.promotionTicks >= 1, 'disks and promotions may take some time');
}

/** `formed`: what the group was formed with; of one, there are no followers to wait for. */
function recoverQuorums(options: SemisyncOptions, log: RaftLog<SemisyncEntry>): QuorumHistory {
  const { appliedIndex, quorum } = options.recovered;
  const formed = readVote(options.recovered.hardState).slotMin === null ? sortedMembers(options.members) : [];
  const known = quorum ?? { index: ZERO, writeQuorum: options.writeQuorum, forcedTerm: ZERO };
  const isAlone = formed.length === 1 && !known.members;
  const quorums = new QuorumHistory(isAlone ? { ...known, writeQuorum: 0 } : known, appliedIndex, formed);
  const first = Math.max(log.firstIndex, appliedIndex + 1) as LogIndex;
  if (first > log.lastIndex) return quorums;
  for (const entry of log.range(first, log.lastIndex)) quorums.append(entry);
  return quorums;
}

export function createState(options: SemisyncOptions, rules: QuorumRules): SemisyncState {
  checkOptions(options);
  const { prng, recovered, self } = options;
  const log = recoverLog(recovered);
  const quorums = recoverQuorums(options, log);
  const hard = recovered.hardState ?? { term: ZERO, vote: null, commit: ZERO };
  const behind = log.lastTerm > hard.term; // Only a snapshot of a newer epoch can be ahead of what we promised.
  const known = Math.max(recovered.appliedIndex, quorums.provenCommit);
  const commit = Math.max(known, Math.min(hard.commit, log.lastIndex)) as LogIndex;
  const electionTimeout = prng.between(...options.electionTicks);
  const state: SemisyncState = {
    options,
    rules,
    self,
    role: 'follower',
    term: behind ? log.lastTerm : hard.term,
    leader: null,
    log,
    quorums,
    persistence: new Persistence<SemisyncEntry, null>(log.lastIndex, hard.term, hard.commit),
    commit,
    handedOut: recovered.appliedIndex,
    applied: recovered.appliedIndex,
    matched: ZERO,
    logLost: false,
    reportedCommit: null,
    diverged: false,
    ...readVote(hard),
    installing: null,
    serving: new Set(),
    tick: 0,
    electionElapsed: 0,
    electionTimeout,
    patience: new Patience(options.electionTicks),
    heartbeatElapsed: 0,
    candidacy: null,
    progress: new Map(),
    distant: null,
    learner: null,
    epochStartIndex: ZERO,
    uncommittedBytes: 0,
    reads: { waiting: [], rounds: [], lastRound: 0, count: 0 },
    freshness: {
      clockBase: prng.uint32() * 0x10_0000 + 1,
      freshTick: Number.NEGATIVE_INFINITY,
      stalledTick: -1,
      pending: null,
    },
    outbox: emptyOutbox(),
  };
  // A commit index beyond the log can be that of a log which a full sync replaced: it must not cover what is appended from now on.
  if (behind || hard.commit > commit) state.persistence.markHardState();
  if (isHome(state)) state.electionElapsed = electionTimeout; // It is the only member: it stands with the first tick.
  else if (log.lastTerm === 0) state.electionElapsed = -FIRST_ATTEMPTS * options.electionTicks[1];
  return state;
}

/** The newest epoch that we know of was ours, or the first one is to be. */
export function isHome({ log, options, quorums, self }: SemisyncState): boolean {
  const slots = quorums.membersOf()?.slots ?? [];
  return self === (log.lastTerm === 0 ? options.leader : ownerOf(slots, log.lastTerm));
}

/** Draws the next timeout and starts counting again. */
export function resetElectionTimer(state: SemisyncState): void {
  state.electionElapsed = 0;
  state.electionTimeout = state.options.prng.between(...state.options.electionTicks);
}

/** What this member reports of its log. */
export function tailOf({ commit, log, quorums, slotMin }: SemisyncState): Tail {
  const { members = null, writeQuorum } = quorums.after(commit);
  return {
    lastIndex: log.lastIndex,
    lastTerm: log.lastTerm,
    commit,
    writeQuorum,
    quorums: quorums.smallestAfter(commit),
    forcedTerm: quorums.latest.forcedTerm,
    ...(members !== null && { members }),
    ...(slotMin !== null && { slotMin }),
  };
}
