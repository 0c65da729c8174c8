import type { GroupId, ReplicaId } from '../../base/brand.js';
import type { KeyspaceConfig } from '../../config/topology.js';
import { PartitionedKeyspace } from './partitioned/keyspace.js';
import { groupBetween, groupsOfRecord, type PlacedRecord } from '../control/metadata/records.js';
import type { RemotePartition } from './forwarding/index.js';
import { GroupRoute, type GroupRouteOptions } from './route/group-route.js';
import type { ReplicaView } from './replica-view.js';

export interface PlacedPartitionsOptions extends GroupRouteOptions {
  readonly replica: ReplicaView;
  /** Creates the forwarding stand-in for a partition. */
  remote(config: KeyspaceConfig, group: GroupId): RemotePartition;
}

/**
 * The partitions of a placed keyspace, each on some of the replicas. This replica serves those that it holds, and
 * forwards requests for the others.
 */
export class PlacedPartitions {
  readonly keyspace: PartitionedKeyspace;
  /** The keyspace's record; null until its initial placement is recorded. */
  record: PlacedRecord | null = null;
  readonly #options: PlacedPartitionsOptions;
  /** The route of each partition; the PartitionedKeyspace shares this array. */
  readonly routes: GroupRoute[] = [];
  /** The partition numbers by cluster-wide group id. */
  #numbers: ReadonlyMap<GroupId, number> = new Map();

  constructor(options: PlacedPartitionsOptions, config: KeyspaceConfig, ids: readonly GroupId[]) {
    this.#options = options;
    this.#name(config, ids);
    const level = (): number => options.replica.level.current;
    this.keyspace = new PartitionedKeyspace(config, this.routes, { arePlaced: true, level });
  }

  #name(config: KeyspaceConfig, ids: readonly GroupId[]): void {
    this.#numbers = new Map(ids.map((id, partition) => [id, partition]));
    const routes = ids.map((id) => new GroupRoute(this.#options, config, null, this.#options.remote(config, id)));
    for (const { remote } of this.routes.splice(0, this.routes.length, ...routes)) remote.retire();
  }

  /** Updates the partitions after the record or this replica's members have changed. */
  follow(record: PlacedRecord): void {
    const { replica } = this.#options;
    const ids = groupsOfRecord(record);
    if (ids[0] !== this.routes[0]?.remote.group) this.#name(record.config, ids);
    this.record = record;
    for (const [partition, route] of this.routes.entries()) {
      const group = groupBetween(record, partition, replica.self);
      route.place(record.config, replica.members.has(group) && replica.system?.holds(group) === true ? group : null);
    }
  }

  /** The route of a cluster-wide group id; undefined if the group does not belong to the keyspace. */
  routeOf(group: GroupId): GroupRoute | undefined {
    return this.routes[this.#numbers.get(group) ?? -1];
  }

  /** The replicas that hold a group; empty if not known yet, or if the group no longer belongs to the keyspace. */
  holders(group: GroupId): readonly ReplicaId[] {
    return this.record?.assignment?.[this.#numbers.get(group) ?? -1] ?? [];
  }
}
