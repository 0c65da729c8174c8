import { groupLabel, type GroupId, type ReplicaId } from '../../../base/brand.js';
import type { Clock } from '../../../base/clock.js';
import { hasLeader } from '../../../base/engines.js';
import { isKvorumError, KvorumError } from '../../../base/errors/error.js';
import type { Prng } from '../../../base/prng.js';
import type { KeyspaceConfig } from '../../../config/topology.js';
import {
  isDigestMessage,
  type DigestMessage,
  type EngineMessage,
  type RebuildMessage,
} from '../../../engines/messages.js';
import type { OriginBatch } from '../../../engines/leaderless/types.js';
import { readVote } from '../../../engines/semisync/vote.js';
import type { RejoinFloor } from '../../../storage/repair-record.js';
import type { RecoveredGroup } from '../../../storage/storage.js';
import { isLeaderless, type AnyMember, type MemberMap } from '../../groups/any-member.js';
import { isOfRecord, type MemberStart } from '../../groups/groups.js';
import type { RepairStatus } from '../../repair-status.js';
import type { ReplicaOptions } from '../../replica-options.js';
import type { ClusterAdmission } from '../admission/admission.js';
import { readAdmitted } from '../admission/claims.js';
import type { ClusterLevel } from '../metadata/cluster-level.js';
import type { Leadership } from '../leaders/leadership.js';
import { readStallReport, stallKey } from '../placement/lost-majorities.js';
import { preparedGroups, SYSTEM_GROUP, type PlacedRecord } from '../metadata/records.js';
import type { SystemGroup } from '../metadata/system-group.js';
import { Comparison } from './comparison.js';
import { DamagedCopies } from './damaged-copies.js';
import { RestartToRepair } from './directory.js';
import { Donor } from './donor.js';
import { IncarnationLinks } from './incarnation-links.js';
import { LoneWrites } from './lone-writes.js';
import {
  acknowledgedAlone,
  onlyCopiesObstacle,
  onlyCopiesOf,
  unsentWritesObstacle,
  type OnlyCopy,
} from './only-copies.js';
import { RebuildRoom } from './rebuild-room.js';
import { Rebuilds, type RequestFields } from './rebuilds.js';
import { Replacer } from './replacer.js';
import { SalvagedBatches } from './salvaged-batches.js';
import { warnOfUnsentWrites } from './unsent-writes.js';
import { isDamage } from '../../damage-errors.js';

/** The interval at which set-aside files give way to a disk that fills up. */
const PRUNE_MS = 2000;
/** The election timeouts for which an ordinary rebuild may wait for a leader. */
const STUCK_ELECTIONS = 4;
/** The further time that replicas get while all of them run, since an overloaded one answers late. */
const BUSY_PEERS_MS = 10_000;

/** The services with which the replica's event loop runs members. */
export interface MemberHost {
  readonly members: MemberMap;
  readonly clock: Clock;
  create(group: GroupId, config: KeyspaceConfig, start: MemberStart): AnyMember;
  /** Stops scheduling a member that is stopped or replaced, or could not be created. */
  forget(group: GroupId): void;
  send(group: GroupId, message: EngineMessage): void;
  /** Runs an action outside a turn; an exception stops the replica. */
  guarded(action: () => void): void;
  /** Ends an idle period. */
  wake(): void;
}

/** The parts of the replica that self-repair drives. They are used only after the replica is constructed. */
export interface RepairHost extends MemberHost {
  readonly leadership: Leadership;
  level(): ClusterLevel;
  admission(): ClusterAdmission;
  system(): SystemGroup | null;
  /** The number of replicas that hold each partition of the keyspace. */
  copiesOf(config: KeyspaceConfig): number;
  /** Reports to a new member which peers are connected. */
  connected(member: AnyMember): void;
  /** The group's name in messages to the peer; null if the peer is not a member. */
  nameFor(peer: ReplicaId, group: GroupId): GroupId | null;
  /** Called when a member was replaced, or has begun or ceased to serve. */
  onChanged(): void;
  /** Called when a damaged member was halted. */
  onHalted(): void;
  onFailed(error: unknown): void;
}

