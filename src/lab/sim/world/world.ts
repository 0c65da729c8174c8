import { assert } from '../../../base/assert.js';
import { replicaId, type ReplicaId } from '../../../base/brand.js';
import type { Prng } from '../../../base/prng.js';
import { resetSeedCount } from '../../../base/seed-counter.js';
import type { Topology } from '../../../config/topology.js';
import type { MemberInfo } from '../../../engines/raft/membership.js';
import { Network } from './network/network.js';
import type { WorldOptions } from './options.js';
import { Process } from './process.js';
import { infoOf, makeTopology, withLater } from './topology.js';
import type { World } from './types.js';
import { WorldTime } from './virtual-time.js';
import { createDispatcher, type ObserverDispatcher } from './observer-dispatcher.js';

/** The implementation of World: it owns the processes and calls `onTurn` after each event in which one ran. */
export class SimulatedWorld implements World {
  readonly time = new WorldTime();
  readonly network: Network;
  readonly processes = new Map<ReplicaId, Process>();
  readonly topology: Topology;
  readonly #options: WorldOptions;
  readonly #dispatcher: ObserverDispatcher;
  readonly #prng: Prng;
  #ran: Process[] = [];
  #created = 0;

  constructor(options: WorldOptions) {
    assert(options.replicas > 0, 'a world has a replica');
    resetSeedCount();
    this.#options = options;
    const { knobs, leaderless, mixed, observers, placed, prng, semisync } = options;
    this.#prng = prng.fork('processes');
    this.#dispatcher = createDispatcher(this.time, observers);
    const ids = Array.from({ length: options.replicas }, (_, at) => replicaId(`n${at + 1}`));
    const first = makeTopology(ids, knobs, { leaderless, semisync, placed, mixed });
    this.topology = (options.later ?? []).reduce(withLater, first);
    this.network = new Network({
      time: this.time,
      prng: prng.fork('network'),
      faults: options.network,
      ordinalOf: (id) => this.processes.get(id as ReplicaId)?.machine.ordinal ?? 0,
    });
    for (const id of ids) this.#create(id, this.topology);
    this.time.onEventEnd = () => this.#onEventEnd();
  }

  addProcess(id: ReplicaId): Process {
    const topology = [...this.processes.keys(), id].reduce(withLater, this.topology);
    return this.#create(id, { ...topology, local: [id] });
  }

  removeProcess(id: ReplicaId): void {
    this.processes.get(id)?.crash('nothing');
    this.processes.delete(id);
  }

  infoOf(id: ReplicaId): MemberInfo {
    return infoOf(id, this.#options.mixed?.isCalm === true);
  }

  powerLoss(ids: readonly ReplicaId[]): void {
    for (const id of ids) this.processes.get(id)?.crash('unsynced');
  }

  close(): void {
    this.time.clear();
    for (const process of this.processes.values()) process.machine.end();
  }

  #create(id: ReplicaId, topology: Topology): Process {
    assert(!this.processes.has(id), `there is one process ${id}`);
    const { knobs, disk, leaderless } = this.#options;
    const process = new Process({
      id,
      ordinal: ++this.#created,
      topology,
      knobs,
      ...(leaderless === undefined ? {} : { leaderless }),
      disk,
      time: this.time,
      network: this.network,
      dispatcher: this.#dispatcher,
      prng: this.#prng.fork(id),
      onRan: (each) => this.#onRan(each),
    });
    this.processes.set(id, process);
    return process;
  }

  #onRan(process: Process): void {
    if (process.ran) return;
    process.ran = true;
    this.#ran.push(process);
  }

  #onEventEnd(): void {
    if (this.#ran.length === 0) return;
    const ran = this.#ran;
    this.#ran = [];
    for (const process of ran) {
      process.ran = false;
      process.fold();
      this.#dispatcher.onTurn(process);
    }
  }
}
