import type { GroupId, ReplicaId } from '../../../../base/brand.js';
import type { SimulatedEngine } from '../../plan/plan.js';
import { forwardTo } from '../../world/forward.js';
import { groupOf, partitionNamed, partitionOfGroup, type KeyspaceShape } from '../../world/group-names.js';
import type { Observer, SimProcess, World } from '../../world/types.js';
import { createGroupChecks, type GroupChecks } from './group-checks.js';
import type { RecordChecks } from './records.js';

export interface ClusterChecksOptions {
  readonly world: World;
  readonly engine: SimulatedEngine;
  /** The keyspaces that use `engine`, beginning with that of the clients. */
  readonly shapes: readonly [KeyspaceShape, ...KeyspaceShape[]];
  readonly records: RecordChecks;
  /** The replicas that were removed without a handover. */
  readonly givenUp: ReadonlySet<ReplicaId>;
  /** The first voters of a group that was declared after the bootstrap; null for any other. */
  readonly declaredVoters: (group: GroupId) => readonly string[] | null;
  /** Creates a further observer for a group of these keyspaces. */
  readonly observerOf: (group: GroupId) => Observer;
}

/**
 * Runs the invariants of each group's engine. Splits and creations make groups at any time, so a group's checks begin
 * with its first event. All other groups, such as the system group, use Raft.
 */
export class ClusterChecks {
  readonly observer: Observer;
  readonly #options: ClusterChecksOptions;
  readonly #groups = new Map<GroupId, GroupChecks>();
  readonly #observers: Observer[] = [];
  readonly #started = new Set<SimProcess>();

  constructor(options: ClusterChecksOptions) {
    this.#options = options;
    const all = forwardTo(this.#observers);
    const of = (log: GroupId): Observer => this.of(partitionOfGroup(log)).observer;
    this.observer = {
      ...all,
      onStarted: (process, recovered) => {
        for (const log of recovered.keys()) of(log);
        this.#started.add(process);
        all.onStarted(process, recovered);
      },
      onDurable: (process, records) => {
        for (const each of new Set(records.map(({ group }) => of(group)))) each.onDurable?.(process, records);
      },
      onSetAside: (process, log) => of(log).onSetAside?.(process, log),
      onReceived: () => undefined, // Engine checks see a message when it is sent.
      onMessage: (process, log, message) => of(log).onMessage?.(process, log, message),
      onApplied: (process, log, entry) => of(log).onApplied?.(process, log, entry),
      onDelivered: (process, log, batch) => of(log).onDelivered?.(process, log, batch),
      onExecuted: (process, log, ...rest) => of(log).onExecuted?.(process, log, ...rest),
      onCheckpoint: (process, log, ...rest) => of(log).onCheckpoint?.(process, log, ...rest),
      onCheckpointFound: (process, log, mark) => of(log).onCheckpointFound?.(process, log, mark),
    };
  }

  of(group: GroupId): GroupChecks {
    return this.#groups.get(group) ?? this.#add(group);
  }

  /** The checks of a partition of the keyspace that revision `created` made, while it has `partitions` partitions. */
  ofPartition(created: number, partitions: number, partition: number): GroupChecks {
    return this.of(groupOf(this.#options.shapes[0], created, partitions, partition));
  }

  #add(group: GroupId): GroupChecks {
    const { engine, givenUp, observerOf, records, shapes, world } = this.#options;
    const shape = shapes.find((each) => partitionNamed(each, group) !== null) ?? shapes[0];
    const partition = partitionNamed(shape, group);
    const founders = records.records.find(({ config }) => config.name === shape.name)?.membership.voters;
    const copies = shape.copies ?? (founders ?? world.topology.replicas).length;
    const checks = createGroupChecks({
      group,
      partition,
      engine: partition === null ? 'raft' : engine,
      parent: partition?.parent ? this.of(partition.parent) : null,
      copies: () => this.#options.declaredVoters(group)?.length ?? copies,
      givenUp,
      nowMs: () => world.time.nowMs,
      holders: () => (shape.copies === undefined ? [...world.processes.keys()] : records.holders(group)),
      coming: () => records.coming(group),
      observers: partition === null ? [] : [observerOf(group)],
    });
    this.#groups.set(group, checks);
    this.#observers.push(checks.observer);
    for (const process of this.#started) {
      checks.observer.onStarted?.(process, new Map());
      checks.observer.onRepair?.(process);
    }
    return checks;
  }
}
