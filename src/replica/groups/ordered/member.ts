import {
  indexAfter,
  type GroupId,
  type LogIndex,
  type ReplicaId,
  type Revision,
  type Term,
} from '../../../base/brand.js';
import { KvorumError } from '../../../base/errors/error.js';
import { followersOf, lacksFollowers } from '../../../engines/engine.js';
import type { Entry } from '../../../engines/entry.js';
import { startsUpTo } from '../../../engines/log/term-starts.js';
import type { EngineMessage, ReplayRequest, ReplayResponse } from '../../../engines/messages.js';
import type { Membership, MembershipPair } from '../../../engines/raft/membership.js';
import { appliedBytes, type BatchCompressor } from '../../../kv/compressed-batch.js';
import type { PageDigest } from '../../../kv/page-digest.js';
import type { KvReader } from '../../../kv/types.js';
import type { KvStateMachine } from '../../../state-machine/index.js';
import type { CheckpointMark, LogRecord } from '../../../storage/storage.js';
import type { StateCopy } from '../../group-admin.js';
import type { TransferRoom } from '../common/transfer-room.js';
import type { CheckpointTask } from '../common/state-transfers.js';
import { copyOfOrdered } from '../common/state-copy.js';
import type { Executor } from '../execution/executor.js';
import type { EntryPublisher } from '../execution/publisher.js';
import type { GroupMember, MemberOutput, MemberRecords } from '../group-member.js';
import type { MemberStats } from '../common/stats.js';
import { countedTicks } from '../common/tick-counter.js';
import type { AppliedState } from './applied-state.js';
import type { CatchUp } from './catch-up.js';
import type { AppliedChanges } from './changes.js';
import type { OrderedEffects, OrderedEngine, OrderedEvent, OrderedPersist } from './engine.js';
import type { FloorGate } from './floor-gate.js';
import { atKnownLevel, type GroupLevel } from './group-level.js';
import type { GroupView } from './group-view.js';
import { IS_CHECKED, type CheckedMessage, type LogCheck } from './log-check.js';
import type { LogReader } from './log-reader.js';
import type { HaltableMember } from './ordered-writes.js';
import { MemberParts, type MemberHooks, type OrderedMemberOptions } from './parts.js';
import type { Replays } from './replays.js';
import type { RevisionWaits } from './revision-waits.js';
import type { ReceivedChunk } from './snapshot-receiver.js';
import type { TimeEntries } from './time-entries.js';
import type { Transfers } from './transfers.js';
import type { LogHolders, WriteLevels } from './write-levels.js';
import type { GroupDisks } from '../../disks/group-disks.js';
import type { ReclaimOrder } from '../common/log-retention.js';
import type { Rejoin } from '../groups.js';
import type { RejoinFloor } from '../../../storage/repair-record.js';
import type { PartitionAccount } from '../../accounts/account.js';
import type { ReadWaiter } from '../../router.js';
import type { Evictor } from './evictor.js';
import type { Drainer } from './drainer.js';

/** The interval at which the members of a saturated replica check deadlines and retry, which costs more than a tick. */
const SATURATED_CHECK_MS = 50;

type AppendRequest = Extract<EngineMessage, { readonly type: 'appendRequest' }>;

/** The write path, as OrderedMember drives it. */
interface MemberWrites {
  readonly pendingBatches: number;
  /** True if interleaved reads need a turn to be served. */
  readonly hasReadsToHandOver: boolean;
  readonly shownRevision: Revision;
  readonly answeredIndex: LogIndex | null;
  sealIfDue(): void;
  retryParked(): void;
  applyEntry(entry: Entry, kv: KvStateMachine): void;
  onReplayed(response: ReplayResponse): void;
  onReplayDropped(request: ReplayRequest): void;
  expire(nowMs: number): void;
  expireDeferred(nowMs: number): void;
  failAll(unknown: KvorumError, certain: KvorumError): void;
}

/** The read path, as OrderedMember drives it. */
interface MemberReads {
  readonly pendingBatches: number;
  /** Serves a linearizable read at the leader. */
  strong(waiter: ReadWaiter, token: number): void;
  seal(): void;
  serveBacklog(): void;
  retry(): void;
  onApplied(appliedIndex: LogIndex): void;
  expire(nowMs: number): void;
  failAll(error: KvorumError): void;
}

