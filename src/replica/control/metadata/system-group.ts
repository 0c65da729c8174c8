import { parseGroupId, sharedGroupId, type GroupId, type ReplicaId, type Revision } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { KvorumError } from '../../../base/errors/error.js';
import type { Logger } from '../../../base/logger.js';
import type { Scheduler } from '../../../base/scheduler.js';
import { isMerging } from '../../../config/conflicts.js';
import { withReadsInForce } from '../../../config/stored-reads.js';
import type { KeyspaceConfig, OrderedKeyspaceConfig, Topology } from '../../../config/topology.js';
import { UNKNOWN_MEMBERSHIP, type Membership } from '../../../engines/raft/membership.js';
import type { Storage } from '../../../storage/storage.js';
import { isLeaderless, type AnyMember } from '../../groups/any-member.js';
import { isOfRecord, type MemberStart } from '../../groups/groups.js';
import { RaftKeyspace, type KeyspaceOptions } from '../../groups/raft/keyspace.js';
import type { RaftMember } from '../../groups/raft/member.js';
import type { Consistency, ReadOptions, ReadWaiter } from '../../router.js';
import type { UnavailablePartition } from '../../system-control.js';
import { DatabaseLeaders } from '../leaders/database-leaders.js';
import { NO_CLAIMS, readClaims, type Claims } from '../catalog/database-numbers.js';
import { DeadReplicas } from '../placement/dead-replicas.js';
import { DroppedGroups } from './dropped-groups.js';
import { candidatesOf } from '../placement/first-placement.js';
import { ChildElections } from '../leaders/child-elections.js';
import type { Floors } from './floors.js';
import { GroupNames } from './group-names.js';
import { LogTails } from '../../groups/common/log-tails.js';
import type { Drop } from '../../system-control.js';
import { hasArchive, readDrops, readHurry } from './archive-notes.js';
import { AppliedLibraries } from '../catalog/library-records.js';
import { MoveDriver } from '../placement/move-driver.js';
import { PartitionRecovery, type LostCopies } from '../placement/partition-recovery.js';
import { rackStatement, readRack, type RackBook } from '../placement/racks.js';
import { Rebalancer } from '../placement/rebalancer.js';
import { RecordStore, submitTo } from './record-store.js';
import {
  groupBetween,
  groupsOfRecord,
  isGroupOf,
  participantsOf,
  preparedGroups,
  readDrained,
  readRecords,
  startOf,
  strandedOf,
  type PlacedRecord,
} from './records.js';
import { formerLayoutOf } from '../splits/former-parents.js';
import { KeptParents } from '../splits/kept-parents.js';
import { Splitter, type SplitterOptions } from '../splits/splitter.js';
import type { DeclaredGroups } from '../founding/declared/declared-groups.js';
import type { Leadership } from '../leaders/leadership.js';
import { Reconciler, type ReconcilerOptions } from '../members/reconciler.js';
import { isAwaited } from '../members/stages.js';
import { Rewinds } from './rewinds.js';

/** Polling interval of a split while writes are held. */
const STEP_MS = 2;
/** The time in which the groups of a new keyspace elect leaders, and hand over to the preferred ones. */
const BEGINNING_MS = 15_000;

export const SYSTEM_CONFIG: OrderedKeyspaceConfig = {
  name: '~system',
  engine: 'raft',
  partitions: 1,
  reads: 'linearizable',
};

