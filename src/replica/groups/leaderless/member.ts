import {
  originOf,
  sharedGroupId,
  type GroupId,
  type LogIndex,
  type OriginId,
  type ReplicaId,
} from '../../../base/brand.js';
import { assert, unreachable } from '../../../base/assert.js';
import { covers, type Dot } from '../../../base/dot.js';
import { KvorumError } from '../../../base/errors/error.js';
import type {
  LeaderlessEffects,
  LeaderlessEvent,
  LeaderlessStatus,
  Requirement,
} from '../../../engines/leaderless/events.js';
import type { Leaderless } from '../../../engines/leaderless/leaderless.js';
import type { GossipDelta, GossipDigest, LeaderlessMessage } from '../../../engines/leaderless/messages.js';
import type { OriginBatch } from '../../../engines/leaderless/types.js';
import type { ClockMessage, EngineMessage } from '../../../engines/messages.js';
import { DottedKv, type DottedView } from '../../../kv/dotted/index.js';
import type { GroupReader } from '../../../kv/merged/reader.js';
import type { PageDigest } from '../../../kv/page-digest.js';
import { answerRead } from '../common/reads.js';
import type { GroupMember, MemberOutput } from '../group-member.js';
import type { Level } from '../../router.js';
import { Arranger } from './arranger.js';
import type { ClusterTime } from './cluster-time.js';
import { TombstoneCollector } from './collection.js';
import { BoundedReads } from './bounded-reads.js';
import { feedIdentity, LocalChanges } from './changes.js';
import { LeaderlessEvents } from './events.js';
import { Intake } from './delivery-window.js';
import { batchBytes } from './full-sync-join.js';
import { DeltaReader } from './delta-reader.js';
import { Digests } from './digests.js';
import { ReplicationWaits } from './replication-waits.js';
import { MeetableLevels, requirementOf, type GroupScope, type Use } from '../common/levels.js';
import type { TransferRoom } from '../common/transfer-room.js';
import { QuorumReads } from './quorum-reads.js';
import { mergeQueueOptions, type LeaderlessMemberOptions, type LeaderlessRenewal } from './options.js';
import { openEngine } from './open-engine.js';
import { withoutInvalidBatches } from './received.js';
import { entryRecord } from './recover.js';
import { Scrub } from './scrub.js';
import { Sessions } from './sessions.js';
import { createLeaderlessStats } from './stats.js';
import { Transfers } from './transfers.js';
import { Restater } from './restater.js';
import { Settler } from './settler.js';
import { WritePath, type WritePathOptions } from './write-path.js';
import { GroupDisks } from '../../disks/group-disks.js';
import type { ReclaimOrder } from '../common/log-retention.js';

/**
 * The interval at which a quiescent group compares digests anyway, which bounds the life of a divergence that no event
 * announced. The intervals follow the cluster time, so that all groups and replicas wake together.
 */
export const VERIFY_MS = 5 * 60_000;

/** The messages that a halted member ignores. Their senders time out, and turn to another member. */
const NEED_WHOLE_STATE: ReadonlySet<EngineMessage['type']> = new Set(['fullSyncRequest', 'scrubItems', 'scrubLeaves']);

/**
 * One replica's member of one leaderless group: the engine, its state machine, and the requests that wait for them. A
 * local write becomes the next batch of this replica's own origin log, and gossip replicates the logs of all origins.
 * Invariant: a batch is applied, and so visible to reads and peers' probes, only once it is durable here.
 */
