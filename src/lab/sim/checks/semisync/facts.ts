import type { GroupId, LogIndex, ReplicaId, Term } from '../../../../base/brand.js';
import type { Entry } from '../../../../engines/entry.js';
import type { EngineMessage } from '../../../../engines/messages.js';
import type { SemisyncStatus } from '../../../../engines/semisync/semisync.js';
import type { SemisyncCore, SemisyncMember } from '../../../../replica/groups/semisync/member.js';
import type { RejoinFloor } from '../../../../storage/repair-record.js';
import type { CheckpointMark, RecoveredGroup } from '../../../../storage/storage.js';
import type { StoredRecord } from '../../../../storage/wal/unit-encoder.js';
import type { Observer, SimProcess } from '../../world/types.js';
import { Histories, keyOf, type Node } from './histories.js';
import { SemisyncImage, type ImagePosition } from './image.js';
import { Orders } from './orders.js';

/** The observable state of one process's engine after a turn. */
export interface EngineState {
  readonly member: SemisyncMember;
  readonly core: SemisyncCore;
  readonly role: SemisyncStatus['role'];
  readonly term: Term;
  readonly commit: LogIndex;
  readonly applied: LogIndex;
  readonly last: LogIndex;
}

export interface Known {
  image: SemisyncImage;
  /** The positions of all checkpoints that the disk ever held. */
  readonly checkpoints: ImagePosition[];
  /** Images of the replica's wiped data directories. */
  readonly lost: SemisyncImage[];
  /** The ballot of the member's rejoin floor, which is durable outside its log; 0 without one. */
  ballot: number;
  /**
   * The index of a full sync that has replaced the durable log. The engine is notified later and may then lower its
   * commit index once; null when that has happened.
   */
  replacedAt: LogIndex | null;
  /** The state at the previous turn; null after a restart or a full sync. */
  before: EngineState | null;
  now: EngineState | null;
}

export interface CheckStats {
  commits: number;
  acknowledged: number;
  applied: number;
  digests: number;
  epochs: number;
  forcedEpochs: number;
  /** The number of acknowledged entries lost to a forced promotion or a damaged disk. */
  lost: number;
  discarded: number;
  left: number;
  reads: number;
  boundedReads: number;
  rebuilds: number;
}

export interface FactsOptions {
  readonly followers: number;
  /** The write quorum at bootstrap, which does not depend on the topology. */
  readonly formedWith: number;
  nowMs(): number;
  /** The logical clock of the clients' history. */
  tick(): number;
  /** True if the replica's disk was destroyed or corrupted, so that it may have lost data. */
  isDamaged(id: ReplicaId): boolean;
}

/** The ground truth shared by the checkers of a semisync group: disk images, histories, engine states and commits. */
export class Facts implements Observer {
  readonly histories: Histories;
  readonly stats: CheckStats = {
    commits: 0,
    acknowledged: 0,
    applied: 0,
    digests: 0,
    epochs: 0,
    forcedEpochs: 0,
    lost: 0,
    discarded: 0,
    left: 0,
    reads: 0,
    boundedReads: 0,
    rebuilds: 0,
  };
  /** The committed order, or several after forced promotions. */
  readonly orders: Orders;
  /** The keys of committed entries that a later history lacks. */
  readonly lost = new Set<number>();
  /** Called with entries that were removed from a disk's log. */
  onLeft: (process: SimProcess, gone: readonly ImagePosition[]) => void = () => undefined;
  readonly options: FactsOptions;
  readonly #processes = new Map<ReplicaId, Known>();

  constructor(options: FactsOptions) {
    this.options = options;
    this.histories = new Histories(options.formedWith);
    this.orders = new Orders({
      nowMs: () => options.nowMs(),
      tick: () => options.tick(),
      wasDestroyed: (node) => this.#wasDestroyed(node),
      onLost: (node) => this.#onLost(node),
    });
  }

  /** True once acknowledged writes may legally be lost, through a forced promotion or a destroyed disk. */
  get lossy(): boolean {
    return this.orders.broken;
  }

