import { parseGroupId, type GroupId, type ReplicaId } from '../../base/brand.js';
import type { Clock } from '../../base/clock.js';
import type { KvorumError } from '../../base/errors/error.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { Libraries } from '../../commands/libraries.js';
import type { KeyspaceConfig, LeaderlessKeyspaceConfig, SemisyncKeyspaceConfig } from '../../config/topology.js';
import type { EngineStatus } from '../../engines/engine.js';
import type { OriginBatch } from '../../engines/leaderless/types.js';
import type { EngineMessage } from '../../engines/messages.js';
import type { Entry } from '../../engines/raft/messages.js';
import type { Discarded } from '../../engines/semisync/events.js';
import type { AnyMember } from './any-member.js';
import type { AgreedTime } from './common/agreed-time.js';
import { BatchPacer, PACE, REGIONS_PACE } from './common/batch-pacer.js';
import { CacheBudget } from '../../kv/cache.js';
import { CheckpointQueue } from './common/checkpoint-queue.js';
import { STALL_BYTES_MIN } from './common/checkpointer.js';
import { MemtableBudget } from './common/memtable-budget.js';
import { leaderWaitMsOf } from './common/parked.js';
import { RateLimiter } from './common/rate-limiter.js';
import { isOfRecord, logBytesMax, type MemberStart } from './groups.js';
import { ClusterTime } from './leaderless/cluster-time.js';
import { GossipRounds } from './leaderless/gossip-rounds.js';
import { SyncSlices } from './leaderless/sync-slices.js';
import { LeaderlessMember } from './leaderless/member.js';
import { protocolOptions, stateOptions } from './leaderless/options.js';
import type { WritableLevel } from './ordered/group-level.js';
import { RaftMember } from './raft/member.js';
import { raftOptions } from './raft/options.js';
import { PromiseRecord } from './raft/promise-record.js';
import type { SharedReadRounds } from './raft/shared-read-rounds.js';
import type { Racks } from '../../engines/racks.js';
import { EngineRegions, type KnownRegions } from './regions.js';
import type { ReplicaOptions } from '../replica-options.js';
import { SemisyncMember } from './semisync/member.js';
import { semisyncOptions } from './semisync/options.js';
import type { TickCounter } from './common/tick-counter.js';
import type { FairShare } from '../fair-share.js';
import type { Holder } from '../accounts/account.js';
import type { Accounts } from '../accounts/accounts.js';

/** The services of the event loop and of the control plane that members need beyond ReplicaOptions. */
export interface MemberHost extends ControlHost {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly ticks: TickCounter;
  readonly readRounds: SharedReadRounds;
  /** Returns the function that schedules a turn for the member of `group`. Called once per group, in member order. */
  wakerOf(group: GroupId): () => void;
  /** Sends heartbeats during long work that blocks the event loop (loop/keep-alive.ts). */
  keepAlive(): void;
  /** Called repeatedly while a leaderless member catches up, or sends a full sync. */
  onCatchUp(): void;
  /** Called when the machine seems to have slept, which the peers must confirm. */
  onSlept(): void;
  readonly share: FairShare;
  dueMs(nowMs: number): number;
  send(group: GroupId, message: EngineMessage): void;
  onFailedAfterNotice(error: KvorumError): void;
}

/** The services that members get from the control plane. */
export interface ControlHost {
  readonly level: WritableLevel;
  readonly systemGroup: GroupId;
  onFailed(group: GroupId, error: unknown): void;
  /** Reports damage, and returns whether other replicas are about to serve the group. */
  expectsHandover(group: GroupId, damage: KvorumError): boolean;
  /** See MemberOptions.halts. */
  halts(group: GroupId, error: unknown): boolean;
  /** Called when a raft or semisync group has appended or committed another membership. */
  onMembership(): void;
  /** The members of the cluster, which are also the members of its unplaced leaderless groups. */
  clusterMembers(): readonly ReplicaId[];
  /** The data directories under which any group knows a peer. */
  boundFoldersOf(peer: ReplicaId): readonly string[];
  /** Whether this replica is a voter of the cluster. */
  isVoter(): boolean;
  readonly regions: KnownRegions;
  readonly racks: Racks;
  smallestHeapBytes(group: GroupId): number;
  libraries(): Libraries;
  /** See Floors.of. */
  floorOf(keyspace: string): number | null;
  /** Whether the cluster has an archive. */
  isArchived(): boolean;
  readonly accounts: Pick<Accounts, 'of'>;
  /** Whether the leaderless member of `group` may lack writes that this replica has confirmed. */
  mayLackWrites(group: GroupId): boolean;
  onJoinsLate(group: GroupId): void;
  /** See LeaderlessMemberOptions. */
  merges(keyspace: string): boolean;
  rewindId(keyspace: string): number;
  maySettle(group: GroupId): boolean;
}

