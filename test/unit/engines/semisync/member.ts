import type { LogIndex, ReplicaId, Term } from '../../../../src/base/brand.js';
import type {
  MembersOutcome,
  PromotionOutcome,
  ProposalOutcome,
  QuorumOutcome,
  ReadOutcome,
} from '../../../../src/engines/semisync/events.js';
import type { Semisync } from '../../../../src/engines/semisync/index.js';
import type { SnapshotChunk } from '../../../../src/engines/semisync/messages.js';
import type { FakeDisk } from './disk.js';

type Write = { readonly run: () => void; readonly done: () => void };

/** One member: the engine, its disk, and a driver that does what the real one does, but only when called. */
export class TestMember {
  readonly id: ReplicaId;
  readonly disk: FakeDisk;
  engine: Semisync;
  alive = true;
  /** Writes handed to the disk and not yet durable, oldest first. */
  writes: Write[] = [];
  /** The state machine. */
  state: string[];
  readonly proposals: ProposalOutcome[] = [];
  readonly quorumChanges: QuorumOutcome[] = [];
  readonly memberChanges: MembersOutcome[] = [];
  readonly reads: ReadOutcome[] = [];
  readonly promotions: PromotionOutcome[] = [];
  readonly readsAsked = new Map<number, number>();
  streams = new Map<ReplicaId, { readonly index: LogIndex; ticks: number }>();
  finishing: SnapshotChunk | null = null;
  led: Term | null = null;
  /** The log as of the last drain. */
  log = new Map<LogIndex, Term>();
  /** How much was committed when this process' n-th tick began. */
  committedAtTick: number[] = [];

  /** The initial members that the engine is started with. */
  readonly formed: readonly ReplicaId[];

  constructor(id: ReplicaId, disk: FakeDisk, engine: Semisync, formed: readonly ReplicaId[]) {
    this.formed = formed;
    this.id = id;
    this.disk = disk;
    this.engine = engine;
    this.state = [...disk.checkpoint.state];
  }
  /** How much was committed when this read was asked. */
  answered(outcome: ReadOutcome): number {
    this.reads.push(outcome);
    const committedAtCall = this.readsAsked.get(outcome.id);
    if (committedAtCall === undefined) throw new Error(`read ${outcome.id} is answered twice`);
    this.readsAsked.delete(outcome.id);
    return committedAtCall;
  }

  readLog(): void {
    const { engine } = this;
    this.log = new Map();
    for (let index = engine.firstIndex; index <= engine.lastIndex; index = (index + 1) as LogIndex) {
      this.log.set(index, engine.termOf(index) as Term);
    }
  }

  /** Bounded staleness: everything that was committed when that tick began is applied here. */
  checkFreshness(): void {
    const staleness = this.engine.stalenessTicks();
    if (!Number.isFinite(staleness)) return;
    const committed = this.committedAtTick[this.committedAtTick.length - 1 - staleness] ?? 0;
    if (this.state.length < committed) {
      throw new Error(`violated: ${this.id} calls ${this.state.length} of ${committed} fresh`);
    }
  }
  /** Calls it when the writes that wait now are durable. */
  afterWrites(done: () => void): void {
    if (this.writes.length === 0) done();
    else this.writes.push({ run: () => undefined, done });
  }
}
