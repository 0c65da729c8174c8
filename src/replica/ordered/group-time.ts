import type { Clock } from '../../base/clock.js';
import type { AgreedTime } from '../agreed-time.js';
import type { AppliedState } from './applied-state.js';

/** By how much the time of a group goes faster or more slowly than clocks do, to come nearer to that of the cluster. */
const EASE = 0.1;
/** A group that is further behind was at rest, or the cluster was: its time jumps. */
const EASED_MS_MAX = 5000;
/** So much is the delay of a message, and no difference of clocks. */
const DELAY_MS = 100;
/** For so long after its start a replica waits to learn what the clocks of the others show. */
const AGREEMENT_MS_MAX = 5000;

export interface GroupTimeOptions {
  readonly clock: Clock;
  readonly agreed: AgreedTime;
  readonly state: Pick<AppliedState, 'kv'>;
}

/**
 * The time by which keys expire in a group with a leader, as its leader would record it now. It passes by entries of the log: so keys expire at
 * the same position on every member, and what was seen to have expired never comes back, whichever member leads.
 *
 * It follows the time on which the clocks of most replicas agree: one wrong clock does nothing, and most of them must be wrong for
 * a minute. Each member goes on from what the log says, by its monotonic clock, so that another leader changes nothing. Where that differs from
 * the time of the cluster, it comes nearer gradually, and a key lives up to a tenth longer or shorter. It never goes back, and it jumps
 * when it is far behind: after a stop of the whole cluster, as soon as most clocks are known.
 */
export class GroupTime {
  readonly #options: GroupTimeOptions;
  readonly #startedMs: number;
  /** The highest time that is known to be in the log, and when that was on the monotonic clock. */
  #lastMs = 0;
  #lastAtMs = 0;

  constructor(options: GroupTimeOptions) {
    this.#options = options;
    this.#startedMs = options.clock.monotonicMs();
  }

  /** An entry was applied: it may have a time. */
  note(): void {
    const { clock, state } = this.#options;
    const { timeMs } = state.kv;
    if (timeMs <= this.#lastMs) return;
    this.#lastMs = timeMs;
    this.#lastAtMs = clock.monotonicMs();
  }

  /** In milliseconds since 1970. */
  nowMs(): number {
    return Math.floor(this.#exactMs());
  }

  #exactMs(): number {
    this.note();
    const { agreed, clock } = this.#options;
    if (this.#lastMs === 0) return agreed.nowMs();
    const atMs = clock.monotonicMs();
    const passedMs = atMs - this.#lastAtMs;
    const goneOnMs = this.#lastMs + passedMs;
    if (agreed.agreedMs() === 0 && atMs - this.#startedMs < AGREEMENT_MS_MAX) return goneOnMs;
    const behindMs = agreed.nowMs() - goneOnMs;
    if (behindMs > EASED_MS_MAX || (behindMs > 0 && behindMs <= DELAY_MS)) return agreed.nowMs();
    const easedMs = passedMs * EASE;
    return goneOnMs + Math.max(-easedMs, Math.min(behindMs, easedMs));
  }

  /** As `nowMs`, for an entry that is appended now. */
  take(): number {
    this.#lastMs = this.#exactMs();
    this.#lastAtMs = this.#options.clock.monotonicMs();
    return Math.floor(this.#lastMs);
  }
}
