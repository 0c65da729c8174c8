import type { LogIndex, ReplicaId, Term } from '../../../../base/brand.js';
import type { RaftStatus } from '../../../../engines/engine.js';
import type { PlacedMembership } from '../../../../engines/raft/membership.js';
import type { RaftMember } from '../../../../replica/groups/raft/member.js';
import type { RejoinFloor } from '../../../../storage/repair-record.js';
import type { CheckpointMark } from '../../../../storage/storage.js';
import type { StoredRecord } from '../../../../storage/wal/unit-encoder.js';
import type { Observer, SimProcess } from '../../world/types.js';
import { DurableImage } from './durable-image.js';

/** The observable state of one process's engine after a turn. */
export interface EngineState {
  readonly member: RaftMember;
  readonly role: RaftStatus['role'];
  readonly term: Term;
  readonly commit: LogIndex;
  readonly last: LogIndex;
  readonly lastTerm: Term | null;
  readonly membership: PlacedMembership;
}

/** The term of a committed entry, and the lowest term in which a replica reported it committed. */
export interface Committed {
  readonly term: Term;
  readonly committedIn: Term;
}

/** The checkers' record of one process. */
export interface Known {
  image: DurableImage;
  /** Images of wiped data directories. Their entries still count for the quorums they were part of. */
  readonly lost: DurableImage[];
  /** The ballot of the member's rejoin floor, which is durable outside its log; 0 without one. */
  ballot: number;
  /** The state at the previous turn of this run of the process; null at its first turn. */
  before: EngineState | null;
  now: EngineState | null;
}

/** Counters that show how much the checkers examined. */
export interface CheckStats {
  turns: number;
  messages: number;
  durableRecords: number;
  applied: number;
  elections: number;
  commits: number;
  acknowledged: number;
  reads: number;
  digests: number;
  memberships: number;
}

/**
 * The ground truth shared by the checkers of one Raft group (rule T2): the disk images, each engine's observable state,
 * and the committed entries. It runs before the checkers that read it.
 */
export class Facts implements Observer {
  readonly stats: CheckStats = {
    turns: 0,
    messages: 0,
    durableRecords: 0,
    applied: 0,
    elections: 0,
    commits: 0,
    acknowledged: 0,
    reads: 0,
    digests: 0,
    memberships: 0,
  };
  /** The committed entries, by log index. */
  readonly committed: (Committed | undefined)[] = [];
  readonly #processes = new Map<ReplicaId, Known>();

  of(id: ReplicaId): Known {
    let known = this.#processes.get(id);
    if (known === undefined) {
      known = { image: new DurableImage(), lost: [], ballot: 0, before: null, now: null };
      this.#processes.set(id, known);
    }
    return known;
  }

  get processes(): ReadonlyMap<ReplicaId, Known> {
    return this.#processes;
  }

  /** True if the entry is on the replica's disk, or was on a disk that it has since lost. */
  isDurable(id: ReplicaId, index: LogIndex, term: Term): boolean {
    const { image, lost } = this.of(id);
    return image.holds(index, term) || lost.some((disk) => disk.everHeld(index, term));
  }

  onWiped(process: SimProcess): void {
    const known = this.of(process.id);
    known.lost.push(known.image);
    known.image = new DurableImage();
    known.ballot = 0;
    known.before = null;
    known.now = null;
  }

  onFloor({ id }: SimProcess, { ballot }: RejoinFloor): void {
    this.of(id).ballot = ballot;
  }

  onDurable(process: SimProcess, records: readonly StoredRecord[]): void {
    const { image } = this.of(process.id);
    for (const record of records) image.apply(record);
    this.stats.durableRecords += records.length;
  }

  /** Credits records that became durable after the member left. They are acknowledged, so the leader may count them. */
  onDurableLate(process: SimProcess, records: readonly StoredRecord[]): void {
    const disk = this.of(process.id).lost.at(-1);
    for (const record of records) disk?.apply(record);
  }

  onCheckpoint(process: SimProcess, _group: string, mark: CheckpointMark): void {
    this.of(process.id).image.onCheckpoint(mark);
  }

  onCheckpointFound(process: SimProcess, _group: string, mark: CheckpointMark): void {
    this.of(process.id).image.onCheckpoint(mark);
  }

  onCrashed(process: SimProcess): void {
    const known = this.of(process.id);
    known.before = null;
    known.now = null;
  }

  onMessage(): void {
    this.stats.messages++;
  }

  onTurn(process: SimProcess): void {
    const { member } = process;
    const known = this.of(process.id);
    this.stats.turns++;
    if (member === null) {
      known.before = null;
      known.now = null;
      return;
    }
    known.before = known.now?.member === member ? known.now : null;
    known.now = engineStateOf(member, known.before);
  }
}

/** Captures the engine's state, reusing the previous object if nothing changed, as in most turns. */
function engineStateOf(member: RaftMember, before: EngineState | null): EngineState {
  const { raft } = member;
  const { role, term, commitIndex: commit, lastIndex: last, membership } = raft;
  const lastTerm = raft.termOf(last);
  if (
    before !== null &&
    before.role === role &&
    before.term === term &&
    before.commit === commit &&
    before.last === last &&
    before.lastTerm === lastTerm &&
    before.membership.index === membership.index
  ) {
    return before;
  }
  return { member, role, term, commit, last, lastTerm, membership };
}
