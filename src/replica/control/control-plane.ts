import { parseGroupId, type GroupId, type ReplicaId } from '../../base/brand.js';
import type { Scheduler } from '../../base/scheduler.js';
import { NO_LIBRARIES } from '../../commands/libraries.js';
import { mergingIn } from '../../config/conflicts.js';
import type { KeyspaceConfig } from '../../config/topology.js';
import type { EngineMessage } from '../../engines/messages.js';
import type { Membership } from '../../engines/raft/membership.js';
import { SUPPORTED_LEVEL } from '../../state-machine/supported-level.js';
import type { Transport, TransportHandlers } from '../../transport/transport.js';
import { Accounts } from '../accounts/accounts.js';
import { SizeReports, SIZES_GROUP } from '../accounts/size-reports.js';
import { Departure } from '../departure.js';
import { isLeaderless, type AnyMember } from '../groups/any-member.js';
import { groupsOfTopology, membershipsOf } from '../groups/groups.js';
import type { LeaderlessMember } from '../groups/leaderless/member.js';
import type { ControlHost } from '../groups/member-factory.js';
import type { RaftMember } from '../groups/raft/member.js';
import { HEALTH_GROUP, PeerHealth } from '../peer-health.js';
import type { ReplicaOptions } from '../replica-options.js';
import { RackBook } from './placement/racks.js';
import { AddressBook } from './members/addresses/address-book.js';
import { openExchange } from './members/addresses/exchange.js';
import { AddressChangeGuard } from './members/addresses/change-guard.js';
import { AddressRecords } from './members/addresses/records.js';
import { ClusterAdmission } from './admission/admission.js';
import { readAdmitted } from './admission/claims.js';
import { History } from './admission/history.js';
import { FirstKeyspace } from './legacy/first-keyspace.js';
import { LateSystemGroup } from './legacy/late-system-group.js';
import { ClusterLevel } from './metadata/cluster-level.js';
import { Floors } from './metadata/floors.js';
import { Roster } from './members/roster.js';
import { DeclaredGroups } from './founding/declared/declared-groups.js';
import { Leadership } from './leaders/leadership.js';
import { KeptNumbers, NUMBERS_GROUP } from './catalog/kept-numbers.js';
import { MemberHeaps } from './members/member-heaps.js';
import { NoteKeeper } from './founding/note-keeper.js';
import { Repair, type MemberHost } from './repair/repair.js';
import { copiesOf } from './placement/first-placement.js';
import { SYSTEM_GROUP } from './metadata/records.js';
import { SYSTEM_CONFIG, SystemGroup, type SystemGroupOptions } from './metadata/system-group.js';
import { TaskList } from './task-list.js';
import { controlTasks } from './tasks.js';

/**
 * For how long after a stage of a removal the replica checks for the next one at every tick. At one check per heartbeat, the
 * stages would take longer than the notice leaves of a caller's timeout. A blocked removal costs nothing afterwards.
 */
const HURRY_MS = 5000;

/** The services of the replica's event loop that the control plane uses. None of the functions is called before `openGroups`. */
export interface EventLoop extends MemberHost {
  readonly scheduler: Scheduler;
  readonly startedMs: number;
  /** The cluster time, in milliseconds since 1970. */
  clusterMs(): number;
  /** Counts the forwarded requests that await a response. */
  forwarded(): number;
  /** Called before a member of a keyspace that the metadata names is created. */
  onKeyspace(config: KeyspaceConfig): void;
  onClusterMembers(ids: readonly ReplicaId[]): void;
  /** Called before the groups receive any message. */
  onBootstrapped(): void;
  /** Called when a member was replaced by its repair, or has begun or ceased to serve. */
  onRepairChanged(): void;
  /** Called when a damaged member was halted. */
  onHalted(): void;
  onFailed(error: unknown): void;
}

