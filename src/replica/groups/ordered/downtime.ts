import type { AppliedState } from './applied-state.js';

/** A log with unapplied entries that has not advanced for this long takes no renewal either. */
const STUCK_MS = 500;

export interface DowntimeOptions {
  readonly state: Pick<AppliedState, 'index' | 'kv'>;
  /** Longer than any interval between two ticks of a replica that runs. */
  readonly tickGapMs: number;
  lastIndex(): number;
  /** True during a write stall. */
  isStalled(): boolean;
  /** True while the leader lacks the followers or the disk space for a renewal. */
  refusesRenewals(): boolean;
}

/**
 * A leader's measure of the time in which its group could take no renewal (kv/LEASES.md). All times are the group's, so
 * the sleep of a machine counts, too.
 */
export class Downtime {
  readonly #options: DowntimeOptions;
  /** The time of the last measurement; null in a new tenure. */
  #measuredMs: number | null = null;
  #leadMs = 0;
  #unloggedMs = 0;
  #progress = { index: 0, atMs: 0 };

  constructor(options: DowntimeOptions) {
    this.#options = options;
  }

  /** Returns the downtime that is not logged yet. The leader calls this at each tick, and before each timestamp. */
  measure(nowMs: number, leadMs: number, hasExpiries: boolean): number {
    const options = this.#options;
    const { index, kv } = options.state;
    const isNew = this.#measuredMs === null;
    // Renewals have allowed for a jump that the lead announced.
    const announcedMs = isNew ? 0 : Math.max(0, this.#leadMs - leadMs);
    // A new leader cannot know for how long after the last entry its predecessor served.
    const passedMs = Math.max(0, nowMs - (this.#measuredMs ?? kv.timeMs) - announcedMs);
    this.#leadMs = leadMs;
    this.#measuredMs = nowMs;
    if (isNew || index !== this.#progress.index || index >= options.lastIndex())
      this.#progress = { index, atMs: nowMs };
    // Without expiries a member gets few ticks, and no registration can lose time.
    if (!hasExpiries) return (this.#unloggedMs = 0);
    const isStuck = nowMs - this.#progress.atMs > STUCK_MS || kv.reader.closed !== 0 || options.isStalled();
    if (isNew || isStuck || passedMs > options.tickGapMs || options.refusesRenewals()) this.#unloggedMs += passedMs;
    return this.#unloggedMs;
  }

  onLogged(): void {
    this.#unloggedMs = 0;
  }

  /** Ends a tenure. */
  forget(): void {
    this.#measuredMs = null;
    this.#unloggedMs = 0;
  }
}
