import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import type { Engine, LogStatus } from '../engine.js';
import type { SemisyncEffects, SemisyncEvent, WriteRefusal } from './events.js';
import type { Members } from './members.js';
import type { PlacedQuorum } from './messages.js';
import type { MemberView } from '../log/member.js';

/** The state of one semisync member, as shown by `/status` and `/admin/replica-status`. */
export interface SemisyncStatus extends LogStatus {
  readonly engine: 'semisync';
  /** The write quorum that applies to the next entry. */
  readonly writeQuorum: number;
  /** Promises, out of F + 1 members, that a lossless promotion would need now, as far as this member knows. */
  readonly promises: number;
  /** True while this member has applied entries that the leader lacks, or is being rebuilt; it does not count. */
  readonly diverged: boolean;
  /** Number of followers that could acknowledge a write now; 0 except on the leader. */
  readonly available: number;
  /** Replication state of each follower; empty except on the leader. */
  readonly followers: readonly FollowerStatus[];
}

export interface FollowerStatus {
  readonly peer: ReplicaId;
  /** The follower's replication state. Only `online`, with acknowledgements that keep up, counts as available. */
  readonly state: 'online' | 'lagging' | 'probe' | 'fullsync';
  /** Highest index known to be durable on the follower. */
  readonly durableIndex: LogIndex;
  readonly sentIndex: LogIndex;
  /** Ticks since the follower's last message. */
  readonly silentTicks: number;
}

/** One member of a semisync group: `step` and `drain`, plus cheap, side-effect-free accessors for the driver. */
export interface Semisync extends Engine<SemisyncEvent, SemisyncEffects, SemisyncStatus>, MemberView {
  /** Leader: the highest index known to be durable on a follower or the learner; null for any other replica. */
  matchOf(peer: ReplicaId): LogIndex | null;
  /** True if the latest membership lists this replica, or its removal is still pending. */
  readonly isMember: boolean;
  /** The configuration to store in a checkpoint at `index`, which is applied and not before the last checkpoint. */
  quorumAt(index: LogIndex): PlacedQuorum;
  /** The committed membership, and the one active for the next entry. */
  members(): MembersPair;
  /** True if the retained entry at `index` sets a write quorum. */
  bringsQuorum(index: LogIndex): boolean;
  /** Leader: the acknowledgements received and required for the uncommitted entry at `index`. */
  acksOf(index: LogIndex): { readonly acks: number; readonly required: number };
  /** The epochs of the retained log, oldest first, each with its first retained index. */
  epochs(): readonly EpochStart[];
  /** The number of the next heartbeat round. */
  readonly nextRound: number;
  /** True if this member leads, and the followers other than `peer` have confirmed that since `round` began. */
  isConfirmedWithout(peer: ReplicaId, round: number): boolean;
  /** True if this member knows its slot, and its log holds every entry that it has acknowledged. */
  readonly isIntact: boolean;
  /** The lowest slot that a joiner can have; null once its addition is committed. */
  readonly slotMin: number | null;
  /** True if no write can have been acknowledged, and no epoch begun, without this member. */
  readonly isInEveryQuorum: boolean;
  /** The staleness bound: all that was committed this many ticks ago is applied here. Infinity if unknown. */
  stalenessTicks(): number;
  /** A leader's refusal of writes while fewer followers are available than the write quorum; else null. */
  shortage(): WriteRefusal | null;
}

export interface MembersPair {
  readonly committed: PlacedMembers;
  readonly latest: PlacedMembers;
}

export interface PlacedMembers {
  /** Index of an entry after which this membership is active. */
  readonly index: LogIndex;
  /** The membership; null if it is not known here yet. */
  readonly members: Members | null;
}

export interface EpochStart {
  readonly term: Term;
  readonly leader: ReplicaId;
  readonly startIndex: LogIndex;
}
