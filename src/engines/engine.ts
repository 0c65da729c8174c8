import { assert } from '../base/assert.js';
import type { LogIndex, ReplicaId, Term } from '../base/brand.js';
import type { LeaderlessStatus } from './leaderless/events.js';
import type { PlacedMembership } from './raft/membership.js';
import type { SemisyncStatus } from './semisync/semisync.js';

/**
 * The contract between an engine (a replication protocol) and the loop that drives it.
 *
 * An engine is pure: `step` takes one event and changes the engine's state, `drain` hands over everything that must
 * happen outside since the last drain. No clock, no randomness, no I/O, no promises (rule T1). The driver
 *   1. steps the engine with everything that arrived in one turn of the event loop, then drains once;
 *   2. sends `messages` at once;
 *   3. appends `persist` to the replica's log; when it is durable, sends `afterPersist` and steps `persisted`.
 *      `afterPersist` waits for every earlier persist too, even when its own drain persisted nothing (rule R9);
 *   4. applies `committed` in order and steps `applied`.
 */
export interface Engine<Event, Effects, Status> {
  step(event: Event): void;
  drain(): Effects;
  /** True when `drain` has effects to return. */
  readonly hasEffects: boolean;
  /**
   * Throws InvariantViolation if an invariant of the engine is broken. Cheap enough to run after every drain in tests.
   */
  checkInvariants(): void;
  status(): Status;
}

/** The replication state of one member, as shown by `/status`. */
export type EngineStatus = OrderedStatus | LeaderlessStatus;
export type OrderedStatus = RaftStatus | SemisyncStatus;

/** A follower as its leader sees it, in either leader-based engine. */
export interface FollowerProgress {
  readonly peer: ReplicaId;
  /** The highest index known to be durable on the follower. */
  readonly matchIndex: LogIndex;
  /** True if the engine's failure detection counts on the follower. */
  readonly isAlive: boolean;
  /** True while the leader looks for the end of the follower's log. */
  readonly isProbing: boolean;
}

/** The followers of a leader; empty on any other member. */
export function followersOf(status: OrderedStatus): readonly FollowerProgress[] {
  if (status.engine === 'raft') {
    return status.progress.map(({ matchIndex, peer, recentlyActive, state }) => ({
      peer,
      matchIndex,
      isAlive: recentlyActive,
      isProbing: state === 'probe',
    }));
  }
  return status.followers.map(({ durableIndex, peer, state }) => ({
    peer,
    matchIndex: durableIndex,
    isAlive: state === 'online',
    isProbing: state === 'probe',
  }));
}

/** Whether a leader has too few followers to commit. A raft leader steps down instead, and a semisync leader may stay. */
export function lacksFollowers(status: EngineStatus | undefined): boolean {
  return status?.engine === 'semisync' && status.available < status.writeQuorum;
}

/** Narrows an engine status to Raft's; asserts that the member runs Raft. */
export function raftStatus(status: EngineStatus): RaftStatus {
  assert(status.engine === 'raft', 'the keyspace is replicated by raft');
  return status;
}

/** The role and the log positions of a leader-based member. */
export interface LogStatus {
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader';
  /** In semisync the epoch: the highest ballot that this member has promised. */
  readonly term: Term;
  readonly leader: ReplicaId | null;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly firstIndex: LogIndex;
}

export interface RaftStatus extends LogStatus {
  readonly engine: 'raft';
  /** The active membership: the latest in the log, committed or not. */
  readonly membership: PlacedMembership;
  /** True if this member is a voter; false for a learner and for a replica outside the membership. */
  readonly voter: boolean;
  /** Replication progress of each follower; empty except on the leader. */
  readonly progress: readonly PeerProgress[];
}

export interface PeerProgress {
  readonly peer: ReplicaId;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  readonly matchIndex: LogIndex;
  readonly nextIndex: LogIndex;
  readonly inflightMessages: number;
  readonly recentlyActive: boolean;
}
