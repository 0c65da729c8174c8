import { parseDatabaseName } from '../../base/databases.js';
import type { Layout } from '../../base/layout.js';
import { backgroundScheduler, type Scheduler } from '../../base/scheduler.js';
import type { KeyspaceConfig, Topology } from '../../config/topology.js';
import type { Lineage } from '../router.js';
import { readIdentity, readRecoveries, type ClusterRecovery } from '../control/founding/cluster-identity.js';
import { isDamage } from '../damage-errors.js';
import { LineageTracker } from './position/lineage-tracker.js';
import { isDroppable, type PlacedRecord } from '../control/metadata/records.js';
import type { ReplicaView } from './replica-view.js';

export interface LineagesOptions {
  readonly topology: Pick<Topology, 'keyspaces' | 'session'>;
  readonly replica: Pick<ReplicaView, 'system'>;
  readonly scheduler?: Scheduler;
}

/** Keeps the lineage of each keyspace of a replica in step with the cluster metadata. */
export class Lineages {
  readonly #options: LineagesOptions;
  /** The trackers, with the names and creations of their keyspaces. A recreated name has two trackers until the next `follow`. */
  readonly #trackers = new Map<LineageTracker, { readonly name: string; readonly created: number }>();
  /** Whether the replica started with an empty log of the system group. */
  readonly #isNew: boolean;
  /** The cluster's identity as last read; undefined before the first read. */
  #lastIdentity: string | null | undefined;
  /** Read with the identity. */
  #recoveries: readonly ClusterRecovery[] = [];

  constructor(options: LineagesOptions) {
    this.#options = options;
    this.#isNew = options.replica.system?.member.raft.status().lastIndex === 0;
  }

  /**
   * Whether a new replica still lacks the cluster's identity. It is not ready until then: its tokens would name no
   * cluster, and any cluster would accept them.
   */
  get awaitsIdentity(): boolean {
    return this.#isNew && [...this.#trackers.keys()].some(({ history }) => history.cluster === null);
  }

  /** Creates the lineage tracker of a keyspace that the replica begins to serve. */
  track(config: Pick<KeyspaceConfig, 'name'> & Layout): LineageTracker {
    const { replica, scheduler = backgroundScheduler, topology } = this.#options;
    const { name } = config;
    const tracker = new LineageTracker(this.#lineageOf(name, config, this.#identity), {
      name,
      scheduler,
      waitMs: topology.session.waitMs,
      hasIdentity: replica.system !== null,
    });
    this.#trackers.set(tracker, { name, created: creationOf(this.#recordOf(name)) });
    return tracker;
  }

  /** Updates all trackers. Call it after the keyspaces have switched to the groups that the records name. */
  follow(): void {
    const { replica, topology } = this.#options;
    const cluster = this.#identity;
    for (const [tracker, { created, name }] of this.#trackers) {
      const record = this.#recordOf(name);
      const unwritten = parseDatabaseName(name) === null ? undefined : tracker.current;
      const declared = topology.keyspaces.find((each) => each.name === name) ?? replica.system?.adopted.get(name);
      const config = record?.config ?? declared ?? unwritten;
      const lineage = config === undefined ? null : this.#lineageOf(name, config, cluster);
      if (lineage !== null && creationOf(record) === created) tracker.follow(lineage);
      else {
        this.#trackers.delete(tracker);
        tracker.end(lineage?.history ?? null);
      }
    }
  }

  /** A damaged system group leaves the last identity in use: the caller may serve another group, outside any turn. */
  get #identity(): string | null {
    const { system } = this.#options.replica;
    // A route's switch may end after the replica has stopped, and closed its checkpoints.
    if (system?.member.closed === true) return this.#lastIdentity ?? null;
    try {
      this.#lastIdentity = system === null ? null : readIdentity(system.member.reader);
      this.#recoveries = system === null ? [] : readRecoveries(system.member.reader);
    } catch (error) {
      if (!isDamage(error) || this.#lastIdentity === undefined) throw error;
    }
    return this.#lastIdentity;
  }

  #recordOf(name: string): PlacedRecord | undefined {
    return this.#options.replica.system?.records.find(({ config }) => config.name === name);
  }

  /** Derives a lineage from a record. The recovery of a partition begins a new history, as a creation does. */
  #lineageOf(name: string, { hashSeed, partitions }: Layout, cluster: string | null): Lineage {
    const record = this.#recordOf(name);
    const created = record?.recoveredAt ?? creationOf(record);
    return {
      history: { cluster, created },
      creation: creationOf(record),
      recoveries: this.#recoveries.filter(({ keyspaces }) => keyspaces.includes(name)),
      partitions,
      hashSeed,
      isSplit: record?.isSplit === true,
      forcedEpochs: record?.forcedEpochs,
    };
  }
}

/** The revision that tells a keyspace from others of its name. A topology keyspace keeps it when it gets a record. */
function creationOf(record: PlacedRecord | undefined): number {
  return record !== undefined && isDroppable(record) ? record.created : 0;
}
