import { randomUUID } from 'node:crypto';
import type { ReplicaId } from '../../../base/brand.js';
import { systemClock, type Clock } from '../../../base/clock.js';
import { parseDatabaseName } from '../../../base/databases.js';
import { KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { systemScheduler, type Scheduler } from '../../../base/scheduler.js';
import type { Candidate } from '../../../cluster/planner/types.js';
import { keyspaceFrom, type Voter } from '../../../config/keyspace.js';
import type { Json } from '../../../config/option.js';
import { KEYSPACES_MAX, PARTITIONS_MAX } from '../../../config/options.js';
import type { KeyspaceConfig, Topology } from '../../../config/topology.js';
import type { Membership } from '../../../engines/raft/membership.js';
import type { Command, CommandResult, Guard, Operation } from '../../../kv/types.js';
import { scriptCache } from '../../../lua/index.js';
import type { ClusterLevelView, Keyspace } from '../../router.js';
import type { SplitProgress, SystemControl } from '../../system-control.js';
import { readRecoveries } from '../founding/cluster-identity.js';
import type { Roster } from '../members/roster.js';
import { submitTo } from '../metadata/record-store.js';
import { Databases, type DatabasesOptions } from './databases.js';
import { StoredSettings } from './stored-settings.js';
import { conflictsChange, withoutConflicts } from './conflicts-change.js';
import { claim } from './database-numbers.js';
import type { Racks } from '../../../engines/racks.js';
import { WriteQuorums } from './write-quorums.js';
import { candidatesOf, firstPlacement, withRunningLeader } from '../placement/first-placement.js';
import { admitGroups } from '../placement/heap-room.js';
import {
  cancelledSplitOf,
  creation,
  isDroppable,
  removal,
  replacement,
  type KeyspaceRecord,
  type PlacedRecord,
} from '../metadata/records.js';
import { dropNote } from '../metadata/archive-notes.js';
import { cancellation, mayCancel, splitBegun } from '../splits/split.js';
import type { SystemGroup } from '../metadata/system-group.js';
import { FunctionLibraries } from './function-libraries.js';
import { LoadedScripts, type LoadedScriptsOptions } from './loaded-scripts.js';
import { PlacementControl } from '../placement/placement-control.js';
import { RecoveryControl } from '../placement/recovery-control.js';
import { UserControl } from './user-control.js';
import type { BoundOptions } from '../../../base/eviction.js';
import type { Accounts } from '../../accounts/accounts.js';
import { withoutBound } from '../../accounts/alterations.js';
import { alterationRemoval, BoundControl } from './bound-control.js';
import { MemberRequests } from '../members/control.js';
import { departing, intentsGuard, isFenced } from '../members/intents.js';
import { foundingMembership } from '../members/situation.js';

/** Timeout for a metadata change to take effect on this replica. */
const READY_MS = 10_000;
const POLL_MS = 5;
/** Pause before a failed metadata write is retried. */
const PAUSE_MS = 50;
/** How long a request waits for a split to finish; equal to the clients' timeout. */
const SPLIT_MS = 600_000;
/** Maximum attempts at a compare-and-swap of a keyspace record. */
const ATTEMPTS_MAX = 16;

export interface RuntimeKeyspacesOptions {
  readonly topology: Topology;
  readonly replica: {
    readonly self: ReplicaId;
    readonly cluster: Pick<Roster, 'committed' | 'ids' | 'voting'>;
    readonly level: ClusterLevelView;
    readonly racks: Racks;
    readonly smallestHeapBytes: number;
    readonly accounts: Accounts;
    readonly numbers: DatabasesOptions['replica']['numbers'];
  };
  readonly group: SystemGroup;
  /** The system group as a keyspace, for reads and writes. */
  readonly store: Keyspace;
  /** Waits until all connected replicas have applied this replica's metadata; resolves to those that timed out. */
  awaitPropagation(): Promise<readonly ReplicaId[]>;
  readonly cachedAtPeers: LoadedScriptsOptions['cachedAtPeers'];
  readonly clock?: Clock;
  readonly scheduler?: Scheduler;
  /** Generates a unique client session id; random by default. */
  readonly mintClientId?: () => string;
  keyspace(name: string): Keyspace | undefined;
  /** The highest revision of a partition of the keyspace that this replica knows of. */
  knownRevision(name: string): number;
  isUp(replica: ReplicaId): boolean;
}

/** Creates, drops and splits keyspaces at run time, by changing their records in the system group. */
export class RuntimeKeyspaces implements SystemControl {
  readonly members: MemberRequests;
  readonly databases: Databases;
  readonly writeQuorums: WriteQuorums;
  readonly settings: StoredSettings;
  readonly bounds: BoundControl;
  readonly placement: PlacementControl;
  readonly recovery: RecoveryControl;
  readonly users: UserControl;
  readonly scripts: LoadedScripts;
  readonly functions: FunctionLibraries;
  readonly #options: RuntimeKeyspacesOptions;
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  #placing = false;

  constructor(options: RuntimeKeyspacesOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#scheduler = options.scheduler ?? systemScheduler;
    const submit = (operations: readonly Operation[]): Promise<CommandResult> => this.#submit(operations);
    const until = (condition: () => boolean): Promise<void> => this.#until(condition);
    const create = async (config: KeyspaceConfig): Promise<void> => {
      await this.#record(config, 'database');
      await Promise.all([this.#ready(config.name), options.awaitPropagation()]);
    };
    this.members = new MemberRequests({
      ...options,
      clock: this.#clock,
      until: this.#until.bind(this),
      catchUp: () => this.#catchUp(),
    });
    const writeQuorums = (this.writeQuorums = new WriteQuorums(options));
    this.databases = new Databases({ ...options, writeQuorums, until, create, catchUp: () => this.#catchUp() });
    this.settings = new StoredSettings({ ...options, member: options.group.member });
    this.bounds = new BoundControl({ ...options, settings: this.settings, submit });
    this.placement = new PlacementControl({ ...options, writeQuorums, clock: this.#clock, submit, until });
    this.recovery = new RecoveryControl({
      ...options,
      submit,
      until,
      catchUp: () => this.#catchUp(),
    });
    this.scripts = new LoadedScripts({
      store: options.store,
      member: options.group.member,
      cache: scriptCache,
      cachedAtPeers: options.cachedAtPeers,
      awaitPropagation: () => this.#options.awaitPropagation(),
    });
    this.functions = new FunctionLibraries({
      ...options,
      submit,
      clock: this.#clock,
      scheduler: this.#scheduler,
      mintNonce: options.mintClientId ?? randomUUID,
      absent: () => this.absent(),
    });
    this.users = new UserControl({
      level: options.replica.level,
      submit,
      awaitPropagation: () => this.#options.awaitPropagation(),
      store: options.store,
      reader: () => options.group.member.reader,
      clock: this.#clock,
      absent: () => this.absent(),
    });
  }

  get group(): Keyspace {
    return this.#options.store;
  }

  get isFollowed(): boolean {
    return this.#options.group.isFollowed;
  }

  get isArchived(): boolean {
    return this.#options.group.isArchived;
  }

  get rewind(): SystemControl['rewind'] {
    return this.#options.group.rewinds.record;
  }

  get hurryUntilMs(): number {
    return this.#options.group.hurryUntilMs;
  }

  get drops(): SystemControl['drops'] {
    return this.#options.group.drops;
  }

  get tails(): SystemControl['tails'] {
    return this.#options.group.tails;
  }

  isCreated(name: string): boolean {
    return this.#options.group.records.some((record) => record.config.name === name && isDroppable(record));
  }

  async create(name: string, options: Readonly<Record<string, Json>>): Promise<Keyspace> {
    if (this.#options.keyspace(name) !== undefined) throw exists(name);
    const config = keyspaceFrom(this.#options.topology, name, options, this.#voters);
    await this.#record(config, 'created');
    const created = await this.#ready(name);
    await this.#options.awaitPropagation();
    return created;
  }

  /** The membership of a new keyspace, and the voters that may hold its partitions. */
  get #founders(): { readonly membership: Membership; readonly candidates: readonly Candidate[] } {
    const { group, topology } = this.#options;
    const { cluster, intents } = group.reconciler;
    const membership = foundingMembership(cluster, intents);
    const candidates = candidatesOf(membership, topology, [...group.drained, ...departing(intents)], group);
    return { membership, candidates };
  }

  get #voters(): readonly Voter[] {
    const { candidates, membership } = this.#founders;
    const servesHttp = (id: ReplicaId): boolean =>
      membership.members.some((each) => each.id === id && each.http !== null);
    return candidates.map(({ id, region }) => ({ id, region, servesHttp: servesHttp(id) }));
  }

  /**
   * Creates the record of a keyspace, and claims its Redis database number unless it is of the topology. Only a keyspace
   * that an operator creates must not exist yet.
   */
  async #record(config: KeyspaceConfig, origin: 'created' | 'database' | 'topology'): Promise<void> {
    const { name } = config;
    const { group } = this.#options;
    for (let attempt = 1; ; attempt++) {
      if (origin !== 'topology') await this.databases.prepare();
      if (group.records.some((record) => record.config.name === name)) {
        if (origin === 'created') throw exists(name);
        return;
      }
      const { intents } = group.reconciler;
      const { candidates, membership } = this.#founders;
      if (membership.voters.length === 0) throw new KvorumError('starting', 'The cluster has no members yet');
      // The founders of a new cluster all run, although some of their links may still be connecting.
      const isUp = (id: ReplicaId): boolean => group.isUp(id) || (origin === 'topology' && group.member.raft.term <= 1);
      // A shortage that drained or leaving voters cause is not due to a recovery.
      const isRecovered =
        candidates.length === membership.voters.length && readRecoveries(group.member.reader).length > 0;
      const placement = firstPlacement(config, candidates, isUp, isRecovered);
      const database = origin === 'topology' ? this.#positionOf(name) : this.databases.numberFor(config);
      const isCreated = origin === 'created' && database < KEYSPACES_MAX;
      const record: KeyspaceRecord = {
        config: withRunningLeader(config, membership.voters.filter(isUp)),
        membership,
        database,
        ...placement,
        ...(isCreated && { isCreated }),
      };
      const claims = origin === 'topology' ? [] : [claim(group.claims, database, name)];
      const guard = origin === 'topology' ? [] : this.#admit(record);
      const { operations } = await this.#submit([...creation(record), ...claims, ...guard], [intentsGuard(intents)]);
      if (operations[0]?.status === 'created') return;
      if (attempt === ATTEMPTS_MAX)
        throw new KvorumError('busy', 'Other keyspaces are being created concurrently: try again');
      await this.#until(() => group.isFollowed);
    }
  }

  async setConflicts(name: string, conflicts: string): Promise<Keyspace> {
    await this.#catchUp();
    const keyspace = this.#options.keyspace(name);
    if (keyspace === undefined) throw unknown(name);
    if (keyspace.can.order) throw withoutConflicts(name, keyspace.engine);
    await this.#change(name, (record) => conflictsChange(name, record, conflicts));
    await this.#options.awaitPropagation();
    return await this.#ready(name);
  }

  async setBound(name: string, change: BoundOptions): Promise<Keyspace> {
    await this.#catchUp();
    const { topology } = this.#options;
    const unwritten = this.#options.keyspace(name) === undefined ? parseDatabaseName(name) : null;
    const like = this.#options.keyspace(unwritten?.like === topology.defaultKeyspace ? unwritten.like : name);
    if (like === undefined) throw unknown(name);
    if (!like.can.order) {
      const detail = `Keyspace ${name} has the engine ${like.engine}, and a bound needs raft or semisync`;
      throw new KvorumError('unsupported_operation', detail);
    }
    this.bounds.check(name, change); // An invalid change creates no database.
    if (unwritten !== null) await this.databases.create(unwritten.database);
    await this.bounds.alter(name, change);
    await this.#options.awaitPropagation();
    return await this.#ready(name);
  }

  #admit(record: KeyspaceRecord): readonly Operation[] {
    const { group, replica, topology } = this.#options;
    const { cluster, smallestHeapBytes: heapBytes } = replica;
    return admitGroups(record, {
      reader: group.member.reader,
      declared: topology.keyspaces,
      replicas: cluster.ids,
      heapBytes,
    });
  }

  /**
   * On the system group's leader, records the initial placement of topology keyspaces that are not on every replica.
   */
  placeFirst(): void {
    const { group, topology } = this.#options;
    const config = topology.keyspaces.find(
      ({ name, placement }) => placement !== undefined && !group.records.some(({ config }) => config.name === name),
    );
    if (config === undefined || this.#placing || !group.member.isLeader) return;
    this.#placing = true;
    void this.#place(config);
  }

  /** Records one initial placement. A failure is retried at the next call of `placeFirst`. */
  async #place(config: KeyspaceConfig): Promise<void> {
    await this.#record(withoutBound(config), 'topology').catch(() => undefined);
    this.#placing = false;
  }

  #find(name: string): PlacedRecord | undefined {
    return this.#options.group.records.find(({ config }) => config.name === name);
  }

  /**
   * Submits the conditional change that `next` derives from a keyspace's record, until `next` returns null. Each round
   * sees the latest record, which a concurrent request may have written.
   */
  async #change(name: string, next: (record: PlacedRecord | undefined) => readonly Operation[] | null): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      const record = this.#find(name);
      const operations = next(record);
      if (operations === null) return;
      if (attempt > ATTEMPTS_MAX)
        throw new KvorumError('busy', `Keyspace ${name} keeps being changed concurrently: try again`);
      const result = await this.#submit(operations, [intentsGuard(this.#options.group.reconciler.intents)]);
      // Another key has changed, not the record.
      if ((result.operations[0]?.status ?? 'skipped') === 'skipped')
        await this.#until(() => this.#options.group.isFollowed);
      else await this.#until(() => this.#find(name)?.revision !== record?.revision);
    }
  }

  async drop(name: string): Promise<void> {
    const record = this.#find(name);
    if (record === undefined || !isDroppable(record)) {
      if (this.#options.keyspace(name) === undefined) throw unknown(name);
      const detail =
        parseDatabaseName(name) === null
          ? `Keyspace ${name} is defined in the topology: remove it from the file of every replica, and restart them`
          : `Keyspace ${name} is one of the databases that always exist: empty it with FLUSHDB`;
      throw new KvorumError('unsupported_operation', detail);
    }
    const released = alterationRemoval(this.#options.group.member.reader, name);
    const { floors, member } = this.#options.group;
    const noted = (): readonly Operation[] => [
      ...dropNote(member.reader, record),
      floors.ending(name, this.#options.knownRevision(name)),
    ];
    await this.#change(name, (now) =>
      now?.created === record.created ? [...removal(now), ...released, ...noted()] : null,
    );
    await this.#options.awaitPropagation();
  }

  async split(name: string): Promise<Keyspace> {
    await this.#catchUp(); // An outdated record could show a split that has ended, whose outcome is not this request's.
    if (this.#options.keyspace(name) === undefined) throw unknown(name);
    const { group, topology } = this.#options;
    const config =
      this.#find(name)?.config ?? topology.keyspaces.find((each) => each.name === name) ?? group.adopted.get(name);
    // Wait for the initial placement, which follows the bootstrap: a record created now would put it on every replica.
    if (config?.placement !== undefined) await this.#until(() => this.#find(name) !== undefined);
    const before = this.#find(name);
    if (config === undefined || (config.placement !== undefined && before === undefined)) {
      throw new KvorumError('starting', `Keyspace ${name} is being created`);
    }
    // A topology keyspace may have no record yet, but it is never dropped.
    const isSame = (record: PlacedRecord | undefined): boolean =>
      before === undefined || record?.created === before.created;
    const isWhole = (record: PlacedRecord | undefined): boolean =>
      (record?.config ?? config).partitions === config.partitions;
    const isCancelled = (record: PlacedRecord | undefined): boolean =>
      record !== undefined && record.splitting === undefined && cancellationsOf(record) > cancellationsOf(before);
    const hasEnded = (record: PlacedRecord | undefined): boolean =>
      !isSame(record) || !isWhole(record) || isCancelled(record);
    await this.#change(name, (record) =>
      hasEnded(record) || record?.splitting !== undefined ? null : this.#beginning(config, record),
    );
    await this.#until(() => hasEnded(this.#find(name)), SPLIT_MS);
    const after = this.#find(name);
    if (after === undefined || !isSame(after))
      throw new KvorumError('unknown_keyspace', `Keyspace ${name} was dropped meanwhile`);
    if (!isWhole(after)) return await this.#ready(name);
    if (!isCancelled(after)) {
      throw new KvorumError(
        'outcome_unknown',
        `The split of ${name} is still under way: kvorum doctor shows what it waits for`,
      );
    }
    throw new KvorumError('split_cancelled', `The split of ${name} was cancelled: ${cancelledSplitOf(after)?.reason}`);
  }

  #beginning(config: KeyspaceConfig, record: PlacedRecord | undefined): readonly Operation[] {
    this.#refuseSplit(config, record);
    const begun = splitBegun(record ?? this.#adopted(config));
    return [...(record === undefined ? creation(begun) : replacement(record, begun)), ...this.#admit(begun)];
  }

  async cancelSplit(name: string): Promise<Keyspace> {
    await this.#catchUp();
    if (this.#options.keyspace(name) === undefined) throw unknown(name);
    const before = this.#find(name);
    if (before?.splitting === undefined)
      throw new KvorumError('split_not_cancelled', `No split of ${name} is under way`);
    await this.#change(name, (record) => {
      if (record?.created !== before.created) throw unknown(name);
      const { partitions } = record.config;
      if (partitions !== before.config.partitions) {
        throw new KvorumError(
          'split_not_cancelled',
          `The split of ${name} has finished: it has ${partitions} partitions`,
        );
      }
      if (cancellationsOf(record) > cancellationsOf(before)) return null;
      if (mayCancel(record)) return cancellation(record, 'an operator asked for that');
      const awaited = this.#options.group.awaitedBySplit(record).join(', ');
      const detail =
        `The split of ${name} holds writes already, and began while a replica ran an older version, which cannot undo that. ` +
        `It ends when the replicas that it waits for (${awaited}) are back, or removed`;
      throw new KvorumError('split_not_cancelled', detail);
    });
    await this.#options.awaitPropagation();
    const keyspace = this.#options.keyspace(name);
    if (keyspace === undefined) throw unknown(name);
    return keyspace;
  }

  get splits(): readonly SplitProgress[] {
    const { group } = this.#options;
    return group.records.flatMap((record) => {
      if (record.splitting === undefined) return [];
      const waitsFor = group.awaitedBySplit(record);
      return {
        keyspace: record.config.name,
        holdsWrites: record.splitting.isHeld,
        waitsFor,
        mayCancel: mayCancel(record),
      };
    });
  }

  /** Catches up with the cluster metadata by a linearizable read. */
  #catchUp(): Promise<void> {
    return new Promise((resolve, reject) => {
      const waiter = { onReadable: () => resolve(), onError: (_token: number, error: KvorumError) => reject(error) };
      this.#options.store.read('linearizable', waiter, 0);
    });
  }

  #refuseSplit({ name, partitions }: KeyspaceConfig, record: PlacedRecord | undefined): void {
    if (2 * partitions > PARTITIONS_MAX) {
      throw new KvorumError('unsupported_operation', `A keyspace has at most ${PARTITIONS_MAX} partitions`);
    }
    if ((record?.target ?? record?.stranded ?? record?.recoveries) !== undefined || (record?.moves?.length ?? 0) > 0) {
      throw new KvorumError('busy', `Partitions of ${name} are being moved: kvorum rebalance --status`);
    }
    const leaving = this.#options.group.reconciler.intents.list.find(isFenced);
    if (leaving !== undefined) throw new KvorumError('busy', `${leaving.id} is being removed: kvorum member list`);
    const absent = this.absent();
    if (absent.length > 0)
      throw new KvorumError('not_enough_replicas', `A split needs all replicas. Down: ${absent.join(', ')}`);
  }

  absent(): readonly ReplicaId[] {
    const { replica } = this.#options;
    return replica.cluster.ids.filter((id) => id !== replica.self && !this.#options.isUp(id));
  }

  /** The first record of a topology keyspace that every replica holds. */
  #adopted(config: KeyspaceConfig): KeyspaceRecord {
    const membership = this.#options.replica.cluster.committed;
    if (!membership?.voters.length) throw new KvorumError('starting', 'The cluster has no members yet');
    const database = this.#positionOf(config.name);
    return { config: withoutBound(config), database, membership, isOfTopology: true };
  }

  #positionOf(name: string): number {
    return this.#options.topology.keyspaces.findIndex((config) => config.name === name);
  }

  /** Submits a metadata change in a client session, so that retries after a leader change apply it only once. */
  #submit(operations: readonly Operation[], guards?: readonly Guard[]): Promise<CommandResult> {
    const clientId = this.#options.mintClientId?.() ?? randomUUID();
    const command: Command = { operations, ...(guards && { guards }), session: { clientId, seq: 1 } };
    return this.#retried(() => submitTo({ writes: this.#options.store }, command));
  }

  async #retried(attempt: () => Promise<CommandResult>): Promise<CommandResult> {
    const untilMs = this.#clock.monotonicMs() + READY_MS;
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        const { spec } = toKvorumError(error);
        if (spec.retry === 'never' || this.#clock.monotonicMs() > untilMs) throw error;
      }
      await new Promise<void>((resolve) => this.#scheduler.after(PAUSE_MS, resolve));
    }
  }

  async #ready(name: string): Promise<Keyspace> {
    await this.#until(() => {
      const created = this.#options.keyspace(name);
      const groups = created?.partitions?.groups ?? (created === undefined ? [] : [created]);
      return groups.length > 0 && groups.every(serves);
    });
    const created = this.#options.keyspace(name);
    if (created === undefined) throw new KvorumError('unknown_keyspace', `Keyspace ${name} was dropped meanwhile`);
    return created;
  }

  /**
   * Waits for the condition, and also resolves on timeout, since a committed change will still arrive. Rejects if the
   * replica stops. Does not yield to the event loop if the condition already holds, so loops around it need a bound.
   */
  #until(condition: () => boolean, timeoutMs = READY_MS, pollMs = POLL_MS): Promise<void> {
    if (condition()) return Promise.resolve();
    return new Promise((resolve, reject) => {
      let waitedMs = 0;
      const stop = this.#scheduler.every(pollMs, () => {
        waitedMs += pollMs;
        const hasStopped = this.#options.group.member.closed;
        if (!hasStopped && !condition() && waitedMs < timeoutMs) return;
        stop();
        if (hasStopped) reject(new KvorumError('outcome_unknown', 'The replica stopped'));
        else resolve();
      });
    });
  }
}

/** Whether a new group can serve: it has a leader or, if leaderless, has reached another member. */
function serves(group: Keyspace): boolean {
  if (group.isRemote === true) return true; // Forwarded requests wait at the partition's members.
  return group.can.order ? group.leader() !== null : group.readRefusal === undefined;
}

function exists(name: string): KvorumError {
  return new KvorumError('keyspace_exists', `Keyspace ${name} already exists`);
}

function unknown(name: string): KvorumError {
  return new KvorumError('unknown_keyspace', `There is no keyspace ${name}`);
}

function cancellationsOf(record: KeyspaceRecord | undefined): number {
  return record === undefined ? 0 : (cancelledSplitOf(record)?.count ?? 0);
}
