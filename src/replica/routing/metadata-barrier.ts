import type { ReplicaId } from '../../base/brand.js';
import type { Clock } from '../../base/clock.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { Topology } from '../../config/topology.js';
import { encodeRequest, isRefusal, type AttemptOutcome, type Forwarder } from './forwarding/index.js';
import type { Keyspace } from '../router.js';
import { SYSTEM_GROUP } from '../control/metadata/records.js';

/**
 * Timeout of the barrier: longer than it takes to close the link to a silent replica, and shorter than clients wait.
 */
const LATE_MS = 7000;

export interface MetadataBarrierOptions {
  readonly topology: { readonly timing: Pick<Topology['timing'], 'heartbeatMs'> };
  readonly replica: { readonly self: ReplicaId; readonly cluster: { readonly ids: readonly ReplicaId[] } };
  /** The system group as a keyspace, for reads. */
  readonly store: Pick<Keyspace, 'read'>;
  readonly forwarder: Pick<Forwarder, 'askOne'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly scheduler: Pick<Scheduler, 'every'>;
  isUp(replica: ReplicaId): boolean;
}

/**
 * Waits until all replicas have applied the cluster metadata, by asking each for a linearizable read of the system
 * group.
 */
export class MetadataBarrier {
  readonly #options: MetadataBarrierOptions;

  constructor(options: MetadataBarrierOptions) {
    this.#options = options;
  }

  /**
   * Waits until every connected replica has applied the metadata that this one has. Resolves to the replicas that did
   * not confirm in time, although they are connected and have a leader.
   */
  async wait(): Promise<readonly ReplicaId[]> {
    const { cluster, self } = this.#options.replica;
    const others = cluster.ids.filter((id) => id !== self);
    const [, ...confirmed] = await Promise.all([this.#appliedHere(), ...others.map((id) => this.#appliedAt(id))]);
    return others.filter((_, at) => confirmed[at] === false);
  }

  #appliedHere(): Promise<boolean> {
    return new Promise((resolve) => {
      const done = (): void => resolve(true);
      this.#options.store.read('stale', { onReadable: done, onError: done }, 0);
    });
  }

  /** Waits for one replica's confirmation; resolves to false on timeout. */
  #appliedAt(replica: ReplicaId): Promise<boolean> {
    const { clock, forwarder, scheduler, topology } = this.#options;
    const body = encodeRequest({ kind: 'read', consistency: 'linearizable', options: {} });
    const untilMs = clock.monotonicMs() + LATE_MS;
    return new Promise((resolve) => {
      const end = (isConfirmed: boolean): void => {
        stop();
        resolve(isConfirmed);
      };
      const ask = (): void =>
        forwarder.askOne(SYSTEM_GROUP, replica, body, (ending) => {
          if (isLast(ending)) end(true);
        });
      // A disconnected replica may still reach the leader, so it gets the time to learn of the change from a heartbeat.
      const stop = scheduler.every(2 * topology.timing.heartbeatMs, () => {
        if (!this.#options.isUp(replica)) end(true);
        else if (clock.monotonicMs() >= untilMs) end(false);
        else ask(); // The request may have been lost with a link.
      });
      if (this.#options.isUp(replica)) ask();
    });
  }
}

/** Whether an outcome ends the wait: the replica has applied the metadata, has no leader, or accepts no requests. */
function isLast(ending: AttemptOutcome): boolean {
  return typeof ending !== 'string' && (ending.kind !== 'error' || isRefusal(ending.error));
}
