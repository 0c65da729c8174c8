import type { Clock } from '../../../base/clock.js';
import type { Topology } from '../../../config/topology.js';
import type { RaftOptions } from '../../../engines/raft/events.js';
import { promiseMsOf } from '../../../engines/raft/lease-promise.js';
import type { Storage } from '../../../storage/storage.js';
import { electionTiming } from './options.js';

type PromiseStorage = Pick<Storage, 'promiseMs' | 'recordPromise'>;

/**
 * Keeps the length of this replica's lease promises in the data directory. A restart may shorten the election timeout or
 * turn leases off while a leader still relies on a promise of the previous run (rule E9).
 */
export class PromiseRecord {
  readonly #storage: PromiseStorage;
  readonly #clock: Clock;
  readonly #topology: Topology;
  /** The monotonic time at which the promises of earlier runs have ended. */
  readonly #earlierEndMs: number;
  /** The length of this run's promises; 0 while no member makes any. */
  #ownMs = 0;

  constructor(storage: PromiseStorage, clock: Clock, topology: Topology) {
    this.#storage = storage;
    this.#clock = clock;
    this.#topology = topology;
    this.#earlierEndMs = clock.monotonicMs() + storage.promiseMs;
  }

  /** The lease options of a member that is about to start. Throws storage_failed. */
  optionsFor(leaseReads: boolean): Pick<RaftOptions, 'earlierPromiseTicks' | 'leaseReads'> {
    const { tickMs } = this.#topology.timing;
    if (leaseReads) this.#ownMs = promiseMsOf({ ...electionTiming(this.#topology), tickMs });
    if (this.#ownMs > this.#storage.promiseMs) this.#storage.recordPromise(this.#ownMs);
    const leftMs = Math.max(0, this.#earlierEndMs - this.#clock.monotonicMs());
    return { leaseReads, earlierPromiseTicks: Math.ceil(leftMs / tickMs) };
  }

  /** Lowers the record once the longer promises of earlier runs have ended. Throws storage_failed. */
  tick(nowMs: number): void {
    if (this.#storage.promiseMs > this.#ownMs && nowMs >= this.#earlierEndMs) this.#storage.recordPromise(this.#ownMs);
  }
}