export class LeaderlessMember implements GroupMember {
  readonly engine: 'lww' | 'causal';
  readonly group: GroupId;
  readonly stats = createLeaderlessStats();
  readonly writes: WritePath;
  readonly reads: QuorumReads;
  readonly bounded: BoundedReads;
  readonly sessions: Sessions;
  readonly scrubber: Scrub;
  readonly feed: LocalChanges;
  readonly logReader: DeltaReader;
  /** The room on this replica's disk; null if it is not monitored. */
  readonly disks: GroupDisks | null;
  readonly copy = (): ReturnType<Transfers['copyItems']> => this.#transfers.copyItems(this.#options.time.nowMs());
  withholdsState = false;
  readonly #options: LeaderlessMemberOptions;
  readonly #replicationWaits: ReplicationWaits;
  readonly #transfers: Transfers;
  /** Null during recovery, which is not paced. */
  readonly #intake: Intake | null = null;
  readonly #collector: TombstoneCollector;
  readonly #settler: Settler;
  readonly #restater: Restater;
  readonly #arranger: Arranger;
  readonly #digests: Digests;
  readonly #kv: DottedKv;
  readonly #core: Leaderless;
  /** The engine's effects from recovery, without the batches already applied, kept for the first turn. */
  #first: LeaderlessEffects | null = null;
  /**
   * Whether this member has all writes it ever confirmed; false with a new or rolled-back data directory until caught
   * up.
   */
  #hasConfirmedWrites: boolean;
  /** Whether the member started with an empty data directory and has not caught up, so that an absent key may exist. */
  #empty: boolean;
  /** A rebuilt member starts as `#empty` until its new origin has written, although it has its data. */
  readonly #startedWithWrites: boolean;
  /** The version vector in each peer's first digest. */
  readonly #met = new Map<ReplicaId, readonly Dot[]>();
  readonly #meetable = new MeetableLevels(
    () => this.scope,
    () => this.#core.aliveMembers(),
  );
  /** The monotonic time up to which the engine has counted ticks. */
  #tickedMs = 0;
  /** The number of the VERIFY_MS interval in which the member started or last verified its digest. */
  #verifiedInterval: number;
  /** The members that count in no quorum (`KeyspaceRecord.stranded`). */
  #stranded: readonly ReplicaId[] = [];
  /** Whether the member has caught up under its current origin in this run, and so has all that is settled. */
  #wasReady = false;
  #removed = false;
  #isHalted = false;
  closed = false;
  #stopped = new KvorumError('draining', 'The replica stopped before it processed the request');

  constructor(options: LeaderlessMemberOptions) {
    this.#options = options;
    this.group = options.group;
    this.engine = options.engine;
    this.disks = options.disks === undefined ? null : new GroupDisks(options.disks, null);
    const kv = DottedKv.open(options.store, options.store.mark?.meta ?? null, options.state, options.cacheBudget);
    this.#kv = kv;
    const { core, fresh, hasWrites } = openEngine(options, kv, {
      admits: (batch) => this.#intake?.admits(batchBytes(batch)) !== false,
      mayQuiesce: () => options.quiesces && !this.bounded.isInUse,
      root: () => (this.#isHalted ? null : kv.root()),
    });
    this.#core = core;
    this.#hasConfirmedWrites = !fresh;
    this.#empty = fresh;
    this.#startedWithWrites = hasWrites;
    this.#verifiedInterval = this.#verifyInterval;
    const step = (event: LeaderlessEvent): void => this.step(event);
    const wake = (): void => options.wake();
    const { clock, logger, regionOf, requestTimeoutMs, self, sessionWaitMs: waitMs } = options;
    const { stats } = this;
    this.#replicationWaits = new ReplicationWaits(step);
    const shared = {
      self,
      clock,
      logger,
      regionOf,
      requestTimeoutMs,
      stats,
      replicationWaits: this.#replicationWaits,
      step,
      wake,
    };
    const requirement = (level: Level, use: Use): Requirement => requirementOf(level, this.scope, use);
    const send = (message: LeaderlessMessage | ClockMessage): void => options.send(message);
    const vector = (): DottedKv['vector'] => kv.vector;
    this.writes = this.#createWritePath({ requirement, ...shared });
    const counts = (): boolean =>
      this.#hasConfirmedWrites && (this.#wasReady || !this.#core.syncing) && options.mayLackWrites?.() !== true;
    this.reads = new QuorumReads({ requirement, core, send, vector, counts, reader: () => this.reader, ...shared });
    this.bounded = new BoundedReads({ core, vector, reader: () => this.reader, ...shared });
    this.#digests = new Digests({ self, clock, send, freshness: this.bounded.freshness, time: options.time });
    this.sessions = new Sessions({ waitMs, vector, stopped: () => this.#stopped, ...shared });
    this.scrubber = new Scrub({ timeoutMs: requestTimeoutMs, kv: () => kv, send, ...shared });
    const onCollected = (counter: number): void => this.#core.step({ type: 'collected', counter });
    this.#collector = new TombstoneCollector({ time: options.time, kv, onCollected, ...shared });
    this.#transfers = new Transfers({
      member: options,
      stats,
      kv,
      core,
      closed: () => this.closed || this.#isHalted,
      readerIndex: (origin) => this.logReader.heldIndex(origin),
      step,
    });
    this.logReader = this.#createLogReader();
    const mayWrite = (): boolean => !this.#removed && options.maySettle?.() !== false;
    this.#settler = new Settler({ self, core, kv, time: options.time, writes: this.writes, mayWrite });
    this.#restater = new Restater({ kv, writes: this.writes, mayWrite });
    this.#arranger = new Arranger(options, kv, this.#transfers, () => this.closed || this.#isHalted);
    this.feed = this.#createFeed();
    this.#applyRecovered();
    const admitAgain = (): void => step({ type: 'admitAgain' });
    this.#intake = new Intake(options.slices.window, () => this.#transfers.isStalled, admitAgain);
    kv.merged.onProgress = () => options.keepAlive?.();
    // The promotion of a full sync would forget which writes were skipped.
    kv.skips = (error) => !this.#transfers.finishing && options.halts?.(error) === true;
  }

  #createLogReader(): DeltaReader {
    const [core, kv, transfers] = [this.#core, this.#kv, this.#transfers];
    const isSound = (): boolean =>
      !(this.closed || this.#isHalted || this.#removed || transfers.finishing) && this.unreadable === null;
    return new DeltaReader({ member: this.#options, core, kv, bounded: this.bounded, transfers, isSound });
  }

  #createFeed(): LocalChanges {
    const { backlog, clock, historyBytes, retainBytes, self } = this.#options;
    const nowMs = (): number => this.#options.time.nowMs();
    return new LocalChanges({
      events:
        backlog &&
        new LeaderlessEvents({
          group: sharedGroupId(this.group),
          outlet: backlog.events,
          origin: () => this.#core.origin,
          isFirstMember: () => !this.#removed && this.#core.members.every((id) => id >= self),
          nowMs,
        }),
      identity: feedIdentity(this.group, this.#core.origin, clock),
      bytesMax: historyBytes ?? retainBytes,
      beginsEmpty: this.#kv.counter === 0,
      merges: () => this.merges,
      nowMs,
      reader: () => this.reader,
      observe: (observer) => this.#kv.observe(observer),
    });
  }

  #createWritePath(
    shared: Pick<
      WritePathOptions,
      'clock' | 'regionOf' | 'replicationWaits' | 'requestTimeoutMs' | 'requirement' | 'stats' | 'step' | 'wake'
    >,
  ): WritePath {
    const options = this.#options;
    const core = this.#core;
    const reader = (): GroupReader => this.reader;
    const read: WritePathOptions['read'] = (waiter, token) => {
      this.stats.readsServed++;
      answerRead(waiter, token, this.reader);
    };
    const nextDot = (): Dot => ({ origin: core.origin, seq: (core.vector.get(core.origin) ?? 0) + 1 });
    return new WritePath({
      compresses: options.compresses === true,
      reader,
      read,
      isStalled: () => this.#transfers.isStalled,
      fetch: (level, keys, waiter) => this.reads.fetch(level, keys, waiter),
      canMeet: (level) => this.canMeet(level, 'read'),
      holders: (dot) => core.coverage([dot]),
      nowMs: () => options.time.nowMs(),
      merges: () => this.merges,
      merging: mergeQueueOptions(options, {
        state: () => this.#kv.merged,
        disks: this.disks,
        origin: () => core.origin,
        closedTo: () => core.closedTo,
        reader,
        read,
      }),
      queuedTooLong: () =>
        this.#wasReady
          ? new KvorumError('busy', 'The write has waited too long for the disk, or behind other writes')
          : new KvorumError('starting', 'The replica is catching up with the other members of the keyspace'),
      ...(options.onExecuted && {
        onExecuted: (commands, nowMs) => options.onExecuted?.(nextDot(), commands, nowMs, options.time.stepMs()),
      }),
      ...shared,
    });
  }

  /** Whether the member writes merge batches (kv/merged/DESIGN.md). */
  get merges(): boolean {
    return this.#kv.merged.isUsed || this.#options.merges?.() === true;
  }

  /** Replays the log after the checkpoint, before any client reads and before any message is sent. */
  #applyRecovered(): void {
    if (!this.#core.hasEffects) return;
    const effects = this.#core.drain();
    for (const batch of effects.deliver) this.#apply(batch);
    this.#first = { ...effects, deliver: [] };
  }

  /** A read-only view of the engine; only the member steps and drains it. */
  get core(): Omit<Leaderless, 'step' | 'drain'> {
    return this.#core;
  }

  /** A read-only view of the applied state. */
  get kv(): DottedView {
    return this.#kv;
  }

  digestPage(start: string): PageDigest | null {
    return this.closed ? null : this.#kv.digestPage(start);
  }

  get scope(): GroupScope {
    const { self, regionOf, racks } = this.#options;
    const { members } = this.#core;
    if (this.#stranded.length === 0) return { self, members, regionOf, racks };
    return { self, members: members.filter((id) => !this.#stranded.includes(id)), regionOf, racks };
  }

  /** See LeaderlessMemberOptions. */
  get rewindId(): number {
    return this.#options.rewindId?.() ?? 0;
  }

  /** A reader of the applied state at the current cluster time, in which expired values are absent. */
  get reader(): GroupReader {
    const { reader } = this.#kv;
    reader.nowMs = this.#options.time.nowMs();
    reader.isRewinding = this.rewindId !== 0;
    return reader;
  }

  /** The error with which all reads are refused, even local ones; null if the member serves reads. */
  get unreadable(): KvorumError | null {
    if (!(this.#empty &&= !this.#core.ready)) return null;
    return new KvorumError('starting', 'This replica began with an empty data directory, and is catching up');
  }

  get time(): Pick<ClusterTime, 'ahead' | 'awaitsPeers' | 'expiryMs'> {
    return this.#options.time;
  }

  status(): LeaderlessStatus {
    return this.#core.status();
  }

  get checkpoint(): { readonly count: LogIndex; readonly dataBytes: number } {
    return { count: this.#transfers.checkpointCount, dataBytes: this.#transfers.dataBytes };
  }

  /** Whether this replica has been removed from the cluster, and so from every group. */
  get removed(): boolean {
    return this.#removed;
  }

  get caughtUp(): boolean {
    return this.#core.ready && !this.#removed;
  }

  /** Like `caughtUp`, but also true while the member lacks only the writes of a returning or an unreachable peer. */
  get isServing(): boolean {
    if (this.#removed) return false;
    return this.#core.ready || this.#wasReady || (this.#core.writable && this.#hasAllReachable);
  }

  /** Whether enough members are alive for `level`. */
  canMeet(level: Level, use: Use): boolean {
    return this.#meetable.has(level, use);
  }

  step(event: LeaderlessEvent): void {
    if (this.closed) return;
    if (event.type === 'fullSynced') this.#collector.onChanged();
    this.#core.step(event);
    this.#options.wake();
  }

  onMessage(received: EngineMessage): void {
    if (this.closed) return;
    const message = received as LeaderlessMessage | ClockMessage; // The handshake and placement ensure one engine per group.
    if (this.withholdsState && message.type === 'fullSyncRequest') return;
    if (this.#isHalted && NEED_WHOLE_STATE.has(message.type)) return;
    if (message.type === 'gossipDigest' && !this.#met.has(message.from)) this.#meet(message);
    switch (message.type) {
      case 'gossipDelta':
        this.#onDelta(message);
        return;
      case 'fullSyncRequest':
      case 'fullSyncItems':
      case 'fullSyncEnd':
      case 'fullSyncAck':
        this.#transfers.onMessage(message);
        this.#options.wake(); // A stream needs ticks for its rate limit and its timeout.
        return;
      case 'versionProbe':
        this.reads.onProbe(message);
        return;
      case 'versionAnswer':
        this.reads.onAnswer(message);
        return;
      case 'scrubLeaves':
        this.scrubber.onLeaves(message);
        return;
      case 'scrubItems':
        this.scrubber.onItems(message);
        this.#collector.onChanged();
        return;
      case 'clockReport':
        this.#digests.onClockReport(message);
        return;
      case 'gossipDigest':
        this.#digests.received(message);
        this.#settler.onDigest(message);
        this.step({ type: 'message', message });
        this.#reinstate(message.origin);
        return;
      case 'gossipAck':
      case 'needFullSync':
        this.step({ type: 'message', message });
        return;
      default:
        unreachable(message);
    }
  }

  #onDelta(delta: GossipDelta): void {
    if (!this.#receives(delta)) return this.#options.wake(); // Gossip repeats the batches later.
    const message = withoutInvalidBatches(delta, (dot) => {
      this.#options.logger.warn('batch_refused', { group: this.group, from: delta.from, ...dot });
    });
    this.step({ type: 'message', message });
  }

  #receives({ batches, from }: GossipDelta): boolean {
    const { disks } = this;
    if (this.#transfers.isStalled) return false;
    if (disks === null || disks.rooms.areAmple || batches.length === 0) return true;
    return disks.receives(
      batches.reduce((sum, batch) => sum + batch.encoded.length, 0),
      from,
    );
  }

  #meet({ from, vector }: GossipDigest): void {
    this.#met.set(from, vector);
    if (this.isEmpty && vector.some(({ seq }) => seq > 0)) this.#options.onJoinsLate?.();
  }

  /** The peers of which the member lacks a first digest, or writes that this digest has reported. */
  get unmatchedPeers(): readonly ReplicaId[] {
    const has = (dot: Dot): boolean => covers(this.#kv.vector, dot) || this.#core.isRetired(dot.origin);
    return this.#core.members.filter((id) => id !== this.#options.self && this.#met.get(id)?.every(has) !== true);
  }

  /** Whether the member has applied no write, or started without one and has not caught up. */
  get isEmpty(): boolean {
    return (this.#empty && !this.#startedWithWrites) || [...this.#kv.vector.values()].every((seq) => seq === 0);
  }

  onPeerUp(peer: ReplicaId): void {
    this.step({ type: 'peerUp', peer });
  }

  onPeerDown(peer: ReplicaId): void {
    this.step({ type: 'peerDown', peer });
    this.#transfers.onPeerDown(peer);
  }

  forget(peer: ReplicaId): void {
    this.step({ type: 'forget', peer });
  }

  onSilent(peer: ReplicaId, ticks: number): void {
    if (ticks > 0 && this.#core.quiescent && this.#core.isConnected(peer)) this.step({ type: 'silent', peer, ticks });
  }

  onDropped(message: EngineMessage): void {
    if (message.type === 'clockReport') return;
    this.step({ type: 'dropped', peer: message.to });
    this.#transfers.onDropped(message as LeaderlessMessage);
  }

  onRemoved(): void {
    this.#removed = true;
  }

  onStalled(): void {
    if (!this.#core.quiescent) this.step({ type: 'stalled' }); // A quiescent engine counts no silence.
  }

  /** Sets the group's members after the cluster's membership or the placement has changed. */
  onMembers(members: readonly ReplicaId[], stranded: readonly ReplicaId[] = []): void {
    this.#stranded = stranded;
    this.#meetable.clear();
    const before = this.#core.members;
    if (members.length === before.length && members.every((member) => before.includes(member))) return;
    this.#removed = false;
    this.step({ type: 'members', members });
  }

  /** The cause of a long write stall; null if there is none. */
  get stallTrouble(): string | null {
    return this.#transfers.stallTrouble;
  }

  get transferRoom(): TransferRoom {
    return this.#transfers.room;
  }

  get quiescent(): boolean {
    return this.#core.quiescent && this.#isIdle;
  }

  get dueTicks(): number {
    if (!this.#isIdle || !this.isServing || this.#transfers.isReceiving || this.waitsForTime || this.bounded.isInUse)
      return 1;
    const { protocol, rounds } = this.#options;
    return Math.max(1, Math.ceil((rounds.nextMs - this.#tickedMs) / protocol.tickMs));
  }

  advance(ticks: number): void {
    const core = this.#core;
    if (this.closed || core.quiescent) return;
    this.#tickedMs += ticks * this.#options.protocol.tickMs;
    for (let tick = 0; tick < ticks; tick++) core.step({ type: 'tick' });
    if (core.hasEffects) this.#options.wake();
  }

  /** True if no request and no transfer is pending. */
  get #isIdle(): boolean {
    if (this.writes.pendingBatches > 0 || this.reads.pending > 0) return false;
    return !this.#transfers.isSending && !this.scrubber.isRunning;
  }

  get waitsForTime(): boolean {
    return this.#collector.hasGarbage || this.#settler.needsTicks || this.#restater.hasWork || this.#arranger.hasWork;
  }

  tick(ticks: number, nowMs: number): void {
    if (this.closed) return;
    this.#meetable.clear();
    this.#options.time.check();
    if (this.#core.quiescent) this.#tickQuiescent(nowMs);
    else if (ticks > 0) this.#tickActive(ticks, nowMs);
    // A join relies on the tombstones and cuts that the member had at its request.
    if (!this.#transfers.isReceiving && !this.#isHalted) this.#collect(nowMs);
    this.#restate();
    if (this.#core.hasEffects || this.#first !== null) this.#options.wake(); // Most ticks need no turn.
    const dueMs = this.#options.dueMs?.(nowMs) ?? nowMs;
    if (this.writes.pendingWrites > 0) this.writes.expire(dueMs);
    if (this.writes.hasReadsToHandOver || this.writes.hasQueued) this.#options.wake();
    this.reads.expire(dueMs);
    this.bounded.expire(nowMs);
    this.#replicationWaits.expire(dueMs);
    this.#transfers.check(nowMs);
    this.#intake?.check();
    this.#arranger.resume();
    this.scrubber.check(nowMs);
    this.#retryParked();
  }

  #collect(nowMs: number): void {
    try {
      this.#collector.run(nowMs);
      this.feed.announce();
      if (this.#kv.merged.isUsed) this.#settler.check(nowMs);
      if (this.#kv.merged.settledOrigins.has(this.#core.origin)) this.step({ type: 'originEnded' });
    } catch (error) {
      if (this.#options.halts?.(error) !== true) throw error;
    }
  }

  #restate(): void {
    try {
      if (!this.closed && !this.#isHalted) this.#restater.check();
    } catch (error) {
      if (this.#options.halts?.(error) !== true) throw error;
    }
  }

  #tickActive(ticks: number, nowMs: number): void {
    const core = this.#core;
    this.#tickedMs = nowMs;
    for (let tick = 0; tick < ticks; tick++) core.step({ type: 'tick' });
    if (!core.quiescent && this.#options.rounds.startsAt(nowMs)) core.step({ type: 'round' });
  }

  exchangeClocks(): void {
    if (this.closed) return;
    for (const peer of this.#core.members) {
      if (this.#core.isConnected(peer)) this.#digests.reportClockIfDue(peer, this.#collector.hasGarbage);
    }
  }

  /** Does the periodic work that gossip rounds and their turns do in an active group. */
  #tickQuiescent(nowMs: number): void {
    const core = this.#core;
    const { tickMs } = this.#options.protocol;
    const ticks = Math.floor((nowMs - this.#tickedMs) / tickMs);
    this.#tickedMs += ticks * tickMs;
    core.step({ type: 'idleTicks', ticks });
    for (const peer of core.members) {
      if (core.isConnected(peer)) this.#digests.reportClockIfDue(peer, this.#collector.hasGarbage);
    }
    this.#transfers.checkpointIfDue();
    if (this.#verifyInterval === this.#verifiedInterval) return;
    this.#verifiedInterval = this.#verifyInterval;
    this.step({ type: 'askAll' });
  }

  get #verifyInterval(): number {
    return Math.floor(this.#options.time.nowMs() / VERIFY_MS);
  }

  #retryParked(): void {
    if (this.writes.hasParked && this.#core.writable && !this.#holdsWrites) this.writes.retryParked();
  }

  /** Writes wait for a merged full sync to be durable: they would be neither newer than its items nor depend on them. */
  get #holdsWrites(): boolean {
    return this.#transfers.finishing || this.#transfers.isStalled || this.disks?.isCongested === true;
  }

  /** Closes the open batches, carries out the effects of the engine, applies batches and answers requests. */
  drain(): MemberOutput | null {
    if (this.closed) return null;
    this.writes.seal(this.#holdsWrites);
    this.#execute();
    this.reads.seal();
    const effects = this.#first ?? (this.#core.hasEffects ? this.#core.drain() : null);
    if (effects === null) return null;
    this.#first = null;
    if (effects.persist !== null) this.#intake?.onAppended(effects.persist.batch);
    this.#take(effects);
    if (effects.deliver.length > 0) this.#restate();
    this.#execute();
    this.bounded.check();
    const { afterPersist, persist } = effects;
    const messages = this.#digests.leaving(effects.messages);
    if (persist === null) return { messages, afterPersist, persist: null };
    const records = persist.batches.map((batch) => entryRecord(this.group, batch));
    return { messages, afterPersist, persist: { batch: persist.batch, records, mustSync: true } };
  }

  /** Executes queued writes if the applied state is exactly what the engine will state as their dependencies. */
  #execute(): void {
    const core = this.#core;
    this.#wasReady ||= core.ready;
    if (!this.writes.hasQueued || this.closed || !(this.#wasReady || this.#hasAllReachable)) return;
    if (core.writable && !core.hasUndelivered && !this.#holdsWrites) this.writes.execute();
  }

  /** Whether a member that has kept its data lacks only writes of unreachable members. Waiting for those would stop its writes. */
  get #hasAllReachable(): boolean {
    if (!this.#hasConfirmedWrites || this.#core.syncing) return false;
    const alive = this.#core.aliveMembers();
    return !this.unmatchedPeers.some((peer) => alive.includes(peer));
  }

  #take(effects: LeaderlessEffects): void {
    if (effects.deliver.length > 0) this.#deliver(effects.deliver); // Apply before answering any request.
    this.writes.onWritten(effects.written);
    for (const outcome of effects.waitOutcomes) this.#replicationWaits.onOutcome(outcome);
    if (effects.collect !== null) this.#collector.collectTo(effects.collect);
    if (effects.mismatch !== null) this.scrubber.onMismatch(effects.mismatch.peer);
    if (effects.fullSync !== null) this.#transfers.start(effects.fullSync);
    if (effects.renew !== null) this.#renew(effects.renew);
    this.#hasConfirmedWrites ||= this.#core.ready;
    this.#empty &&= !this.#core.ready;
    if (effects.changed === null) return;
    this.#meetable.clear();
    this.#retire();
    this.#options.onChanged(effects.changed);
    this.#retryParked();
  }

  #deliver(batches: readonly OriginBatch[]): void {
    const { clock, slices, time } = this.#options;
    const startMs = clock.monotonicMs();
    // The response to a write may contain the value that it replaced, but not an expired one.
    this.#kv.reader.nowMs = time.nowMs();
    for (const batch of batches) this.#apply(batch);
    const bytes = batches.reduce((sum, batch) => sum + batchBytes(batch), 0);
    slices.window.onApplied(bytes, clock.monotonicMs() - startMs);
  }

  #apply(batch: OriginBatch): void {
    // A full sync that contains this batch was merged while the batch was being written.
    if (covers(this.#kv.vector, batch)) return;
    this.feed.beforeBatch(batch.payload);
    this.#kv.apply(batch, this.writes.beginApply(batch, this.#core.origin));
    this.writes.endApply();
    this.#collector.onChanged();
    this.stats.batchesApplied++;
    this.stats.commandsApplied += batch.commands;
    this.#transfers.onApplied(batch);
    this.#options.onApplied?.(batch);
  }

  #retire(): void {
    for (const origin of this.#core.retired) this.#kv.retire(origin);
  }

  /** Follows the engine's reinstatement of an origin, with a checkpoint: a restart would otherwise retire it again. */
  #reinstate(origin: OriginId): void {
    if (!this.#kv.retired.has(origin) || this.#core.isRetired(origin)) return;
    this.#kv.reinstate(origin);
    void this.checkpointNow();
  }

  #renew({ reason, above }: LeaderlessRenewal): void {
    const { incarnation } = this.#options.renew(above);
    const origin = originOf(this.#options.self, incarnation);
    this.#options.logger.warn('incarnation_renewed', { group: this.group, origin, reason });
    this.writes.onRenewed();
    this.#wasReady = false;
    this.#hasConfirmedWrites = false;
    this.step({ type: 'renewed', origin });
  }

  onPersisted(batch: number): void {
    this.step({ type: 'persisted', batch });
    this.#intake?.onPersisted(batch);
  }

  /** Notifies watches, and schedules further turns and checkpoints; `drain` has already applied the delivered batches. */
  apply(): void {
    if (this.closed) return;
    this.feed.announce();
    if (this.#core.hasEffects || this.writes.hasReadsToHandOver) this.#options.wake();
    this.#transfers.checkpointIfDue();
  }

  /** Writes a checkpoint now, whatever its size; resolves when it is durable. */
  checkpointNow(): Promise<void> {
    return this.#transfers.checkpointNow();
  }

  reclaim(order: ReclaimOrder): Promise<void> {
    return this.#transfers.reclaim(order);
  }

  /** Runs `task` on an up-to-date checkpoint, for the copy phase of a split. */
  withCheckpoint(task: Parameters<Transfers['withCheckpoint']>[1]): Promise<void> {
    return this.#transfers.withCheckpoint(this.#options.store, task);
  }

  /** Stops tracking the records written since the last `withCheckpoint`, after a cancelled split. */
  forgetWritten(): void {
    this.#transfers.forgetWritten();
  }

  /** Compares range hashes with all live members; resolves to those that differ. */
  scrub(): Promise<readonly ReplicaId[]> {
    const { self } = this.#options;
    if (this.#isHalted) return Promise.resolve([]);
    this.#options.wake(); // A scrub needs ticks for its retries and its timeout.
    return this.scrubber.run(this.#core.aliveMembers().filter((member) => member !== self));
  }

  gossipNow(): void {
    for (const peer of this.#core.aliveMembers()) if (peer !== this.#options.self) this.step({ type: 'peerUp', peer });
  }

  /** An upper bound on the dot of a write made now, which therefore covers all earlier writes of this origin. */
  get nextDot(): Dot {
    const { origin } = this.#core;
    return { origin, seq: (this.#kv.vector.get(origin) ?? 0) + this.writes.pendingWrites + 1 };
  }

  /** Whether every member is known to have `dot`. */
  isFullyReplicated(dot: Dot): boolean {
    return this.#core.coverage([dot]).length >= this.#core.members.length;
  }

  /** Writes to the other keys are still applied, so that those in flight get their answers. */
  halt(): void {
    this.#isHalted = true;
    this.cancelMaintenance();
    this.scrubber.stop();
  }

  /** Fails all waiting requests, and ignores events from now on. */
  stop(unknown: KvorumError, certain: KvorumError): void {
    if (this.closed) return;
    this.#stopped = certain;
    this.writes.failAll(unknown, certain);
    this.reads.stop(certain);
    this.bounded.stop(certain);
    this.#replicationWaits.stop();
    this.scrubber.stop();
    this.closed = true;
    this.#intake?.close();
  }

  /** Cancels checkpoints and full syncs, which would otherwise wait forever for a failed log. */
  cancelMaintenance(): void {
    this.#transfers.cancel();
  }

  async close(): Promise<void> {
    assert(this.closed, 'a member is stopped before it is closed');
    await this.#transfers.close();
  }
}
