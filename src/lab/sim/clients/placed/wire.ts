import { assertDefined } from '../../../../base/assert.js';
import type { ReplicaId } from '../../../../base/brand.js';
import { partitionOf } from '../../../../base/hash-slot.js';
import type { Consistency } from '../../../../replica/router.js';
import type { ClusterChecks } from '../../checks/placed/cluster-checks.js';
import type { RecordChecks } from '../../checks/placed/records.js';
import type { SimulatedEngine } from '../../plan/plan.js';
import type { Observer, SimProcess, World } from '../../world/types.js';
import type { Answer } from '../answer.js';
import type { History } from '../history.js';
import { ClientWire, keyOf, type ClientWireOptions, type OrderedRequest, type Sender } from '../wire.js';

export interface PlacedWireOptions extends ClientWireOptions {
  readonly engine: SimulatedEngine;
  readonly history: History;
  /** The number of partitions after all splits of the plan. */
  readonly partitions: number;
  readonly checks: ClusterChecks;
  readonly records: RecordChecks;
}

/** Maps the consistency levels of Raft clients to those of the other engines. */
const CONSISTENCY: Readonly<Record<SimulatedEngine, Readonly<Partial<Record<Consistency, Consistency>>>>> = {
  raft: {},
  semisync: { linearizable: 'strong', stale: 'follower' },
  lww: { linearizable: 'quorum', stale: 'one' },
  causal: { linearizable: 'quorum', stale: 'one' },
};

/**
 * Connects clients to a partitioned keyspace, with one wire per partition because each counts its own revisions. A
 * partition that will be split has its children's wires from the start, since their revisions continue its own.
 */
export class PlacedWire implements Sender {
  readonly #engine: SimulatedEngine;
  readonly #world: World;
  readonly #wires: readonly ClientWire[];

  constructor({ checks, engine, history, partitions, records, ...options }: PlacedWireOptions) {
    this.#engine = engine;
    this.#world = options.world;
    this.#wires = Array.from({ length: partitions }, (_, partition) => {
      const checksAt = ({ keyspace }: SimProcess) => {
        const count = assertDefined(keyspace, 'a replica that responds runs').partitions?.groups.length ?? 1;
        return checks.ofPartition(0, count, Math.floor((partition * count) / partitions));
      };
      const served = (by: SimProcess): void => records.onServed(by, checksAt(by).group);
      const serving: Observer = {
        onAcknowledged: (by, ...write) => checksAt(by).observer.onAcknowledged?.(by, ...write),
        onRead: (by, ...read) => checksAt(by).observer.onRead?.(by, ...read),
      };
      return new ClientWire({
        ...options,
        observers: [serving, ...options.observers, { onRead: served }],
        prng: options.prng.fork(`${partition}`),
        history: {
          sighted: (...sight) => {
            if (engine === 'raft' || engine === 'semisync') history.sighted(...sight);
          },
          // Stale reads need not be monotonic here, because different replicas may serve them.
          staleRead: (by) => served(assertDefined(options.world.processes.get(by), 'the responding replica exists')),
        },
      });
    });
  }

  get observers(): readonly Observer[] {
    return this.#wires.map(({ observer }) => observer);
  }

  set links(links: ClientWire['links']) {
    for (const wire of this.#wires) wire.links = links;
  }

  send(to: SimProcess, request: OrderedRequest, onAnswer: (answer: Answer, from: ReplicaId) => void): () => void {
    const wire = assertDefined(
      this.#wires[partitionOf(keyOf(request), this.#wires.length)],
      'each key has a partition',
    );
    const worded =
      request.type === 'write'
        ? request
        : { ...request, consistency: CONSISTENCY[this.#engine][request.consistency] ?? request.consistency };
    let stop = wire.send(to, worded, (answer, from) => {
      const leader = answer.type === 'error' && answer.leader ? this.#world.processes.get(answer.leader) : undefined;
      if (leader === undefined || leader === to) onAnswer(answer, from);
      // Follow the leader hint, as the client protocols do for engines that do not forward.
      else stop = wire.send(leader, worded, onAnswer);
    });
    return () => stop();
  }
}
