import type { LogIndex, ReplicaId, Term } from '../../base/brand.js';
import type { Engine } from '../engine.js';
import type { Entry } from '../entry.js';
import type { TermStart } from '../log/term-starts.js';
import type { SemisyncEffects, SemisyncEvent, WriteRefusal } from './events.js';
import type { Members } from './members.js';
import type { PlacedQuorum } from './messages.js';

/** The state of one semisync member, as shown by `/status` and `/admin/replica-status`. */
export interface SemisyncStatus {
  readonly engine: 'semisync';
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader';
  /** The epoch: the highest ballot that this member has promised. */
  readonly term: Term;
  readonly leader: ReplicaId | null;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly firstIndex: LogIndex;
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
export interface Semisync extends Engine<SemisyncEvent, SemisyncEffects, SemisyncStatus> {
  /** The ticks until the next heartbeat or timeout; 1 while any tick may have an effect. */
  readonly dueTicks: number;
  /** Leader: the highest index known to be durable on a follower or the learner; null for any other replica. */
  matchOf(peer: ReplicaId): LogIndex | null;
  readonly role: SemisyncStatus['role'];
  readonly term: Term;
  /** The known leader of the current epoch, possibly this member; null if none is known. */
  readonly leader: ReplicaId | null;
  readonly commitIndex: LogIndex;
  /** The index to apply to be caught up: a leader's last index, else the reported commit index, or null. */
  readonly groupCommitIndex: LogIndex | null;
  readonly appliedIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly firstIndex: LogIndex;
  /** Highest index durable on the local disk; a checkpoint may be written only up to it. */
  readonly persistedIndex: LogIndex;
  /** True once the member is known to have lost acknowledged entries to a wiped or rolled back disk. Final. */
  readonly logLost: boolean;
  /** True if the latest membership lists this replica, or its removal is still pending. */
  readonly isMember: boolean;
  /** The term of the entry at `index`; null if the entry is compacted or does not exist yet. */
  termOf(index: LogIndex): Term | null;
  /** The retained entry at `index`, which must lie between `firstIndex` and `lastIndex`. */
  entryAt(index: LogIndex): Entry;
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
  /** The latest term starts of the log, compacted ones included. */
  readonly termStarts: readonly TermStart[];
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