/** Creates this replica's members, and owns the resources that they share. */
export class MemberFactory {
  readonly promises: PromiseRecord;
  readonly #options: ReplicaOptions;
  readonly #host: MemberHost;
  /** The cluster time; null until a group needs it. */
  #time: ClusterTime | null = null;
  /** True if the replica has started on an empty data directory. */
  readonly #isNew: boolean;
  /** The gossip schedule; null until a leaderless group needs it. */
  #rounds: GossipRounds | null = null;
  readonly #cacheBudget: CacheBudget;
  readonly #memtables: MemtableBudget;
  readonly #checkpoints: CheckpointQueue;
  readonly #logBytesMax: number;
  readonly #rateLimiter: RateLimiter;
  readonly #syncSlices: SyncSlices;
  readonly #regions: EngineRegions;
  readonly #pacer: BatchPacer;

  constructor(options: ReplicaOptions, host: MemberHost) {
    const bytesMax = logBytesMax(options.topology);
    const { log } = options.storage;
    this.#logBytesMax = bytesMax;
    this.#checkpoints = new CheckpointQueue(() => 1 + Math.floor(log.bytes / bytesMax));
    const memtableBytes = Math.max(options.topology.storage.checkpointBytes, 2 * STALL_BYTES_MIN);
    this.#memtables = new MemtableBudget(memtableBytes, options.heapBytes);
    this.#cacheBudget = new CacheBudget(options.topology.storage.cacheBytes);
    this.#options = options;
    this.#host = host;
    this.promises = new PromiseRecord(options.storage, host.clock, options.topology);
    this.#isNew = options.storage.formation === null && options.storage.log.recovered.size === 0;
    this.#regions = new EngineRegions(host.regions, options.transport);
    const pace = host.regions.spansRegions ? REGIONS_PACE : PACE;
    this.#pacer = new BatchPacer(host.clock, host.scheduler, options.sharedPace ?? pace);
    this.#syncSlices = new SyncSlices(host.clock, host.scheduler, () => host.onCatchUp(), options.syncTuning);
    this.#rateLimiter = new RateLimiter(options.topology.network.moveRateBytes, () => host.clock.monotonicMs());
  }

  /** Creates the member of `group`. The third argument applies if the replica has nothing of the group on disk. */
  create(group: GroupId, config: KeyspaceConfig, start: MemberStart): AnyMember {
    if (config.engine === 'raft') return this.#createRaft(group, config, start);
    if (config.engine === 'semisync') return this.#createSemisync(group, config, start);
    return this.#createLeaderless(group, config, start);
  }