  #onLost(node: Node): void {
    if (this.lost.has(keyOf(node))) return;
    this.lost.add(keyOf(node));
    if (node.kind === 'commands') this.stats.lost++;
  }

  /** True if a destroyed disk held the entry. Only such entries may be lost without a forced promotion. */
  #wasDestroyed(node: Node): boolean {
    for (const [id, { image, lost }] of this.#processes) {
      if (this.options.isDamaged(id) && [image, ...lost].some((disk) => disk.everHeld(node))) return true;
    }
    return false;
  }

  get processes(): ReadonlyMap<ReplicaId, Known> {
    return this.#processes;
  }

  of(id: ReplicaId): Known {
    let known = this.#processes.get(id);
    if (known === undefined) {
      known = {
        image: new SemisyncImage(),
        checkpoints: [],
        lost: [],
        ballot: 0,
        replacedAt: null,
        before: null,
        now: null,
      };
      this.#processes.set(id, known);
    }
    return known;
  }

  /** True if the entry is on the replica's disk, or was on a disk that it has since lost. */
  isDurable(id: ReplicaId, { index, term }: ImagePosition): boolean {
    const { image, lost } = this.of(id);
    if (image.termOf(index) === term) return true;
    const { checkpoint } = image;
    if (checkpoint.index >= index) {
      const covered = this.histories.of(checkpoint.index, checkpoint.term);
      if (this.histories.includes(covered, { index, term })) return true;
    }
    const wasDamaged = lost.length > 0 || this.options.isDamaged(id);
    return wasDamaged && [image, ...lost].some((disk) => disk.everHeld({ index, term }));
  }

  /** True if the entry was ever on a disk of this replica, even if it has been replaced since. */
  everHeld(id: ReplicaId, node: Node): boolean {
    const { checkpoints, image, lost } = this.of(id);
    if ([image, ...lost].some((disk) => disk.everHeld(node))) return true;
    return checkpoints.some(({ index, term }) => this.histories.includes(this.histories.of(index, term), node));
  }

  /** The last entry of the history that the member has applied. */
  appliedNode({ appliedIndex, appliedTerm }: SemisyncMember): Node | null {
    return this.histories.of(appliedIndex, appliedTerm);
  }

  onWiped(process: SimProcess): void {
    const known = this.of(process.id);
    known.lost.push(known.image);
    known.image = new SemisyncImage();
    known.ballot = 0;
    known.before = null;
    known.now = null;
  }

  onFloor({ id }: SimProcess, { ballot }: RejoinFloor): void {
    this.of(id).ballot = ballot;
  }

  onStarted(process: SimProcess, recovered: ReadonlyMap<GroupId, RecoveredGroup>): void {
    this.of(process.id).replacedAt = null;
    const [group] = recovered.values();
    if (group === undefined) return;
    let prevTerm = group.baseTerm;
    for (const entry of group.entries) {
      this.histories.learn(process.id, prevTerm, entry);
      prevTerm = entry.term;
    }
    const gone = this.of(process.id).image.recover(group);
    if (gone.length > 0) this.onLeft(process, gone);
  }

  onDurable(process: SimProcess, records: readonly StoredRecord[]): void {
    const known = this.of(process.id);
    const { image } = known;
    for (const record of records) {
      if (record.kind === 'entry') this.#learn(process.id, image, record.entry);
      if (record.kind === 'checkpoint' && record.replaces === true) known.replacedAt = record.index;
      const wasRebuilding = image.rebuilding;
      const gone = image.apply(record);
      if (image.rebuilding && !wasRebuilding) this.stats.rebuilds++;
      if (gone.length > 0) this.onLeft(process, gone);
    }
  }

  /** Credits records that became durable after the member left. They are acknowledged, so the leader may count them. */
  onDurableLate(process: SimProcess, records: readonly StoredRecord[]): void {
    const disk = this.of(process.id).lost.at(-1);
    if (disk === undefined) return;
    for (const record of records) {
      if (record.kind === 'entry') this.#learn(process.id, disk, record.entry);
      disk.apply(record);
    }
  }

  #learn(id: ReplicaId, image: SemisyncImage, entry: Entry): void {
    this.histories.learn(id, entry.index === 1 ? (0 as Term) : image.termOf((entry.index - 1) as LogIndex), entry);
  }

  onMessage(process: SimProcess, _group: GroupId, message: EngineMessage): void {
    if (message.type !== 'appendRequest' && (message.type !== 'fetchResponse' || message.rejected)) return;
    let { prevTerm } = message;
    for (const entry of message.entries) {
      this.histories.learn(process.id, prevTerm, entry);
      prevTerm = entry.term;
    }
  }

  onCheckpoint(process: SimProcess, _group: GroupId, { index, term }: CheckpointMark, installed: boolean): void {
    const known = this.of(process.id);
    this.#onCheckpointAt(known, { index, term });
    if (installed) known.now = null;
  }

  onCheckpointFound(process: SimProcess, _group: GroupId, { index, term }: CheckpointMark): void {
    this.#onCheckpointAt(this.of(process.id), { index, term });
  }

  #onCheckpointAt({ checkpoints, image }: Known, at: ImagePosition): void {
    image.checkpoint = at;
    if (!checkpoints.some(({ index, term }) => index === at.index && term === at.term)) checkpoints.push(at);
  }

  onCrashed(process: SimProcess): void {
    const known = this.of(process.id);
    known.before = null;
    known.now = null;
  }

  onTurn(process: SimProcess): void {
    const known = this.of(process.id);
    const member = process.semisync;
    const core = member?.core ?? null;
    if (member === null || core === null) {
      known.before = null;
      known.now = null;
      return;
    }
    known.before = known.now?.member === member ? known.now : null;
    const { role, term, commitIndex: commit, lastIndex: last } = core;
    const applied = member.appliedIndex;
    const { before } = known;
    const isSame =
      before?.role === role &&
      before.term === term &&
      before.commit === commit &&
      before.applied === applied &&
      before.last === last;
    if (!isSame) known.now = { member, core, role, term, commit, applied, last };
  }
}
