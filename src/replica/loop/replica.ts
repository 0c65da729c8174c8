import { parseGroupId, type GroupId, type ReplicaId } from '../../base/brand.js';
import { assert, assertDefined } from '../../base/assert.js';
import { systemClock, type Clock } from '../../base/clock.js';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import { CAPABILITY, peerLacks, peerSupports, RELEASE_0_6 } from '../../base/releases.js';
import { systemScheduler, type Scheduler } from '../../base/scheduler.js';
import { limitsOf } from '../../commands/budget.js';
import { NO_LIBRARIES } from '../../commands/libraries.js';
import {
  isClientMessage,
  isDigestMessage,
  isMessageOf,
  isReadRoundMessage,
  isRebuildMessage,
  protocolOf,
  type EngineMessage,
} from '../../engines/messages.js';
import type { Membership } from '../../engines/raft/membership.js';
import type { AddressExchange, Envelope, Transport } from '../../transport/transport.js';
import { isDamage } from '../damage-errors.js';
import { isLeaderless, MemberMap, type AnyMember } from '../groups/any-member.js';
import type { ReplicaView } from '../routing/replica-view.js';
import { DeadlineDelay } from './deadline-delay.js';
import { FsyncMonitor } from './fsync-monitor.js';
import { Forwarding, PeerLinkApi, type Forwarder, type HeldGroups } from '../routing/forwarding/index.js';
import { mergingIn } from '../../config/conflicts.js';
import { MERGE_LEVEL } from '../../kv/feature-level.js';
import { SUPPORTED_LEVEL } from '../../state-machine/supported-level.js';
import { AddressBook } from '../control/addresses/address-book.js';
import { openExchange } from '../control/addresses/exchange.js';
import { MoveGuard } from '../control/addresses/move-guard.js';
import { AddressRecords } from '../control/addresses/records.js';
import { ClusterLevel } from '../control/cluster-level.js';
import { ClusterMembers } from '../control/cluster-members.js';
import { DeclaredGroups } from '../control/declared/declared-groups.js';
import { NoteKeeper } from '../control/note-keeper.js';
import { MemberHeaps } from '../control/member-heaps.js';
import { ClusterAdmission } from '../control/admission.js';
import { groupsOfTopology, membershipsOf } from '../groups/groups.js';
import { leaderWaitMsOf } from '../groups/common/parked.js';
import { FRESHNESS_GROUP, FreshnessProbes } from '../groups/leaderless/freshness-probes.js';
import type { LeaderlessMember } from '../groups/leaderless/member.js';
import { MemberFactory } from '../groups/member-factory.js';
import type { RaftMember } from '../groups/raft/member.js';
import { READ_ROUNDS_GROUP, SharedReadRounds } from '../groups/raft/shared-read-rounds.js';
import type { SemisyncMember } from '../groups/semisync/member.js';
import { KeepAlive } from './keep-alive.js';
import { Outbox } from './outbox.js';
import type { ReplicaOptions } from '../replica-options.js';
import { IdleTickScheduler } from './idle-tick-scheduler.js';
import { createReplicaStats } from '../groups/common/stats.js';
import { SYSTEM_CONFIG, SystemGroup, type SystemGroupOptions } from '../control/system/system-group.js';
import { SYSTEM_GROUP } from '../control/system/records.js';
import { TickTimer } from './tick-timer.js';
import { FairShare } from '../fair-share.js';
import { Turns } from './turns.js';
import { RestartToRepair } from '../control/repair/directory.js';
import { Repair } from '../control/repair/repair.js';
import { copiesOf } from '../control/system/first-placement.js';
import { Accounts } from '../accounts/accounts.js';
import { SizeReports, SIZES_GROUP } from '../accounts/size-reports.js';

/** Time that a failing replica gets to notify its peers: a few fsyncs of a slow disk, plus the network delay. */
const NOTICE_MS = 1000;
const DIRECTORY_CHECK_MS = 250;

