import type { GroupId, ReplicaId } from '../../base/brand.js';
import { assert, assertDefined } from '../../base/assert.js';
import { systemClock, type Clock } from '../../base/clock.js';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import { systemScheduler, type Scheduler } from '../../base/scheduler.js';
import { limitsOf } from '../../commands/budget.js';
import {
  isClientMessage,
  isMessageOf,
  isReadRoundMessage,
  isRebuildMessage,
  protocolOf,
  type EngineMessage,
} from '../../engines/messages.js';
import type { Envelope, Transport } from '../../transport/transport.js';
import type { Accounts } from '../accounts/accounts.js';
import type { Racks } from '../../engines/racks.js';
import type { AddressBook } from '../control/members/addresses/address-book.js';
import type { AddressChangeGuard } from '../control/members/addresses/change-guard.js';
import type { ClusterAdmission } from '../control/admission/admission.js';
import type { ClusterLevel } from '../control/metadata/cluster-level.js';
import type { Roster } from '../control/members/roster.js';
import { ControlPlane } from '../control/control-plane.js';
import type { DeclaredGroups } from '../control/founding/declared/declared-groups.js';
import type { NoteKeeper } from '../control/founding/note-keeper.js';
import { RestartToRepair } from '../control/repair/directory.js';
import type { Repair } from '../control/repair/repair.js';
import { SYSTEM_GROUP } from '../control/metadata/records.js';
import type { SystemGroup } from '../control/metadata/system-group.js';
import { isDamage } from '../damage-errors.js';
import type { Departure } from '../departure.js';
import { FairShare } from '../fair-share.js';
import { isLeaderless, MemberMap, type AnyMember } from '../groups/any-member.js';
import { leaderWaitMsOf } from '../groups/common/parked.js';
import { createReplicaStats } from '../groups/common/stats.js';
import { FRESHNESS_GROUP, FreshnessProbes } from '../groups/leaderless/freshness-probes.js';
import type { LeaderlessMember } from '../groups/leaderless/member.js';
import { MemberFactory } from '../groups/member-factory.js';
import type { RaftMember } from '../groups/raft/member.js';
import { READ_ROUNDS_GROUP, SharedReadRounds } from '../groups/raft/shared-read-rounds.js';
import type { SemisyncMember } from '../groups/semisync/member.js';
import { HeldRequests } from '../held-requests.js';
import { ASK_AGAIN_MS } from '../groups/common/agreed-time.js';
import { SleepGate } from '../sleep-gate.js';
import type { PeerHealth } from '../peer-health.js';
import type { ReplicaOptions } from '../replica-options.js';
import { Forwarding, PeerLinkApi, type Forwarder, type HeldGroups } from '../routing/forwarding/index.js';
import type { ReplicaView } from '../routing/replica-view.js';
import { DeadlineDelay } from './deadline-delay.js';
import { LoadMonitor } from '../load/monitor.js';
import { FsyncMonitor } from './fsync-monitor.js';
import { IdleTickScheduler } from './idle-tick-scheduler.js';
import { KeepAlive } from './keep-alive.js';
import { Outbox } from './outbox.js';
import { TickTimer } from './tick-timer.js';
import { Turns } from './turns.js';

/** Time that a failing replica gets to notify its peers: a few fsyncs of a slow disk, plus the network delay. */
const NOTICE_MS = 1000;
const DIRECTORY_CHECK_MS = 250;

/**
 * One replica: all the groups it takes part in, one WAL for all of them, and one link per peer. It wires the members to
 * storage, transport and the control plane (control/control-plane.ts), and dispatches peer messages and ticks. Everything runs in turns of one
 * event loop (turns.ts); nothing on the data path crosses threads. Any unexpected error stops the whole replica.
 */
