import { groupId, parseGroupId, type GroupId, type ReplicaId } from '../../../../base/brand.js';
import { hasLeader } from '../../../../base/engines.js';
import { KvorumError } from '../../../../base/errors/error.js';
import type { Logger } from '../../../../base/logger.js';
import { withReadsInForce } from '../../../../config/stored-reads.js';
import type { KeyspaceConfig, Topology } from '../../../../config/topology.js';
import { UNKNOWN_MEMBERSHIP, type Membership } from '../../../../engines/raft/membership.js';
import type { Storage } from '../../../../storage/storage.js';
import type { Transport } from '../../../../transport/transport.js';
import { isLeaderless, type AnyMember } from '../../../groups/any-member.js';
import { groupsOfTopology, type MemberStart } from '../../../groups/groups.js';
import type { RaftMember } from '../../../groups/raft/member.js';
import type { ClusterAdmission } from '../../admission/admission.js';
import { intentsGuard, leaversOf, readIntents, type Intents } from '../../members/intents.js';
import type { Reconciler } from '../../members/reconciler.js';
import { foundingMembership } from '../../members/situation.js';
import type { Floors } from '../../metadata/floors.js';
import { RecordStore, submitTo } from '../../metadata/record-store.js';
import { isSplit, recordOf } from '../../metadata/records.js';
import { Steps } from '../../metadata/steps.js';
import {
  declarationOf,
  declarationsPut,
  fits,
  foundersOf,
  lastRetirement,
  onceRetired,
  readDeclarations,
  withReport,
  type Declaration,
  type Declarations,
} from './declarations.js';

const UNFORMED: MemberStart = { membership: UNKNOWN_MEMBERSHIP, isUnformed: true };

export interface DeclaredGroupsOptions {
  readonly self: ReplicaId;
  readonly topology: Topology;
  readonly system: RaftMember;
  readonly floors: Pick<Floors, 'ending'>;
  readonly members: Map<GroupId, AnyMember>;
  readonly storage: Pick<Storage, 'folder' | 'formation' | 'log'>;
  readonly admission: Pick<ClusterAdmission, 'membership' | 'open'>;
  readonly transport: Pick<Transport, 'isUp'>;
  readonly logger: Logger;
  create(group: GroupId, config: KeyspaceConfig, start: MemberStart): AnyMember;
  connected(member: AnyMember): void;
  closed(group: GroupId): void;
  isRebuilding(group: GroupId): boolean;
  /** Whether this data directory has replaced an earlier one of the replica. */
  isReplacement(): boolean;
  /** Called before an empty group opens that an earlier data directory of this replica may have held. */
  onSkipped(group: GroupId): void;
  /** Called when the groups that decide the cluster's membership may have changed. */
  onChanged(): void;
  onFailed(error: unknown): void;
}

/**
 * Opens this replica's members of the keyspaces that topology files declare (../FOUNDING.md).
 *
 * No log entry holds a group's initial membership, so all replicas must begin the group with the same one. The files cannot
 * ensure that, since they are edited one by one. Each replica therefore *reports* its keyspaces to a record of the system group,
 * whose *declaration* of a keyspace fixes the initial membership: the cluster's *founders*, or the voters of that time.
 *
 * Until an open group runs normally, it may be:
 *
 * - **waiting**: its initial membership is unknown, so its member gets no message. A durable declaration ends that.
 * - **behind**: it began with the founders of a cluster that has grown since. Its first write waits for the newer voters.
 *
 * A keyspace that only other files list is **adopted**, because this replica counts in its quorums. Once it is deleted from all
 * files it is *retired*, and **closed** here. Its data stays, and it may be declared again.
 *
 * Invariants:
 * 1. A member votes only with an initial membership that a restart would give it again (`#persist`).
 * 2. A replica's first report names every group that it has begun with the founders, and it begins none that way afterwards.
 * 3. A member that has seen a term never returns to waiting.
 */
export class DeclaredGroups {
  /** The keyspaces that this replica holds although its topology lacks them. */
  readonly adopted = new Map<string, KeyspaceConfig>();
  readonly #options: DeclaredGroupsOptions;
  readonly #listed: readonly KeyspaceConfig[];
  readonly #steps: Steps;
  readonly #waiting = new Map<GroupId, KeyspaceConfig>();
  /** A group stays in this set after it has grown, so that it never decides the cluster's membership (`isLate`). */
  readonly #behind = new Set<GroupId>();
  /** The keyspaces that were closed in this run. Only a start reads their logs again. */
  readonly #closed = new Set<string>();
  /** The record as the system group has applied it. */
  #applied: Declarations;
  /** The record as the next start will find it. */
  #durable: Declarations;
  /** The revisions at which the record last agreed with this replica's report; null until it first does in this run. */
  #reportedAt: string | null = null;
  /** Whether this run has recorded its keyspaces' options. Once per run, so that differing topologies do not alternate. */
  #hasStatedOptions = false;
  /** The replicas whose roles in `raft` keyspaces an operator sets one keyspace at a time, so that no group waits for them. */
  #exempt: readonly ReplicaId[] = [];

