import { assert, assertDefined } from '../../base/assert.js';
import { groupId, parseGroupId, type GroupId, type ReplicaId, type Revision } from '../../base/brand.js';
import { databaseName, DATABASES } from '../../base/databases.js';
import { KvorumError } from '../../base/errors/error.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { Libraries } from '../../commands/libraries.js';
import type { KeyspaceConfig, Topology } from '../../config/topology.js';
import { lacksFollowers } from '../../engines/engine.js';
import { PartitionedKeyspace } from './partitioned/keyspace.js';
import type { Keyspace } from '../router.js';
import { NO_CLAIMS, numbersOf } from '../control/catalog/database-numbers.js';
import { groupsCreatedAt, groupsOfRecord, type PlacedRecord } from '../control/metadata/records.js';
import type { Lineages } from './lineages.js';
import { PlacedPartitions, type PlacedPartitionsOptions } from './placed-partitions.js';
import { GroupRoute } from './route/group-route.js';
import { RoutedKeyspace } from './routed-keyspace.js';
import { UnwrittenDatabase } from './unwritten-database.js';

/** The longest wait after a start for the cluster metadata. A partition must also work while the system group has no leader. */
const METADATA_WAIT_MS = 1000;

export interface KeyspaceTableOptions extends Omit<PlacedPartitionsOptions, 'onSwitched' | 'switching'> {
  readonly topology: Topology;
  readonly scheduler: Scheduler;
  readonly lineages: Lineages;
  /** The feature level of the cluster. */
  level(): number;
  /** The cluster time. */
  nowMs(): number;
  /** The function libraries that this replica has applied. */
  libraries(): Libraries;
}

interface Entry {
  /** The stable object that clients use, whose groups change with splits. */
  readonly keyspace: RoutedKeyspace;
  /** The keyspace's placed partitions; null if every replica holds all of them. */
  readonly placed: PlacedPartitions | null;
  /** The number of partitions in the last applied record. */
  partitions: number;
  created: Revision | null;
  /** Whether a split or the replica's start is holding writes. */
  isHeld: boolean;
  /** The groups of a keyspace that every replica holds, by partition; empty if it is placed. */
  groups: readonly GroupRoute[];
}

/** The keyspaces of a replica: those of its topology, and those with a record in the system group. */
export class KeyspaceTable {
  /** All keyspaces: those of the topology in its order, then the others in order of creation. */
  all: readonly Keyspace[] = [];
  /** The keyspaces by Redis database number, with gaps. */
  databases: readonly (Keyspace | undefined)[] = [];
  readonly #options: KeyspaceTableOptions & PlacedPartitionsOptions;
  /** True while `follow` runs, whose listeners must not see a half-updated table. */
  #isFollowing = false;
  /** The replica's uptime at which its groups were open. */
  readonly #startedMs: number;
  /** The keyspaces that hold their writes while `#lacksMetadata`. */
  readonly #starting = new Set<Entry>();
  readonly #ofTopology = new Map<string, Entry>();
  readonly #created = new Map<string, Entry>();
  /** The unwritten databases that clients have asked for, by name. The first write gives the same object its groups. */
  readonly #unwritten = new Map<string, RoutedKeyspace>();

  constructor(options: KeyspaceTableOptions) {
    const onSwitched = (): void => {
      if (!this.#isFollowing) options.lineages.follow();
    };
    this.#options = { ...options, onSwitched, switching: new Set() };
    this.#startedMs = options.replica.uptimeMs();
    for (const config of options.topology.keyspaces) this.#ofTopology.set(config.name, this.#open(config));
    this.follow();
  }

  #open(config: KeyspaceConfig): Entry {
    const { name, partitions, placement } = config;
    const record = this.#records.find((each) => each.config.name === name);
    if (record !== undefined) return this.#create(record.config, groupsOfRecord(record), record.created);
    if (placement !== undefined) return this.#create(config, groupsCreatedAt(config, 0), null);
    const ids = Array.from({ length: partitions }, (_, partition) => groupId(name, partition));
    return this.#create(config, ids, null);
  }

