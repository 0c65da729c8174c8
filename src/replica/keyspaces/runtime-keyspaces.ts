import { randomUUID } from 'node:crypto';
import type { ReplicaId } from '../../base/brand.js';
import { systemClock, type Clock } from '../../base/clock.js';
import { KvorumError, toKvorumError } from '../../base/errors/error.js';
import { systemScheduler, type Scheduler } from '../../base/scheduler.js';
import { keyspaceFrom } from '../../config/keyspace.js';
import type { Json } from '../../config/option.js';
import { KEYSPACES_MAX, PARTITIONS_MAX } from '../../config/options.js';
import type { KeyspaceConfig, Topology } from '../../config/topology.js';
import type { Command, CommandResult, Operation } from '../../kv/types.js';
import { HASH_SEED_VERSION } from '../../wire/protocol.js';
import type { Forwarder } from '../forwarding/index.js';
import type { Replica } from '../replica.js';
import type { Keyspace } from '../router.js';
import type { SystemControl } from '../system/control.js';
import { candidatesOf, firstPlacement } from '../system/first-placement.js';
import { creation, removal, replacement, type KeyspaceRecord, type PlacedRecord } from '../system/records.js';
import { splitBegun } from '../system/split.js';
import type { SystemGroup } from '../system/system-group.js';
import { Everywhere } from './everywhere.js';
import { PlacementControl } from './placement-control.js';
import { UserControl } from './user-control.js';

/** How long a keyspace may take to be there, at this replica, after it was created. */
const READY_MS = 10_000;
const POLL_MS = 5;
/** Before a request is sent again. */
const PAUSE_MS = 50;
/** How often a number may be taken by another keyspace that is created at the same time. */
const ATTEMPTS_MAX = 16;

export interface RuntimeKeyspacesOptions {
  readonly topology: Topology;
  readonly replica: Replica;
  readonly group: SystemGroup;
  /** The system group, as requests see it. */
  readonly store: Keyspace;
  readonly forwarder: Forwarder;
  readonly clock?: Clock;
  readonly scheduler?: Scheduler;
  /** Of a session that no other one has. Random by default. */
  readonly mintClientId?: () => string;
  keyspace(name: string): Keyspace | undefined;
  /** The replica is connected, and knows keyspaces at run time; with `version`: speaks that of the peer protocol, or a later one. */
  isCurrent(replica: ReplicaId, version?: number): boolean;
}

/** Creates and drops keyspaces, in the system group. */
export class RuntimeKeyspaces implements SystemControl {
  readonly placement: PlacementControl;
  readonly users: UserControl;
  readonly #options: RuntimeKeyspacesOptions;
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #everywhere: Everywhere;
  #placing = false;

