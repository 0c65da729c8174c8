import type { Clock } from '../../base/clock.js';
import type { Keyspace, ReadWaiter } from '../router.js';

/** The interval at which client tracking checks its sources. With the other two times, it gives the bounds in docs/client-caching.md. */
export const TRACKING_TICK_MS = 500;
/** The age from which a member counts as cut off. It outlasts an election, so a failover empties no cache. */
const OUTDATED_MS = 3000;
/** The time within which a holder must answer a poll for changed keys, which it holds for up to a tick. */
export const POLL_TIMEOUT_MS = 2500;

/** Proves by read barriers that the local member of a group applies the writes that are acknowledged anywhere. */
export class Freshness implements ReadWaiter {
  readonly passesRewind = true;
  readonly repeatsItself = true;
  readonly #group: Keyspace;
  readonly #clock: Clock;
  /** The time up to which all acknowledged writes are known to be applied. */
  #provenMs: number;
  /** The start of the pending barrier, or null. */
  #askedMs: number | null = null;
  #epoch: Keyspace['epoch'];

  constructor(group: Keyspace, clock: Clock) {
    this.#group = group;
    this.#clock = clock;
    this.#provenMs = clock.monotonicMs();
    this.#epoch = group.epoch;
  }

  /**
   * Starts the next barrier. Returns false if the member may lack changes: it is outdated, or a semisync promotion may
   * have discarded writes that the former leader has shown to this replica's clients.
   */
  tick(): boolean {
    const group = this.#group;
    if (!group.can.order) return true;
    const nowMs = this.#clock.monotonicMs();
    if (this.#askedMs === null) {
      this.#askedMs = nowMs;
      if (group.can.writeQuorum) group.read('bounded', this, 0, { maxStalenessMs: 0, here: true });
      else group.read('linearizable', this, 0);
    }
    // A semisync follower's barrier takes several heartbeats, and each of them already bounds its staleness.
    if (group.can.writeQuorum && group.leader()?.isSelf === false)
      this.#provenMs = Math.max(this.#provenMs, nowMs - (group.admin?.semisync?.stalenessMs() ?? Infinity));
    const isSameEpoch = this.#epoch === group.epoch;
    this.#epoch = group.epoch;
    return isSameEpoch && nowMs - this.#provenMs < OUTDATED_MS;
  }

  onReadable(): void {
    this.#provenMs = Math.max(this.#provenMs, this.#askedMs ?? 0);
    this.#askedMs = null;
  }

  onError(): void {
    this.#askedMs = null;
  }
}