export class Replica implements ReplicaView {
  readonly self: ReplicaId;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  /** The cluster's membership. */
  readonly cluster: Roster;
  readonly addresses: AddressBook;
  readonly racks: Racks;
  /** Null for a replica that exchanges no addresses. */
  readonly moveGuard: AddressChangeGuard | null;
  readonly accounts: Accounts;
  readonly departure: Departure;
  readonly level: ClusterLevel;
  /** The system group; null if this replica knows only the keyspaces of its topology. */
  readonly system: SystemGroup | null;
  /** Null without a system group. */
  readonly declared: DeclaredGroups | null;
  readonly note: NoteKeeper;
  readonly stats = createReplicaStats();
  /** The admission control, which decides whether this replica takes part and which peers may connect. */
  readonly admission: ClusterAdmission;
  readonly repair: Repair;
  /** Called when a member was replaced by its repair, or has begun or ceased to serve. */
  onRepairChanged: () => void = () => undefined;
  /** The monitor that tells whether the disk keeps up with its peers and with the configured timing. */
  readonly disk: FsyncMonitor;
  readonly health: PeerHealth;
  readonly numbers: ControlPlane['numbers'];
  onBootstrapped: () => void = () => undefined; // Called before the groups receive any message.
  /** Records how long each append to the log took until it was durable, in milliseconds. */
  onLogSynced: (milliseconds: number) => void = () => undefined;
  /** Called at each firing of the timer, with its lag, so that periodic checks need no wake-ups of their own. */
  onTimer: (lagMs: number) => void = () => undefined;
  /** The carrier of HTTP API requests between replicas; null until `forwardWith` is called. */
  peerApi: PeerLinkApi | null = null;
  readonly #options: ReplicaOptions;
  readonly #factory: MemberFactory;
  readonly #control: ControlPlane;
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  /** Sends due heartbeats from within a long command, so that no election timeout fires (keep-alive.ts). */
  readonly keepAlive: () => void;
  readonly #keepAlive: KeepAlive;
  readonly share: FairShare;
  readonly load: LoadMonitor;
  readonly heldRequests: HeldRequests;
  readonly sleepGate: SleepGate;
  readonly #deadlines: DeadlineDelay;
  readonly #outbox: Outbox;
  readonly #turns: Turns;
  readonly #readRounds: SharedReadRounds;
  readonly #probes: FreshnessProbes;
  readonly #startedMs: number;
  readonly #timer: TickTimer;
  readonly #idleTicks: IdleTickScheduler;
  /** Request forwarding; null until `forwardWith` is called, and forwarded requests go unanswered until then. */
  #forwarding: Forwarding | null = null;
  #failure: KvorumError | null = null;
  #directoryCheckedMs = 0;
  #closed = false;
  #closing: Promise<void> | null = null;