  constructor(options: DeclaredGroupsOptions) {
    this.#options = options;
    this.#listed = options.topology.keyspaces.filter(({ placement }) => placement === undefined);
    this.#steps = new Steps(options.logger, 'declaration_step_failed');
    this.#applied = this.#durable = readDeclarations(options.system.reader);
  }

  /** Opens the groups of the topology. */
  open(): void {
    const { system, topology } = this.#options;
    for (const { config, group } of groupsOfTopology(topology, (name) => !isSplit(system.reader, name)))
      this.#open(group, config);
  }

  #open(group: GroupId, config: KeyspaceConfig): AnyMember {
    const { admission, members } = this.#options;
    const membership =
      this.#recordedMembership(config) ?? (this.#beginsWithFounders(group, config) ? admission.membership : null);
    const start = membership === null ? UNFORMED : { membership, isUnformed: !admission.open };
    const wasRetired = declarationOf(this.#applied, config.name)?.wasRetired === true;
    if (wasRetired && hasLeader(config) && !this.#isStored(group)) this.#options.onSkipped(group);
    const member = this.#options.create(group, config, start);
    members.set(group, member);
    if (membership === null) this.#waiting.set(group, config);
    else this.#noteIfBehind(member);
    return member;
  }

  /** The initial membership by the durable declaration; null if none fits. A replica that it omits starts empty, to be added. */
  #recordedMembership(config: KeyspaceConfig): Membership | null {
    const { admission, self, storage } = this.#options;
    const declaration = declarationOf(this.#durable, config.name);
    if (declaration === undefined || !fits(declaration, config)) return null;
    const founders = foundersOf(declaration, storage.formation?.removed ?? []);
    if (founders === null) return admission.membership;
    return founders.voters.includes(self) ? founders : UNKNOWN_MEMBERSHIP;
  }

  /** Whether a group without a declaration runs with the cluster's founders. */
  #beginsWithFounders(group: GroupId, config: KeyspaceConfig): boolean {
    const { admission, storage } = this.#options;
    return !hasLeader(config) || storage.folder === null || !admission.open || this.#isStored(group);
  }