  /**
   * The options that members of all engines share. They must be spread last: on Node 20, each object from `{ ...a, b }`
   * gets its own hidden class in V8, which slows down code that reads the options of many groups.
   */
  #memberOptions(group: GroupId, config: KeyspaceConfig) {
    const { logger, storage, topology, transport } = this.#options;
    return {
      group,
      self: this.#options.self,
      log: storage.log,
      clock: this.#host.clock,
      logger,
      requestTimeoutMs: topology.timing.requestTimeoutMs,
      commandTimeMs: topology.limits.commandTimeMs,
      leaderWaitMs: leaderWaitMsOf(topology.timing),
      sessionWaitMs: topology.session.waitMs,
      checkpointBytes: topology.storage.checkpointBytes,
      retainBytes: topology.storage.retainBytes,
      historyBytes: (this.#options.historyBytes ?? topology.storage.retainBytes) / config.partitions,
      flushListedMax: this.#options.flushListedMax,
      logBytesMax: this.#logBytesMax,
      cacheBudget: this.#cacheBudget,
      memtables: this.#memtables,
      isEssential: group === this.#host.systemGroup,
      heapBytes: this.#options.heapBytes,
      // The system group is small, and must be able to drop a keyspace on a full disk.
      disks: group === this.#host.systemGroup ? undefined : this.#options.disks,
      openAccount:
        group === this.#host.systemGroup
          ? undefined
          : (holder: Holder) =>
              this.#host.accounts.of(config.name).open(parseGroupId(group).partition, config.partitions, holder),
      checkpoints: this.#checkpoints,
      agreedTime: this.#agreedTime,
      clusterLevel: this.#host.level,
      compresses: topology.storage.compression !== 'none',
      ...(config.placement !== undefined && { rateLimiter: this.#rateLimiter }),
      smallestHeapBytes: () => this.#host.smallestHeapBytes(group),
      libraries: () => this.#host.libraries(),
      isArchived: () => group !== this.#host.systemGroup && this.#host.isArchived(),
      requiredRevision: group === this.#host.systemGroup ? undefined : () => this.#host.floorOf(config.name),
      scriptReplica: this.#options.scriptReplica,
      backlog: this.#options.backlog,
      isUp: (peer: ReplicaId) => transport.isUp(peer),
      // Members without a disk are expected to forget entries and terms.
      comparesLogs: !topology.memory,
      wake: this.#host.wakerOf(group),
      dueMs: (nowMs: number) => this.#host.dueMs(nowMs),
      keepAlive: () => this.#host.keepAlive(),
      share: this.#host.share,
      onReplayProgress: () => this.#options.onReplayProgress?.(),
      send: (message: EngineMessage) => this.#host.send(group, message),
      expectsHandover: (damage: KvorumError) => this.#host.expectsHandover(group, damage),
      halts: (error: unknown) => this.#host.halts(group, error),
      onFailed: (error: unknown) => this.#host.onFailed(group, error),
      onChanged: (status: EngineStatus) => this.#options.onChanged(group, status),
      onMembership: () => this.#host.onMembership(),
    };
  }

  /** A view of the cluster time that creates it on first use. */
  readonly #agreedTime: AgreedTime = {
    nowMs: () => this.#clusterTime().confirmedMs(),
    stepMs: () => this.#clusterTime().stepMs(),
    undecidedMs: () => this.#clusterTime().undecidedMs(),
    agreedMs: () => this.#clusterTime().agreedMs(),
    observe: (...report) => this.#clusterTime().observe(...report),
    floorMs: () => this.#clusterTime().floorMs(),
    latestMs: () => this.#clusterTime().latestMs(),
    check: () => this.#clusterTime().check(),
    knows: (peer) => this.#clusterTime().knows(peer),
    isDue: (to, hasExpiries) => this.#options.transport.isUp(to) && this.#clusterTime().isDue(to, hasExpiries),
  };

  /** True if the group's reads and batches go in rounds with those of other groups. A lone group batches by itself. */
  #shares({ partitions }: KeyspaceConfig): boolean {
    return partitions > 1 || this.#options.sharedPace !== undefined;
  }