type Handshake = Omit<TransportHandlers, 'onMessages' | 'onPeerBlocked' | 'onPeerBusy' | 'onPeerDown' | 'onPeerUp'>;

/**
 * Decides which groups a replica holds and with which peers. It creates the parts of this directory, connects them to
 * each other, and runs their tasks (tasks.ts).
 */
export class ControlPlane {
  /** The peer links, without those to replicas that the cluster has not admitted. */
  readonly transport: Transport;
  readonly cluster: Roster;
  readonly addresses: AddressBook;
  readonly racks: RackBook;
  /** Null for a replica that exchanges no addresses. */
  readonly addressGuard: AddressChangeGuard | null;
  readonly admission: ClusterAdmission;
  readonly level: ClusterLevel;
  readonly note: NoteKeeper;
  readonly repair: Repair;
  readonly accounts: Accounts;
  readonly departure: Departure;
  readonly health: PeerHealth;
  readonly numbers: KeptNumbers;
  /** Null until `openGroups`, and for a replica that knows only the keyspaces of its topology. */
  system: SystemGroup | null = null;
  /** Null without a system group. */
  declared: DeclaredGroups | null = null;
  readonly #options: ReplicaOptions;
  readonly #loop: EventLoop;
  readonly #leadership: Leadership;
  readonly #heaps: MemberHeaps;
  readonly #sizeReports: SizeReports;
  readonly #merging: ReadonlySet<string>;
  #tasks: TaskList | null = null;
  /** Null without a system group. */
  #floors: Floors | null = null;
  readonly #firstKeyspace: FirstKeyspace;
  readonly #history: History;
  /** The time until which a removal keeps the replica ticking; null if none does. */
  #hurriesUntilMs: number | null = null;
  /** The members that the leaderless groups have last been given. */
  #followed: readonly ReplicaId[] = [];
  /** True from `#checkPeers` until its pass over all groups, so that the changes of hundreds of groups share one pass. */
  #arePeersStale = false;

