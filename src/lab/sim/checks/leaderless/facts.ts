import { replicaOf, type GroupId, type OriginId, type ReplicaId } from '../../../../base/brand.js';
import type { Dot, Vector } from '../../../../base/dot.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import type { OriginBatch } from '../../../../engines/leaderless/types.js';
import type { Command } from '../../../../kv/types.js';
import type { CheckpointMark, RecoveredGroup } from '../../../../storage/storage.js';
import type { StoredRecord } from '../../../../storage/wal/unit-encoder.js';
import { Violation, type Observer, type SimProcess } from '../../world/types.js';
import { LeaderlessImage } from './image.js';
import { Rollbacks } from './rollbacks.js';
import { GroundTruth, type KnownBatch } from './truth.js';

/** Counters that show how much the checkers examined. */
export interface LeaderlessCheckStats {
  turns: number;
  messages: number;
  durableRecords: number;
  delivered: number;
  acknowledged: number;
  reads: number;
  /** The number of state hashes compared with another of the same version vector. */
  roots: number;
  refusals: number;
  /** The number of batches lost with the only disks that held them. */
  lost: number;
  /** The number of keys compared with the specification of merging, and of those that had several types. */
  mergedKeys: number;
  typeConflicts: number;
}

/** The checkers' record of one replica's disks over the whole run. */
interface Known {
  image: LeaderlessImage;
  /** The disk image before a wipe, rollback or damage, kept until it is known what survived. */
  before: LeaderlessImage | null;
  /** The member's last applied vector. After a full sync is merged it is briefly ahead of the disk. */
  applied: Vector;
  /** The highest sequence number per origin that the member ever held durably, including on lost disks. */
  readonly ever: Map<OriginId, number>;
}

/**
 * The ground truth shared by the checkers of a leaderless group: every disk image, every write, and the writes lost
 * with destroyed disks. It must be the first observer.
 */
export class LeaderlessFacts implements Observer {
  readonly truth: GroundTruth;
  readonly stats: LeaderlessCheckStats = {
    turns: 0,
    messages: 0,
    durableRecords: 0,
    delivered: 0,
    acknowledged: 0,
    reads: 0,
    roots: 0,
    refusals: 0,
    lost: 0,
    mergedKeys: 0,
    typeConflicts: 0,
  };
  /** The number of disks destroyed or rolled back so far. */
  damages = 0;
  /** The latest time by which any member has expired values. */
  timeMaxMs = 0;
  readonly #givenUp: ReadonlySet<ReplicaId>;
  readonly #known = new Map<ReplicaId, Known>();
  readonly #rollbacks = new Rollbacks((id, origin) => this.of(id).image.seqOf(origin));
  readonly #onNew: ((batch: KnownBatch) => void)[] = [];
  readonly #onLost: ((dot: Dot, batch: KnownBatch | undefined, by: ReplicaId) => void)[] = [];

