/** The options, state and accessors that a raft member and a semisync member have in common. */
import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import type { LogStatus } from '../engine.js';
import type { Entry } from '../entry.js';
import type { ElectionBackoff } from './election-timeout.js';
import type { RaftLog } from './log.js';
import type { TermStart } from './term-starts.js';
import type { Regions } from '../regions.js';
import type { Prng } from '../../base/prng.js';

export interface MemberOptions {
  readonly self: ReplicaId;
  /** Range of the election timeout, in ticks; each attempt draws a new value from it (rule E11). */
  readonly electionTicks: readonly [min: number, max: number];
  readonly heartbeatTicks: number;
  /** Ticks that an append may wait for its fsync before the leader steps down (rule R7). */
  readonly diskStallTicks: number;
  /** Makes a leader write a term id into its no-op (term-starts.ts). Default: false. */
  readonly hasTermIds?: boolean;
  /** The regions of the members, for relaying; absent if all are in one region. */
  readonly regions?: Regions | undefined;
}

export interface MemberState {
  readonly options: MemberOptions & { readonly prng: Prng };
  readonly self: ReplicaId;
  role: LogStatus['role'];
  /** In semisync the epoch: the highest ballot that this member has promised or taken. */
  term: Term;
  leader: ReplicaId | null;
  commit: LogIndex;
  /** Highest committed index handed to the driver for applying. */
  handedOut: LogIndex;
  applied: LogIndex;
  logLost: boolean;
  /** A commit index received from a leader, possibly beyond the local log; null before the first. */
  reportedCommit: LogIndex | null;
  /** The engine's logical clock: ticks since it started. */
  tick: number;
  /** Ticks since the last leader message, granted vote or promise, or campaign. */
  electionElapsed: number;
  /** The randomized election timeout in ticks, drawn anew for each attempt (rule E11). */
  electionTimeout: number;
  readonly backoff: ElectionBackoff;
  heartbeatElapsed: number;
  uncommittedBytes: number;
}

/** Cheap, side-effect-free accessors for the driver. */
export interface MemberView {
  /** The ticks until the next heartbeat or timeout; 1 while any tick may have an effect. */
  readonly dueTicks: number;
  readonly role: LogStatus['role'];
  /** In semisync the epoch. */
  readonly term: Term;
  /** The known leader of the current term, possibly this member; null if none is known. */
  readonly leader: ReplicaId | null;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  /**
   * The index that this member must apply to be caught up: the last index on a leader, otherwise the highest commit
   * index that a leader has reported. Null until a leader has reported one.
   */
  readonly groupCommitIndex: LogIndex | null;
  readonly lastIndex: LogIndex;
  /** Index of the first entry that is not compacted. */
  readonly firstIndex: LogIndex;
  /** The latest term starts of the log, compacted ones included. */
  readonly termStarts: readonly TermStart[];
  /**
   * Highest index durable on the local disk. A member may apply beyond it, because a quorum holds those entries, but a
   * checkpoint at index i may be written only once `persistedIndex >= i`.
   */
  readonly persistedIndex: LogIndex;
  /**
   * True once the member is known to have lost acknowledged entries to a wiped or rolled back disk (rule C4). Final.
   */
  readonly logLost: boolean;
  /** The term of the entry at `index`; null if the entry is compacted or does not exist yet. */
  termOf(index: LogIndex): Term | null;
  /** The retained entry at `index`, which must lie between `firstIndex` and `lastIndex`. */
  entryAt(index: LogIndex): Entry;
}

export interface LoggedState extends MemberState {
  readonly log: RaftLog;
  readonly persistence: { readonly persistedIndex: LogIndex; readonly durableTerm: Term };
}

/** The accessors of `MemberView` that only read the state. */
export class MemberCore<State extends LoggedState> {
  protected readonly state: State;

  constructor(state: State) {
    this.state = state;
  }

  get role(): LogStatus['role'] {
    return this.state.role;
  }

  get term(): Term {
    return this.state.term;
  }

  get leader(): ReplicaId | null {
    return this.state.leader;
  }

  get commitIndex(): LogIndex {
    return this.state.commit;
  }

  get appliedIndex(): LogIndex {
    return this.state.applied;
  }

  get lastIndex(): LogIndex {
    return this.state.log.lastIndex;
  }

  get termStarts(): readonly TermStart[] {
    return this.state.log.termStarts;
  }

  get firstIndex(): LogIndex {
    return this.state.log.firstIndex;
  }

  get persistedIndex(): LogIndex {
    return this.state.persistence.persistedIndex;
  }

  get logLost(): boolean {
    return this.state.logLost;
  }

  entryAt(index: LogIndex): Entry {
    return this.state.log.at(index);
  }

  termOf(index: LogIndex): Term | null {
    return this.state.log.termOf(index);
  }
}

/** Restarts the election timer with a new random timeout. */
export function resetElectionTimer(state: MemberState): void {
  state.electionElapsed = 0;
  state.electionTimeout = state.options.prng.between(...state.options.electionTicks);
}
