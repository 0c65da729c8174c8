import type { Clock } from '../../../base/clock.js';
import { TIME_DRIFT_MAX } from '../../../base/time-drift.js';
import { lagMsOf } from '../../../kv/batch-time.js';
import { AGREE_MS, ALONE_MS_MAX, type AgreedTime } from '../common/agreed-time.js';
import type { AppliedState } from './applied-state.js';

/** From this interval on, an unnoticed clock step of AGREE_MS is within the permitted drift. */
const STEP_ABSORBED_MS = AGREE_MS + AGREE_MS / TIME_DRIFT_MAX;

export interface GroupTimeOptions {
  readonly clock: Clock;
  readonly agreed: AgreedTime;
  readonly state: Pick<AppliedState, 'index' | 'kv'>;
  /** The last index of the log. */
  lastIndex(): number;
}

/**
 * The time by which keys expire in a leader-based group, as its leader would stamp it now (common/TIME.md).
 *
 * Invariant: while a key has an expiry, the time advances by at most TIME_DRIFT_MAX more than real time does. Each
 * member extrapolates the last timestamp with its monotonic clock and slews towards the cluster time. It jumps only by
 * time that has provably passed since that timestamp, as after a pause or a restart.
 */
export class GroupTime {
  readonly #options: GroupTimeOptions;
  readonly #startedMs: number;
  /** The last timestamp, the monotonic time at which it was taken or applied, and its lag. */
  #lastMs = 0;
  #lastAtMs = 0;
  #lagMs = 0;
  /** The timestamp of the applied state when it was last noted. */
  #appliedMs = 0;
  /** True if this member has taken a timestamp in its current tenure, which supersedes those applied later. */
  #hasTaken = false;

  constructor(options: GroupTimeOptions) {
    this.#options = options;
    this.#startedMs = options.clock.monotonicMs();
  }

  /** An upper bound on how far the last timestamp was behind the cluster time. */
  get lagMs(): number {
    return this.#lagMs;
  }

  /** True while a rebooted replica waits for a peer's clock. Until then its time omits the downtime. */
  get awaitsClocks(): boolean {
    const { agreed, clock } = this.#options;
    return clock.monotonicMs() - this.#startedMs < ALONE_MS_MAX && agreed.latestMs() === 0;
  }

  /** True while the peers may soon confirm a sleep of this machine, which the time omits until then. */
  get awaitsVerdict(): boolean {
    return (this.#options.agreed.undecidedMs() ?? ALONE_MS_MAX) < ALONE_MS_MAX;
  }

  /** Notes the timestamp of the applied state after an entry was applied. */
  note(): void {
    const { state } = this.#options;
    const { timeMs } = state.kv;
    if (timeMs === this.#appliedMs) return;
    this.#appliedMs = timeMs;
    if (this.#hasTaken && timeMs <= this.#lastMs) return;
    this.#record(timeMs, lagMsOf(state.kv.lag));
  }

  /** Ends a tenure: the timestamps of other leaders replace those that this member has taken. */
  forget(): void {
    this.#hasTaken = false;
  }

  /** The group's time in milliseconds since 1970. */
  nowMs(): number {
    return Math.floor(this.#exactMs());
  }

  /** The lag that a timestamp would have now. */
  currentLagMs(): number {
    return this.#lagOf(this.#exactMs());
  }

  /** Returns the timestamp for an entry that is appended now, and records it. */
  take(): number {
    const timeMs = this.#exactMs();
    this.#record(timeMs, this.#lagOf(timeMs));
    this.#hasTaken = true;
    return Math.floor(timeMs);
  }

  #lagOf(timeMs: number): number {
    const latestMs = this.#options.agreed.latestMs();
    if (latestMs > 0) return Math.max(0, latestMs - timeMs);
    // A group that begins on one unconfirmed clock may be behind by any amount.
    return this.#lastMs === 0 ? Number.POSITIVE_INFINITY : this.#lagMs;
  }

  #record(timeMs: number, lagMs: number): void {
    this.#lastMs = timeMs;
    this.#lastAtMs = this.#options.clock.monotonicMs();
    this.#lagMs = lagMs;
  }

  #exactMs(): number {
    this.note();
    const { agreed, clock } = this.#options;
    const clusterMs = agreed.nowMs();
    if (this.#lastMs === 0) return clusterMs;
    const atMs = clock.monotonicMs();
    const passedMs = atMs - this.#lastAtMs;
    const goneOnMs = this.#lastMs + passedMs;
    const latestMs = agreed.latestMs();
    if (latestMs === 0 && this.awaitsClocks) return goneOnMs;
    // Of two clocks that differ, the log refutes the earlier one if it is behind the log.
    const targetMs = latestMs > 0 && clusterMs < this.#lastMs - AGREE_MS ? latestMs : clusterMs;
    const slewMs = passedMs * TIME_DRIFT_MAX;
    const slewedMs = goneOnMs + Math.max(-slewMs, Math.min(targetMs - goneOnMs, slewMs));
    if (targetMs <= slewedMs) return slewedMs;
    if (this.#hasNoExpiries()) return targetMs;
    const isLongAgo = targetMs - this.#lagMs - this.#lastMs >= STEP_ABSORBED_MS;
    const doubtMs = isLongAgo ? 0 : Math.max(0, clusterMs - agreed.floorMs());
    return Math.max(slewedMs, targetMs - doubtMs - this.#lagMs);
  }

  #hasNoExpiries(): boolean {
    const { index, kv } = this.#options.state;
    // Entries that are stamped and not yet applied may hold expiries, too.
    return index >= this.#options.lastIndex() && kv.timeMs >= Math.floor(this.#lastMs) && kv.nextExpiryMs === null;
  }
}