export interface SystemGroupOptions extends Pick<SplitterOptions, 'isLost' | 'onPrepared'> {
  readonly system: RaftMember;
  readonly declared: Pick<DeclaredGroups, 'adopted' | 'check' | 'follow' | 'isUnrecorded'>;
  readonly floors: Floors;
  readonly racks: RackBook;
  readonly self: ReplicaId;
  /** This replica's members; the system group adds and removes entries. */
  readonly members: Map<GroupId, AnyMember>;
  readonly clock: Clock;
  readonly leadership: Leadership;
  create(group: GroupId, config: KeyspaceConfig, start: MemberStart): AnyMember;
  /** Tells the event loop that a member gets no more turns. */
  closed(group: GroupId): void;
  /** Called when a group has got a new member in place of a stopped one. */
  onReplaced(): void;
  /** Reports to a new member which peers are connected. */
  connected(member: AnyMember): void;
  readonly storage: Pick<Storage, 'checkpoint' | 'closeCheckpoint' | 'forget' | 'groups' | 'log'>;
  readonly scheduler: Scheduler;
  onFailed(error: unknown): void;
  /** The roster's committed membership. */
  clusterMembership(): Membership | null;
  readonly firstKeyspace: ReconcilerOptions['firstKeyspace'];
  isUp(replica: ReplicaId): boolean;
  regionOf(replica: ReplicaId): string | null;
  readonly links: ReconcilerOptions['links'];
  readonly departure: ReconcilerOptions['departure'];
  readonly disks?: ReconcilerOptions['disks'];
  /** Called when the joining or leaving replicas have changed. */
  onIntents(): void;
  /** Whether the local member serves its group. One under repair takes no part in moves and splits. */
  serves?(group: GroupId): boolean;
  readonly lost?: LostCopies;
  /** Counts the forwarded requests that await a response. */
  readonly forwarded: () => number;
  readonly topology: Pick<Topology, 'keyspaces' | 'memory' | 'repair' | 'replicas' | 'timing'>;
  readonly logger: Logger;
}

/**
 * This replica's view of the system group, which stores the cluster metadata. It follows the keyspace records: it opens
 * and closes the local members of their groups, and drives this replica's part of splits, moves and membership changes.
 * Members are added and removed only between turns.
 */
export class SystemGroup {
  readonly member: RaftMember;
  /** Called when the system group has applied new entries. */
  onApplied: () => void = () => undefined;
  /** Called when the keyspace records have been reloaded. */
  onChanged: () => void = () => undefined;
  /** As `SplitterOptions.isOpening`; set by the routing. */
  isOpening: (keyspace: string) => boolean = () => false;
  /** Whether a peer has yet to catch up after its return; set by the routing. */
  isReturning: (peer: ReplicaId) => boolean = () => false;
  /** As `ReconcilerOptions.isForwardingWrites`; set by the routing. */
  isForwardingWrites: () => boolean = () => false;
  /** As `SplitterOptions.isRoutingWrites`; set by the routing. */
  isRoutingWrites: (keyspace: string) => boolean = () => false;
  /** Called periodically while this replica leads the system group. */
  onLeading: () => void = () => undefined;
  /** Called at each tick while this replica keeps up with the system group. */
  onCaughtUp: () => void = () => undefined;
  /** The claimed database numbers, as of `records`. */
  claims: Claims = NO_CLAIMS;
  /** The names of the keyspaces whose record has `conflicts: merge`. */
  merging: ReadonlySet<string> = new Set();
  /** The latest drops of keyspaces, as of `records`. */
  drops: readonly Drop[] = [];
  /** True if an archiver has reported to the cluster, and its archive is not forgotten. */
  isArchived = false;
  hurryUntilMs = 0;
  readonly rewinds: Rewinds;
  readonly tails = new LogTails();
  readonly #options: SystemGroupOptions;
  readonly store: RecordStore;
  readonly floors: Floors;
  readonly dead: DeadReplicas;
  readonly recovery: PartitionRecovery;
  readonly libraries: AppliedLibraries;
  /** The wire names of this replica's groups. */
  readonly names = new GroupNames();
  readonly reconciler: Reconciler;
  readonly databaseLeaders: DatabaseLeaders;
  readonly moves: MoveDriver;
  readonly #rebalancer: Rebalancer;
  readonly #splitter: Splitter;
  readonly #childElections: ChildElections;
  readonly #dropped: DroppedGroups;
  readonly #parents: KeptParents;
  #hasStatedRack = false;
  #isPollScheduled = false;
  #revision = 0;
  /** Whether the data of groups that were dropped while this replica was down has been handed over for deletion. */
  #isClean = false;
  /** The times at which this replica saw keyspaces being created, by name. */
  readonly #createdMs = new Map<string, number>();
  #records: readonly PlacedRecord[] = [];
  /** The participants of each local group that is a placed partition. */
  readonly #placed = new Map<GroupId, readonly ReplicaId[]>();
  /** Groups that this replica takes part in without holding the partition, as the destination or source of a move. */
  readonly #inTransit = new Set<GroupId>();