  /** Whether the member had voted or received anything before this start. */
  #isStored(group: GroupId): boolean {
    const log = this.#options.storage.log.recovered.get(group);
    return log !== undefined && (log.hardState?.term ?? 0) + log.baseIndex + log.entries.length > 0;
  }

  #noteIfBehind(member: AnyMember): void {
    const { group } = member;
    if (!this.#hasRecordedVoters(group) && !this.#options.isRebuilding(group) && this.#lackedBy(member).length > 0)
      this.#behind.add(group);
  }

  /** Whether the group's declaration names its initial voters, instead of leaving them to the bootstrap. */
  #hasRecordedVoters(group: GroupId): boolean {
    return (declarationOf(this.#applied, parseGroupId(group).keyspace)?.founders ?? null) !== null;
  }

  /** The cluster's voters that the group has yet to promote. */
  #lackedBy(member: AnyMember): readonly ReplicaId[] {
    if (isLeaderless(member)) return [];
    const { removed, voters } = member.memberships.latest.membership;
    const all = this.#options.system.memberships.committed.membership.voters;
    return all.filter((id) => !voters.includes(id) && !removed.includes(id));
  }

  isWaiting(group: GroupId): boolean {
    return this.#waiting.has(group);
  }

  /** Whether the group exists only in this replica's topology, so that no membership change waits for it. */
  isUnrecorded(group: GroupId): boolean {
    const config = this.#waiting.get(group);
    if (config === undefined) return false;
    const declaration = declarationOf(this.#applied, config.name);
    return declaration === undefined || !fits(declaration, config);
  }

  /** Whether the group is younger than the cluster, and so must not decide its membership. */
  isLate(group: GroupId): boolean {
    return this.#hasRecordedVoters(group) || this.#waiting.has(group) || this.#behind.has(group);
  }

  /** Why the group has not begun here; null if it has, or if this replica was removed and so awaits nothing. */
  waitsBecause(group: GroupId): string | null {
    const config = this.#waiting.get(group);
    const { self, system } = this.#options;
    if (config === undefined || system.membershipStatus === 'removed') return null;
    const recorded = declarationOf(this.#applied, config.name)?.config;
    if (recorded && this.isUnrecorded(group)) {
      const { engine, hashSeed = 0, name, partitions } = recorded;
      return `The cluster has keyspace ${name} with engine ${engine}, partitions ${partitions} and hashSeed ${hashSeed}: correct the topology of ${self}`;
    }
    const { voters } = system.memberships.committed.membership;
    const silent = voters.filter((id) => id !== self && !this.#applied.reported.includes(id));
    return `Keyspace ${config.name} is new, and begins once a majority has recorded it${silent.length > 0 ? `, and ${silent.join(', ')} have run or are removed` : ''}`;
  }

  /** Refuses the first write to a group whose only voters are the founders of a cluster that has grown. */
  writeRefusal(member: AnyMember): KvorumError | null {
    if (!this.#behind.has(member.group) || isLeaderless(member) || member.revision > 0) return null;
    const { admission, transport } = this.#options;
    const lacked = this.#lackedBy(member).filter((id) => member.engine !== 'raft' || !this.#exempt.includes(id));
    const { voters } = member.memberships.committed.membership;
    const hasGrown = voters.some((id) => !admission.membership.voters.includes(id));
    // Founders that are a majority do not wait for replicas that are down.
    const isEnough = voters.length > lacked.length && (hasGrown || !lacked.some((id) => transport.isUp(id)));
    if (lacked.length === 0 || isEnough) return null;
    const { keyspace } = parseGroupId(member.group);
    return new KvorumError('starting', `Keyspace ${keyspace} is new, and has yet to add ${lacked.join(', ')}`);
  }

  /** The keyspaces that were declared again after this run had closed them. */
  get needRestart(): readonly string[] {
    return this.#applied.list.flatMap(({ keptBy, name }) =>
      keptBy === undefined && this.#closed.has(name) ? name : [],
    );
  }

  /**
   * Reloads the record, and opens the keyspaces that only other topologies declare. Call it between turns.
   * Returns how many of the applied changes need no checkpoint: the first reports, unless a keyspace is adopted or was retired.
   */
  follow(): number {
    const { members, self, system, topology } = this.#options;
    this.#exempt = readIntents(system.reader).exempt;
    const { reported, revision } = this.#applied;
    this.#applied = readDeclarations(system.reader);
    for (const { config, keptBy, listedBy, name } of this.#applied.list) {
      const isOwn = topology.keyspaces.some((each) => each.name === name);
      if (config === null || isOwn || this.#closed.has(name) || isSplit(system.reader, name)) continue;
      // The next report retires a keyspace that only this replica listed. A rebuild must still cover it.
      const isRetiring = listedBy.join() === self && !this.#options.isRebuilding(system.group);
      // The record of a cancelled split keeps the groups of a retired keyspace open.
      if ((keptBy !== undefined || isRetiring) && !this.#hasSplitRecord(name)) continue;
      this.adopted.set(name, withReadsInForce(config, topology.keyspaces));
      for (const group of groupsOf(config)) if (!members.has(group)) this.#options.connected(this.#open(group, config));
    }
    if (revision !== this.#applied.revision) this.#options.onChanged();
    const mustBeDurable = this.adopted.size > 0 || lastRetirement(this.#applied) !== undefined;
    return mustBeDurable ? 0 : this.#applied.reported.length - reported.length;
  }

  #hasSplitRecord(name: string): boolean {
    return recordOf(this.#options.system.reader, name)?.isOfTopology === true;
  }

  /** Runs between turns while this replica keeps up with the system group. Returns whether it has closed a keyspace. */
  check(reconciler: Pick<Reconciler, 'cluster' | 'intents'>): boolean {
    if (this.#options.storage.folder === null) return false;
    if (this.#reportedAt === null) {
      this.#abandonUnused(reconciler.intents);
      this.#holdBlankMembers();
    }
    this.#formRecorded();
    this.#steps.run('declarations', () => this.#persist() ?? this.#report(reconciler));
    return this.#closeRetired();
  }

  /**
   * Handles the undeclared groups that began with the founders, but have seen no term, once founders are gone. Such a member
   * has promised nothing, so it waits for a declaration, as it would after a restart.
   */
  #abandonUnused(intents: Intents): void {
    const { admission, members, system } = this.#options;
    const { removed } = system.memberships.committed.membership;
    const lost = leaversOf(intents).flatMap(({ givesUpAfterMs, id }) => (givesUpAfterMs === undefined ? [] : id));
    if (!admission.membership.voters.some((id) => removed.includes(id) || lost.includes(id))) return;
    for (const config of this.#listed) {
      if (declarationOf(this.#applied, config.name) !== undefined) continue;
      for (const group of groupsOf(config)) {
        const member = members.get(group);
        if (member === undefined || isLeaderless(member) || member.term !== 0) continue;
        if (this.#waiting.has(group) || this.#isStored(group) || this.#options.isRebuilding(group)) continue;
        member.form(UNKNOWN_MEMBERSHIP);
        this.#waiting.set(group, config);
        this.#options.onChanged();
      }
    }
  }

  /**
   * Makes the blank members wait, which expect a leader to add them. It precedes the report, after which a declaration may
   * name this replica as an initial voter instead.
   */
  #holdBlankMembers(): void {
    for (const config of this.#listed) {
      const declaration = declarationOf(this.#applied, config.name);
      const isFirstVoter = declaration?.founders?.voters.includes(this.#options.self) === true;
      if (declaration !== undefined && fits(declaration, config) && !isFirstVoter) continue;
      for (const group of groupsOf(config)) {
        if (this.#waiting.has(group) || !isBlank(this.#options.members.get(group))) continue;
        this.#waiting.set(group, config);
        this.#options.onChanged();
      }
    }
  }

  /** Begins the waiting groups whose declaration has become durable. */
  #formRecorded(): void {
    for (const [group, config] of this.#waiting) {
      const membership = this.#recordedMembership(config);
      if (membership === null) continue;
      this.#waiting.delete(group);
      this.#behind.delete(group);
      const member = this.#options.members.get(group);
      if (member === undefined || isLeaderless(member)) continue;
      // A member that is being rebuilt gets the initial membership from its peers.
      if (!this.#options.isRebuilding(group)) member.form(membership);
      this.#noteIfBehind(member);
      this.#options.onChanged();
    }
  }

  /** A member may vote only once a restart would give it the same initial membership. */
  #persist(): Promise<unknown> | null {
    if ([...this.#waiting.keys()].every((group) => this.isUnrecorded(group))) return null;
    const applied = this.#applied;
    return new RecordStore(this.#options.system).persist().then(() => (this.#durable = applied));
  }

  /** Enters this replica's keyspaces in the record by compare-and-swap; null if the record has them. */
  #report(reconciler: Pick<Reconciler, 'cluster' | 'intents'>): Promise<unknown> | null {
    const { self, system } = this.#options;
    const { intents } = reconciler;
    const { index, membership } = system.memberships.committed;
    const inputs = `${this.#applied.revision} ${intents.revision} ${index}`;
    if (inputs === this.#reportedAt) return null;
    const cluster = foundingMembership(reconciler.cluster, intents);
    const next = withReport(this.#applied, {
      self,
      rebuiltDirectoryId: this.#options.isReplacement() ? this.#options.storage.folder : null,
      cluster,
      listed: this.#listed,
      begun: this.#begun(),
      isAsFounded: index === 0 && cluster.removed.length === 0 && cluster.voters.length === membership.voters.length,
      statesOptions: !this.#hasStatedOptions,
    });
    if (next === null) {
      this.#reportedAt = inputs;
      this.#hasStatedOptions = true;
      return null;
    }
    // The name may return without its data, or after a keyspace that was created at run time has had it.
    const floors = next.list
      .filter(({ keptBy, name }) => keptBy !== undefined && declarationOf(this.#applied, name)?.keptBy === undefined)
      .map(({ name }) => this.#options.floors.ending(name));
    return submitTo(system, { operations: [declarationsPut(next), ...floors], guards: [intentsGuard(intents)] }).then(
      ({ operations: [put] }) => (this.#hasStatedOptions ||= put?.status === 'created' || put?.status === 'replaced'),
    );
  }

  /** The keyspaces that this replica runs or stores, and for which the record must therefore choose no new voters. */
  #begun(): readonly string[] {
    const running = this.#listed.filter((config) => groupsOf(config).some((group) => !this.#waiting.has(group)));
    return [...running.map(({ name }) => name), ...this.#storedGroups.map((group) => parseGroupId(group).keyspace)];
  }

  /** The leader-based groups of present or former topologies that had a log at this start. */
  get #storedGroups(): readonly GroupId[] {
    const logs = [...this.#options.storage.log.recovered.keys()];
    // `~` marks the system group and the groups that its records create, and `@` the logs of a leaderless group.
    return logs.filter((group) => !/[~@]/.test(group) && this.#isStored(group));
  }

  /** The revision of the applied record; 0 before the first report. */
  get revision(): number {
    return this.#applied.revision ?? 0;
  }

  /** The keyspaces that were declared again and have no leader, after a removal or a rebuild has cost them a copy. */
  get depleted(): readonly string[] {
    const { members, system } = this.#options;
    const { removed } = system.memberships.committed.membership;
    const groups = this.#redeclaredGroups.filter((group) => {
      const member = members.get(group);
      if (member === undefined || isLeaderless(member) || member.leader !== null) return false;
      return (
        this.#options.isRebuilding(group) ||
        member.memberships.latest.membership.voters.some((id) => removed.includes(id))
      );
    });
    return system.caughtUp ? [...new Set(groups.map((group) => parseGroupId(group).keyspace))] : [];
  }

  /** Omits split keyspaces, whose groups the record of the split keeps open. */
  get #onceRetired(): readonly Declaration[] {
    return onceRetired(this.#applied).filter(({ name }) => !isSplit(this.#options.system.reader, name));
  }

  /** The leader-based groups of the keyspaces that were declared again, unless an operator has left this replica out. */
  get #redeclaredGroups(): readonly GroupId[] {
    const { members, self } = this.#options;
    const isLeftOut = (member: AnyMember | undefined): boolean =>
      member?.engine === 'raft' &&
      this.#exempt.includes(self) &&
      !member.memberships.latest.membership.voters.includes(self);
    return this.#onceRetired
      .flatMap(({ config, keptBy }) => (config !== null && keptBy === undefined ? groupsOf(config) : []))
      .filter((group) => !isLeftOut(members.get(group)));
  }

  /** Closes the keyspaces that were deleted from all topologies. Their data stays. */
  #closeRetired(): boolean {
    const { members } = this.#options;
    const { size } = this.adopted;
    for (const [name, config] of this.adopted) {
      const declaration = declarationOf(this.#applied, name);
      if ((declaration !== undefined && declaration.keptBy === undefined) || this.#hasSplitRecord(name)) continue;
      this.adopted.delete(name);
      this.#closed.add(name);
      const gone = new KvorumError('unknown_keyspace', `Keyspace ${name} is in no topology any more`);
      for (const member of groupsOf(config).flatMap((group) => members.get(group) ?? [])) {
        members.delete(member.group);
        this.#waiting.delete(member.group);
        this.#options.closed(member.group);
        member.cancelMaintenance();
        member.stop(new KvorumError('outcome_unknown', gone.message), gone);
        member.close().catch((error: unknown) => this.#options.onFailed(error));
      }
    }
    return this.adopted.size < size;
  }

  // The remaining queries serve only ../../members/addresses/change-guard.ts. Before a voter is followed to a new address, its
  // groups must have caught up without it. These queries find the groups that cannot show that, being closed or unknown here.

  /** A group with stored entries that this topology has dropped, while no declaration can tell whether peers still run it. */
  get droppedGroup(): GroupId | undefined {
    const { members, self, storage, system } = this.#options;
    if (this.#applied.reported.includes(self)) return undefined;
    return this.#storedGroups.find((group) => {
      const log = storage.log.recovered.get(group);
      const hasEntries = log !== undefined && log.baseIndex + log.entries.length > 0;
      const { keyspace } = parseGroupId(group);
      const isListed = this.#options.topology.keyspaces.some(({ name }) => name === keyspace);
      return hasEntries && !members.has(group) && !isListed && !isSplit(system.reader, keyspace);
    });
  }

  /**
   * A closed leader-based keyspace that may have taken writes after the record had `revision`. A data directory at that
   * revision may lack entries that its replica has acknowledged.
   */
  retiredSince(revision: number): string | undefined {
    if (revision >= (lastRetirement(this.#applied) ?? 0)) return undefined;
    return this.#onceRetired.find(({ name }) => !this.#options.members.has(groupId(name, 0)))?.name;
  }

  /** A group of a keyspace that was declared again, whose writes this replica cannot see yet. */
  get unjoinedGroup(): GroupId | undefined {
    const { members } = this.#options;
    return this.#redeclaredGroups.find((group) => !members.has(group) || isBlank(members.get(group)));
  }
}

function groupsOf({ name, partitions }: KeyspaceConfig): readonly GroupId[] {
  return Array.from({ length: partitions }, (_, partition) => groupId(name, partition));
}

/** Whether a leader-based member knows neither its peers nor a term. */
function isBlank(member: AnyMember | undefined): boolean {
  if (member === undefined || isLeaderless(member)) return false;
  return member.memberships.latest.membership.voters.length === 0 && (member.term ?? 0) === 0;
}
