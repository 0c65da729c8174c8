import type { Clock } from '../../base/clock.js';
import type { Keyspace } from '../../replica/router.js';

/** The time in which all replicas learn of a change of members. */
const AGREEMENT_MS = 1000;

/**
 * The hash slots that this replica serves for a moment after it has ceased to be their master. The new master may learn of the
 * change later, and the two would redirect a client to each other until the client gives up.
 */
export class YieldedSlots {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The time until which the slots of a group are served; Infinity while this replica is their master. */
  readonly #untilMs = new WeakMap<Keyspace, number>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Notes a request that this replica serves as the group's master. */
  onServed(group: Keyspace): void {
    this.#untilMs.set(group, Infinity);
  }

  /** Whether to serve a request for a group that has another master. */
  stillServes(group: Keyspace): boolean {
    const untilMs = this.#untilMs.get(group);
    if (untilMs === undefined) return false;
    const nowMs = this.#clock.monotonicMs();
    if (untilMs === Infinity) this.#untilMs.set(group, nowMs + AGREEMENT_MS);
    return nowMs < untilMs;
  }
}