/**
 * One replica's instance of a leader-based group: the driver around a pure raft or semisync engine. Messages and ticks
 * step the engine as they arrive. In each turn, `drain` seals the open batches, runs the leader's execution queue, and
 * returns the engine's messages and WAL records; `apply` then applies committed entries and answers their waiters. The
 * member also writes checkpoints, and sends and installs snapshots.
 *
 * Invariants: entries are applied in log order and only once committed, clients see only applied state, and nothing is
 * applied while a snapshot replaces it.
 *
 * Damage that an entry meets **halts** the member. To its engine it is then a member whose apply lags. It skips the
 * committed entries, and takes the results of its own from a peer (deferred-answers.ts).
 *
 * Subclasses add what is specific to an engine. `Extra` is the engine's additional fields in each snapshot chunk.
 */
export abstract class OrderedMember<Event, Effects extends OrderedEffects, Extra extends object>
  implements GroupMember, GroupView
{
  abstract readonly engine: 'raft' | 'semisync';
  readonly group: GroupId;
  readonly stats: MemberStats;
  abstract readonly writes: MemberWrites;
  abstract readonly reads: MemberReads;
  /** Requests whose session tokens have seen more than this member has applied. */
  readonly sessions: RevisionWaits;
  readonly levels: WriteLevels;
  readonly drainer: Drainer;
  readonly feed: AppliedChanges;
  readonly groupLevel: GroupLevel;
  /** Null for the system group, like `evictor`. */
  readonly account: PartitionAccount | null;
  readonly evictor: Evictor | null;
  /** The room on the members' disks; null if it is not monitored. */
  readonly disks: GroupDisks | null;
  protected readonly time: TimeEntries;
  protected readonly applied: AppliedState;
  protected readonly transfers: Transfers<Extra>;
  protected readonly compressor: BatchCompressor;
  protected readonly executor: Executor;
  protected readonly publisher: EntryPublisher | null;
  protected readonly haltable: HaltableMember;
  readonly logCheck: LogCheck;
  readonly logReader: LogReader;
  /** True once the member has stopped taking part in its group. */
  closed = false;
  withholdsState = false;
  /** Called after each applied entry, while a comparison waits for its index. */
  afterEntry: (() => void) | null = null;
  protected abstract readonly heartbeatTicks: number;
  /** False if the log must keep the write commands that clients have sent, and not only the records that they wrote. */
  protected abstract readonly logsChangeSets: boolean;
  /** The advice to the operator in the error of a replica that has lost its log. */
  protected abstract readonly logLostAdvice: string;
  readonly #options: OrderedMemberOptions;
  readonly #replays: Replays;
  readonly #catchUp: CatchUp;
  readonly #floorGate: FloorGate;
  #nextCheckMs = 0;
  #role = 'follower';
  #leader: ReplicaId | null = null;
  /** True from the installation of a snapshot until the engine has been told of it. */
  #installing = false;
  /** True while an entry is applied before the member has caught up for the first time. */
  #isReplaying = false;
  /** The step of `drain` before it takes the engine's effects. Work that a later step does needs no further round. */
  #phase: 'sealing' | 'serving' | null = null;

  protected constructor(options: OrderedMemberOptions, stats: MemberStats) {
    this.#options = options;
    this.group = options.group;
    this.stats = stats;
    const parts = new MemberParts<Extra>(options, this, this.#hooks());
    this.applied = parts.applied;
    this.groupLevel = parts.groupLevel;
    this.feed = parts.feed;
    this.time = parts.time;
    this.compressor = parts.compressor;
    this.disks = parts.disks;
    this.executor = parts.executor;
    this.publisher = parts.publisher;
    this.account = parts.account;
    this.evictor = parts.evictor;
    this.haltable = parts.haltable;
    this.drainer = parts.drainer;
    this.logCheck = parts.logCheck;
    this.logReader = parts.logReader;
    this.sessions = parts.sessions;
    this.levels = parts.levels;
    this.transfers = parts.transfers;
    this.#replays = parts.replays;
    this.#catchUp = parts.catchUp;
    this.#floorGate = parts.floor;
    this.applied.onProgress = () => {
      options.keepAlive?.();
      if (this.#isReplaying) options.onReplayProgress?.();
    };
  }

  #hooks(): MemberHooks {
    return {
      core: () => this.core,
      holders: () => this.#holders(),
      committedAt: () => this.committedAt(),
      peers: () => this.peers,
      ledEpoch: () => this.ledEpoch,
      logsChangeSets: () => this.logsChangeSets,
      isSealing: () => this.#phase === 'sealing',
      isInstalling: () => this.#installing || this.transfers.installs,
      logCheck: {
        deliver: (message) => this.onEngineMessage(message),
        forcedTerm: () => this.newestForcedTerm,
        onReplaced: (leader, term) => this.onHistoryReplaced(leader, term),
      },
      snapshots: {
        term: () => (this.withholdsState ? null : this.snapshotTerm()),
        inForceAt: (index) => ({
          ...this.inForceAt(index),
          termStarts: startsUpTo(this.core?.termStarts ?? [], index),
        }),
        ...(this.readyToInstall !== undefined && { readyToInstall: this.readyToInstall.bind(this) }),
        onCheckpointed: (index) => this.onCheckpointed(index),
        onInstalled: (mark, chunk) => this.#onInstalled(mark, chunk),
      },
    };
  }

  abstract get memberships(): MembershipPair;
  abstract get committedMembership(): Membership;
  abstract get lastLeader(): ReplicaId | null;
  abstract readonly writeQuorum: number;
  abstract mayHandOverTo(peer: ReplicaId): boolean;
  /** The group's initial membership; without voters if this member does not know it, or the log has replaced it. */
  abstract get founders(): Membership;
  /** Recreates the engine, which has had no message yet, for a member that has lost its state. */
  abstract rejoin(rejoin: Rejoin): void;
  /** The engine; null until this replica belongs to the group. */
  protected abstract get core(): OrderedEngine<Event, Effects> | null;
  /** The minimum number of members that hold a committed entry. */
  protected abstract committedAt(): number;
  /** The only term in which snapshots may be sent; null if none may be. */
  protected abstract snapshotTerm(): Term | null;
  protected abstract extraOf(order: Effects['sendSnapshots'][number]): Extra;
  /** The membership and write quorum that a checkpoint at `index` stores besides the state. */
  protected abstract inForceAt(index: LogIndex): Pick<CheckpointMark, 'membership' | 'quorum'>;
  /** Passes the outcomes of proposals, reads and administrative requests in `effects` to their paths. */
  protected abstract takeOutcomes(effects: Effects): void;
  /** Called when the role, term or leader has changed, before parked batches are proposed again. */
  protected abstract onChanged(status: NonNullable<Effects['changed']>): void;
  /**
   * Called when a durable snapshot has replaced the applied state. Returns the engine's event, which is stepped once
   * the WAL records the snapshot.
   */
  protected abstract installed(mark: CheckpointMark, chunk: ReceivedChunk): Event;
  /** Checks the deadlines of engine-specific requests. */
  protected abstract expire(nowMs: number): void;
  /** Fails the engine-specific requests when the member stops. */
  protected abstract failAll(unknown: KvorumError, certain: KvorumError): void;
  /**
   * Delays the installation of a complete snapshot until the promise resolves. Without it, the snapshot is installed at
   * once.
   */
  protected readyToInstall?(chunk: ReceivedChunk): Promise<void>;

  /** Called before any record of `effects` goes to the WAL. */
  protected beforePersist(_effects: Effects): void {}

  /** The memberships to store with each hard state, for an engine that does not report them itself. */
  protected get recordedMemberships(): MembershipPair | null {
    return null;
  }

  protected onCheckpointed(_index: LogIndex): void {}

  protected onEntryApplied(_entry: Entry): void {}

  /** The latest epoch in the log that began with a forced promotion; 0 if there is none. */
  protected get newestForcedTerm(): Term {
    return 0 as Term;
  }

  /** See LogCheckOptions.onReplaced. */
  protected onHistoryReplaced(_leader: ReplicaId, _term: Term): void {}

  /** True if the snapshot replaces a diverged history, and so is installed even behind the applied index. */
  protected replaces(_chunk: ReceivedChunk): boolean {
    return false;
  }

  /** The other members of the group. */
  protected get peers(): readonly ReplicaId[] {
    return this.memberships.latest.membership.members.map(({ id }) => id).filter((id) => id !== this.#options.self);
  }

  /** True if the current term is durable here. No message may carry a term that a crash could undo (rule R3). */
  protected isTermDurable(core: OrderedEngine<Event, Effects>): boolean {
    return !this.closed && core.termOf(core.persistedIndex) === core.term;
  }

  get term(): Term | null {
    return this.core?.term ?? null;
  }

  get leader(): ReplicaId | null {
    return this.core?.leader ?? null;
  }

  get isLeader(): boolean {
    return this.core?.role === 'leader';
  }

  get canCommit(): boolean {
    return this.isLeader && !lacksFollowers(this.core?.status());
  }

  /** The replication progress of all members; null unless this member leads. */
  #holders(): LogHolders | null {
    const { core } = this;
    if (core?.role !== 'leader') return null;
    const { self } = this.#options;
    const followers = followersOf(core.status());
    return {
      alive: [self, ...followers.filter(({ isAlive }) => isAlive).map(({ peer }) => peer)],
      at: (index) => [
        ...(core.persistedIndex >= index ? [self] : []),
        ...followers.filter(({ matchIndex }) => matchIndex >= index).map(({ peer }) => peer),
      ],
    };
  }

  get reader(): KvReader {
    return this.applied.reader;
  }

  /** The feature level at which this member writes. */
  get featureLevel(): number {
    return this.groupLevel.current;
  }

  /** A hash of the whole state, equal on replicas that have applied the same entries. It reads every key. */
  digest(): string {
    return this.applied.kv.digest();
  }

  digestPage(start: string): PageDigest | null {
    return this.closed || this.transfers.installs ? null : this.applied.kv.digestPage(start);
  }

  get appliedIndex(): LogIndex {
    return this.applied.index;
  }

  /** The last entry that was applied, or skipped by a halted member. */
  get passedIndex(): LogIndex {
    return this.applied.passedIndex;
  }

  /** The highest revision that clients have been shown, which at a halted member may be beyond its state. */
  get shownRevision(): Revision {
    return this.writes.shownRevision;
  }

  /** The term of the last applied entry. */
  get appliedTerm(): Term {
    return this.applied.term;
  }

  /** The end of the log, and the current term. */
  get logEnd(): RejoinFloor {
    const { lastIndex: index = 0 as LogIndex, term: ballot = 0 as Term } = this.core ?? {};
    return { index, term: this.core?.termOf(index) ?? this.applied.term, ballot };
  }

  get revision(): Revision {
    return this.applied.revision;
  }

  get checkpointIndex(): LogIndex {
    return this.applied.checkpointIndex;
  }

  /** See Transfers.checkpointLacksMembership. */
  get checkpointLacksMembership(): boolean {
    return this.transfers.checkpointLacksMembership;
  }

  get dataBytes(): number {
    return this.transfers.dataBytes;
  }

  /** True if a leader is known and this member keeps up with it. */
  get caughtUp(): boolean {
    return (this.core?.leader ?? null) !== null && this.#catchUp.caughtUp;
  }

  /** True once the member has caught up for the first time since its start. */
  get hasCaughtUp(): boolean {
    return this.#catchUp.hasCaughtUp;
  }

  /** The index that this member must apply to count as caught up; null until a leader has reported one. */
  get catchUpIndex(): number | null {
    return this.#catchUp.target;
  }

  /** The progress of the outgoing snapshot to `peer`; 0 without one. */
  chunksAckedBy(peer: ReplicaId): number {
    return this.transfers.chunksAckedBy(peer);
  }

  /** The reason why the last incoming snapshot could not be stored; null if none has failed. */
  get snapshotTrouble(): string | null {
    return this.transfers.trouble;
  }

  /** The cause of a long write stall; null if there is none. */
  get stallTrouble(): string | null {
    return this.transfers.stallTrouble;
  }

  get transferRoom(): TransferRoom {
    return this.transfers.room;
  }

  get quiescent(): boolean {
    return this.core?.quiescent === true && this.#isIdle && !this.hasRequests && !this.#catchUp.isOutdated;
  }

  /** True during a write stall. */
  get isStalled(): boolean {
    return this.transfers.isStalled;
  }

  get dueTicks(): number {
    const hasWork = !this.#isIdle || this.isStalled || this.time.hasBacklog;
    return hasWork || this.pollsRequests ? 1 : (this.core?.dueTicks ?? 1);
  }

  advance(ticks: number): void {
    const { core } = this;
    if (core === null || this.closed) return;
    for (let tick = 0; tick < ticks; tick++) core.step({ type: 'tick' });
    if (core.hasEffects) this.#options.wake();
  }

  /** True if no background work is pending, and no request besides those of `hasRequests`. */
  get #isIdle(): boolean {
    if (this.levels.waiting > 0 || !this.applied.kv.isSettled || !this.drainer.isIdle) return false;
    if (!this.executor.isIdle || !this.#replays.isIdle || this.applied.damage !== null) return false;
    return this.evictor?.isIdle !== false && this.sessions.waiting === 0;
  }

  /** True while the write path or the read path has a batch. */
  protected get hasRequests(): boolean {
    return this.writes.pendingBatches > 0 || this.reads.pendingBatches > 0;
  }

  /** True if such a batch needs `tick` for more than its deadline. */
  protected get pollsRequests(): boolean {
    return this.hasRequests;
  }

  get waitsForTime(): boolean {
    return this.time.hasExpiries;
  }

  step(event: Event | OrderedEvent): void {
    const { core } = this;
    if (this.closed || core === null || (isAppendOfWrites(event) && !this.#receives(event.message))) return;
    core.step(event);
    if (this.#phase === null) this.#options.wake();
  }

  #receives({ entries, from }: AppendRequest): boolean {
    const { disks } = this;
    // A halted member never flushes again, but adds nothing to its memtable either.
    if (this.transfers.isStalled && this.applied.damage === null) return false;
    if (disks === null || disks.rooms.areAmple) return true;
    return disks.receives(
      entries.reduce((sum, entry) => sum + appliedBytes(entry), 0),
      from,
    );
  }

  /** See DrainerOptions.ledEpoch. */
  protected get ledEpoch(): Term | null {
    return null;
  }

  onMessage(message: EngineMessage): void {
    if (IS_CHECKED[message.type] === true) {
      const { from, leader = from, term } = message as CheckedMessage;
      if (leader === this.logCheck.peer && term === this.logCheck.term) this.onEngineMessage(message);
      else this.logCheck.onMessage(message as CheckedMessage);
    } else if (message.type === 'compareRequest') this.logCheck.onRequest(message);
    else if (message.type === 'compareResponse') this.logCheck.onResponse(message);
    else if (message.type === 'clockReport') this.time.onReport(message);
    else if (message.type === 'drain') this.drainer.onMessage(message);
    else if (message.type === 'keyUses') this.evictor?.onReport(message);
    else if (message.type === 'replayResponse') this.writes.onReplayed(message);
    else if (message.type !== 'replayRequest') this.onEngineMessage(message);
    else if (!this.closed) this.#replays.onRequest(message);
  }

  protected abstract onEngineMessage(message: EngineMessage): void;
  abstract onPeerUp(peer: ReplicaId): void;
  abstract onPeerDown(peer: ReplicaId): void;
  abstract onRemoved(): void;

  forget(peer: ReplicaId): void {
    this.logCheck.onPeerDown(peer);
    this.step({ type: 'forget', peer });
    this.transfers.onUnreachable(peer);
  }

  /** True if this member leads, and counts `peer` as a holder of entries beyond `index`. */
  countsBeyond(peer: ReplicaId, index: LogIndex): boolean {
    return this.#holders()?.at(indexAfter(index)).includes(peer) === true;
  }

  /**
   * Aborts a snapshot stream that has lost a chunk, rather than waiting for it to stall. The engine retransmits other
   * messages itself.
   */
  onDropped(message: EngineMessage): void {
    if (message.type === 'snapshotChunk') this.transfers.onUnreachable(message.to);
    else if (message.type === 'replayRequest') this.writes.onReplayDropped(message);
  }

  exchangeClocks(nowMs: number): void {
    if (!this.closed) this.time.exchangeClocks(nowMs);
  }

  /** Voids leases and freshness bounds after a pause, before anything is served. */
  onStalled(): void {
    if (this.core?.quiescent !== true) this.step({ type: 'stalled' }); // A quiescent engine holds no lease.
  }

  tick(ticks: number, nowMs: number): void {
    const { core } = this;
    if (core !== null && !this.closed) this.#tickCore(core, ticks);
    this.drainer.check();
    this.transfers.check(nowMs, this.#installing);
    this.#unlessHalted(() => this.applied.settle(this.hasCaughtUp, this.transfers.isStalled));
    this.#runEvictor(true);
    if (!this.#replays.isIdle) this.#options.wake();
    if (!this.closed && this.#canApply) this.#options.wake(); // The flush that it waited for may be another group's.
    if (nowMs < this.#nextCheckMs && this.#options.pacer?.isSaturated === true) return;
    this.#nextCheckMs = nowMs + SATURATED_CHECK_MS;
    this.#unlessHalted(() => this.time.tick(nowMs));
    const dueMs = this.#options.dueMs?.(nowMs) ?? nowMs;
    this.executor.tick(dueMs);
    this.groupLevel.check();
    // The floor of a forced promotion does not wait for a write, since the next leader may run a release without the gate.
    if (this.applied.kv.awaitsFloor && !this.executor.holdsEffects) this.#floorGate.holds();
    this.writes.expire(dueMs);
    this.writes.expireDeferred(dueMs);
    if (this.writes.hasReadsToHandOver) this.#options.wake();
    this.reads.expire(dueMs);
    this.expire(dueMs);
    this.levels.expire(dueMs);
    this.sessions.expire(dueMs, this.revision);
    // A Raft leader knows the commit index only once it has committed an entry of its own term (Raft paper §8).
    const mayTrail = this.engine === 'raft' && this.applied.term !== core?.term;
    this.#catchUp.check(this.applied.index, core?.groupCommitIndex ?? null, nowMs, mayTrail);
    const hasLeader = (core?.leader ?? null) !== null;
    const { isOutdated } = this.#catchUp;
    this.#catchUp.checkContact(hasLeader, nowMs);
    if (isOutdated && !this.#catchUp.isOutdated) this.#runEvictor(false); // The member may quiesce after this tick.
    if (hasLeader) this.#retryPostponed();
  }

  #runEvictor(isTick: boolean): void {
    if (this.evictor?.isActive !== true || this.closed || this.transfers.installs) return;
    this.#unlessHalted(() => this.evictor?.run(isTick));
  }

  /** Runs background work on the state, and halts the member if it meets damage. */
  #unlessHalted(work: () => void): void {
    if (this.applied.damage !== null) return;
    try {
      work();
    } catch (error) {
      if (!this.haltable.halts(error)) throw error;
    }
  }

  #tickCore(core: OrderedEngine<Event, Effects>, ticks: number): void {
    const counted = countedTicks(ticks, core.leader !== null, this.heartbeatTicks);
    // Dropped ticks are time that the engine does not see, so its leases and freshness bounds must be voided.
    if (counted < ticks) core.step({ type: 'stalled' });
    for (let tick = 0; tick < counted; tick++) core.step({ type: 'tick' });
    this.onTicked();
    if (core.hasEffects) this.#options.wake(); // Most ticks have no effects, and need no turn.
  }

  protected onTicked(): void {}

  #retryPostponed(): void {
    this.writes.retryParked();
    this.reads.retry();
  }

  /** Seals the open batches, runs the execution queue, and takes the engine's effects. */
  drain(): MemberOutput | null {
    if (this.closed) return null;
    this.#seal();
    const { core } = this;
    if (core === null || !core.hasEffects) return null;
    const effects = core.drain();
    this.beforePersist(effects);
    for (const chunk of effects.snapshotChunks) this.transfers.onChunk(chunk);
    for (const order of effects.sendSnapshots) this.transfers.start(order.to, order.term, this.extraOf(order));
    if (effects.committed.length > 0) this.applied.add(effects.committed);
    this.takeOutcomes(effects);
    if (effects.changed !== null) this.#onChanged(effects.changed, core);
    const { messages, afterPersist, persist } = effects;
    return {
      messages,
      afterPersist,
      persist: persist === null ? null : recordsOf(this.group, this.recordedMemberships, persist),
    };
  }

  #seal(): void {
    this.#phase = 'sealing';
    try {
      this.executor.checkLeadership();
      if (this.evictor?.hasAnswer === true) this.#runEvictor(false);
      this.writes.sealIfDue();
      this.#phase = 'serving';
      this.executor.run();
      this.reads.serveBacklog();
      this.reads.seal();
      this.levels.check();
    } finally {
      this.#phase = null;
    }
  }

  #onChanged(status: NonNullable<Effects['changed']>, core: OrderedEngine<Event, Effects>): void {
    this.#countChanges(status);
    this.time.forget();
    this.groupLevel.forget();
    this.evictor?.forget();
    this.onChanged(status);
    if (core.logLost) this.#options.onFailed(logLost(this.group, this.logLostAdvice));
    if (status.leader !== null) this.#retryPostponed();
  }

  #countChanges({ leader, role }: NonNullable<Effects['changed']>): void {
    if (role === 'pre-candidate' && this.#role !== 'pre-candidate') this.stats.elections++;
    if (leader !== null && leader !== this.#leader) this.stats.leaderChanges++;
    this.#role = role;
    this.#leader = leader ?? this.#leader;
  }

  onPersisted(batch: number): void {
    this.step({ type: 'persisted', batch });
  }

  /** Applies one entry. It is a field so that no closure is allocated per turn. */
  readonly #applyEntry = (entry: Entry): void => {
    this.#isReplaying = !this.hasCaughtUp;
    this.publisher?.onEntry(entry);
    this.writes.applyEntry(entry, this.applied.kv);
    this.publisher?.onApplied();
    this.#isReplaying = false;
    if (this.applied.damage !== null) return this.applied.skipped(entry);
    this.applied.reached(entry);
    this.time.onApplied();
    this.onEntryApplied(entry);
    this.afterEntry?.();
    this.#options.onApplied?.(entry);
    this.transfers.onApplied(entry);
  };

  readonly #mustWait = (entry: Entry): boolean => this.applied.damage === null && this.transfers.mustWait(entry);

  /** True if a committed entry can be applied now. */
  get #canApply(): boolean {
    const { next } = this.applied;
    return next !== undefined && !this.transfers.installs && !this.#mustWait(next);
  }

  /**
   * Applies committed entries and answers their waiters. A long backlog continues in the next turn, and while the
   * memtables fill the replica's memory, after a flush.
   */
  apply(): void {
    const { applied, core } = this;
    this.#replays.work();
    if (this.closed || core === null || applied.isIdle || this.transfers.installs) return;
    if (atKnownLevel(this.group, () => applied.run(this.stats, this.#applyEntry, this.#mustWait)) === 0) return;
    if (!this.#installing) core.step({ type: 'applied', index: applied.index });
    this.executor.onApplied();
    this.groupLevel.check();
    this.#runEvictor(false);
    if (applied.damage === null) this.#serveWaiting();
    else this.levels.check();
    if (!applied.isIdle || core.hasEffects || this.writes.hasReadsToHandOver) this.#options.wake();
    this.transfers.checkpointIfDue();
  }

  #serveWaiting(): void {
    const { index, revision, term } = this.applied;
    this.reads.onApplied(index);
    this.sessions.onApplied(revision, term);
    this.levels.check();
    this.feed.onApplied();
  }

  /** Writes a checkpoint even if none is due. Resolves when it is durable, or was not needed. */
  checkpointNow(): Promise<void> {
    return this.transfers.checkpointNow();
  }

  reclaim(order: ReclaimOrder): Promise<void> {
    return this.#installing ? Promise.resolve() : this.transfers.reclaim(order);
  }

  /** Runs `task` on a fresh checkpoint that stays unchanged meanwhile (StateTransfers.withCheckpoint). */
  withCheckpoint(task: CheckpointTask): Promise<void> {
    return this.transfers.withCheckpoint(this.#options.store, task);
  }

  /** Stops tracking the changed checkpoint records for `withCheckpoint`. */
  forgetWritten(): void {
    this.transfers.forgetWritten();
  }

  /** Opens an immutable copy of the applied state, for a backup. */
  async copy(): Promise<StateCopy> {
    const copy = copyOfOrdered(await this.transfers.copy(this.#options.store), this.group);
    if (copy.isRewinding !== true) return copy;
    copy.close();
    throw new KvorumError('rewinding');
  }

  #onInstalled(mark: CheckpointMark, chunk: ReceivedChunk): void {
    if (this.closed) return;
    if (this.applied.damage !== null) return this.#options.onFailed(this.applied.damage); // Stops the member.
    const { index, term } = mark;
    const replaces = this.replaces(chunk);
    if (index <= this.applied.index && !replaces) {
      this.step({ type: 'snapshotAborted' }); // Log replication has overtaken the snapshot.
      return;
    }
    atKnownLevel(this.group, () => this.applied.install(mark, replaces));
    this.executor.onInstalled();
    this.transfers.onReplaced();
    const event = this.installed(mark, chunk);
    this.#serveWaiting();
    this.#installing = true;
    const { group, log } = this.#options;
    log.append([{ kind: 'checkpoint', group, index, term, ...(replaces && { replaces }) }], true, () => {
      this.#installing = false;
      this.onCheckpointed(index);
      this.step(event);
    });
  }

  halt(damage: KvorumError, refusal: KvorumError): void {
    this.applied.damage = damage;
    this.cancelMaintenance();
    this.sessions.stop(refusal);
    this.reads.failAll(refusal);
  }

  /**
   * Stops the member and fails all waiting requests: writes that may have taken effect with `unknown`, other writes and
   * all reads with `certain`.
   */
  stop(unknown: KvorumError, certain: KvorumError): void {
    this.closed = true;
    this.account?.close();
    this.#replays.close();
    this.sessions.stop(certain);
    this.writes.failAll(unknown, certain);
    this.levels.failAll(unknown);
    this.failAll(unknown, certain);
    this.reads.failAll(certain);
    this.drainer.stop();
  }

  /** Aborts the maintenance that waits for the WAL, which has failed. */
  cancelMaintenance(): void {
    this.transfers.cancel();
  }

  async close(): Promise<void> {
    this.closed = true;
    this.account?.close();
    this.#replays.close();
    await this.transfers.close();
  }
}

/**
 * True for an append with client writes. A follower that is stalled or lacks disk space ignores it like a lost message: heartbeats and votes go on,
 * and the leader's probes find out when the follower takes entries again.
 */
function isAppendOfWrites(event: unknown): event is { readonly message: AppendRequest } {
  const { message } = event as { readonly message?: EngineMessage };
  return message?.type === 'appendRequest' && message.entries.some(({ kind }) => kind === 'commands');
}

/**
 * The WAL records for one persist of an engine. The hard state comes first, so a term's entries are never durable
 * without its vote. `recorded` gives the memberships for an engine that does not report them.
 */
function recordsOf(
  group: GroupId,
  recorded: MembershipPair | null,
  { batch, entries, hardState, memberships = recorded, mustSync }: OrderedPersist,
): MemberRecords {
  const records: LogRecord[] = [];
  if (hardState !== null) records.push({ kind: 'hardState', group, hardState, memberships });
  for (const entry of entries) records.push({ kind: 'entry', group, entry });
  return { batch, records, mustSync };
}

/**
 * The fatal error of a replica that has acknowledged entries which it no longer has. Its vote could undo committed
 * writes (rule C4).
 */
function logLost(group: GroupId, advice: string): KvorumError {
  return new KvorumError(
    'log_corrupt',
    `Group ${group}: another member knows entries of this replica that its log does not hold. Its data directory was wiped, ` +
      `or replaced by an older copy: ${advice}`,
  );
}
