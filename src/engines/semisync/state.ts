import { assert } from '../../base/assert.js';
import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import { recoverLog } from '../log/recovery.js';
import type { LogPosition, RaftLog } from '../log/log.js';
import { ElectionBackoff } from '../log/election-timeout.js';
import { Persistence } from '../log/persistence.js';
import type { RemoteFollowers } from '../log/relays.js';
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
import type { MemberState } from '../log/member.js';

const ZERO = 0 as LogIndex & Term;
/** Extra election timeouts for which other members leave the first epoch to the configured leader. */
const FIRST_ATTEMPTS = 3;

/** An operator's request to promote this member. */
export interface PromotionRequest {
  readonly id: number;
  /** True to proceed with the members that answer in time, even without a promise quorum. */
  readonly force: boolean;
  /** The write quorum with which a forced epoch starts; null keeps the current one. */
  readonly writeQuorum: number | null;
  /** True to give up on learning of a higher ballot, instead of outbidding a leader that nobody has drained. */
  readonly yields: boolean;
}

/** An attempt to become leader: a pre-vote (role pre-candidate), then the collection of promises. */
export interface Candidacy {
  /** The operator's request; null for an automatic candidacy. */
  readonly request: PromotionRequest | null;
  /** The ballot of this candidacy; during the pre-vote, the one that it would take. */
  ballot: Term;
  /** Tick at which the current phase began or last made progress. */
  sinceTick: number;
  /** The log tails of the members that granted the pre-vote or the promise. */
  answers: Map<ReplicaId, Tail>;
  /** The member whose log is being adopted, and the position reached; null until the promises suffice. */
  donor: { readonly from: ReplicaId; readonly tail: Tail; at: LogPosition } | null;
  /** Tick at which the open request was last sent, for retransmission. */
  askedTick: number;
  /** True if a forced promotion proceeds with fewer promises than required. */
  lossPossible: boolean;
  /** The promise quorum P, as last computed. */
  required: number;
}

/** One broadcast of heartbeats. Enough answers confirm the ballot as of the time of sending. */
export interface Round {
  readonly round: number;
  /** The read index of this round: the commit index when it began. */
  readonly index: LogIndex;
  readonly reads: readonly number[];
  readonly sentTick: number;
  /** The configuration that must confirm the round, fixed at its start so as to intersect all earlier promises. */
  readonly config: PlacedQuorum;
  readonly required: number;
  /** Each follower's last reported freshness clock when the round began. */
  readonly clocks: ReadonlyMap<ReplicaId, number>;
}

export interface ReadState {
  /** Reads not yet in a round, oldest first. With those in rounds, bounded by limits.pendingReads. */
  waiting: { readonly id: number; readonly sinceTick: number }[];
  rounds: Round[];
  lastRound: number;
  /** The last confirmed round that began after its epoch's first commit. */
  confirmedRound: number;
  count: number;
}

/** A member's bound on its own staleness, measured by its own clock (see Heartbeat). */
export interface Freshness {
  /** Random offset of the freshness clock, so that confirmations meant for an earlier run are ignored. */
  readonly clockBase: number;
  /** The latest tick for which everything committed then is known to be applied here. */
  freshTick: number;
  /** Tick of the last stall; confirmations up to it are void, since time passed uncounted. */
  stalledTick: number;
  /** A confirmation that advances `freshTick` once its `commit` is applied. */
  pending: { readonly commit: LogIndex; readonly tick: number } | null;
}

/** A fully received snapshot whose installation the driver has not reported yet. */
export interface Installing {
  readonly index: LogIndex;
  readonly term: Term;
  readonly sinceTick: number;
}

/** The effects accumulated for the next drain. */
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
  /** First heartbeat round after the add request; `confirmed` once it or a later one shows that no other leads. */
  readonly round: number;
  confirmed: boolean;
}

/** The complete state of one semisync member. Only the functions of this directory modify it. */
export interface SemisyncState extends MemberState {
  readonly options: SemisyncOptions;
  readonly rules: QuorumRules;

