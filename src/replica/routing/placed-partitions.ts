import { assertDefined } from '../../base/assert.js';
import type { GroupId, ReplicaId } from '../../base/brand.js';
import type { KeyspaceConfig } from '../../config/topology.js';
import { PartitionedKeyspace, type PartitionKeyspace } from './partitioned/keyspace.js';
import { groupBetween, groupsOfRecord, type PlacedRecord } from '../control/system/records.js';
import type { RemotePartition } from './forwarding/index.js';
import { RepairableGroup, type RepairableGroupOptions } from './repairable/group.js';
import type { ReplicaView } from './replica-view.js';

export interface PlacedPartitionsOptions extends RepairableGroupOptions {
  readonly replica: ReplicaView;
  /** Creates the forwarding stand-in for a partition that this replica does not hold. */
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
  /** The local or remote group of each partition; the PartitionedKeyspace shares this array. */
  readonly #partitions: PartitionKeyspace[] = [];
  #remote: readonly RemotePartition[] = [];
  /** The cluster-wide group id of each partition. */
  #ids: readonly GroupId[] = [];
  /** The local partitions by cluster-wide group id. */
  readonly #own = new Map<GroupId, RepairableGroup>();

  constructor(options: PlacedPartitionsOptions, config: KeyspaceConfig, ids: readonly GroupId[]) {
    this.#options = options;
    this.#name(config, ids);
    this.keyspace = new PartitionedKeyspace(config, this.#partitions, {
      arePlaced: true,
      remote: (partition) => this.#elsewhere(partition),
    });
  }

  #name(config: KeyspaceConfig, ids: readonly GroupId[]): void {
    this.#ids = ids;
    this.#remote = ids.map((group) => this.#options.remote(config, group));
    this.#own.clear();
    this.#partitions.splice(0, this.#partitions.length, ...this.#remote);
  }

  /** Updates the partitions after the record or this replica's members have changed. */
  follow(record: PlacedRecord): void {
    const { replica } = this.#options;
    const ids = groupsOfRecord(record);
    if (ids[0] !== this.#ids[0]) this.#name(record.config, ids);
    this.record = record;
    for (const [partition, id] of ids.entries()) {
      const group = groupBetween(record, partition, replica.self);
      const isHeld = replica.members.has(group) && replica.system?.holds(group) === true;
      if (!isHeld) this.#own.delete(id);
      else if (this.#own.get(id)?.group !== group) {
        this.#own.set(id, new RepairableGroup(this.#options, record.config, group, this.#elsewhere(partition)));
      }
      this.#partitions[partition] = this.#own.get(id) ?? this.#elsewhere(partition);
    }
  }

  #elsewhere(partition: number): RemotePartition {
    return assertDefined(this.#remote[partition], 'each partition can be remote');
  }

  /** The partitions that this replica holds. */
  get held(): Iterable<RepairableGroup> {
    return this.#own.values();
  }

  /** The local partition with a cluster-wide group id; undefined if this replica does not hold it. */
  own(group: GroupId): RepairableGroup | undefined {
    return this.#own.get(group);
  }

  /** The replicas that hold a group; empty if not known yet, or if the group no longer belongs to the keyspace. */
  holders(group: GroupId): readonly ReplicaId[] {
    return this.record?.assignment?.[this.#ids.indexOf(group)] ?? [];
  }
}