  constructor(given: ReplicaOptions, loop: EventLoop) {
    const { self, topology } = given;
    this.#loop = loop;
    this.departure = new Departure(self, loop.clock);
    this.#leadership = new Leadership({
      self,
      clock: loop.clock,
      avoided: () => [...(this.system?.reconciler.departing ?? []), ...this.health.slow],
    });
    this.health = new PeerHealth({
      self,
      clock: loop.clock,
      peers: () => this.cluster.ids.filter((id) => id !== self && this.transport.isUp(id)),
      send: (report) => loop.send(HEALTH_GROUP, report),
    });
    this.repair = this.#createRepair(given);
    this.transport = given.wrapLinks?.(this.repair.links) ?? this.repair.links;
    const options = (this.#options = { ...given, transport: this.transport });
    const groups = { members: loop.members, isRebuilding: (group: GroupId) => this.repair.isRebuilding(group) };
    const isLate = (group: GroupId): boolean => this.declared?.isLate(group) === true;
    this.#firstKeyspace = new FirstKeyspace({ ...groups, topology, isLate });
    this.cluster = new Roster({
      ...groups,
      topology,
      firstKeyspace: this.#firstKeyspace,
      isUnfounded: () => this.admission.servesUnfounded,
    });
    this.#history = new History({ ...options, ...groups, roster: this.cluster, onChanged: () => this.#checkPeers() });
    this.note = new NoteKeeper(self, topology, options.note);
    this.#merging = mergingIn(topology);
    this.level = this.#createLevel();
    this.addresses = new AddressBook({ ...options, onChanged: () => this.#checkPeers() });
    this.racks = new RackBook(topology);
    this.admission = this.#createAdmission();
    this.addressGuard = options.exchangesAddresses === true ? this.#createAddressGuard() : null;
    this.#heaps = new MemberHeaps(options);
    this.accounts = this.#createAccounts();
    this.#sizeReports = this.#createSizeReports();
    this.numbers = new KeptNumbers({
      ...options,
      hasSystemGroup: options.hasSystemGroup === true,
      clock: loop.clock,
      peers: () => this.cluster.ids.filter((id) => id !== self && this.transport.isUp(id)),
      send: (claims) => loop.send(NUMBERS_GROUP, claims),
    });
  }

  #createRepair(options: ReplicaOptions): Repair {
    const loop = this.#loop;
    return new Repair(options, {
      ...loop,
      leadership: this.#leadership,
      level: () => this.level,
      admission: () => this.admission,
      system: () => this.system,
      copiesOf: (config) => copiesOf(config, this.cluster.ids.length, this.regions),
      connected: (member) => this.#connect(member),
      nameFor: (peer, group) => this.nameFor(peer, group),
      onChanged: () => this.#onMembersReplaced(),
    });
  }

  #onMembersReplaced(): void {
    this.#onGroupsChanged();
    this.#loop.onRepairChanged();
  }

  #createLevel(): ClusterLevel {
    const options = this.#options;
    return new ClusterLevel({
      ...options,
      supported: options.supportedLevel ?? SUPPORTED_LEVEL,
      clock: this.#loop.clock,
      members: () => this.cluster.ids,
      role: () => this.cluster.caughtUpRole(options.self),
      onRaised: () => {
        this.#checkPeers(); // Cuts the links to older builds.
        for (const member of this.#loop.members.values()) if (!isLeaderless(member)) member.groupLevel.check();
      },
    });
  }

  #createAdmission(): ClusterAdmission {
    return new ClusterAdmission({
      ...this.#options,
      addresses: this.addresses,
      history: this.#history,
      roster: this.cluster,
      memberships: () => [
        ...this.cluster.counting.flatMap(membershipsOf),
        ...(this.system ? [this.system.reconciler.awaited] : []),
      ],
      committed: () => this.cluster.counting.map(({ memberships }) => memberships.committed.membership),
      isCurrent: () => this.system?.member.caughtUp ?? this.cluster.caughtUpRole(this.#options.self) !== null,
      onBootstrapped: (membership) => this.#form(membership),
      admittedFor: (id) => (this.system?.member.closed === false ? readAdmitted(this.system.member.reader, id) : null),
      onPeersChanged: () => this.#checkPeers(),
      onFailed: (error) => this.#loop.onFailed(error),
      onDirectoryReplaced: (peer) => {
        for (const member of this.raftMembers) member.onDirectoryReplaced(peer);
      },
    });
  }

  #createAddressGuard(): AddressChangeGuard {
    return new AddressChangeGuard({
      ...this.#options,
      clock: this.#loop.clock,
      members: this.#loop.members,
      leadership: this.#leadership,
      voters: () => this.system?.member.memberships.latest.membership.voters ?? [],
      records: () => this.system?.records ?? [],
      droppedGroup: () => this.declared?.droppedGroup,
      unjoinedGroup: () => this.declared?.unjoinedGroup,
      retiredSince: (revision) => this.declared?.retiredSince(revision),
      send: (message) => this.#loop.send(SYSTEM_GROUP, message),
    });
  }

  #createLateSystem(system: RaftMember): LateSystemGroup {
    return new LateSystemGroup({
      ...this.#options,
      system,
      firstKeyspace: this.#firstKeyspace,
      isRebuilding: () => this.repair.isRebuilding(SYSTEM_GROUP),
      send: (message) => this.#loop.send(SYSTEM_GROUP, message),
    });
  }

  #createAccounts(): Accounts {
    const { hasSystemGroup = false, prng, topology } = this.#options;
    const leaderlessBytes = (keyspace: string): number =>
      this.#leaderless
        .filter(({ group, reader }) => parseGroupId(group).keyspace === keyspace && reader.size > 0)
        .reduce((sum, { checkpoint }) => sum + checkpoint.dataBytes, 0);
    return new Accounts({
      topology,
      hasSystemGroup,
      startMs: this.#loop.startedMs,
      requestTimeoutMs: topology.timing.requestTimeoutMs,
      prng,
      ask: (query) => this.#sizeReports.ask(query),
      leaderlessBytes,
    });
  }

  #createSizeReports(): SizeReports {
    const { self, transport } = this.#options;
    return new SizeReports({
      self,
      accounts: this.accounts,
      peers: () => this.cluster.ids.filter((id) => id !== self && transport.isUp(id)),
      send: (message) => this.#loop.send(SIZES_GROUP, message),
    });
  }

  /** Creates the members of all groups that this replica holds, each through `Repair.open`, and lists the tasks. */
  openGroups(): void {
    const { hasSystemGroup = false, self, storage, topology } = this.#options;
    const loop = this.#loop;
    const { members } = loop;
    const start = { membership: this.admission.membership, isUnformed: !this.admission.open };
    if (hasSystemGroup) {
      const system = this.repair.open(SYSTEM_GROUP, SYSTEM_CONFIG, start) as RaftMember;
      this.cluster.system = system;
      const floors = (this.#floors = new Floors(system, () => loop.clusterMs()));
      this.declared = this.#createDeclared(system, floors);
      this.declared.open();
      members.set(SYSTEM_GROUP, system);
      this.system = this.#createSystemGroup(system, this.declared, floors);
      this.#followDeparture();
    } else {
      for (const { config, group } of groupsOfTopology(topology, () => true))
        members.set(group, this.repair.open(group, config, start));
    }
    this.#history.open();
    storage.onDamaged(({ error, foundBy, group }) => {
      // A store that no longer compacts would stall its writes.
      if (!this.repair.onDamaged(group, error) && foundBy === 'compaction') loop.onFailed(error);
    });
    const guarded = (action: () => void): void => loop.guarded(action);
    const tasks = controlTasks({
      self,
      members,
      guarded,
      admission: this.admission,
      history: this.#history,
      level: this.level,
      repair: this.repair,
      system: this.system,
      lateSystem: this.system && this.#createLateSystem(this.system.member),
      addressGuard: this.addressGuard,
      leadership: this.#leadership,
      sizeReports: this.#sizeReports,
      health: this.health,
      numbers: this.numbers,
      isAvailable: (id) => (id === self || this.transport.isUp(id)) && !this.departure.includes(id),
      isManual: (keyspace) => this.#isManual(keyspace),
      addressRecords: new AddressRecords(self, this.addresses, (peer) => this.transport.isUp(peer)),
      checkLevel: () => this.checkLevel(),
      keepNote: () => this.#keepNote(),
      followDeparture: () => this.#followDeparture(),
      memberNamed: (name, peer) => this.#memberNamed(name, peer),
    });
    this.#tasks = new TaskList(tasks, guarded);
  }

  #isManual(keyspace: string): boolean {
    const created = this.system?.records.map(({ config }) => config) ?? [];
    const known = [...this.#options.topology.keyspaces, ...created].find(({ name }) => name === keyspace);
    const config = known ?? this.declared?.adopted.get(keyspace);
    return config?.engine === 'semisync' && config.promotion === 'manual';
  }

  /** The callbacks with which the metadata opens and closes members. */
  #lifecycle(): Pick<SystemGroupOptions, 'closed' | 'connected' | 'create' | 'members' | 'onFailed'> {
    const loop = this.#loop;
    return {
      members: loop.members,
      create: (group, config, start) => {
        loop.onKeyspace(config);
        return this.repair.open(group, config, start);
      },
      closed: (group) => {
        loop.forget(group);
        // The group may have been the last one that listed a removed replica.
        if (this.cluster.committed?.removed.some((id) => this.transport.isUp(id)) === true) this.#checkPeers();
      },
      connected: (member) => this.#connect(member),
      onFailed: (error) => loop.onFailed(error),
    };
  }

  #createDeclared(system: RaftMember, floors: Floors): DeclaredGroups {
    return new DeclaredGroups({
      ...this.#options,
      ...this.#lifecycle(),
      system,
      floors,
      admission: this.admission,
      isRebuilding: (group) => this.repair.isRebuilding(group),
      isReplacement: () => this.repair.isReplacement,
      onSkipped: (group) => this.repair.onSkipped(group),
      onChanged: () => this.#onGroupsChanged(),
    });
  }

  #createSystemGroup(system: RaftMember, declared: DeclaredGroups, floors: Floors): SystemGroup {
    return new SystemGroup({
      ...this.#options,
      ...this.#lifecycle(),
      system,
      declared,
      floors,
      racks: this.racks,
      clock: this.#loop.clock,
      scheduler: this.#loop.scheduler,
      leadership: this.#leadership,
      regionOf: (replica) => this.addresses.regionOf(replica),
      serves: (group) => this.repair.serves(group),
      lost: this.repair,
      onReplaced: () => this.#onMembersReplaced(),
      isLost: (child) => this.repair.isLost(child),
      onPrepared: (children) => this.repair.onPrepared(children),
      clusterMembership: () => this.cluster.committed,
      firstKeyspace: () => this.#firstKeyspace.member?.memberships.committed.membership ?? null,
      isUp: (replica) => this.transport.isUp(replica),
      links: () => this.transport.status(),
      departure: this.departure,
      onIntents: () => {
        this.#followDeparture(); // A binding fence must hold from this entry on.
        this.#tasks?.wake('membership changes');
        if (this.departure.departing.length > 0) this.#hurriesUntilMs = this.#loop.clock.monotonicMs() + HURRY_MS;
        this.#checkPeers();
      },
      forwarded: () => this.#loop.forwarded(),
    });
  }

  /** The services that members get from the control plane. */
  memberHost(): ControlHost {
    const { repair } = this;
    return {
      level: this.level,
      systemGroup: SYSTEM_GROUP,
      mayLackWrites: (group) => repair.isRebuilding(group) || repair.awaitsPeers,
      merges: (keyspace) => this.merges(keyspace),
      rewindId: (keyspace) => this.system?.rewinds.closing(keyspace) ?? 0,
      maySettle: (group) => repair.serves(group) && this.system?.isSteady(group) !== false,
      onJoinsLate: (group) =>
        this.#loop.guarded(() => {
          this.checkLevel(); // Repair needs the peer's feature level, and its digest may precede the next tick.
          repair.onJoinsLate(group);
        }),
      onFailed: (group, error) => {
        if (!repair.contain(group, error)) this.#loop.onFailed(error);
      },
      expectsHandover: (group, damage) => repair.onDamaged(group, damage) && repair.expectsHandover(group),
      halts: (group, error) => repair.halt(group, error),
      onMembership: () => this.#checkPeers(),
      regions: this.addresses,
      racks: this.racks,
      clusterMembers: () => this.cluster.ids,
      boundFoldersOf: (peer) => this.admission.foldersOf(peer),
      isVoter: () => this.cluster.ownStatus === 'voter',
      smallestHeapBytes: (group) => this.#smallestHeapBytesIn(group),
      accounts: this.accounts,
      floorOf: (keyspace) => (this.#floors === null ? 0 : this.#floors.of(keyspace)),
      isArchived: () => this.system?.isArchived === true,
      libraries: () => this.system?.libraries.current ?? NO_LIBRARIES,
    };
  }

  /** The transport's handlers that decide which peers connect. Call it once, just before the transport starts. */
  handshake(): Handshake {
    const { addresses, admission, addressGuard: guard, declared } = this;
    const loop = this.#loop;
    return {
      levels: this.level.handshake(),
      heaps: this.#heaps,
      addresses:
        guard === null ? undefined : openExchange({ addresses, admission, declared, links: this.repair.links, guard }),
      onBootstrap: (message) => loop.guarded(() => admission.onBootstrap(message)),
      histories: {
        own: () => this.#history.id,
        onNotice: (peer, id) => loop.guarded(() => admission.onHistory(peer, id)),
      },
      admits: (peer, folder, credentials) => admission.admits(peer, folder, credentials),
      refusalText: (peer, code) => admission.refusalText(peer, code),
      onHandshake: (...handshake) => loop.guarded(() => admission.onHandshake(...handshake)),
      isAwaited: (peer) => this.system?.isAwaited(peer) === true,
      knownDirectoryIdOf: (peer) => admission.foldersOf(peer)[0] ?? null,
      onDisowned: (by) => loop.guarded(() => admission.onDisowned(by)),
      onDialFailed: (peer, isAbsent) => loop.guarded(() => admission.onDialFailed(peer, isAbsent)),
      onRefused: (by, code, text) => {
        loop.guarded(() => admission.onRefused(by, code, text));
        if (code === 'removed_replica') for (const member of loop.members.values()) member.onRemoved();
      },
    };
  }

  /** Call it once the transport has started. */
  start(): void {
    const { clock } = this.#loop;
    this.#onMembership(); // The memberships in the log may be newer than the topology.
    if (this.repair.isReplacement) this.admission.onReplacement();
    this.admission.start(clock.monotonicMs());
    this.checkLevel();
  }

  tick(nowMs: number): void {
    this.accounts.nowMs = nowMs;
    if (nowMs >= (this.#hurriesUntilMs ?? Infinity)) this.#hurriesUntilMs = null;
    this.#tasks?.tick(nowMs);
    if (this.cluster.ids !== this.#followed) this.#checkPeers();
  }

  /** Sees each message of a group before its member does. Returns whether the message is for the control plane. */
  onMessage(from: ReplicaId, name: GroupId, message: EngineMessage): boolean {
    if (this.#history.id === null) this.#loop.guarded(() => this.admission.onCounted(from));
    return this.#tasks?.onMessage(from, name, message) ?? false;
  }

  onLinkChanged(peer: ReplicaId, isUp: boolean): void {
    this.#tasks?.onLinkChanged(peer, isUp);
  }

  /** False while the replica must keep ticking although its groups are quiescent. */
  get isSettled(): boolean {
    const { firstContact, open } = this.admission;
    if (this.#hurriesUntilMs !== null) return false;
    return open && firstContact.isOver && !this.repair.isBusy && !this.cluster.keepsAbsent;
  }

  /** The number of regions that have a member. */
  get regions(): number {
    return new Set(this.cluster.ids.map((id) => this.addresses.regionOf(id))).size;
  }

  /** The Raft members, with that of the system group. */
  get raftMembers(): readonly RaftMember[] {
    return [...this.#loop.members.values()].filter((member) => member.engine === 'raft');
  }

  get #leaderless(): readonly LeaderlessMember[] {
    return [...this.#loop.members.values()].filter(isLeaderless);
  }

  smallestHeapBytes(): number {
    return this.#heaps.smallestBytes(this.cluster.ids.map((id) => ({ id })));
  }

  #smallestHeapBytesIn(group: GroupId): number {
    const member = this.#loop.members.get(group);
    if (member === undefined) return this.#heaps.smallestBytes([]);
    if (isLeaderless(member)) return this.#heaps.smallestBytes(member.core.members.map((id) => ({ id })));
    return this.#heaps.smallestBytes(member.memberships.latest.membership.members);
  }

  merges(keyspace: string): boolean {
    return this.#merging.has(keyspace) || this.system?.merging.has(keyspace) === true;
  }

  /** The group's name in messages to the peer; null if the peer is not a member. */
  nameFor(peer: ReplicaId, group: GroupId): GroupId | null {
    return this.system === null ? group : this.system.names.sentTo(peer, group);
  }

  /** Like `#memberNamed`, for the messages of engines, which neither a silent member (rule M10) nor a stopped one gets. */
  activeMemberNamed(name: GroupId, peer: ReplicaId): AnyMember | undefined {
    const member = this.#memberNamed(name, peer);
    if (member === undefined || this.declared?.isWaiting(member.group) === true) return undefined;
    if (!this.admission.open && !isLeaderless(member)) return undefined;
    return this.repair.isSilent(member) || this.repair.isStopped(member.group) ? undefined : member;
  }

  /** Finds the member for a group's wire name in messages between this replica and `peer`. */
  #memberNamed(name: GroupId, peer: ReplicaId): AnyMember | undefined {
    const group = this.system === null ? name : this.system.names.receivedFrom(peer, name);
    return group === null ? undefined : this.#loop.members.get(group);
  }

  /** Raises the feature level if possible. Skipped while the members are unknown: before the bootstrap, or before this replica is added. */
  checkLevel(): void {
    if (this.level.isFinal || !this.admission.open) return;
    if (['voter', 'learner'].includes(this.cluster.ownStatus)) this.level.check();
  }

  #connect(member: AnyMember): void {
    for (const { connected, peer } of this.transport.status()) if (connected) member.onPeerUp(peer);
  }

  #form(membership: Membership): void {
    const { members } = this.#loop;
    this.level.onBootstrapped(membership.voters);
    if (membership.voters.length > 0) this.cluster.onFounded();
    this.#loop.onBootstrapped();
    const raft = this.raftMembers;
    for (const member of [...raft, ...[...members.values()].filter((each) => each.engine === 'semisync')]) {
      if (!this.repair.isRebuilding(member.group)) member.form(membership);
    }
    // Leaderless groups may have no other way to learn their members; Raft groups know theirs from the log.
    if (members.size > raft.length) this.#checkPeers();
  }

  #onGroupsChanged(): void {
    this.#loop.members.version++; // The groups that decide the membership may be others now.
    this.#checkPeers();
  }

  /** Schedules `#onMembership` for later: closing a link calls into the members, which must not happen re-entrantly. */
  #checkPeers(): void {
    this.#arePeersStale = true;
    this.#loop.scheduler.nextTurn(() => {
      if (this.#arePeersStale) this.#loop.guarded(() => this.#onMembership());
    });
  }

  #onMembership(): void {
    const { self } = this.#options;
    this.#arePeersStale = false;
    this.#keepNote();
    this.admission.onMembership();
    const members = (this.#followed = this.cluster.ids);
    this.#loop.onClusterMembers(members);
    // A joining replica replays memberships from before its addition, which do not mean its removal.
    if (!members.includes(self) && this.cluster.ownStatus === 'unknown') return;
    for (const member of this.#leaderless) {
      if (!members.includes(self)) member.onRemoved();
      else if (this.system?.isPlaced(member.group) !== true) member.onMembers(members);
      // An engine ignores the link of a replica that is not its member yet, and would never gossip over it.
      for (const peer of member.core.members)
        if (this.transport.isUp(peer) && !member.core.isConnected(peer)) member.onPeerUp(peer);
    }
  }

  #followDeparture(): void {
    if (this.system === null) return;
    const { member, reconciler } = this.system;
    const { departing, fence, graceMs, isLeading, isQueued } = reconciler;
    this.departure.follow({
      departing,
      fence,
      graceMs,
      isLeading,
      isQueued,
      isRemoved: member.membershipStatus === 'removed',
    });
  }

  #keepNote(): void {
    const system = this.system?.member;
    const members = [system, this.#firstKeyspace.member].flatMap(
      (of) => of?.memberships.latest.membership.members ?? [],
    );
    const isCurrent = system?.caughtUp === true && !this.repair.isRebuilding(SYSTEM_GROUP);
    this.note.follow(
      members.map(({ id }) => id),
      isCurrent,
      this.#loop.clock.monotonicMs(),
    );
  }
}