  constructor(options: RuntimeKeyspacesOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#scheduler = options.scheduler ?? systemScheduler;
    this.#everywhere = new Everywhere({ ...options, clock: this.#clock, scheduler: this.#scheduler });
    const submit = (operations: readonly Operation[]): Promise<CommandResult> => this.#submit(operations);
    this.placement = new PlacementControl({ ...options, submit, until: (isSo) => this.#until(isSo) });
    this.users = new UserControl({
      submit,
      holdsEverywhere: () => this.#everywhere.holds(),
      store: options.store,
      reader: () => options.group.member.reader,
      clock: this.#clock,
      absent: () => this.#absent(),
    });
  }

  get group(): Keyspace {
    return this.#options.store;
  }

  isCreated(name: string): boolean {
    return this.#options.group.records.some(
      ({ config, database }) => config.name === name && database >= KEYSPACES_MAX,
    );
  }

  async create(name: string, options: Readonly<Record<string, Json>>): Promise<Keyspace> {
    if (this.#options.keyspace(name) !== undefined) throw exists(name);
    const config = keyspaceFrom(this.#options.topology, name, options);
    if (config.hashSeed !== undefined) this.#requireAll(HASH_SEED_VERSION); // An older one would ignore the seed.
    await this.#record(config, null);
    const created = await this.#ready(name);
    await this.#everywhere.holds();
    return created;
  }

  /** `database`: null for the next free number. */
  async #record(config: KeyspaceConfig, database: number | null): Promise<void> {
    const { name } = config;
    const { group, replica, topology } = this.#options;
    for (let attempt = 1; ; attempt++) {
      if (group.records.some((record) => record.config.name === name)) {
        if (database === null) throw exists(name);
        return;
      }
      const membership = replica.cluster.committed;
      if (membership === null) throw new KvorumError('starting', 'The cluster has no members yet');
      const placement = firstPlacement(config, candidatesOf(membership, topology, group.drained));
      const record: KeyspaceRecord = { config, membership, database: database ?? this.#freeDatabase(), ...placement };
      const { operations } = await this.#submit(creation(record));
      if (operations[0]?.status === 'created') return;
      if (attempt === ATTEMPTS_MAX) throw new KvorumError('busy', 'Other keyspaces are created at the same time');
      await this.#until(() => this.#freeDatabase() !== record.database || this.#options.keyspace(name) !== undefined);
    }
  }

  /** Keyspaces of the topology that are not on all replicas get their places once, from the leader of the system group. */
  placeFirst(): void {
    const { group, topology } = this.#options;
    const missing = topology.keyspaces.findIndex(
      ({ name, placement }) => placement !== undefined && !group.records.some(({ config }) => config.name === name),
    );
    const config = topology.keyspaces[missing];
    if (config === undefined || this.#placing || group.member.raft.role !== 'leader') return;
    this.#placing = true;
    void this.#place(config, missing);
  }

  /** What fails is tried again. */
  async #place(config: KeyspaceConfig, database: number): Promise<void> {
    await this.#record(config, database).catch(() => undefined);
    this.#placing = false;
  }

  async drop(name: string): Promise<void> {
    const { group } = this.#options;
    const find = (): PlacedRecord | undefined => group.records.find(({ config }) => config.name === name);
    const record = find();
    if (record === undefined || record.database < KEYSPACES_MAX) {
      if (this.#options.keyspace(name) === undefined)
        throw new KvorumError('unknown_keyspace', `There is no keyspace ${name}`);
      const detail = `Keyspace ${name} is one of the topology: remove it from the file of every replica, and restart them`;
      throw new KvorumError('unsupported_operation', detail);
    }
    for (let there = find(); there?.created === record.created; there = find()) {
      const current = there;
      await this.#submit(removal(current)); // It may have been dropped already, or changed.
      await this.#until(() => !group.records.includes(current));
    }
    await this.#everywhere.holds();
  }

  async split(name: string): Promise<Keyspace> {
    const { group, topology } = this.#options;
    const keyspace = this.#options.keyspace(name);
    if (keyspace === undefined) throw new KvorumError('unknown_keyspace', `There is no keyspace ${name}`);
    const find = (): PlacedRecord | undefined => group.records.find(({ config }) => config.name === name);
    const config = find()?.config ?? topology.keyspaces.find((each) => each.name === name);
    // Its partitions are placed as soon as the cluster is formed. Adopted before, it would be on every replica.
    if (config?.placement !== undefined) await this.#until(() => find() !== undefined);
    if (config === undefined || (config.placement !== undefined && find() === undefined)) {
      throw new KvorumError('starting', `Keyspace ${name} is being created`);
    }
    for (let record = find(); record?.splitting === undefined; record = find()) {
      if (record !== undefined && record.config.partitions > config.partitions) break;
      this.#refuseSplit(config, record);
      await this.#submit(record === undefined ? this.#adoption(config) : replacement(record, splitBegun(record)));
      await this.#until(() => find()?.revision !== record?.revision);
    }
    while (find()?.config.partitions === config.partitions) await this.#until(() => find()?.splitting === undefined);
    return await this.#ready(name);
  }

  #refuseSplit({ name, partitions }: KeyspaceConfig, record: PlacedRecord | undefined): void {
    if (2 * partitions > PARTITIONS_MAX) {
      throw new KvorumError('unsupported_operation', `A keyspace has at most ${PARTITIONS_MAX} partitions`);
    }
    if (record?.target !== undefined || (record?.moves?.length ?? 0) > 0) {
      throw new KvorumError('busy', `Partitions of ${name} are being moved: kvorum rebalance --status`);
    }
    this.#requireAll();
  }

  #requireAll(version?: number): void {
    const absent = this.#absent(version);
    if (absent.length === 0) return;
    throw new KvorumError(
      'not_enough_replicas',
      `All replicas must run this version. Down or older: ${absent.join(', ')}`,
    );
  }

  /** Members that are down, or do not run this version. */
  #absent(version?: number): readonly ReplicaId[] {
    const { replica } = this.#options;
    return replica.cluster.ids.filter((id) => id !== replica.self && !this.#options.isCurrent(id, version));
  }

  /** The first record of a keyspace of the topology that every replica holds. */
  #adoption(config: KeyspaceConfig): readonly Operation[] {
    const { replica, topology } = this.#options;
    const membership = replica.cluster.committed;
    if (membership === null) throw new KvorumError('starting', 'The cluster has no members yet');
    const database = topology.keyspaces.findIndex(({ name }) => name === config.name);
    return creation(splitBegun({ config, database, membership, isOfTopology: true }));
  }

  /** Those below belong to the keyspaces of the topology, which may become more. */
  #freeDatabase(): number {
    const taken = new Set(this.#options.group.records.map(({ database }) => database));
    let number = KEYSPACES_MAX;
    while (taken.has(number)) number++;
    return number;
  }

  /** As one session, so that it can be sent again when a leader was lost on the way: it is done once. */
  async #submit(operations: readonly Operation[]): Promise<CommandResult> {
    const clientId = this.#options.mintClientId?.() ?? randomUUID();
    const command: Command = { operations, session: { clientId, seq: 1 } };
    const untilMs = this.#clock.monotonicMs() + READY_MS;
    for (;;) {
      try {
        return await this.#submitOnce(command);
      } catch (error) {
        const { spec } = toKvorumError(error);
        if (spec.retry === 'never' || this.#clock.monotonicMs() > untilMs) throw error;
      }
      await new Promise<void>((resolve) => this.#scheduler.after(PAUSE_MS, resolve));
    }
  }

  #submitOnce(command: Command): Promise<CommandResult> {
    return new Promise((resolve, reject) => {
      const waiter = {
        onPut: () => undefined, // Every operation has a condition.
        onResult: (_token: number, result: CommandResult) => resolve(result),
        onError: (_token: number, error: KvorumError) => reject(error),
      };
      this.#options.store.submit(command, waiter, 0);
    });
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

  /** Returns after READY_MS as well: what was agreed upon will come. */
  #until(isSo: () => boolean): Promise<void> {
    if (isSo()) return Promise.resolve();
    return new Promise((resolve) => {
      let waitedMs = 0;
      const stop = this.#scheduler.every(POLL_MS, () => {
        waitedMs += POLL_MS;
        if (!isSo() && waitedMs < READY_MS) return;
        stop();
        resolve();
      });
    });
  }
}

/** A new group has a leader soon, or has reached another member. */
function serves(group: Keyspace): boolean {
  if (group.isRemote === true) return true; // Requests for it wait at its members.
  if (group.can.order) return group.leader() !== null;
  let isReadable = false;
  group.read('one', { onReadable: () => (isReadable = true), onError: () => undefined }, 0);
  return isReadable;
}

function exists(name: string): KvorumError {
  return new KvorumError('keyspace_exists', `There is a keyspace ${name}`);
}