/**
 * One replica: all the groups it takes part in, one WAL for all of them, and one link per peer. It wires the members to
 * storage, transport and the control plane, and dispatches peer messages and ticks. Everything runs in turns of one
 * event loop (turns.ts); nothing on the data path crosses threads. Any unexpected error stops the whole replica.
 */
export class Replica implements ReplicaView {
  readonly self: ReplicaId;
  readonly members: ReadonlyMap<GroupId, AnyMember>;
  /** The cluster's membership. */
  readonly cluster: ClusterMembers;
  readonly addresses: AddressBook;
  readonly #addressRecords: AddressRecords;
  /** Null for a replica that exchanges no addresses. */
  moveGuard: MoveGuard | null = null;
  readonly accounts: Accounts;
  readonly #sizeReports: SizeReports;
  readonly level: ClusterLevel;
  /** The system group; null if this replica knows only the keyspaces of its topology. */
  readonly system: SystemGroup | null = null;
  /** Null without a system group. */
  readonly declared: DeclaredGroups | null = null;
  readonly note: NoteKeeper;
  readonly #merging: ReadonlySet<string>;
  readonly stats = createReplicaStats();
  /** The admission control, which decides whether this replica takes part and which peers may connect. */
  readonly admission: ClusterAdmission;
  readonly repair: Repair;
  /** Called when a member was replaced by its repair, or has begun or ceased to serve. */
  onRepairChanged: () => void = () => undefined;
  /** The monitor that tells whether the disk is fast enough for the configured timing. */
  readonly disk: FsyncMonitor;
  onBootstrapped: () => void = () => undefined; // Called before the groups receive any message.
  /** Records how long each append to the log took until it was durable, in milliseconds. */
  onLogSynced: (milliseconds: number) => void = () => undefined;
  /** Called at each firing of the timer, with its lag, so that periodic checks need no wake-ups of their own. */
  onTimer: (lagMs: number) => void = () => undefined;
  /** The carrier of HTTP API requests between replicas; null until `forwardWith` is called. */
  peerApi: PeerLinkApi | null = null;
  readonly #options: ReplicaOptions;
  readonly #factory: MemberFactory;
  readonly #heaps: MemberHeaps;
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  /** Sends due heartbeats from within a long command, so that no election timeout fires (keep-alive.ts). */
  readonly keepAlive: () => void;
  readonly #keepAlive: KeepAlive;
  readonly share: FairShare;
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
  /** True from `#checkPeers` until its pass over all groups, so that the changes of hundreds of groups share one pass. */
  #arePeersStale = false;
  #closed = false;
  #closing: Promise<void> | null = null;