  /** `belongs` tells whether a key is in this group's partition. */
  constructor(belongs?: (key: string) => boolean, givenUp: ReadonlySet<ReplicaId> = new Set()) {
    this.#givenUp = givenUp;
    this.truth = new GroundTruth(belongs);
    this.truth.onNew = (batch) => {
      for (const listener of this.#onNew) listener(batch);
    };
    this.truth.onReused = (origin) => this.#rollbacks.onReused(origin);
  }

  of(id: ReplicaId): Known {
    let known = this.#known.get(id);
    if (known === undefined) {
      known = { image: new LeaderlessImage(id), before: null, applied: new Map(), ever: new Map() };
      this.#known.set(id, known);
    }
    return known;
  }

  /** The members whose current disks hold `dot`. */
  holders(dot: Dot): ReplicaId[] {
    return [...this.#known].filter(([, { image, before }]) => (before ?? image).covers(dot)).map(([id]) => id);
  }

  /** True if the dot's origin was removed without a handover, and no other replica holds the dot. */
  isGivenUp(dot: Dot): boolean {
    return this.#givenUp.has(replicaOf(dot.origin)) && this.holders(dot).every((id) => this.#givenUp.has(id));
  }

  /** True if the member holds the dot, or held it on a disk that it has since lost. */
  everHeld(id: ReplicaId, { origin, seq }: Dot): boolean {
    return (this.of(id).ever.get(origin) ?? 0) >= seq;
  }

  /** Throws Inconclusive if the origin's replica was rolled back and cannot know what it announced before. */
  checkRollback(origin: OriginId): void {
    this.#rollbacks.onReused(origin);
  }

  /** Registers a listener for the first sighting of each batch. */
  onNew(listener: (batch: KnownBatch) => void): void {
    this.#onNew.push(listener);
  }

  /** Registers a listener for each dot that no member holds any more. `by` is the replica that held it last. */
  whenLost(listener: (dot: Dot, batch: KnownBatch | undefined, by: ReplicaId) => void): void {
    this.#onLost.push(listener);
  }

  onStarted(process: SimProcess, recovered: ReadonlyMap<GroupId, RecoveredGroup>): void {
    this.#rollbacks.onStarted(process.id);
    const known = this.of(process.id);
    const before = known.image;
    known.before ??= before;
    const image = new LeaderlessImage(process.id);
    // The checkpoint survives a crash. After a wipe or rollback, the previous image has already been emptied.
    image.checkpoint = before.checkpoint;
    image.counter = before.counter;
    image.recover(recovered);
    known.image = image;
    if (this.#hasForgotten(process.id, before)) this.#rollbacks.onRolledBack(process.id);
    for (const { entries } of recovered.values()) {
      for (const { payload } of entries) this.truth.see(payload, `the disk of ${process.id}`);
    }
    this.#raise(known);
  }

  /**
   * True if damage removed the replica's own writes from the unproven tail of its log (rule W1) while peers have them.
   */
  #hasForgotten(id: ReplicaId, before: LeaderlessImage): boolean {
    const { image } = this.of(id);
    for (const origin of before.origins) {
      const [had, has] = [before.seqOf(origin), image.seqOf(origin)];
      if (replicaOf(origin) !== id || has >= had) continue;
      for (const [other, known] of this.#known) if (other !== id && known.image.seqOf(origin) > has) return true;
    }
    return false;
  }

  onWiped(process: SimProcess): void {
    this.#replaced(process);
  }

  onRolledBack(process: SimProcess): void {
    this.#replaced(process);
    this.#rollbacks.onRolledBack(process.id);
  }

  #replaced(process: SimProcess): void {
    const known = this.of(process.id);
    known.before ??= known.image;
    known.image = new LeaderlessImage(process.id);
    this.damages++;
  }

  onDurable(process: SimProcess, records: readonly StoredRecord[]): void {
    const known = this.of(process.id);
    for (const record of records) {
      if (record.kind === 'entry') this.truth.see(record.entry.payload, `the disk of ${process.id}`);
      known.image.apply(record);
    }
    this.stats.durableRecords += records.length;
    this.#raise(known);
  }

  onCheckpoint(process: SimProcess, _group: GroupId, mark: CheckpointMark): void {
    const known = this.of(process.id);
    known.image.onCheckpoint(mark);
    this.#raise(known);
  }

  onCheckpointFound(process: SimProcess, _group: GroupId, mark: CheckpointMark): void {
    const known = this.of(process.id);
    known.image.onCheckpoint(mark);
    this.#raise(known);
  }

  #raise({ ever, image }: Known): void {
    for (const origin of image.origins) {
      const seq = image.seqOf(origin);
      if (seq > (ever.get(origin) ?? 0)) ever.set(origin, seq);
    }
  }

  onMessage(process: SimProcess, _group: GroupId, message: EngineMessage): void {
    this.stats.messages++;
    if (message.type === 'gossipDigest') this.#rollbacks.onDigest(message);
    if (message.type !== 'gossipDelta') return;
    for (const { encoded } of message.batches) this.truth.see(encoded, `a message of ${process.id}`);
  }

  onDelivered(process: SimProcess, _group: GroupId, batch: OriginBatch): void {
    this.stats.delivered++;
    this.truth.see(batch.encoded, process.id);
  }

  onExecuted(
    process: SimProcess,
    _group: GroupId,
    dot: Dot,
    commands: readonly Command[],
    nowMs: number,
    stepMs: number,
  ): void {
    this.truth.onExecuted(dot, { commands, nowMs, stepMs, seen: new Map(appliedBy(process)) });
  }

  /** Updates the applied vector. After a restart, log and checkpoint are known by now, so it also finds lost writes. */
  onTurn(process: SimProcess): void {
    this.stats.turns++;
    if (process.leaderless === null) return;
    this.timeMaxMs = Math.max(this.timeMaxMs, process.leaderless.reader.nowMs);
    const known = this.of(process.id);
    const { applied, before } = known;
    known.applied = appliedBy(process);
    if (this.stats.lost > 0) this.#restore(process.id, known.applied);
    if (before === null) return;
    known.before = null;
    for (const origin of new Set([...before.origins, ...applied.keys(), ...known.ever.keys()])) {
      let had = Math.max(before.seqOf(origin), applied.get(origin) ?? 0);
      // A start that failed before its first turn may have recovered more.
      while (had < (known.ever.get(origin) ?? 0) && this.truth.batch({ origin, seq: had + 1 }) !== undefined) had++;
      const left = Math.max(...[...this.#known.values()].map((each) => heldBy(each, origin)));
      for (let seq = left + 1; seq <= had; seq++) this.#lose({ origin, seq }, process.id);
    }
  }

  /** Revives writes presumed lost that a full sync delivered after its sender's disk was destroyed. */
  #restore(id: ReplicaId, applied: Vector): void {
    for (const [origin, last] of applied) {
      let seq = last;
      while (this.truth.restore({ origin, seq })) seq--;
      if (seq === last || !this.truth.wasLost({ origin, seq })) continue;
      this.checkRollback(origin);
      throw new Violation(
        'dot-names-one-batch',
        `${id} has merged ${origin}:${last}; sequence number ${seq} had already been reused`,
      );
    }
  }

  #lose(dot: Dot, by: ReplicaId): void {
    this.stats.lost++;
    const batch = this.truth.lose(dot);
    for (const listener of this.#onLost) listener(dot, batch, by);
  }
}

/** The highest sequence number of `origin` that the member has on disk, or in memory and about to be persisted. */
function heldBy({ applied, before, image }: Known, origin: OriginId): number {
  return Math.max((before ?? image).seqOf(origin), applied.get(origin) ?? 0);
}

/** The version vector that the member itself reports as applied. */
export function appliedBy(process: SimProcess): Vector {
  return process.leaderless?.kv.vector ?? new Map();
}