  #createRaft(group: GroupId, config: KeyspaceConfig, { floor, membership, rejoin }: MemberStart): RaftMember {
    const { engineLimits, onApplied, prng, quiesces, storage, topology, transport } = this.#options;
    return new RaftMember({
      membership,
      rejoin,
      store: storage.checkpoint(group),
      raft: raftOptions(topology, prng.fork(group), {
        limits: engineLimits,
        quiesces,
        ...this.promises.optionsFor(topology.raft.leaseReads || config.reads === 'lease'),
        regions: this.#regions,
        // Only a partition that moves can return to a replica. In other groups a removed replica has left the cluster.
        ...(config.placement !== undefined && isOfRecord(group) && { returns: true }),
        ...(floor !== undefined && { floor }),
      }),
      pacer: this.#shares(config) ? this.#pacer : undefined,
      readRounds: this.#shares(config) ? this.#host.readRounds : undefined,
      uncountedTicks: () => this.#host.ticks.uncounted,
      folderOf: (peer) => transport.folderOf(peer),
      boundFoldersOf: (peer) => this.#host.boundFoldersOf(peer),
      onFailedAfterNotice: (error) => this.#host.onFailedAfterNotice(error),
      ...(onApplied === undefined ? {} : { onApplied: (entry: Entry) => onApplied(group, entry) }),
      ...this.#memberOptions(group, config),
    });
  }

  #createSemisync(
    group: GroupId,
    config: SemisyncKeyspaceConfig,
    { isFounder = false, isUnformed = false, membership, rejoin }: MemberStart,
  ): SemisyncMember {
    const { engineLimits, onApplied, onDiscarded, prng, storage, topology } = this.#options;
    return new SemisyncMember({
      membership,
      rejoin,
      isUnformed,
      isFounder,
      isPlaced: config.placement !== undefined,
      writeQuorum: config.writeQuorum,
      store: storage.checkpoint(group),
      lostWrites: storage.lostWrites,
      tickMs: topology.timing.tickMs,
      semisync: {
        ...semisyncOptions(topology, config, prng.fork(group), engineLimits),
        regions: this.#regions,
        racks: this.#host.racks,
        hasTermIds: !topology.memory,
      },
      pacer: this.#shares(config) ? this.#pacer : undefined,
      tickedMs: () => this.#host.ticks.lastMs,
      ...(onApplied === undefined ? {} : { onApplied: (entry: Entry) => onApplied(group, entry) }),
      ...(onDiscarded === undefined ? {} : { onDiscarded: (discarded: Discarded) => onDiscarded(group, discarded) }),
      ...this.#memberOptions(group, config),
    });
  }

  #clusterTime(): ClusterTime {
    if (this.#time !== null) return this.#time;
    const { clockMemory: memory, logger, self, transport } = this.#options;
    this.#time = new ClusterTime({
      self,
      clock: this.#host.clock,
      logger,
      memory,
      isNew: this.#isNew,
      isUp: (peer) => transport.isUp(peer),
      onSlept: () => this.#host.onSlept(),
    });
    this.#time.onMembers(this.#host.clusterMembers());
    return this.#time;
  }

  /** The cluster's time, as far as this replica knows it. */
  get time(): Pick<ClusterTime, 'agreedMs' | 'ahead' | 'awaitsPeers' | 'disputedMs' | 'expiryMs' | 'nowMs'> {
    return this.#clusterTime();
  }

  /** As `ClusterTime.awaitsPeers`. */
  get awaitsPeers(): boolean {
    return this.#time?.awaitsPeers === true;
  }

  onPeerUp(peer: ReplicaId): void {
    this.#time?.onPeerUp(peer);
  }

  /** Updates the replicas whose clocks count: all members of the cluster, whichever partitions they hold. */
  onClusterMembers(members: readonly ReplicaId[]): void {
    this.#time?.onMembers(members);
  }

  #createLeaderless(
    group: GroupId,
    config: LeaderlessKeyspaceConfig,
    { comes = false, membership, salvaged }: MemberStart,
  ): LeaderlessMember {
    const { leaderlessLimits, onDelivered, onExecuted, prng, quiesces = true, storage, topology } = this.#options;
    const identity = storage.beginWriting();
    return new LeaderlessMember({
      engine: config.engine,
      // A returning member needs a new writer id, because its earlier writes still exist and no dot may be reused.
      identity: comes ? storage.renewWriterId() : identity,
      members: config.placement === undefined ? this.#host.clusterMembers() : membership.voters,
      salvaged,
      slices: this.#syncSlices,
      store: storage.checkpoint(group, 'none'),
      time: this.#clusterTime(),
      rounds: (this.#rounds ??= new GossipRounds(topology.timing.gossipMs, prng.fork('gossip'))),
      quiesces,
      state: stateOptions(config),
      protocol: {
        ...protocolOptions(topology, prng.fork(group), leaderlessLimits),
        regions: this.#regions,
        isJoining: () => !this.#host.isVoter(),
      },
      regionOf: (member) => this.#regions.of(member),
      racks: this.#host.racks,
      mayLackWrites: () => this.#host.mayLackWrites(group),
      onJoinsLate: () => this.#host.onJoinsLate(group),
      merges: () => this.#host.merges(config.name),
      rewindId: () => this.#host.rewindId(config.name),
      featureLevel: () => this.#host.level.current,
      maySettle: () => this.#host.maySettle(group),
      renew: (above) => storage.renewWriterId(above),
      ...(onDelivered === undefined ? {} : { onApplied: (batch: OriginBatch) => onDelivered(group, batch) }),
      ...(onExecuted && { onExecuted: onExecuted.bind(null, group) }),
      ...this.#memberOptions(group, config),
    });
  }
}