  constructor(given: ReplicaOptions) {
    this.self = given.self;
    this.#clock = given.clock ?? systemClock;
    this.#scheduler = given.scheduler ?? systemScheduler;
    const members = (this.members = new MemberMap());
    this.repair = this.#createRepair(given, members);
    const options = (this.#options = {
      ...given,
      transport: given.wrapLinks?.(this.repair.links) ?? this.repair.links,
    });
    this.#outbox = new Outbox({
      transport: options.transport,
      stats: this.stats,
      nameFor: (peer, group) => this.#nameFor(peer, group),
      onDropped: (envelopes) => this.#onDropped(envelopes),
    });
    this.#startedMs = this.#clock.monotonicMs();
    this.#timer = this.#createTimer(options);
    this.#idleTicks = new IdleTickScheduler(options, this.#timer, {
      members,
      heartbeatPeers: () => this.#turns.heartbeatPeers,
    });
    this.cluster = new ClusterMembers(
      members,
      options.topology,
      (group) => this.repair.isRebuilding(group),
      (group) => this.declared?.isLate(group) === true,
    );
    this.note = new NoteKeeper(this.self, options.topology, options.note);
    this.#merging = mergingIn(options.topology);
    this.level = this.#createLevel(options);
    const { logger, self, storage, topology, transport } = options;
    this.#turns = this.#createTurns(options);
    this.disk = new FsyncMonitor({ timing: topology.timing, logger, stalledMs: () => storage.log.stalledMs() });
    this.addresses = new AddressBook({ ...options, onChanged: () => this.#checkPeers() });
    this.#addressRecords = new AddressRecords(self, this.addresses, (peer) => transport.isUp(peer));
    this.admission = new ClusterAdmission({
      ...options,
      addresses: this.addresses,
      memberships: () => [
        ...this.cluster.counting.flatMap(membershipsOf),
        ...(this.system ? [this.system.reconciler.awaited] : []),
      ],
      committed: () => this.cluster.counting.map(({ memberships }) => memberships.committed.membership),
      onBootstrapped: (membership) => this.#form(membership),
      onIntroduced: () => this.#checkPeers(),
      onSecondCluster: (error) => this.#fail(error),
      onDirectoryReplaced: (peer) => {
        for (const member of this.#raft) member.onDirectoryReplaced(peer);
      },
    });
    this.#deadlines = new DeadlineDelay(this.#clock, topology);
    this.#keepAlive = this.#createKeepAlive(options);
    this.keepAlive = this.#keepAlive.onProgress;
    this.share = this.#createShare(options);
    this.#readRounds = this.#createReadRounds(options);
    this.#probes = this.#createProbes(options);
    this.#heaps = new MemberHeaps(options);
    this.accounts = this.#createAccounts(options);
    this.#sizeReports = this.#createSizeReports(options);
    this.#factory = this.#createFactory(options);
    const start = { membership: this.admission.membership, isUnformed: !this.admission.open };
    const isAgreed = options.hasSystemGroup === true;
    const system = isAgreed ? (this.repair.open(SYSTEM_GROUP, SYSTEM_CONFIG, start) as RaftMember) : null;
    this.#idleTicks.watchLinks(topology.keyspaces);
    if (system === null) {
      for (const { config, group } of groupsOfTopology(topology, () => true))
        members.set(group, this.repair.open(group, config, start));
    } else {
      this.declared = this.#createDeclared(system, members);
      this.declared.open();
      this.system = this.#createSystemGroup(system, members, this.declared);
    }
    this.#watchStorage(options);
  }

  #watchStorage(options: ReplicaOptions): void {
    options.storage.onDamaged(({ error, foundBy, group }) => {
      // A store that no longer compacts would stall its writes.
      if (!this.repair.onDamaged(group, error) && foundBy === 'compaction') this.#fail(error);
    });
    options.storage.onFailed((cause) => {
      this.#fail(isDamage(cause) ? cause : new KvorumError('storage_failed', cause.message, { cause }));
    });
  }

  #createRepair(options: ReplicaOptions, members: MemberMap): Repair {
    return new Repair(options, {
      members,
      clock: this.#clock,
      level: () => this.level,
      admission: () => this.admission,
      system: () => this.system,
      copiesOf: (config) => copiesOf(config, this.cluster.ids.length, this.regions),
      create: (group, config, start) => this.#factory.create(group, config, start),
      forget: (group) => this.#turns.forget(group),
      connected: (member) => this.#connect(member),
      send: (group, message) => this.#send(group, message),
      nameFor: (peer, group) => this.#nameFor(peer, group),
      guarded: (action) => this.#guarded(action),
      wake: () => this.#idleTicks.onWoken(),
      onChanged: () => {
        members.version++; // The groups that decide the membership may be others now.
        this.#checkPeers();
        this.onRepairChanged();
      },
      onHalted: () => this.#forwarding?.requests.releaseHeld(),
      onFailed: (error) => this.#fail(toKvorumError(error)),
    });
  }

  #connect(member: AnyMember): void {
    for (const { connected, peer } of this.#options.transport.status()) if (connected) member.onPeerUp(peer);
  }

  /** The peer links, without those to replicas that the cluster has not admitted. */
  get transport(): Transport {
    return this.#options.transport;
  }

  #createAccounts({ hasSystemGroup = false, prng, topology }: ReplicaOptions): Accounts {
    const leaderlessBytes = (keyspace: string): number =>
      this.leaderlessMembers
        .filter(({ group, reader }) => parseGroupId(group).keyspace === keyspace && reader.size > 0)
        .reduce((sum, { checkpoint }) => sum + checkpoint.dataBytes, 0);
    return new Accounts({
      topology,
      hasSystemGroup,
      startMs: this.#startedMs,
      level: this.level,
      requestTimeoutMs: topology.timing.requestTimeoutMs,
      prng,
      ask: (query) => this.#sizeReports.ask(query),
      leaderlessBytes,
    });
  }

  #createSizeReports({ self, transport }: ReplicaOptions): SizeReports {
    return new SizeReports({
      self,
      accounts: this.accounts,
      peers: () => this.cluster.ids.filter((id) => id !== self && peerSupports(transport, id, CAPABILITY.sizeReports)),
      send: (message) => this.#send(SIZES_GROUP, message),
    });
  }

  #createFactory(options: ReplicaOptions): MemberFactory {
    return new MemberFactory(options, {
      clock: this.#clock,
      scheduler: this.#scheduler,
      ticks: this.#timer.counter,
      level: this.level,
      readRounds: this.#readRounds,
      systemGroup: SYSTEM_GROUP,
      wakerOf: (group) => this.#turns.wakerOf(group),
      keepAlive: this.keepAlive,
      onCatchUp: () => this.#keepAlive.onCatchUp(),
      share: this.share,
      dueMs: (nowMs) => this.#deadlines.dueMs(nowMs),
      send: (group, message) => this.#send(group, message),
      mayLackWrites: (group) => this.repair.isRebuilding(group) || this.repair.awaitsPeers,
      merges: (keyspace) => this.merges(keyspace),
      onMergeData: (level) => this.level.raiseTo(level),
      maySettle: (group) => this.repair.serves(group) && this.system?.isSteady(group) !== false,
      onJoinsLate: (group) =>
        this.#guarded(() => {
          this.#checkLevel(); // Repair needs the peer's feature level, and its digest may precede the next tick.
          this.repair.onJoinsLate(group);
        }),
      onFailed: (group, error) => {
        if (!this.repair.contain(group, error)) this.#fail(toKvorumError(error));
      },
      expectsHandover: (group, damage) => this.repair.onDamaged(group, damage) && this.repair.expectsHandover(group),
      halts: (group, error) => this.repair.halt(group, error),
      onFailedAfterNotice: (error) => this.#failAfterNotice(error),
      onMembership: () => this.#checkPeers(),
      regions: this.addresses,
      clusterMembers: () => this.cluster.ids,
      smallestHeapBytes: (group) => this.#smallestHeapBytes(group),
      accounts: this.accounts,
      libraries: () => this.system?.libraries.current ?? NO_LIBRARIES,
    });
  }

  /** The number of regions that have a member. */
  get regions(): number {
    return new Set(this.cluster.ids.map((id) => this.addresses.regionOf(id))).size;
  }

  get smallestHeapBytes(): number {
    return this.#heaps.smallestBytes(this.cluster.ids.map((id) => ({ id })));
  }

  #smallestHeapBytes(group: GroupId): number {
    const member = this.members.get(group);
    if (member === undefined) return this.#heaps.smallestBytes([]);
    if (isLeaderless(member)) return this.#heaps.smallestBytes(member.core.members.map((id) => ({ id })));
    return this.#heaps.smallestBytes(member.memberships.latest.membership.members);
  }

  #form(membership: Membership): void {
    this.level.onBootstrapped(membership.voters);
    this.onBootstrapped();
    for (const member of [...this.#raft, ...this.semisyncMembers]) {
      if (!this.repair.isRebuilding(member.group)) member.form(membership);
    }
    // Leaderless groups may have no other way to learn their members; Raft groups know theirs from the log.
    if (this.members.size > this.#raft.length) this.#checkPeers();
  }

  merges(keyspace: string): boolean {
    const isWanted = this.#merging.has(keyspace) || this.system?.merging.has(keyspace) === true;
    return isWanted && this.level.current >= MERGE_LEVEL;
  }

  #createLevel(options: ReplicaOptions): ClusterLevel {
    return new ClusterLevel({
      ...options,
      supported: options.supportedLevel ?? SUPPORTED_LEVEL,
      clock: this.#clock,
      members: () => this.cluster.ids,
      role: () => this.cluster.caughtUpRole(this.self),
      onRaised: () => {
        this.#checkPeers(); // Cuts the links to older builds.
        this.accounts.followLevel();
        for (const member of this.members.values()) if (!isLeaderless(member)) member.groupLevel.check();
      },
    });
  }

  /**
   * Raises the feature level if possible. Skipped while the members are unknown: before the bootstrap, or before this
   * replica is added.
   */
  #checkLevel(): void {
    const { current, supported } = this.level;
    if (current === supported || !this.admission.open) return;
    if (['voter', 'learner'].includes(this.cluster.ownStatus)) this.level.check();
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
      onAppended: (milliseconds, sync) => {
        this.onLogSynced(milliseconds);
        // A long command delays the completion of an fsync, through no fault of the disk.
        if (sync && !this.#deadlines.isActive) this.disk.observe(milliseconds);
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
      onFired: (lagMs) => this.onTimer(lagMs),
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
      nameFor: (peer, group) => this.#nameFor(peer, group),
    });
  }

  #createShare({ topology }: ReplicaOptions): FairShare {
    const { commandTimeMs } = topology.limits;
    return new FairShare({ clock: this.#clock, scheduler: this.#scheduler, commandTimeMs, keepAlive: this.keepAlive });
  }

  #createReadRounds({ prng, self, topology, transport }: ReplicaOptions): SharedReadRounds {
    return new SharedReadRounds({
      self,
      clock: this.#clock,
      prng,
      timeoutMs: topology.timing.electionTimeoutMs[0] / 2,
      canAsk: (peer) => peerSupports(transport, peer, CAPABILITY.readRounds),
      nameFor: (peer, group) => this.#nameFor(peer, group),
      memberNamed: (name, peer) => {
        const member = this.#memberNamed(name, peer);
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
      nameFor: (peer, group) => this.#nameFor(peer, group),
      memberNamed: (name, peer) => {
        const member = this.#memberNamed(name, peer);
        return member !== undefined && isLeaderless(member) ? member : undefined;
      },
      send: (message) => void transport.send(message.to, [{ group: FRESHNESS_GROUP, message }]),
    });
  }

  #nameFor(peer: ReplicaId, group: GroupId): GroupId | null {
    return this.system === null ? group : this.system.names.sentTo(peer, group);
  }

  /** The callbacks with which the control plane opens and closes members. */
  #lifecycle(): Pick<SystemGroupOptions, 'closed' | 'connected' | 'create' | 'onFailed'> {
    return {
      create: (group, config, start) => {
        this.#idleTicks.watchLinks([config]);
        return this.repair.open(group, config, start);
      },
      closed: (group) => {
        this.#turns.forget(group);
        // The group may have been the last one that listed a removed replica.
        if (this.cluster.committed?.removed.some((id) => this.#options.transport.isUp(id)) === true) this.#checkPeers();
      },
      connected: (member) => this.#connect(member),
      onFailed: (error) => this.#fail(toKvorumError(error)),
    };
  }

  #createDeclared(system: RaftMember, members: MemberMap): DeclaredGroups {
    return new DeclaredGroups({
      ...this.#options,
      ...this.#lifecycle(),
      system,
      members,
      admission: this.admission,
      level: this.level,
      isRebuilding: (group) => this.repair.isRebuilding(group),
      onSkipped: (group) => this.repair.onSkipped(group),
      onChanged: () => {
        members.version++;
        this.#checkPeers();
      },
    });
  }

  #createSystemGroup(system: RaftMember, members: Map<GroupId, AnyMember>, declared: DeclaredGroups): SystemGroup {
    members.set(SYSTEM_GROUP, system);
    return new SystemGroup({
      ...this.#options,
      ...this.#lifecycle(),
      system,
      members,
      declared,
      regionOf: (replica) => this.addresses.regionOf(replica),
      clock: this.#clock,
      serves: (group) => this.repair.serves(group),
      lost: this.repair,
      isLost: (child) => this.repair.isLost(child),
      onPrepared: (children) => this.repair.onPrepared(children),
      scheduler: this.#scheduler,
      clusterMembership: () => this.cluster.committed,
      isUp: (replica) => this.#options.transport.isUp(replica),
      isOlder: (replica) => peerLacks(this.#options.transport, replica, CAPABILITY.intents),
      onIntents: () => this.#checkPeers(),
      forwarded: () => {
        const { heldReads = 0, pending = 0 } = this.#forwarding?.forwarder ?? {};
        return pending - heldReads - (this.peerApi?.pending ?? 0);
      },
    });
  }

  /** Enables forwarding: peers' requests are served on the local groups, and requests for other groups are sent on. */
  forwardWith(groups: HeldGroups): Forwarder {
    const { prng, self, topology, transport } = this.#options;
    const { heapBytes } = this.#options;
    const { forwarder, requests } = (this.#forwarding = new Forwarding({
      ...groups,
      keepAlive: this.keepAlive,
      share: this.share,
      publish: (message) => this.#options.onPublished?.(message),
      limits: heapBytes === undefined ? undefined : limitsOf({ timeMs: topology.limits.commandTimeMs, heapBytes }),
      self,
      clock: this.#clock,
      scheduler: this.#scheduler,
      prng,
      requestTimeoutMs: topology.timing.requestTimeoutMs,
      sessionWaitMs: topology.session.waitMs,
      leaderWaitMs: leaderWaitMsOf(topology.timing),
      canAsk: (peer) => peerSupports(transport, peer, CAPABILITY.forwarding),
      runsCalls: (peer) => peerSupports(transport, peer, CAPABILITY.readCalls),
      canPoll: (peer) => peerSupports(transport, peer, CAPABILITY.keyPolls),
      send: (group, message) => {
        this.#outbox.addNamed(group, message);
        this.#turns.wake();
      },
    }));
    this.peerApi = new PeerLinkApi({ self, transport, forwarder, requests, isAdmitted: () => this.admission.open });
    return forwarder;
  }

  get #raft(): readonly RaftMember[] {
    return [...this.members.values()].filter((member) => member.engine === 'raft');
  }

  /** The Raft members of keyspaces, without the system group. */
  get raftMembers(): readonly RaftMember[] {
    return this.#raft.filter(({ group }) => group !== SYSTEM_GROUP);
  }

  get leaderlessMembers(): readonly LeaderlessMember[] {
    return [...this.members.values()].filter(isLeaderless);
  }

  get semisyncMembers(): readonly SemisyncMember[] {
    return [...this.members.values()].filter((member) => member.engine === 'semisync');
  }

  /** Schedules `#onMembership` for later: closing a link calls into the members, which must not happen re-entrantly. */
  #checkPeers(): void {
    this.#arePeersStale = true;
    this.#scheduler.nextTurn(() => {
      if (this.#arePeersStale) this.#guarded(() => this.#onMembership());
    });
  }

  #onMembership(): void {
    this.#arePeersStale = false;
    this.#keepNote();
    this.admission.onMembership();
    const members = this.cluster.ids;
    this.#factory.onClusterMembers(members);
    // A joining replica replays memberships from before its addition, which do not mean its removal.
    if (!members.includes(this.self) && this.cluster.ownStatus === 'unknown') return;
    for (const member of this.leaderlessMembers) {
      if (!members.includes(this.self)) member.onRemoved();
      else if (this.system?.isPlaced(member.group) !== true) member.onMembers(members);
      // An engine ignores the link of a replica that is not its member yet, and would never gossip over it.
      for (const peer of member.core.members)
        if (this.#options.transport.isUp(peer) && !member.core.isConnected(peer)) member.onPeerUp(peer);
    }
  }

  #createExchange(): AddressExchange {
    const guard = (this.moveGuard = new MoveGuard({
      ...this.#options,
      clock: this.#clock,
      members: this.members,
      voters: () => this.system?.member.memberships.latest.membership.voters ?? [],
      records: () => this.system?.records ?? [],
      send: (message) => this.#send(SYSTEM_GROUP, message),
    }));
    return openExchange({ addresses: this.addresses, admission: this.admission, links: this.repair.links, guard });
  }

  #recordAddresses(): void {
    const member = this.system?.member;
    const mayWrite = this.#options.exchangesAddresses === true && this.level.current >= RELEASE_0_6.level;
    if (mayWrite && member?.caughtUp === true && this.repair.serves(SYSTEM_GROUP)) this.#addressRecords.check(member);
  }

  #keepNote(): void {
    const system = this.system?.member;
    const members = [system?.memberships.latest.membership, this.cluster.committed].flatMap((of) => of?.members ?? []);
    const isCurrent = system?.caughtUp === true && !this.repair.isRebuilding(SYSTEM_GROUP);
    this.note.follow(
      members.map(({ id }) => id),
      isCurrent,
      this.#clock.monotonicMs(),
    );
  }

  async start(): Promise<void> {
    await this.#options.transport.start({
      levels: this.level,
      heaps: this.#heaps,
      addresses: this.#options.exchangesAddresses === true ? this.#createExchange() : undefined,
      onMessages: (from, envelopes) => {
        if (this.admission.accepts(from)) this.#onMessages(from, envelopes);
      },
      onBootstrap: (message) => this.#guarded(() => this.admission.onBootstrap(message, this.#clock.monotonicMs())),
      onPeerBusy: () => this.#idleTicks.onPeerBusy(),
      onPeerBlocked: (blockedMs) => this.#deadlines.onBlocked(blockedMs),
      admits: (peer, folder) => this.admission.admits(peer, folder),
      knownFolderOf: (peer) => this.admission.foldersOf(peer)[0] ?? null,
      onDisowned: (by) => this.#guarded(() => this.admission.onDisowned(by)),
      onDialFailed: (peer, isAbsent) => this.#guarded(() => this.admission.onDialFailed(peer, isAbsent)),
      onRefused: (by, code, text) => {
        this.#guarded(() => this.admission.onRefused(by, code, text));
        if (code === 'removed_replica') for (const member of this.members.values()) member.onRemoved();
      },
      onPeerUp: (peer) => {
        this.admission.onPeerUp(peer);
        this.moveGuard?.onLinkChanged(peer);
        this.#factory.onPeerUp(peer);
        for (const member of this.members.values()) member.onPeerUp(peer);
        this.#guarded(() => this.#checkLevel());
      },
      onPeerDown: (peer) => {
        this.admission.onPeerDown(peer);
        this.moveGuard?.onLinkChanged(peer);
        this.#forwarding?.forwarder.onPeerDown(peer);
        for (const member of this.members.values()) member.onPeerDown(peer);
        this.#readRounds.onPeerDown(peer);
      },
    });
    this.#onMembership(); // The memberships in the log may be newer than the topology.
    if (this.repair.isReplacement) this.admission.onReplacement(this.#clock.monotonicMs());
    this.admission.start(this.#clock.monotonicMs());
    this.#checkLevel();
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
    this.admission.onTick(nowMs);
    if (!this.#deadlines.isActive) this.disk.check(nowMs);
    this.#readRounds.expire(nowMs);
    this.#keepAlive.tick(nowMs);
    // While admission is closed, engines get no ticks; only client deadlines advance.
    this.#turns.tick(this.admission.open ? ticks : 0, nowMs, this.#idleTicks.isIdle);
    this.#guarded(() => this.#checkLevel());
    this.level.tick(nowMs);
    this.#probes.tick(nowMs);
    this.accounts.nowMs = nowMs;
    this.#sizeReports.tick(nowMs);
    this.#guarded(() => this.#factory.promises.tick(nowMs));
    this.#guarded(() => this.repair.tick(nowMs));
    const isSettled = this.admission.open && !this.repair.isBusy;
    const isWaiting = !isSettled || (this.#forwarding?.forwarder.pending ?? 0) > 0;
    this.#idleTicks.tick(all, suspended, isWaiting || !this.#turns.areAllQuiescent);
    this.#guarded(() => this.system?.tick());
    this.#guarded(() => this.#recordAddresses());
    this.#forwarding?.forwarder.tick(this.#deadlines.dueMs(nowMs));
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
    else this.#keepNote();
  }

  #onMessages(from: ReplicaId, envelopes: readonly Envelope[]): void {
    this.#timer.catchUp(); // Otherwise the slept ticks would shorten a promise that is made now (rule L10).
    for (const { group, message } of envelopes) {
      if (this.#forwarding !== null && isClientMessage(message)) {
        this.#forwarding.onMessage(group, message);
        continue;
      }
      if (isReadRoundMessage(message) && (group === READ_ROUNDS_GROUP || group === FRESHNESS_GROUP)) {
        (group === FRESHNESS_GROUP ? this.#probes : this.#readRounds).onMessage(message);
        continue;
      }
      if (group === SIZES_GROUP && (message.type === 'sizeReport' || message.type === 'sizeQuery')) {
        this.#sizeReports.onMessage(message);
        continue;
      }
      if (isRebuildMessage(message) || isDigestMessage(message)) {
        if (isRebuildMessage(message) && this.moveGuard?.onMessage(message) === true) continue;
        const member = this.#anyMemberNamed(group, from);
        if (member !== undefined) this.#guarded(() => this.repair.onMessage(member, message));
        continue;
      }
      const member = this.#memberNamed(group, from);
      if (member === undefined) continue; // The peer's metadata is ahead of ours, or behind.
      this.stats.messagesReceived++;
      if (isMessageOf(protocolOf(member.engine), message)) this.#deliver(member, message);
      else this.stats.messagesForeign++;
    }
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
      else if (!isRebuildMessage(message)) this.#memberNamed(group, message.to)?.onDropped(message);
    }
  }

  /** Like `#anyMemberNamed`, for the messages of engines, which neither a silent member (rule M10) nor a stopped one gets. */
  #memberNamed(name: GroupId, peer: ReplicaId): AnyMember | undefined {
    const member = this.#anyMemberNamed(name, peer);
    if (member === undefined || this.declared?.isWaiting(member.group) === true) return undefined;
    return this.repair.isSilent(member) || this.repair.isStopped(member.group) ? undefined : member;
  }

  /** Finds the member for a group's wire name in messages between this replica and `peer`. */
  #anyMemberNamed(name: GroupId, peer: ReplicaId): AnyMember | undefined {
    const group = this.system === null ? name : this.system.names.receivedFrom(peer, name);
    return group === null ? undefined : this.members.get(group);
  }

  #send(group: GroupId, message: EngineMessage): void {
    this.#outbox.add(group, message);
    this.#turns.wake();
  }

  /** Tells the peers that large values may stall this replica (keep-alive.ts). */
  onLargeData(): void {
    this.#keepAlive.onLargeData();
  }

  /** Runs `flush` once at the end of this turn (or of the next one, when none is running). */
  atTurnEnd(flush: () => void): void {
    this.#turns.atEnd(flush);
  }

  /** Calls `listener` when the replica becomes idle or active. */
  onIdle(listener: (isIdle: boolean) => void): void {
    this.#idleTicks.onIdle = listener;
  }

  /** @deprecated The released name of `admission`. */
  get gate(): ClusterAdmission {
    return this.admission;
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
    const certain = new KvorumError('draining', 'The replica stopped before it processed the request');
    for (const member of this.members.values()) member.stop(unknown, certain);
    this.#forwarding?.stop();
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