/**
 * A replica's self-repair (DESIGN.md). An empty disk, a damaged checkpoint and a diverged copy all end in one mechanism:
 * the member starts empty, learns what stands in for its lost state, and catches up by replication.
 *
 * The local copy of a group passes through these states. An empty disk begins at step 2.
 *
 * 1. **Damaged**, in the stages of `DamageStage`. The data is set aside only once a peer has reported a sound copy, because
 *    it may be the last one.
 * 2. **Silent.** The member is empty, and gets no message of its engine: it has forgotten what it acknowledged, so its vote
 *    could elect a leader that lacks a committed entry. It asks for its *rejoin floor*, a log position that covers those entries.
 * 3. **Catching up.** The member replicates as usual, but takes part in no election below the floor.
 * 4. **Sound**, once a checkpoint holds the floor. Only a sound copy vouches for the repair of a peer.
 *
 * Steps 2 and 3 are the *rebuild* (rebuilds.ts), during which other replicas serve the clients. A leaderless member has no
 * vote, and skips step 2.
 */
export class Repair {
  /** The peer links that the rest of the replica must use. */
  readonly links: IncarnationLinks;
  readonly comparison: Comparison;
  readonly #options: ReplicaOptions;
  readonly #host: RepairHost;
  readonly #replacer: Replacer;
  readonly #rebuilds: Rebuilds;
  readonly #damaged: DamagedCopies;
  readonly #donor: Donor;
  readonly #room: RebuildRoom;
  readonly #salvaged: SalvagedBatches;
  readonly #loneWrites: LoneWrites;
  /** The arguments with which each member was created. */
  readonly #created = new WeakMap<AnyMember, { readonly config: KeyspaceConfig; readonly start: MemberStart }>();
  #pruneAtMs = 0;
  #canPrune = true;