  readonly log: RaftLog<SemisyncEntry>;
  readonly quorums: QuorumHistory;
  readonly persistence: Persistence<SemisyncEntry, null>;
  /** Follower: the index up to which the log is known to match the current leader's. */
  matched: LogIndex;
  /** True if the leader lacks entries applied here (after force); appends are refused until a snapshot arrives. */
  diverged: boolean;
  /**
   * True from a divergence until the log reaches the current epoch. Meanwhile it may lack acknowledged entries, so this
   * member does not count towards P. Stored as a hard state without a vote.
   */
  rebuilding: boolean;
  /** Lower bound on the slot of a joiner that is not in its own log yet; stored in place of the vote. */
  slotMin: number | null;
  installing: Installing | null;
  /** Candidates to which this member, as donor, is streaming a snapshot. */
  readonly serving: Set<ReplicaId>;

  candidacy: Candidacy | null;

  /** Leader only: replication progress of every other replica that receives the log. */
  progress: Map<ReplicaId, Progress>;
  /** Leader only: the cached relay order of each remote region. */
  distant: RemoteFollowers<Members> | null;
  /** Leader only: the replica being added, which receives the log until it catches up or the request lapses. */
  learner: Learner | null;
  /** Leader only: index of the no-op that started this epoch. */
  epochStartIndex: LogIndex;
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

/** True if `writeQuorum` is valid for `followers`; 0 is valid only with asynchronous writes. */
export function isWriteQuorum(writeQuorum: number, followers: number, allowAsync: boolean): boolean {
  return Number.isInteger(writeQuorum) && writeQuorum >= (allowAsync ? 0 : 1) && writeQuorum <= followers;
}

function checkOptions(options: SemisyncOptions): void {
  const { allowAsync, electionTicks, members, writeQuorum } = options;
  const [min, max] = electionTicks;
  if (members.length > 0) {
    assert(members.includes(options.leader), 'a member leads the first epoch');
    const valid = isWriteQuorum(writeQuorum, members.length - 1, allowAsync);
    assert(valid || members.length === 1, () => `the write quorum ${writeQuorum} is a valid number of followers`);
  }
  assert(options.heartbeatTicks >= 1, 'a heartbeat takes at least one tick');
  assert(min > options.heartbeatTicks && max >= min, 'heartbeatTicks < electionTicks min <= max');
  assert(options.maxLagTicks > options.heartbeatTicks, 'maxLagTicks exceeds the heartbeat interval');
  assert(
    options.diskStallTicks >= 1 && options.promotionTicks >= 1,
    'the disk stall and promotion timeouts are at least one tick',
  );
}

/** Rebuilds the configuration history from the checkpoint and the log. A group of one has a write quorum of 0. */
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
  const behind = log.lastTerm > hard.term; // The stored ballot can lag only behind a snapshot of a newer epoch.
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
    ...(options.isFounder === true && quorums.formed === null && { slotMin: 0 }),
    installing: null,
    serving: new Set(),
    tick: 0,
    electionElapsed: 0,
    electionTimeout,
    backoff: new ElectionBackoff(options.electionTicks),
    heartbeatElapsed: 0,
    candidacy: null,
    progress: new Map(),
    distant: null,
    learner: null,
    epochStartIndex: ZERO,
    uncommittedBytes: 0,
    reads: { waiting: [], rounds: [], lastRound: 0, confirmedRound: 0, count: 0 },
    freshness: {
      clockBase: prng.uint32() * 0x10_0000 + 1,
      freshTick: Number.NEGATIVE_INFINITY,
      stalledTick: -1,
      pending: null,
    },
    outbox: emptyOutbox(),
  };
  // A stored commit index beyond the log may belong to a replaced history, and must not cover new entries.
  if (behind || hard.commit > commit) state.persistence.markHardState();
  if (isIncumbent(state)) state.electionElapsed = electionTimeout; // The last leader campaigns on the first tick.
  else if (log.lastTerm === 0) state.electionElapsed = -FIRST_ATTEMPTS * options.electionTicks[1];
  return state;
}

/** True if this member led the newest epoch in its log, or is configured to lead the first. */
export function isIncumbent({ log, options, quorums, self }: SemisyncState): boolean {
  const slots = quorums.membersOf()?.slots ?? [];
  return self === (log.lastTerm === 0 ? options.leader : ownerOf(slots, log.lastTerm));
}

/** The summary of the local log that this member sends with a promise. */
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