  get #records(): readonly PlacedRecord[] {
    return this.#options.replica.system?.records ?? [];
  }

  #create(config: KeyspaceConfig, ids: readonly GroupId[], created: Revision | null): Entry {
    const placed = config.placement === undefined ? null : new PlacedPartitions(this.#options, config, ids);
    const groups = placed === null ? this.#groupsOf(config, ids) : [];
    const target = placed?.keyspace ?? this.#ofGroups(config, groups);
    const unwritten = this.#unwritten.get(config.name);
    this.#unwritten.delete(config.name);
    // The engines differ if the topology of the creating replica does.
    const keyspace = unwritten?.engine === config.engine ? unwritten : this.#routed(target, config);
    const entry = { keyspace, placed, partitions: config.partitions, created, isHeld: false, groups };
    if (keyspace === unwritten) release(entry, target, takesRequests);
    return entry;
  }

  #routed(target: Keyspace, config: Parameters<Lineages['track']>[0]): RoutedKeyspace {
    const { lineages, replica, scheduler, switching, topology } = this.#options;
    const holdMs = topology.timing.requestTimeoutMs;
    return new RoutedKeyspace(target, {
      scheduler,
      heldRequests: replica.heldRequests,
      holdMs,
      switching,
      lineage: lineages.track(config),
      share: replica.share,
      scriptReplica: replica.scriptReplica,
    });
  }

  /** As `Router.database`. */
  database(database: number): Keyspace | KvorumError | undefined {
    const known = this.databases[database];
    if (known !== undefined || database < 0 || database >= DATABASES) return known;
    const refusal = this.refusalOf(database);
    if (refusal !== null) return refusal;
    const like = assertDefined(this.databases[0], 'database 0 is the default keyspace');
    const name = databaseName(like.name, database);
    let keyspace = this.#unwritten.get(name);
    if (keyspace === undefined) {
      const target = new UnwrittenDatabase({
        ...this.#options,
        self: this.#options.replica.self,
        share: this.#options.replica.share,
        keepAlive: this.#options.replica.keepAlive,
        scriptReplica: this.#options.replica.scriptReplica,
        name,
        database,
        like,
      });
      this.#unwritten.set(name, (keyspace = this.#routed(target, { name, partitions: 1 })));
    }
    return keyspace;
  }

  /** The reason why a number below DATABASES that has no keyspace cannot be written; null if it can. */
  refusalOf(database: number): KvorumError | null {
    const { system } = this.#options.replica;
    if (system === null) {
      const detail = `Where no keyspace votes (raft, semisync), database ${database} must be declared: add a keyspace to the topology`;
      return new KvorumError('unsupported_operation', detail);
    }
    const owner = system.claims.owners.get(database);
    if (owner === undefined) return null;
    const detail = `Database ${database} is reserved for keyspace ${owner}, which was dropped, or is not in the topology of this replica`;
    return new KvorumError('unknown_keyspace', detail);
  }

  #groupsOf(config: KeyspaceConfig, ids: readonly GroupId[]): readonly GroupRoute[] {
    return ids.map((group) => new GroupRoute(this.#options, config, group, this.#options.remote(config, group)));
  }

  /** Updates the table after a repair has replaced a member, or a member has begun or ceased to serve. */
  followRepair(): void {
    for (const entry of [...this.#ofTopology.values(), ...this.#created.values()]) {
      for (const route of routesOf(entry)) route.follow();
    }
  }

  /** Updates the table after the records or this replica's members have changed. */
  follow(): void {
    const records = this.#records;
    this.#isFollowing = true;
    const adopted = this.#options.replica.declared?.adopted ?? new Map<string, KeyspaceConfig>();
    for (const [name, { created }] of this.#created)
      if (created === null && !adopted.has(name)) this.#created.delete(name);
    for (const [name, config] of adopted) if (!this.#created.has(name)) this.#created.set(name, this.#open(config));
    for (const record of records) this.#followRecord(record);
    this.#isFollowing = false;
    for (const [name, { created }] of this.#created) {
      if (created !== null && !records.some((record) => record.created === created)) this.#created.delete(name);
    }
    const ofTopology = [...this.#ofTopology.values()].map(({ keyspace }) => keyspace);
    this.all = [...ofTopology, ...[...this.#created.values()].map(({ keyspace }) => keyspace)];
    const { replica } = this.#options;
    const numbers = numbersOf(replica.numbers.keyspaces, records, replica.system?.claims ?? NO_CLAIMS);
    const databases: (Keyspace | undefined)[] = [];
    for (const keyspace of this.all) {
      const number = numbers.get(keyspace.name);
      if (number !== undefined) databases[number] = keyspace;
    }
    this.databases = databases;
    this.#options.lineages.follow();
  }

  #followRecord(record: PlacedRecord): void {
    const { config, created } = record;
    const { name, partitions } = config;
    let entry = this.#ofTopology.get(name) ?? this.#created.get(name);
    // A created keyspace may take the name of one that was deleted from all topologies.
    const awaitsRecord = entry?.created === null && (this.#ofTopology.has(name) || record.isOfTopology === true);
    if (entry === undefined || (!awaitsRecord && entry.created !== created)) {
      entry = this.#create(config, groupsOfRecord(record), created);
      this.#created.set(name, entry);
    }
    entry.created = created;
    if (entry.partitions !== partitions) entry.keyspace.retireGroups();
    entry.placed?.follow(record);
    const { isHeld: wasHeld, keyspace } = entry;
    // A split can end while a replica is down, and a write that is routed to a parent then fails.
    if (entry.placed !== null || record.splitting !== undefined) this.#holdAtStart(entry);
    entry.isHeld = this.#starting.has(entry) || record.splitting?.isHeld === true;
    if (entry.partitions !== partitions) {
      entry.partitions = partitions;
      for (const { remote } of entry.groups) remote.retire();
      if (entry.placed === null) entry.groups = this.#groupsOf(config, groupsOfRecord(record));
      const target = entry.placed?.keyspace ?? this.#ofGroups(config, entry.groups);
      release(entry, target, takesRequests);
    } else if (wasHeld && !entry.isHeld) {
      this.#endHold(entry, record); // The split was cancelled.
    }
    // Hold last: a lagging replica may learn of the end of one split and the hold of the next at once.
    if (!entry.isHeld) return;
    keyspace.hold();
    for (const route of routesOf(entry)) route.keepHolding();
  }

  #endHold(entry: Entry, record: PlacedRecord | undefined): void {
    const { system } = this.#options.replica;
    entry.isHeld = false;
    release(
      entry,
      entry.keyspace.target,
      (_, partition) => record === undefined || system?.isReopened(record, partition) !== false,
    );
  }

  /** True from the start until the replica has caught up with the system group, or has waited long enough. */
  get #lacksMetadata(): boolean {
    const { replica } = this.#options;
    const { system } = replica;
    if (system === null || system.member.closed || replica.uptimeMs() >= this.#startedMs + METADATA_WAIT_MS)
      return false;
    return !system.member.hasCaughtUp || !system.isFollowed;
  }

  /** A peer takes a replica at a new address for a duplicate until it has tried the old one, so requests wait for a moment. */
  onDuplicated(): void {
    for (const entry of [...this.#ofTopology.values(), ...this.#created.values()]) this.#holdAtStart(entry);
  }

  #holdAtStart(entry: Entry): void {
    if (!this.#lacksMetadata) return;
    if (this.#starting.size === 0)
      this.#options.replica.heldRequests.when(
        () => !this.#lacksMetadata,
        () => this.#endStart(),
      );
    this.#starting.add(entry);
    entry.isHeld = true;
    entry.keyspace.hold('the cluster metadata');
  }

  #endStart(): void {
    for (const entry of this.#starting) {
      const record = this.#records.find(
        ({ config, created }) => created === entry.created && config.name === entry.keyspace.name,
      );
      if (record?.splitting?.isHeld !== true) this.#endHold(entry, record);
    }
    this.#starting.clear();
  }

  /** Whether a partition of the keyspace still holds requests from its creation, or from the last split. */
  isOpening(name: string): boolean {
    const entry = this.#ofTopology.get(name) ?? this.#created.get(name);
    return entry !== undefined && routesOf(entry).some(({ isOpening }) => isOpening);
  }

  /** Whether writes of the keyspace are forwarded, or wait for a change of route. */
  isRoutingWrites(name: string): boolean {
    const entry = this.#ofTopology.get(name) ?? this.#created.get(name);
    return entry !== undefined && routesOf(entry).some(({ isRoutingWrites }) => isRoutingWrites);
  }

  /** The topology keyspaces whose initial placement is not recorded yet. */
  get unplaced(): readonly string[] {
    return [...this.#ofTopology].flatMap(([name, { placed }]) => (placed?.record === null ? name : []));
  }

  #entryOf(group: GroupId): Entry | undefined {
    const { keyspace } = parseGroupId(group);
    return this.#ofTopology.get(keyspace) ?? this.#created.get(keyspace);
  }

  /** Whether forwarded writes must be refused: while the member drains, and while a leaderless keyspace is held. */
  refusesWrites(group: GroupId): boolean {
    const entry = this.#entryOf(group);
    if (entry?.keyspace.can.writeQuorum === true) return this.#heldGroup(entry, group)?.refusesWrites === true;
    if (entry === undefined || entry.keyspace.can.order) return false;
    if (!entry.keyspace.isHeld) return this.#heldGroup(entry, group)?.isOpening === true;
    return entry.created === null || this.#options.replica.system?.takesForwarded(entry.created) !== true;
  }

  /** The local keyspace of a group, for forwarded requests; null if this replica has none. */
  ownGroup(group: GroupId): Keyspace | null {
    const entry = this.#entryOf(group);
    return (entry && this.#heldGroup(entry, group)?.own) ?? null;
  }

  /** Whether the group's keyspace has other partitions. */
  isPartition(group: GroupId): boolean {
    const entry = this.#entryOf(group);
    return entry !== undefined && routesOf(entry).length > 1;
  }

  /** The replicas that hold the group; empty if not known yet. */
  holders(group: GroupId): readonly ReplicaId[] {
    const entry = this.#entryOf(group);
    if (entry === undefined) return [];
    if (entry.placed !== null) return entry.placed.holders(group);
    const held = this.#heldGroup(entry, group);
    if (held === undefined) return [];
    // A member under repair may not know its peers.
    return held.own?.admin?.memberships().latest.membership.voters ?? this.#options.replica.cluster.ids;
  }

  /** Finds a local group; undefined also if `group` belongs to another layout or creation of the keyspace. */
  #heldGroup({ groups, placed }: Entry, group: GroupId): GroupRoute | undefined {
    if (placed !== null) return placed.routeOf(group);
    const held = groups[parseGroupId(group).partition];
    return held?.remote.group === group && this.#options.replica.members.has(group) ? held : undefined;
  }

  /** Builds a keyspace whose groups are all local. */
  #ofGroups(config: KeyspaceConfig, groups: readonly GroupRoute[]): Keyspace {
    const [first, ...others] = groups;
    assert(first !== undefined, () => `keyspace ${config.name} has a group`);
    const level = (): number => this.#options.replica.level.current;
    return others.length === 0 ? first : new PartitionedKeyspace(config, groups, { level });
  }
}

function routesOf({ groups, placed }: Entry): readonly GroupRoute[] {
  return placed?.routes ?? groups;
}

/** Ends the hold of a whole keyspace. Each partition then holds its own requests until it is ready. */
function release(entry: Entry, target: Keyspace, isReady: (route: GroupRoute, partition: number) => boolean): void {
  for (const [partition, route] of routesOf(entry).entries()) route.holdUntil(() => isReady(route, partition));
  entry.keyspace.release(target);
}

/** Whether a group can take requests, as far as known here. A semisync leader also needs enough available followers. */
function takesRequests(group: Keyspace): boolean {
  const { admin } = group;
  if (admin === null || group.isUnderRepair === true) return true;
  if (!group.can.order) return group.readRefusal?.code !== 'starting';
  const leader = group.leader();
  if (leader === null || admin.semisync === null) return leader !== null;
  return leader.isSelf ? !lacksFollowers(admin.status().engine) : Number.isFinite(admin.semisync.stalenessMs());
}