  constructor(options: SystemGroupOptions) {
    this.#options = options;
    this.member = options.system;
    this.floors = options.floors;
    this.databaseLeaders = new DatabaseLeaders(options);
    this.store = new RecordStore(options.system);
    this.rewinds = new Rewinds({ ...options, store: this.store, whenFollowed: (then) => this.whenFollowed(then) });
    this.libraries = new AppliedLibraries(options.system);
    const cluster = (): Membership | null =>
      options.clusterMembership() ?? options.system.memberships.committed.membership;
    const members = {
      get: (group: GroupId) => (options.serves?.(group) === false ? undefined : options.members.get(group)),
    };
    const excused: DeadReplicas['excused'] = (record, partition) => this.dead.excused(record, partition);
    this.moves = new MoveDriver({ ...options, members, store: this.store, cluster, excused });
    const isUp = (replica: ReplicaId): boolean => this.isUp(replica);
    this.#splitter = new Splitter({
      ...options,
      members,
      store: this.store,
      isUp,
      isOpening: (keyspace) => this.isOpening(keyspace),
      isRoutingWrites: (keyspace) => this.isRoutingWrites(keyspace),
      electionMs: options.topology.timing.electionTimeoutMs[1],
    });
    this.#childElections = new ChildElections(options);
    this.#dropped = new DroppedGroups(options);
    this.#parents = new KeptParents({
      ...options,
      store: this.store,
      delete: (group, closed) => this.#dropped.delete(group, closed),
    });
    const placing = {
      store: this.store,
      isUp,
      candidates: () => candidatesOf(cluster() ?? UNKNOWN_MEMBERSHIP, options.topology, [], this),
    };
    this.dead = new DeadReplicas({ ...options, ...placing, awaitedBySplit: (record) => this.awaitedBySplit(record) });
    this.#rebalancer = new Rebalancer({ ...placing, dead: this.dead });
    this.recovery = new PartitionRecovery({
      ...options,
      ...placing,
      cluster: () => cluster() ?? UNKNOWN_MEMBERSHIP,
      hasOnlyParent: (record, partition) => this.#parents.standsIn(record, partition),
      adoptParent: (record, partition) => this.#adoptParent(record, partition),
    });
    this.reconciler = new Reconciler({
      ...options,
      ...placing,
      records: () => this.#records,
      isPlaced: (group) => this.isPlaced(group),
      isUnrecorded: (group) => options.declared.isUnrecorded(group),
      isForwardingWrites: () => this.isForwardingWrites(),
    });
    this.rewinds.follow();
    this.#follow();
  }

  /** Whether the replica is connected; true for this replica itself. */
  isUp(replica: ReplicaId): boolean {
    return replica === this.#options.self || this.#options.isUp(replica);
  }

  /** Whether the replica's addition is recorded, and its first start is not yet overdue. */
  isAwaited(replica: ReplicaId): boolean {
    return isAwaited(this.reconciler, replica);
  }

  /**
   * Whether the member is of a keyspace that was created at run time, and has yet to begin here. False for a member that
   * catches up with the data of an earlier run, for which a rolling restart must wait.
   */
  isBeginning(member: AnyMember): boolean {
    if (isLeaderless(member) ? member.isServing : member.caughtUp) return false;
    const record = this.#records.find((each) => isGroupOf(each, member.group));
    const isDeclared = this.#options.topology.keyspaces.some(({ name }) => name === record?.config.name);
    if (record === undefined || record.isSplit === true || isDeclared) return false;
    const ageMs = this.#options.clock.monotonicMs() - (this.#createdMs.get(record.config.name) ?? -Infinity);
    if (ageMs < BEGINNING_MS) return true;
    if (isLeaderless(member)) return member.status().state === 'starting' && member.reader.size === 0;
    return member.term === 0;
  }

  /** The placed partitions that cannot go on with the holders that are up. */
  get unavailable(): readonly UnavailablePartition[] {
    // Probes may outlast the storage of a replica that has failed.
    return this.member.closed ? [] : this.recovery.unavailable(this.#records);
  }

  /** The keyspace records that this replica has applied. */
  get records(): readonly PlacedRecord[] {
    return this.#records;
  }

  /** The declared keyspaces that this replica holds although its topology lacks them. */
  get adopted(): ReadonlyMap<string, KeyspaceConfig> {
    return this.#options.declared.adopted;
  }

  /** Whether the members are those of the applied metadata. */
  get isFollowed(): boolean {
    return this.#revision === this.member.revision;
  }

  /** The drained replicas, which are to hold no partitions. */
  get drained(): readonly ReplicaId[] {
    return this.member.closed ? [] : readDrained(this.member.reader);
  }

  regionOf(replica: ReplicaId): string | null {
    return this.#options.regionOf(replica);
  }

  /** The rack that the replica has stated for itself; null if it has stated none. */
  statedRack(replica: ReplicaId): string | null {
    return readRack(this.member.reader, replica);
  }

  /** Learners are included, because a promotion changes no revision. */
  #followRacks(): void {
    const { racks, topology } = this.#options;
    const { membership } = this.member.memberships.latest;
    const voters = membership.members.map(({ id }) => id);
    racks.follow(candidatesOf({ ...membership, voters }, topology, [], this));
  }

  /** Records this replica's rack, once per run. A failure is retried at the next tick. */
  #stateRack(): void {
    const { self, topology } = this.#options;
    const rack = topology.replicas.find(({ id }) => id === self)?.rack ?? null;
    this.#hasStatedRack = true;
    if (rack === this.statedRack(self)) return;
    submitTo(this.member, { operations: [rackStatement(self, rack)] }).catch(() => (this.#hasStatedRack = false));
  }

  /** The replicas that the split of the keyspace waits for. */
  awaitedBySplit(record: PlacedRecord): readonly ReplicaId[] {
    return this.#splitter.awaited(record);
  }

  /** The parents of running splits whose children this replica has reported as prepared, and has lost since. */
  get unbacked(): readonly GroupId[] {
    return this.#records.flatMap((record) => this.#splitter.unbacked(record));
  }

  /** Whether a leaderless keyspace under a write hold still accepts writes in flight from other replicas. */
  takesForwarded(created: Revision): boolean {
    return this.#splitter.takesForwarded(created);
  }

  /** Whether a partition, by default each, accepts writes again after a cancelled split. */
  isReopened(record: PlacedRecord, partition?: number): boolean {
    return this.#splitter.isReopened(record, partition);
  }

  /** Whether the group's members come from an assignment, instead of being all replicas of the cluster. */
  isPlaced(group: GroupId): boolean {
    return this.#placed.has(group);
  }

  /** Whether the metadata gives `peer` a copy of the local group. */
  isSharedWith(group: GroupId, peer: ReplicaId): boolean {
    return this.#placed.get(group)?.includes(peer) ?? true;
  }

  /** Whether this replica holds the group's partition; false while it moves to or from here, and others serve it. */
  holds(group: GroupId): boolean {
    return !this.#inTransit.has(group);
  }

  /** Whether a write of the local member is sure to stay in the group: no split holds writes, and the partition is held here. */
  isSteady(group: GroupId): boolean {
    return (
      this.holds(group) &&
      !this.#records.some((record) => record.splitting?.isHeld === true && isGroupOf(record, group))
    );
  }

  /** Does the periodic work of the system group's leader. */
  coordinate(): void {
    this.#rebalancer.check(this.#records); // Replicas may have reconnected.
    this.onLeading();
  }

  /** Follows the metadata, and advances splits. It may add and remove members, so it must be called between turns. */
  tick(): void {
    const nowMs = this.#options.clock.monotonicMs();
    this.#advance(nowMs);
    if (this.member.caughtUp && this.isFollowed) {
      if (!this.#isClean) this.#removeDropped();
      if (!this.#hasStatedRack) this.#stateRack();
      if (this.#options.declared.check(this.reconciler)) this.onChanged();
      this.onCaughtUp();
    }
    if (this.isFollowed) this.#parents.check(this.#records);
    this.#dropped.check(nowMs);
    this.tails.expire(nowMs);
  }

  /** Calls `then` once the applied metadata has taken effect here, outside a turn because members may change. */
  whenFollowed(then: () => void): void {
    this.#options.scheduler.nextTurn(() => this.#advanceNow(then));
  }

  #advance(nowMs: number): void {
    const isNew = this.member.revision !== this.#revision;
    // Users and rewinds apply even during a split.
    if (isNew) this.onApplied();
    if (isNew) this.rewinds.follow();
    this.rewinds.check();
    if (isNew && !this.#isPreparing()) {
      const before = this.#records;
      const needsCheckpoint = this.#follow();
      if (this.#isClean) this.#noteCreations(before, nowMs);
      this.#childElections.followDatabases(before, this.#records, nowMs);
      this.#rebalancer.check(this.#records);
      // Checkpoint the records, since a restart knows only the checkpoint until there is a leader. Split reports can be
      // repeated, so they need none during a hold.
      if (!areSame(before, this.#records) || (needsCheckpoint && !this.#splitter.isUrgent(nowMs)))
        void this.member.checkpointNow();
      this.onChanged();
    }
    // By now `onChanged` has started the write hold, as the splitter assumes.
    this.#splitter.check(this.#records, nowMs);
    this.#childElections.check(nowMs);
    if (this.#isPollScheduled || !(this.#splitter.isUrgent(nowMs) || this.#childElections.isUrgent)) return;
    this.#isPollScheduled = true;
    this.#options.scheduler.after(STEP_MS, () => this.#poll());
  }

  #noteCreations(before: readonly PlacedRecord[], nowMs: number): void {
    for (const [name, atMs] of this.#createdMs) if (nowMs - atMs >= BEGINNING_MS) this.#createdMs.delete(name);
    const known = new Set(before.map(({ config }) => config.name));
    for (const { config } of this.#records) if (!known.has(config.name)) this.#createdMs.set(config.name, nowMs);
  }

  /** Whether the latest records create a group whose checkpoint the splitter is still writing. */
  #isPreparing(): boolean {
    const { members } = this.#options;
    if (!this.#splitter.writes) return false;
    const groups = readRecords(this.member.reader).flatMap(groupsOfRecord);
    return groups.some((group) => !members.has(group) && this.#splitter.isWriting(group));
  }

  /** Advances a split between ticks, while writes are held. */
  #poll(): void {
    this.#isPollScheduled = false;
    this.#advanceNow();
  }

  #advanceNow(then: () => void = () => undefined): void {
    try {
      if (!this.member.closed) this.#advance(this.#options.clock.monotonicMs());
      then();
    } catch (error) {
      this.#options.onFailed(error);
    }
  }

  /** Applies the metadata to the members; returns whether it has a change that a restart should find. */
  #follow(): boolean {
    const { clock, declared, members, self } = this.#options;
    const changes = this.member.revision - this.#revision;
    this.#revision = this.member.revision;
    const before = this.#records;
    this.#records = readRecords(this.member.reader).map((record) => ({
      ...record,
      config: withReadsInForce(record.config, this.#options.topology.keyspaces),
    }));
    const reports = declared.follow();
    const configs = [...this.#records.map(({ config }) => config), ...declared.adopted.values()];
    this.merging = new Set(configs.flatMap((config) => (isMerging(config) ? config.name : [])));
    if (this.reconciler.follow()) this.#options.onIntents();
    this.#followRacks();
    this.claims = readClaims(this.member.reader);
    this.floors.follow();
    this.drops = readDrops(this.member.reader);
    this.isArchived = hasArchive(this.member.reader);
    this.hurryUntilMs = readHurry(this.member.reader);
    this.databaseLeaders.follow(this.#records);
    this.#childElections.follow(before, this.#records, clock.monotonicMs());
    const wanted = new Set<GroupId>();
    this.#inTransit.clear();
    for (const record of this.#records) {
      for (let partition = 0; partition < record.config.partitions; partition++) {
        const isUnplaced = record.assignment === undefined;
        if (isUnplaced || participantsOf(record, partition).includes(self)) wanted.add(this.#take(record, partition));
      }
    }
    const split = new Set(this.#records.flatMap(({ config, isSplit }) => (isSplit === true ? config.name : [])));
    // The groups of a topology keyspace exist until it is split.
    const mayClose = (group: GroupId): boolean => isOfRecord(group) || split.has(parseGroupId(group).keyspace);
    const closing = [...members.values()].filter(({ group }) => mayClose(group) && !wanted.has(group));
    for (const member of closing) {
      this.#keepTail(member, closing.length);
      this.#close(member);
    }
    this.names.follow(this.#records, self);
    return changes !== reports;
  }

  /** Opens or updates this replica's member of a partition, and returns its group id. */
  #take(record: PlacedRecord, partition: number): GroupId {
    const { members, self } = this.#options;
    const group = groupBetween(record, partition, self);
    if (record.assignment !== undefined) this.#placed.set(group, participantsOf(record, partition));
    if (record.assignment?.[partition]?.includes(self) === false) this.#inTransit.add(group);
    if (!members.has(group)) this.#open(group, record, partition);
    const member = members.get(group);
    if (member !== undefined && record.assignment !== undefined && isLeaderless(member))
      member.onMembers(participantsOf(record, partition), strandedOf(record, partition));
    return group;
  }

  #open(group: GroupId, record: PlacedRecord, partition: number): void {
    const { self, topology } = this.#options;
    const start = startOf(record, partition, self, topology.memory);
    const member = this.#options.create(group, configIn(record, partition), start);
    this.#options.members.set(group, member);
    this.#options.connected(member);
  }

  /** Deletes stored groups that have no record. Call it only when caught up: such a group might otherwise be new. */
  #removeDropped(): void {
    this.#isClean = true;
    const { members, storage } = this.#options;
    const prepared = new Set(this.#records.flatMap(preparedGroups));
    for (const group of storage.groups()) {
      const isReplaced = this.#records.some((record) => formerLayoutOf(record, group) !== null);
      if ((isOfRecord(group) || isReplaced) && !members.has(group) && !prepared.has(group))
        this.#parents.release(group, this.#records);
    }
  }

  /** Copies a partition from its kept parent, and replaces the empty member by one that opens that copy. */
  async #adoptParent(record: PlacedRecord, partition: number): Promise<void> {
    const { members, self, storage } = this.#options;
    const group = groupBetween(record, partition, self);
    const member = members.get(group);
    if (member?.engine !== 'raft' || !(await this.#parents.adopt(record, partition, member))) return;
    const refusal = new KvorumError('no_leader', 'The partition is being recovered');
    member.stop(refusal, refusal);
    await member.close();
    await storage.closeCheckpoint(group);
    this.whenFollowed(() => {
      if (members.get(group) !== member || this.member.closed) return; // The keyspace may have been dropped meanwhile.
      this.#options.closed(group);
      this.#open(group, record, partition);
      this.#options.onReplaced();
    });
  }

  /** Keeps the end of a member's log for archivers, unless its group goes on at other replicas. */
  #keepTail(member: AnyMember, closing: number): void {
    if (!this.isArchived) return;
    const record = this.#records.find((each) => isGroupOf(each, member.group));
    if (record !== undefined && groupsOfRecord(record).includes(sharedGroupId(member.group))) return;
    this.tails.keep(member.logReader.tail(record !== undefined, closing), this.#options.clock.monotonicMs());
  }

  #close(member: AnyMember): void {
    this.#options.members.delete(member.group);
    this.#placed.delete(member.group);
    this.#options.closed(member.group);
    const { keyspace } = parseGroupId(member.group);
    const dropped = new KvorumError('unknown_keyspace', 'The keyspace was dropped');
    const hasMoved = this.#records.some(({ config }) => config.name === keyspace);
    const certain = hasMoved ? new KvorumError('not_member', 'The partition is on other replicas now') : dropped;
    member.cancelMaintenance();
    member.stop(hasMoved ? new KvorumError('outcome_unknown', certain.message) : dropped, certain);
    this.#parents.release(member.group, this.#records, member);
  }
}

function areSame(before: readonly PlacedRecord[], now: readonly PlacedRecord[]): boolean {
  return before.length === now.length && before.every(({ revision }, at) => revision === now[at]?.revision);
}

/** The configuration of one partition; a semisync partition starts with its preferred leader. */
function configIn({ config, leaders }: PlacedRecord, partition: number): KeyspaceConfig {
  const leader = leaders?.[partition] ?? null;
  return config.engine === 'semisync' && leader !== null ? { ...config, leader } : config;
}

/**
 * The system group as a keyspace. Reads are answered only once the users and keyspaces that they show are in effect
 * here.
 */
export class SystemKeyspace extends RaftKeyspace {
  readonly #system: SystemGroup;

  constructor(options: KeyspaceOptions, system: SystemGroup) {
    super(options);
    this.#system = system;
  }

  override read(consistency: Consistency, waiter: ReadWaiter, token: number, options?: ReadOptions): void {
    const answer = (): void => {
      if (this.#system.member.closed) waiter.onError(token, new KvorumError('draining'));
      else waiter.onReadable(token, this.reader);
    };
    const followed: ReadWaiter = {
      onReadable: () => this.#system.whenFollowed(answer),
      onError: (_token, error) => waiter.onError(token, error),
    };
    super.read(consistency, followed, token, options);
  }
}
