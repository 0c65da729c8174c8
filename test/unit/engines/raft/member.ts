import type { LogIndex, ReplicaId } from '../../../../src/base/brand.js';
import type { LogPosition } from '../../../../src/engines/log/log.js';
import type { MembershipOutcome, ProposalOutcome, ReadOutcome } from '../../../../src/engines/raft/events.js';
import type { Raft } from '../../../../src/engines/raft/index.js';
import type { SnapshotChunk } from '../../../../src/engines/raft/messages.js';
import type { FakeDisk } from './disk.js';

type Write = { readonly run: () => void; readonly done: () => void };

/** One member: the engine, its disk, and a driver that does what the real one does, but only when called. */
export class TestMember {
  readonly id: ReplicaId;
  readonly disk: FakeDisk;
  raft: Raft;
  alive = true;
  /** False for one that was in the bootstrap of the group, and still has what it had. */
  readonly joined: boolean;
  floor: LogPosition | undefined;
  /** Writes handed to the disk and not yet durable, oldest first. */
  writes: Write[] = [];
  applied: LogIndex;
  readonly proposals: ProposalOutcome[] = [];
  readonly reads: ReadOutcome[] = [];
  readonly membershipOutcomes: MembershipOutcome[] = [];
  readonly readsAsked = new Map<number, number>();
  streams = new Map<ReplicaId, { index: LogIndex; ticks: number }>();
  incoming: { streamId: number; next: number } | null = null;
  finishing: SnapshotChunk | null = null;

  constructor(id: ReplicaId, disk: FakeDisk, raft: Raft, joined = false, floor?: LogPosition) {
    this.id = id;
    this.joined = joined;
    this.floor = floor;
    this.disk = disk;
    this.raft = raft;
    this.applied = disk.checkpoint.index;
  }
  /** How much was committed when this read was asked. */
  answered(outcome: ReadOutcome): number {
    this.reads.push(outcome);
    const committedAtCall = this.readsAsked.get(outcome.id);
    if (committedAtCall === undefined) throw new Error(`read ${outcome.id} is answered twice`);
    this.readsAsked.delete(outcome.id);
    return committedAtCall;
  }
  /** Calls it when the writes that wait now are durable. */
  afterWrites(done: () => void): void {
    if (this.writes.length === 0) done();
    else this.writes.push({ run: () => undefined, done });
  }
}