  constructor(options: ReplicaOptions, host: RepairHost) {
    this.#options = options;
    this.#host = host;
    const { logger, self, storage, topology } = options;
    const { clock, members } = host;
    const prng = options.prng.fork('repair');
    const ask = (group: GroupId, fieldsFor: (peer: ReplicaId) => RequestFields): void => {
      for (const to of this.links.connected)
        host.send(group, { type: 'rebuildRequest', from: self, to, ...fieldsFor(to) });
    };
    const shared = { self, members, storage, clock, prng, logger, ask, onChanged: () => host.onChanged() };
    this.links = new IncarnationLinks(options.transport, {
      self,
      table: () => storage.repair.incarnations,
      quarantines: () => this.isOn && host.system() !== null && host.admission().open,
      onTable: (message) => host.guarded(() => this.#replacer.onTable(message)),
      onAccepted: (by) => this.#replacer.onAccepted(by),
      onQuarantined: () => host.wake(),
    });
    const votesIn = (member: AnyMember): boolean =>
      !isLeaderless(member) && member.memberships.committed.membership.voters.includes(self);
    this.#replacer = new Replacer({
      ...shared,
      isAuto: topology.repair.auto,
      replacementsMax: topology.repair.replacementsMax,
      links: this.links,
      isRebuildStuck: () => (host.system()?.unavailable.length ?? 0) > 0,
      isStuck: (waitedMs) => this.#isStuck(waitedMs),
      admission: () => host.admission(),
      system: () => host.system()?.member ?? null,
      isEmpty: () => [...members.values()].every((member) => isLeaderless(member) || member.logEnd.index === 0),
      isLearner: () => ![...members.values()].some(votesIn),
      isRebuilt: () =>
        this.#lostWithDisk.every((member) => this.#copiesOf(member) === 1) && !storage.repair.rebuildsAll,
      holdsOnlyCopy: (peer) => this.#whyKept(peer) ?? this.#whyNotAdmitted(peer),
      onAdmitting: () => host.level().onAdmitted(),
      onAdmitted: () => this.#onAdmitted(),
      onAdopted: (replaced) => this.#onAdopted(replaced),
      onRetiring: () => warnOfUnsentWrites(self, members.values(), logger),
      onRetired: () => this.#onRetired(),
    });
    this.#salvaged = new SalvagedBatches(storage, logger);
    this.#rebuilds = new Rebuilds({
      ...shared,
      onRebuilt: (group) => this.#salvaged.drop(group),
      system: () => host.system(),
      onFailed: (error) => host.onFailed(error),
    });
    this.#damaged = new DamagedCopies({
      ...shared,
      repairs: () => this.isOn,
      isPrepared: (group) => host.system()?.records.some((each) => isChildOf(each, group)) === true,
      holdsOnlyCopy: () => this.#whyKept(self) !== null,
      onHalted: () => host.onHalted(),
      onStopped: (group) => host.forget(group),
      replace: (member) => void this.#replace(member).catch((error: unknown) => host.onFailed(error)),
      abandon: (reason) => host.onFailed(this.#abandon(reason)),
    });
    this.#donor = new Donor({
      self,
      leadership: host.leadership,
      isSound: (group) => this.isSound(group),
      verify: (group) => storage.scrubber?.verify(group).catch((error: unknown) => host.onFailed(error)) ?? null,
      storedBytes: (group) => storage.checkpoint(group, 'none').bytes,
      send: (...sent) => host.send(...sent),
    });
    this.#room = this.#createRoom(prng);
    this.#loneWrites = this.#createLoneWrites(prng);
    this.comparison = this.#createComparison(prng);
  }

  /** A member rejoins with the log that was recovered at the start, so one that has already followed a leader needs a restart. */
  #onAdmitted(): void {
    if ([...this.#host.members.values()].every((member) => isLeaderless(member) || member.logEnd.ballot === 0)) return;
    this.#host.onFailed(new RestartToRepair(`${this.#options.self} restarts to be rebuilt in its new data directory`));
  }

  /** Called when the cluster has admitted another data directory for this replica. */
  #onRetired(): void {
    if (this.#options.topology.repair.auto)
      this.#host.onFailed(this.#abandon('the cluster has replaced this data directory by another one'));
  }

  #createRoom(prng: Prng): RebuildRoom {
    const { disks, self, storage } = this.#options;
    return new RebuildRoom({
      prng,
      freeBytes: () => disks?.space.left?.freeBytes ?? 0,
      isLagging: () => disks?.isLagging(self) === true,
      storedBytes: (group) => storage.checkpoint(group, 'none').bytes,
      prune: (bytes) => this.#pruneSetAside(bytes),
      ask: (group, fields) => {
        for (const to of this.links.connected) {
          if (this.links.isUp(to)) this.#host.send(group, { type: 'rebuildRequest', from: self, to, ...fields });
        }
      },
    });
  }

  /** The placed partitions of `id` for which too few other holders are connected and have their copy. */
  #onlyCopiesOf(id: ReplicaId): readonly OnlyCopy[] {
    const system = this.#host.system();
    if (system === null) return [];
    return onlyCopiesOf(system.records, id, (holder, record, partition) => {
      const isUp = holder === this.#options.self || this.links.isUp(holder);
      const end = isUp ? readStallReport(system.member.reader, holder)[stallKey(record, partition)] : null;
      if (end === null) return 'absent';
      return end === undefined ? 'working' : 'stalled';
    });
  }

  /** Why the data directory of `id` must not be retired; null if other replicas have all its data. */
  #whyKept(id: ReplicaId): string | null {
    if (this.#host.system()?.isFollowed === false) return 'the members are agreeing on the replacement';
    return onlyCopiesObstacle(id, this.#onlyCopiesOf(id)) ?? this.#loneWrites.obstacleTo(id);
  }

  /** Why only an operator may retire the data directory of `peer`; null if one has, or none is needed. */
  #whyNotAdmitted(peer: ReplicaId): string | null {
    const system = this.#host.system();
    const folder = this.links.folderOf(peer);
    if (system === null || (folder !== null && readAdmitted(system.member.reader, peer) === folder)) return null;
    const { learners, voters } = system.member.memberships.committed.membership;
    const scope = { self: peer, members: [...voters, ...learners], regionOf: (id: ReplicaId) => system.regionOf(id) };
    const declared = [...this.#options.topology.keyspaces, ...system.adopted.values()];
    return unsentWritesObstacle(peer, folder, acknowledgedAlone(system.records, declared, scope));
  }

  #createLoneWrites(prng: Prng): LoneWrites {
    return new LoneWrites({
      self: this.#options.self,
      prng,
      members: this.#host.members,
      links: this.links,
      voters: () => this.#host.system()?.member.memberships.committed.membership.voters ?? [],
      isSharedWith: (group, peer) => this.#host.system()?.isSharedWith(group, peer) ?? true,
      isDamaged: (group) =>
        this.isDamaged(group) ||
        (this.isRebuilding(group) && this.#options.storage.repair.groups[group]?.isFromDamage === true),
      nameOf: (member) => {
        const config = this.#created.get(member)?.config;
        return config?.partitions === 1 ? config.name : groupLabel(member.group);
      },
      send: (message) => this.#host.send(SYSTEM_GROUP, message),
    });
  }

  #createComparison(prng: Prng): Comparison {
    const { logger, self, topology } = this.#options;
    return new Comparison({
      self,
      logger,
      prng,
      members: this.#host.members,
      rateBytes: topology.repair.scrubRateBytes,
      isSound: (group) => this.isSound(group),
      isUp: (peer) => this.links.connected.has(peer) && this.links.isUp(peer),
      send: (local, message) => {
        const group = this.#host.nameFor(message.to, local);
        if (group !== null) this.links.send(message.to, [{ group, message }]);
      },
      onDamaged: (group, error) => this.onDamaged(group, error),
    });
  }

  /** Whether this replica repairs without an operator. That needs a data directory, and all members to have been up. */
  get isOn(): boolean {
    const { storage, topology } = this.#options;
    return topology.repair.auto && storage.folder !== null && storage.featureLevel > 0;
  }

  /** True if this data directory has replaced an earlier one of the replica. */
  get isReplacement(): boolean {
    return this.#replacer.isReplacement;
  }

  /**
   * Whether this new directory may lack quorum writes of a lost predecessor. A peer without writes proves nothing, since
   * it may have missed them. Repair is on only once all members have been up, so a cluster's first start never waits.
   */
  get awaitsPeers(): boolean {
    return this.#options.storage.repair.mayReplace === true && this.isOn;
  }

  /** The peers that keep a group from having the writes of half its members, which intersect every write quorum. */
  get #awaited(): readonly ReplicaId[] {
    const lacking = [...this.#host.members.values()].filter(isLeaderless).flatMap(({ core, unmatchedPeers }) => {
      const peers = core.members.length - 1;
      return peers - unmatchedPeers.length >= Math.min(peers, Math.ceil(core.members.length / 2)) ? [] : unmatchedPeers;
    });
    return [...new Set(lacking)];
  }

  /** Ends `awaitsPeers` durably once no peer is awaited. */
  #checkNewDirectory(): void {
    if (!this.awaitsPeers || this.#awaited.length > 0) return;
    const { mayReplace: _, ...record } = this.#options.storage.repair;
    this.#options.storage.recordRepair(record);
  }

  /** Whether the member is silent or catching up. */
  isRebuilding(group: GroupId): boolean {
    return this.#rebuilds.isRebuilding(group);
  }

  /** Whether the member's rebuild cannot proceed until more peers with a sound copy answer. */
  waitsForPeers(member: AnyMember): boolean {
    return this.isRebuilding(member.group) && this.#rebuilds.waitsForPeers(member);
  }

  /** Whether the peer runs with an empty data directory that is not admitted. */
  isEmpty(peer: ReplicaId): boolean {
    return this.#replacer.claimants.includes(peer);
  }

  /** Whether the local copy of the group is neither damaged nor being rebuilt. */
  isSound(group: GroupId): boolean {
    return !this.isRebuilding(group) && !this.isDamaged(group) && !this.awaitsPeers;
  }

  /** Whether this replica serves the group's clients from its own copy. Otherwise it must forward their requests. */
  serves(group: GroupId): boolean {
    const stage = this.#damaged.stageOf(group);
    return !this.isRebuilding(group) && (stage === 'none' || stage === 'found');
  }

  isDamaged(group: GroupId): boolean {
    return this.#damaged.stageOf(group) !== 'none';
  }

  /** Whether the member's state is out of use for its damage. A stopped member is halted too. */
  isHalted(group: GroupId): boolean {
    const stage = this.#damaged.stageOf(group);
    return stage === 'halted' || stage === 'stopped';
  }

  /** Whether the member was stopped for its damage, and is not replaced yet. */
  isStopped(group: GroupId): boolean {
    return this.#damaged.stageOf(group) === 'stopped';
  }

  /** Whether a request that has just met damage should wait, since other replicas are about to serve the group. */
  expectsHandover(group: GroupId): boolean {
    const member = this.#host.members.get(group);
    return this.isOn && member !== undefined && this.#copiesOf(member) > 1 && !this.#damaged.isOverdue(group);
  }

  /** The damage of a halted member for which no peer has a sound copy; otherwise null. */
  damageOfLastCopy(group: GroupId): KvorumError | null {
    return this.#damaged.ofLastCopy(group);
  }

  /** Whether a member must get no message of its engine, because it does not know its rejoin floor yet. */
  isSilent(member: AnyMember): boolean {
    return this.#rebuilds.isSilent(member);
  }

  /** Whether the group is listed for a rebuild after a lost disk, not after damage, and has no floor yet. It may have no member. */
  isLost(group: GroupId): boolean {
    return this.#rebuilds.lacksFloor(group) && this.#options.storage.repair.groups[group]?.isFromDamage !== true;
  }

  /** Rebuilds a group that was closed when this directory replaced an earlier one. Throws storage_failed. */
  onSkipped(group: GroupId): void {
    if (this.isReplacement) this.#rebuilds.add(group);
  }

  /** Notes that this directory has copied the children of a running split, which thus need no rebuild. */
  onPrepared(children: readonly GroupId[]): void {
    for (const child of children) if (this.isLost(child)) this.#rebuilds.remove(child);
  }

  /** The members that are being rebuilt, or have yet to restore the children that a split counts on. */
  get #incomplete(): readonly AnyMember[] {
    const parents = this.#host.system()?.unbacked.flatMap((group) => this.#host.members.get(group) ?? []) ?? [];
    return [...new Set([...this.#rebuilds.pending, ...parents])];
  }

  /** The incomplete members that a lost disk accounts for, as opposed to damage of their own. */
  get #lostWithDisk(): readonly AnyMember[] {
    const { groups } = this.#options.storage.repair;
    const unbacked = this.#host.system()?.unbacked ?? [];
    return this.#incomplete.filter(({ group }) => groups[group]?.isFromDamage !== true || unbacked.includes(group));
  }

  #copiesOf(member: AnyMember): number {
    const config = this.#created.get(member)?.config;
    return config === undefined ? 0 : this.#host.copiesOf(config);
  }

  /** Whether a wait for peers is longer than in an ordinary rebuild, so that advice which gives up data is due. */
  #isStuck(waitedMs: number): boolean {
    const { self, topology } = this.#options;
    const voters = this.#host.system()?.member.memberships.committed.membership.voters ?? [];
    const peers = (voters.length > 0 ? voters : topology.replicas.map(({ id }) => id)).filter((id) => id !== self);
    const electionsMs = STUCK_ELECTIONS * topology.timing.electionTimeoutMs[1];
    const areAllRunning = peers.every((id) => this.links.isUp(id) || this.links.quarantined.includes(id));
    return waitedMs >= electionsMs + (areAllRunning ? BUSY_PEERS_MS : 0);
  }

  status(): RepairStatus {
    const lacking = this.#lostWithDisk;
    return {
      waitsBecause: this.#replacer.waitsBecause,
      awaitedPeers: this.awaitsPeers ? this.#awaited : [],
      isNewIncarnation: lacking.length > 0,
      rebuilding: this.#incomplete.map((member) => ({
        group: member.group,
        engine: member.engine,
        isPlaced: this.#host.system()?.isPlaced(member.group) === true,
        waitsForPeers: this.waitsForPeers(member),
        isStuck: this.waitsForPeers(member) && this.#isStuck(this.#rebuilds.waitedMs(member)),
        isOnlyCopy: this.#copiesOf(member) === 1,
        receivedBytes: member.stats.transferBytesReceived,
        lackingBytes: this.#room.lackingBytes(member),
      })),
      rebuilt: this.#rebuilds.completed,
      damaged: this.#damaged.all.map(({ error, group }) => ({
        group,
        detail: error.message,
        isRepaired: this.#canRepair(group),
      })),
      damagedSegments: this.#options.storage.scrubber?.damagedSegments ?? 0,
      differing: this.comparison.ties,
      waiting: this.#replacer.waiting,
    };
  }

  /** Creates a member. If its stored data is damaged and can be repaired, sets that aside and creates an empty one. */
  open(group: GroupId, config: KeyspaceConfig, start: MemberStart): AnyMember {
    if (this.#rebuilds.mustSetAside(group)) return this.#createEmpty(group, config, start);
    try {
      // The rest of the start reads this small group too, where damage would fail every start alike.
      if (group === SYSTEM_GROUP && this.isOn) Array.from(this.#options.storage.checkpoint(group).range('', null));
      if (group === SYSTEM_GROUP && this.#hasSkippedSystemGroup) this.#rebuilds.addAll();
      if (this.#hasLostFounders(group, config, start))
        throw new KvorumError(
          'checkpoint_corrupt',
          `Group ${group}: the checkpoint with the initial membership is missing`,
        );
      return this.#create(group, config, start);
    } catch (error) {
      if (!isDamage(error) || !this.isOn || this.#host.copiesOf(config) < (group === SYSTEM_GROUP ? 3 : 2)) throw error;
      const { logger, storage } = this.#options;
      logger.error('damage_found', { group, detail: error.message });
      if (group === SYSTEM_GROUP) throw this.#abandon(error.message);

      const log = storage.log.recovered.get(group);
      this.#rebuilds.begin(group, hasLeader(config) ? endOf(log) : null, config.engine !== 'semisync' || isIntact(log));
      // A store closes asynchronously, so one that has opened is set aside by the next start.
      if (this.#hasCheckpoint(group)) throw new RestartToRepair(error.message);
      return this.#createEmpty(group, config, start);
    }
  }

  /**
   * Whether this directory has ended its rebuild while it did not open the system group, and so without the groups that only
   * the metadata names. A rebuilt member has a checkpoint, and `kvorum recover` makes the directory a founder.
   */
  get #hasSkippedSystemGroup(): boolean {
    const { storage } = this.#options;
    if (!this.isReplacement || this.isRebuilding(SYSTEM_GROUP) || storage.formation?.formed === true) return false;
    return storage.checkpoint(SYSTEM_GROUP).mark === null;
  }

  /**
   * Whether a rebuilt Raft group of the topology has lost its checkpoint, and with it the only record of its members. A
   * complete log then restores the keys, but no vote.
   */
  #hasLostFounders(group: GroupId, { engine }: KeyspaceConfig, { membership }: MemberStart): boolean {
    if (engine !== 'raft' || group === SYSTEM_GROUP || isOfRecord(group) || membership.voters.length > 0) return false;
    if (!this.isOn || !this.isReplacement || this.isRebuilding(group)) return false;
    const { storage } = this.#options;
    const entries = storage.log.recovered.get(group)?.entries ?? [];
    if (entries.length === 0 || entries.some(({ kind }) => kind === 'membership')) return false;
    return storage.checkpoint(group).mark === null;
  }

  /** Whether the group's store opens, and has a checkpoint. */
  #hasCheckpoint(group: GroupId): boolean {
    try {
      return this.#options.storage.checkpoint(group, 'none').mark !== null;
    } catch {
      return false; // The store does not open.
    }
  }

  #create(group: GroupId, config: KeyspaceConfig, start: MemberStart, kept?: readonly OriginBatch[]): AnyMember {
    // A silent member gets no snapshot, so this directory has copied the group in a split, and stopped before `onPrepared`.
    // The old directory never voted in it (DESIGN.md, "Splits").
    if (
      hasLeader(config) &&
      this.#rebuilds.lacksFloor(group) &&
      (this.#options.storage.checkpoint(group, 'none').mark?.index ?? 0) > 0
    )
      this.#rebuilds.remove(group);
    const isFromDamage = this.#options.storage.repair.groups[group]?.isFromDamage === true;
    const salvaged = kept ?? (isFromDamage ? this.#salvaged.stored(group) : undefined);
    const member = this.#host.create(group, config, { ...this.#rebuilds.startOf(group, config, start), salvaged });
    this.#created.set(member, { config, start });
    return member;
  }

  /** Sets the group's data aside. `former` is its stopped member; absent at the start. */
  #createEmpty(group: GroupId, config: KeyspaceConfig, start: MemberStart, former?: AnyMember): AnyMember {
    const salvaged =
      former !== undefined && isLeaderless(former)
        ? this.#salvaged.keep(group, former.core.unreplicated())
        : this.#salvaged.keepRecovered(group);
    this.#options.storage.setAside(group);
    this.#rebuilds.onSetAside(group);
    this.#options.logger.warn('group_set_aside', { group });
    this.#damaged.end(group);
    this.#host.forget(group);
    return this.#create(group, config, start, salvaged);
  }

  /** Closes a stopped member, sets its damaged data aside, and opens an empty member in its place. */
  async #replace(member: AnyMember): Promise<void> {
    const { members } = this.#host;
    const { group } = member;
    const created = this.#created.get(member);
    await member.close();
    await this.#options.storage.closeCheckpoint(group);
    this.#host.guarded(() => {
      // The partition may have been split, moved or dropped meanwhile.
      if (members.get(group) !== member || created === undefined) return this.#damaged.end(group);
      const { config, start } = created;
      this.#rebuilds.begin(
        group,
        isLeaderless(member) ? null : member.logEnd,
        member.engine !== 'semisync' || member.core?.isIntact === true,
      );
      const current = isLeaderless(member) && { membership: { ...start.membership, voters: member.core.members } };
      const empty = this.#createEmpty(group, config, { ...start, ...current }, member);
      if (isLeaderless(member) && isLeaderless(empty)) {
        const stranded = member.core.members.filter((id) => !member.scope.members.includes(id));
        empty.onMembers(member.core.members, stranded);
      }
      members.set(group, empty);
      this.#host.connected(empty);
      this.#host.onChanged();
    });
  }

  /**
   * Rebuilds all groups of a replica without any write that has met a peer with data. Without a system group nothing else
   * shows that it may replace a lost directory, which confirmed quorum writes. Throws storage_failed.
   */
  onJoinsLate(group: GroupId): void {
    if (!this.isOn || this.#host.system() !== null || this.isRebuilding(group)) return;
    if ([...this.#host.members.values()].some((member) => isLeaderless(member) && !member.isEmpty)) return;
    this.#rebuilds.addAll();
    this.#host.onChanged();
    this.#host.wake();
  }

  /** Notes that the local copy of a group is damaged. Returns whether it will be replaced once a peer has a sound one. */
  onDamaged(group: GroupId, error: KvorumError): boolean {
    this.#damaged.report(group, error);
    this.#host.wake();
    return this.#canRepair(group);
  }

  #canRepair(group: GroupId): boolean {
    const member = this.#host.members.get(group);
    return this.isOn && (member === undefined || this.#copiesOf(member) > 1);
  }

  /** The member of `group`, if its damage can be repaired without the rest of the replica. */
  #replaceable(group: GroupId): AnyMember | undefined {
    return group !== SYSTEM_GROUP && this.#canRepair(group) ? this.#host.members.get(group) : undefined;
  }

  /** Halts the member of `group` if the error is repairable damage; returns whether it did. */
  halt(group: GroupId, error: unknown): boolean {
    const member = this.#replaceable(group);
    if (member === undefined || !isDamage(error)) return false;
    this.#damaged.halt(member, error);
    this.#host.wake();
    return true;
  }

  /** Like `halt`, for an exception after which the engine cannot go on: the member is stopped at once. */
  contain(group: GroupId, error: unknown): boolean {
    const member = this.#replaceable(group);
    if (member === undefined || !isDamage(error)) return false;
    this.#damaged.stop(member, error);
    this.#host.wake();
    return true;
  }

  /**
   * The error with which the replica stops after `error`. If its log has lost entries, or the system group is
   * unreadable, the next start sets the data directory aside.
   */
  onFailing(error: KvorumError): KvorumError {
    const isDirectoryLost = error.code === 'log_corrupt' || (isDamage(error) && this.isDamaged(SYSTEM_GROUP));
    const system = this.#host.system()?.member;
    if (!isDirectoryLost || !this.isOn || system === undefined || this.#copiesOf(system) < 3) return error;
    try {
      return this.#abandon(error.message);
    } catch {
      return error; // The disk has failed too.
    }
  }

  /** Records that the next start sets the directory aside. Returns the error that makes the supervisor restart. */
  #abandon(reason: string): KvorumError {
    const { self, storage } = this.#options;
    storage.recordRepair({ ...storage.repair, abandoned: reason });
    return new RestartToRepair(`${self} sets its data aside, and restarts empty: ${reason}`);
  }

  /** Called with the peers that a new incarnation table gives another directory. Their acknowledgements no longer count. */
  #onAdopted(replaced: readonly ReplicaId[]): void {
    for (const peer of replaced) {
      for (const member of this.#host.members.values()) member.forget(peer);
      this.#rebuilds.forget(peer);
    }
    const admission = this.#host.admission();
    if (this.isReplacement) admission.onReplacement();
    admission.onMembership();
    this.#host.onChanged();
    this.#host.wake();
  }

  onMessage(member: AnyMember, message: RebuildMessage | DigestMessage): void {
    if (isDigestMessage(message)) return this.comparison.onMessage(member, message, this.#host.clock.monotonicMs());
    if (message.type === 'rebuildResponse') {
      if (this.#loneWrites.onResponse(message)) return;
      if (this.#room.onResponse(member, message, this.#host.clock.monotonicMs())) return;
      this.#rebuilds.onResponse(member, message);
      this.#damaged.onResponse(member.group, message);
      return;
    }
    if (this.#loneWrites.onRequest(message)) return;
    if (message.isSurvey === true) return this.#donor.onSurvey(member, message);
    this.#damaged.onRequest(member.group, message);
    if (!this.isSilent(member)) this.#donor.onRequest(member, message);
  }

  /** Whether the replica must keep ticking although its groups are quiescent. */
  get isBusy(): boolean {
    if (this.awaitsPeers) return true;
    return this.#rebuilds.pending.length > 0 || (this.isOn && this.#damaged.all.length > 0) || this.#replacer.isBusy;
  }

  /** Repeats requests and records progress. It may replace members, so it must be called between turns. Throws storage_failed. */
  tick(nowMs: number): void {
    this.#loneWrites.check();
    this.#replacer.check();
    this.#rebuilds.check();
    this.#room.check(this.#rebuilds.pending, nowMs);
    this.#checkNewDirectory();
    this.#damaged.check(nowMs);
    this.comparison.tick(nowMs);
    this.#prune(nowMs);
  }

  /** Keeps the set-aside files within their bounds, but only while every local copy is whole. */
  #prune(nowMs: number): void {
    if (this.#options.storage.repair.rebuildsAll || this.#rebuilds.pending.length > 0) this.#pruneAtMs = 0;
    else if (nowMs >= this.#pruneAtMs) {
      this.#pruneAtMs = nowMs + PRUNE_MS;
      this.#pruneSetAside(0);
    }
  }

  /** `wantedBytes` is the room that rebuilds lack. */
  #pruneSetAside(wantedBytes: number): void {
    const { logger, storage } = this.#options;
    const before = this.#canPrune ? storage.setAsideBytes : 0;
    try {
      if (before > 0) storage.pruneSetAside(wantedBytes, this.#onlyCopiesOf(this.#options.self).length > 0);
    } catch (error) {
      if (!isKvorumError(error)) throw error;
      // The files may belong to an operator by now, which is no reason to stop.
      this.#canPrune = false;
      logger.warn('set_aside_kept', { detail: error.message });
    }
    const bytes = wantedBytes > 0 ? before - storage.setAsideBytes : 0;
    if (bytes > 0) logger.warn('set_aside_deleted', { bytes });
  }
}

/** Whether a running split is writing `group`. */
function isChildOf(record: PlacedRecord, group: GroupId): boolean {
  return record.splitting !== undefined && preparedGroups(record).includes(group);
}

/** Whether a recovered semisync member knew its slot, and had not diverged. */
function isIntact(log: RecoveredGroup | undefined): boolean {
  const hardState = log?.hardState ?? null;
  const { rebuilding, slotMin } = readVote(hardState);
  return hardState !== null && !rebuilding && slotMin === null;
}

/** The end of a recovered log, with the term of its hard state. */
function endOf(log: RecoveredGroup | undefined): RejoinFloor {
  const { index, term } = log?.entries.at(-1) ?? { index: log?.baseIndex ?? 0, term: log?.baseTerm ?? 0 };
  return { index, term, ballot: Math.max(term, log?.hardState?.term ?? 0) } as RejoinFloor;
}
