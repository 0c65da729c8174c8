import type { Clock } from '../../base/clock.js';
import type { Topology } from '../../config/topology.js';

/** Blocks below this share of the request timeout delay no deadline, so that ordinary load does not extend them. */
const COUNTED_SHARE = 1 / 20;
/** The longest delay, in command time limits: two commands that the leader runs and all replicas then apply. */
const COMMANDS_MAX = 4;

/**
 * The time by which request deadlines are postponed, because long commands have blocked this replica or a peer. As in
 * Redis, a long script then only delays other clients. The delay ends one request timeout after the last block, so every
 * request that a block has held up gets a whole timeout after it.
 */
export class DeadlineDelay {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #timeoutMs: number;
  readonly #delayMsMax: number;
  #delayMs = 0;
  #blockedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'monotonicMs'>, { limits, timing }: Pick<Topology, 'limits' | 'timing'>) {
    this.#clock = clock;
    this.#timeoutMs = timing.requestTimeoutMs;
    this.#delayMsMax = COMMANDS_MAX * limits.commandTimeMs;
  }

  /** Records that a replica has been blocked for the last `blockedMs`. Blocks that overlap count once. */
  onBlocked(blockedMs: number): void {
    if (blockedMs < this.#timeoutMs * COUNTED_SHARE) return;
    const nowMs = this.#clock.monotonicMs();
    const sinceMs = Math.max(nowMs - blockedMs, this.#blockedUntilMs);
    this.#delayMs = Math.min(this.#delayMsMax, this.#delayAt(sinceMs) + nowMs - sinceMs);
    this.#blockedUntilMs = nowMs;
  }

  #delayAt(timeMs: number): number {
    return timeMs - this.#blockedUntilMs > this.#timeoutMs ? 0 : this.#delayMs;
  }

  /** True during a long command, and for one request timeout after it. */
  get isActive(): boolean {
    return this.#delayMs > 0 && this.#delayAt(this.#clock.monotonicMs()) > 0;
  }

  /** The time with which deadlines are compared at `nowMs`. */
  dueMs(nowMs: number): number {
    return nowMs - this.#delayAt(nowMs);
  }
}