  constructor(given: ReplicaOptions) {
    this.self = given.self;
    this.#clock = given.clock ?? systemClock;
    this.#scheduler = given.scheduler ?? systemScheduler;
    this.heldRequests = new HeldRequests(this.#scheduler);
    this.sleepGate = this.#createSleepGate();
    const members = (this.members = new MemberMap());
    this.#startedMs = this.#clock.monotonicMs();
    const control = (this.#control = this.#createControl(given, members));
    const options = (this.#options = { ...given, transport: control.transport });
    this.cluster = control.cluster;
    this.addresses = control.addresses;
    this.racks = control.racks;
    this.moveGuard = control.addressGuard;
    this.accounts = control.accounts;
    this.departure = control.departure;
    this.level = control.level;
    this.note = control.note;
    this.admission = control.admission;
    this.repair = control.repair;
    this.#outbox = new Outbox({
      transport: options.transport,
      stats: this.stats,
      nameFor: (peer, group) => this.#control.nameFor(peer, group),
      onDropped: (envelopes) => this.#onDropped(envelopes),
    });
    this.#timer = this.#createTimer(options);
    this.#idleTicks = new IdleTickScheduler(options, this.#timer, {
      members,
      heartbeatPeers: () => this.#turns.heartbeatPeers,
    });
    const { logger, storage, topology } = options;
    this.#turns = this.#createTurns(options);
    const health = (this.health = control.health);
    this.numbers = control.numbers;
    const size = (): number => control.cluster.ids.length;
    this.disk = new FsyncMonitor({ timing: topology.timing, logger, log: storage.log, health, members: size });
    this.#deadlines = new DeadlineDelay(this.#clock, topology);
    this.#keepAlive = this.#createKeepAlive(options);
    this.keepAlive = this.#keepAlive.onProgress;
    this.share = this.#createShare(options);
    this.load = this.#createLoad(options);
    this.#readRounds = this.#createReadRounds(options);
    this.#probes = this.#createProbes(options);
    this.#factory = this.#createFactory(options);
    this.#idleTicks.watchLinks(topology.keyspaces);
    control.openGroups();
    this.declared = control.declared;
    this.system = control.system;
    storage.onFailed((cause) => {
      this.#fail(isDamage(cause) ? cause : new KvorumError('storage_failed', cause.message, { cause }));
    });
  }

  #createControl(options: ReplicaOptions, members: MemberMap): ControlPlane {
    return new ControlPlane(options, {
      members,
      clock: this.#clock,
      scheduler: this.#scheduler,
      startedMs: this.#startedMs,
      clusterMs: () => this.#factory.time.nowMs(),
      create: (group, config, start) => this.#factory.create(group, config, start),
      forget: (group) => this.#turns.forget(group),
      send: (group, message) => this.#send(group, message),
      guarded: (action) => this.#guarded(action),
      wake: () => this.#idleTicks.onWoken(),
      forwarded: () => {
        const { heldReads = 0, pending = 0 } = this.#forwarding?.forwarder ?? {};
        return pending - heldReads - (this.peerApi?.pending ?? 0);
      },
      onKeyspace: (config) => this.#idleTicks.watchLinks([config]),
      onClusterMembers: (ids) => this.#factory.onClusterMembers(ids),
      onBootstrapped: () => this.onBootstrapped(),
      onRepairChanged: () => this.onRepairChanged(),
      onHalted: () => this.#forwarding?.requests.releaseHeld(),
      onFailed: (error) => this.#fail(toKvorumError(error)),
    });
  }

  /** The peer links, without those to replicas that the cluster has not admitted. */
  get transport(): Transport {
    return this.#options.transport;
  }

  #createSleepGate(): SleepGate {
    return new SleepGate({
      scheduler: this.#scheduler,
      askAgainMs: ASK_AGAIN_MS,
      awaitsPeers: () => !this.#closed && this.#factory.awaitsPeers,
      exchangeClocks: () =>
        this.#guarded(() => {
          for (const member of this.members.values()) member.exchangeClocks(this.#clock.monotonicMs());
        }),
    });
  }

  #createFactory(options: ReplicaOptions): MemberFactory {
    return new MemberFactory(options, {
      clock: this.#clock,
      scheduler: this.#scheduler,
      ticks: this.#timer.counter,
      readRounds: this.#readRounds,
      wakerOf: (group) => this.#turns.wakerOf(group),
      keepAlive: this.keepAlive,
      onCatchUp: () => this.#keepAlive.onCatchUp(),
      onSlept: () => this.sleepGate.onSlept(),
      share: this.share,
      dueMs: (nowMs) => this.#deadlines.dueMs(nowMs),
      send: (group, message) => this.#send(group, message),
      onFailedAfterNotice: (error) => this.#failAfterNotice(error),
      ...this.#control.memberHost(),
    });
  }

  /** The number of regions that have a member. */
  get regions(): number {
    return this.#control.regions;
  }

  get smallestHeapBytes(): number {
    return this.#control.smallestHeapBytes();
  }

  merges(keyspace: string): boolean {
    return this.#control.merges(keyspace);
  }

  #createTurns({ storage }: ReplicaOptions): Turns {
    return new Turns({
      members: this.members,
      log: storage.log,
      outbox: this.#outbox,
      clock: this.#clock,
      scheduler: this.#scheduler,
      timer: this.#timer,
      stats: this.stats,
      onWoken: () => this.#idleTicks.onWoken(),
      onIdleTurn: () => this.#idleTicks.onBusy(),
      onLargeData: () => this.onLargeData(),
      onDrained: () => this.#readRounds.flush(),
      onTurnEnd: () => this.heldRequests.wake(),
      onAppended: (milliseconds) => {
        this.onLogSynced(milliseconds);
        this.load.timeline?.onAppended(milliseconds);
      },
      contain: (group, error) => this.repair.contain(group, error),
      onFailed: (error) => this.#fail(toKvorumError(error)),
    });
  }

  #createTimer({ topology }: ReplicaOptions): TickTimer {
    return new TickTimer({
      clock: this.#clock,
      scheduler: this.#scheduler,
      timing: topology.timing,
      onFired: (lagMs) => {
        this.disk.onLag(lagMs);
        this.onTimer(lagMs);
      },
      needs: () => this.#turns,
      onSlept: (ticks) => this.#turns.advance(ticks),
      onDue: (ticks, all, nowMs) => this.#tick(ticks, all, nowMs),
    });
  }

  #createKeepAlive({ onBlocked, topology, transport }: ReplicaOptions): KeepAlive {
    return new KeepAlive({
      members: this.members,
      transport,
      clock: this.#clock,
      ticks: this.#timer.counter,
      heartbeatMs: topology.timing.heartbeatMs,
      commandTimeMs: topology.limits.commandTimeMs,
      onBlocked: (blockedMs) => {
        this.#deadlines.onBlocked(blockedMs);
        onBlocked?.(blockedMs);
      },
      nameFor: (peer, group) => this.#control.nameFor(peer, group),
    });
  }

  #createShare({ topology }: ReplicaOptions): FairShare {
    const { commandTimeMs } = topology.limits;
    return new FairShare({ clock: this.#clock, scheduler: this.#scheduler, commandTimeMs, keepAlive: this.keepAlive });
  }

  #createLoad({ storage }: ReplicaOptions): LoadMonitor {
    return new LoadMonitor({
      clock: this.#clock,
      scheduler: this.#scheduler,
      share: this.share,
      syncingMs: () => storage.log.stalledMs(),
      hasPeers: () => this.cluster.ids.length > 1,
    });
  }

  #createReadRounds({ prng, self, topology, transport }: ReplicaOptions): SharedReadRounds {
    return new SharedReadRounds({
      self,
      clock: this.#clock,
      prng,
      timeoutMs: topology.timing.electionTimeoutMs[0] / 2,
      isUp: (peer) => transport.isUp(peer),
      nameFor: (peer, group) => this.#control.nameFor(peer, group),
      memberNamed: (name, peer) => {
        const member = this.#control.activeMemberNamed(name, peer);
        return member?.engine === 'raft' ? member : undefined;
      },
      send: (message) => {
        this.#outbox.addNamed(READ_ROUNDS_GROUP, message);
        this.#turns.wake();
      },
      wake: () => this.#turns.wake(),
    });
  }

  #createProbes({ prng, self, topology, transport }: ReplicaOptions): FreshnessProbes {
    return new FreshnessProbes({
      self,
      gossipMs: topology.timing.gossipMs,
      prng,
      members: () => this.leaderlessMembers,
      nameFor: (peer, group) => this.#control.nameFor(peer, group),
      memberNamed: (name, peer) => {
        const member = this.#control.activeMemberNamed(name, peer);
        return member !== undefined && isLeaderless(member) ? member : undefined;
      },
      send: (message) => void transport.send(message.to, [{ group: FRESHNESS_GROUP, message }]),
    });
  }

  get scriptReplica(): ReplicaOptions['scriptReplica'] {
    return this.#options.scriptReplica;
  }

  /** Enables forwarding: peers' requests are served on the local groups, and requests for other groups are sent on. */
  forwardWith(groups: HeldGroups): Forwarder {
    const { prng, self, topology, transport } = this.#options;
    const { heapBytes } = this.#options;
    const { forwarder, requests } = (this.#forwarding = new Forwarding({
      ...groups,
      keepAlive: this.keepAlive,
      share: this.share,
      idleSeconds: (keyspace, hash) => this.accounts.find(keyspace)?.recency.idleSeconds(hash),
      publish: (message) => this.#options.onPublished?.(message),
      backlog: this.#options.backlog,
      scriptReplica: this.scriptReplica,
      limits: heapBytes === undefined ? undefined : limitsOf({ timeMs: topology.limits.commandTimeMs, heapBytes }),
      self,
      clock: this.#clock,
      scheduler: this.#scheduler,
      prng,
      requestTimeoutMs: topology.timing.requestTimeoutMs,
      sessionWaitMs: topology.session.waitMs,
      leaderWaitMs: leaderWaitMsOf(topology.timing),
      isUp: (peer) => transport.isUp(peer),
      send: (group, message) => {
        this.#outbox.addNamed(group, message);
        this.#turns.wake();
      },
    }));
    const isAdmitted = (): boolean => this.admission.open || this.admission.servesUnfounded;
    this.peerApi = new PeerLinkApi({ self, transport, forwarder, requests, isAdmitted });
    return forwarder;
  }

  get forwarding(): Forwarding | null {
    return this.#forwarding;
  }

  /** The Raft members of keyspaces, without the system group. */
  get raftMembers(): readonly RaftMember[] {
    return this.#control.raftMembers.filter(({ group }) => group !== SYSTEM_GROUP);
  }

  get leaderlessMembers(): readonly LeaderlessMember[] {
    return [...this.members.values()].filter(isLeaderless);
  }

  get semisyncMembers(): readonly SemisyncMember[] {
    return [...this.members.values()].filter((member) => member.engine === 'semisync');
  }

  async start(): Promise<void> {
    const control = this.#control;
    await this.#options.transport.start({
      ...control.handshake(),
      onMessages: (from, envelopes) => {
        if (this.admission.accepts(from)) this.#onMessages(from, envelopes);
      },
      onPeerBusy: () => this.#idleTicks.onPeerBusy(),
      onPeerBlocked: (blockedMs) => this.#deadlines.onBlocked(blockedMs),
      onPeerUp: (peer) => {
        control.onLinkChanged(peer, true);
        this.#factory.onPeerUp(peer);
        this.#forwarding?.onPeerUp(peer);
        for (const member of this.members.values()) member.onPeerUp(peer);
        this.#guarded(() => control.checkLevel());
      },
      onPeerDown: (peer) => {
        control.onLinkChanged(peer, false);
        this.#forwarding?.onPeerDown(peer);
        for (const member of this.members.values()) member.onPeerDown(peer);
        this.#readRounds.onPeerDown(peer);
        this.heldRequests.wake();
      },
    });
    control.start();
    this.#timer.start();
  }

  /** Runs an action outside a turn; as in a turn, an exception stops the replica. */
  #guarded(action: () => void): void {
    if (this.#closed) return;
    try {
      action();
    } catch (error) {
      this.#fail(toKvorumError(error));
    }
  }

  /** Handles a deadline of the timer, and returns the ticks until the next one. */
  #tick(ticks: number, all: number, nowMs: number): number {
    // After a suspension of the process, leases and freshness bounds may be older than they look.
    const suspended = this.#timer.counter.takeSuspension();
    if (suspended) for (const member of this.members.values()) member.onStalled();
    this.#checkDirectory(nowMs);
    if (this.#closed) return 1;
    this.disk.check(nowMs, this.#deadlines.isActive);
    this.#readRounds.expire(nowMs);
    this.#keepAlive.tick(nowMs);
    // Before the bootstrap, engines get no ticks; only client deadlines advance.
    this.#turns.tick(this.admission.open || this.admission.servesUnfounded ? ticks : 0, nowMs, this.#idleTicks.isIdle);
    this.#probes.tick(nowMs);
    this.#guarded(() => this.#factory.promises.tick(nowMs));
    this.#control.tick(nowMs);
    const { isSettled } = this.#control;
    const isWaiting = !isSettled || (this.#forwarding?.forwarder.pending ?? 0) > 0;
    this.#idleTicks.tick(all, suspended, isWaiting || !this.#turns.areAllQuiescent);
    this.#forwarding?.tick(nowMs, this.#deadlines.dueMs(nowMs));
    this.heldRequests.wake();
    // The control plane follows the system group, and the forwarder retries, at ticks.
    const isPolling = !this.#turns.areAllQuiescent && (isWaiting || this.system?.isFollowed === false);
    return this.#idleTicks.nextDeadline(isSettled && !isPolling ? this.#turns.dueTicks : 1);
  }

  /** Stops the replica once its directory is exchanged. Until then its open files would take writes that no restart finds. */
  #checkDirectory(nowMs: number): void {
    if (nowMs - this.#directoryCheckedMs < DIRECTORY_CHECK_MS) return;
    this.#directoryCheckedMs = nowMs;
    const error = this.#options.exchanged?.() ?? null;
    if (error !== null) this.#fail(error);
  }

  #onMessages(from: ReplicaId, envelopes: readonly Envelope[]): void {
    this.#timer.catchUp(); // Otherwise the slept ticks would shorten a promise that is made now (rule L10).
    this.heldRequests.wake();
    for (const { group, message } of envelopes) {
      if (this.#forwarding !== null && isClientMessage(message)) {
        const forwarding = this.#forwarding;
        if (message.type === 'clientRequest' && this.sleepGate.holds(true))
          this.sleepGate.add(() => this.#guarded(() => forwarding.onMessage(group, message)));
        else forwarding.onMessage(group, message);
        continue;
      }
      if (isReadRoundMessage(message) && (group === READ_ROUNDS_GROUP || group === FRESHNESS_GROUP)) {
        (group === FRESHNESS_GROUP ? this.#probes : this.#readRounds).onMessage(message);
        continue;
      }
      if (this.#control.onMessage(from, group, message)) continue;
      const member = this.#control.activeMemberNamed(group, from);
      if (member === undefined) continue; // The peer's metadata is ahead of ours, or behind.
      this.stats.messagesReceived++;
      if (isMessageOf(protocolOf(member.engine), message)) this.#deliver(member, message);
      else this.stats.messagesForeign++;
    }
    this.sleepGate.check();
  }

  #deliver(member: AnyMember, message: EngineMessage): void {
    try {
      member.onMessage(message);
    } catch (error) {
      if (!this.repair.contain(member.group, error)) throw error;
    }
  }

  #onDropped(envelopes: readonly Envelope[]): void {
    for (const { group, message } of envelopes) {
      if (isClientMessage(message)) this.#forwarding?.forwarder.onDropped(message);
      else if (isReadRoundMessage(message)) this.#readRounds.onDropped(message);
      else if (!isRebuildMessage(message)) this.#control.activeMemberNamed(group, message.to)?.onDropped(message);
    }
  }

  #send(group: GroupId, message: EngineMessage): void {
    this.#outbox.add(group, message);
    this.#turns.wake();
  }

  /** Tells the peers that large values may stall this replica (keep-alive.ts). */
  onLargeData(): void {
    this.#keepAlive.onLargeData();
  }

  get followsStall(): boolean {
    return this.#timer.followsStall;
  }

  /** Runs `flush` once at the end of this turn (or of the next one, when none is running). */
  atTurnEnd(flush: () => void): void {
    this.#turns.atEnd(flush);
  }

  /** Calls `listener` when the replica becomes idle or active. */
  onIdle(listener: (isIdle: boolean) => void): void {
    this.#idleTicks.onIdle = listener;
  }

  get time(): MemberFactory['time'] {
    return this.#factory.time;
  }

  /** The time for which the oldest fsync has been running, without the time in which long commands hid its end. */
  stalledMs(): number {
    const nowMs = this.#clock.monotonicMs();
    return Math.max(0, this.#options.storage.log.stalledMs() - (nowMs - this.#deadlines.dueMs(nowMs)));
  }

  uptimeMs(): number {
    return this.#clock.monotonicMs() - this.#startedMs;
  }

  get failure(): KvorumError | null {
    return this.#failure;
  }

  member(group: GroupId): AnyMember {
    return assertDefined(this.members.get(group), () => `this replica holds group ${group}`);
  }

  /** Returns the member of a group that must be leaderless. */
  leaderlessMember(group: GroupId): LeaderlessMember {
    const member = this.member(group);
    assert(isLeaderless(member), () => `group ${group} has no leader`);
    return member;
  }

  /** Returns the member of a group that must use Raft. */
  raftMember(group: GroupId): RaftMember {
    const member = this.member(group);
    assert(member.engine === 'raft', () => `group ${group} is replicated by raft`);
    return member;
  }

  /** Returns the member of a group that must use semisync. */
  semisyncMember(group: GroupId): SemisyncMember {
    const member = this.member(group);
    assert(member.engine === 'semisync', () => `group ${group} has a write quorum`);
    return member;
  }

  #fail(cause: KvorumError): void {
    const error = this.#failure ?? this.#options.exchanged?.() ?? this.repair.onFailing(cause);
    if (this.#recordFailure(error)) this.#end(error);
  }

  /**
   * Fails the replica after a delay: requests are refused at once, while pending messages are made durable and sent.
   */
  #failAfterNotice(error: KvorumError): void {
    if (this.#recordFailure(error)) this.#scheduler.after(NOTICE_MS, () => this.#end(error));
  }

  /** Records and logs the first failure; returns false for any later one. */
  #recordFailure(error: KvorumError): boolean {
    if (this.#failure !== null) return false;
    this.#failure = error;
    const stack = error instanceof RestartToRepair ? undefined : error.stack;
    this.#options.logger.error('replica_failed', { code: error.code, detail: error.message, stack });
    return true;
  }

  #end(error: KvorumError): void {
    if (this.#closed) return;
    for (const member of this.members.values()) member.cancelMaintenance();
    // A proposed write may still commit, which an error such as `checkpoint_corrupt` would deny.
    this.#stop(error.spec.retry === 'outcome-unknown' ? error : new KvorumError('outcome_unknown', error.message));
    this.#options.onFailed(error);
  }

  /** Stops the event loop and fails all pending requests; idempotent. */
  #stop(unknown: KvorumError): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#turns.stop();
    this.#timer.stop();
    this.admission.firstContact.end();
    const certain = new KvorumError('draining', 'The replica stopped before it processed the request');
    for (const member of this.members.values()) member.stop(unknown, certain);
    this.#forwarding?.stop();
    this.heldRequests.wake();
    this.#turns.flush();
  }

  /** Stops without draining: requests in progress fail with `outcome_unknown`, and the WAL is fsynced and closed. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#stop(new KvorumError('outcome_unknown', 'The replica stopped'));
    for (const member of this.members.values()) await member.close();
    await this.#options.transport.close();
    await this.#options.storage.close();
  }
}
