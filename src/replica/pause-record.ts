import type { Clock } from '../base/clock.js';

export type PauseMode = 'write' | 'all';

export type PauseOrder =
  | { readonly kind: 'pause'; readonly timeoutMs: number; readonly mode: PauseMode }
  | { readonly kind: 'unpause' };

/** A replica's state of CLIENT PAUSE for a peer. Times are relative, since the clocks of replicas may differ. */
export interface PauseReport {
  /** The order that restores the state. */
  readonly order: PauseOrder;
  /** The time since the last CLIENT PAUSE or UNPAUSE. */
  readonly ageMs: number;
}

/** The sum of the pause orders at one replica, for its ports and peers that have missed them. */
export class PauseRecord {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #orderedMs = Number.NEGATIVE_INFINITY;
  #pause: { readonly endMs: number; readonly mode: PauseMode } | null = null;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** The rest of the current pause; null if there is none. */
  get rest(): (PauseOrder & { readonly kind: 'pause' }) | null {
    if (this.#pause === null) return null;
    const timeoutMs = this.#pause.endMs - this.#clock.monotonicMs();
    return timeoutMs > 0 ? { kind: 'pause', timeoutMs, mode: this.#pause.mode } : null;
  }

  /** Null if the replica has had no order, or its pause has run out. */
  get report(): PauseReport | null {
    const ageMs = this.#clock.monotonicMs() - this.#orderedMs;
    const order = this.#pause === null ? ({ kind: 'unpause' } as const) : this.rest;
    return order !== null && Number.isFinite(ageMs) ? { order, ageMs } : null;
  }

  /** As in Redis, a second pause can only extend the first or make it stricter. */
  note(order: PauseOrder, orderedMs = this.#clock.monotonicMs()): void {
    const { rest } = this;
    this.#orderedMs = orderedMs;
    if (order.kind === 'unpause') this.#pause = null;
    else {
      const endMs = this.#clock.monotonicMs() + Math.max(order.timeoutMs, rest?.timeoutMs ?? 0);
      this.#pause = { endMs, mode: rest?.mode === 'all' ? 'all' : order.mode };
    }
  }

  /**
   * Notes a peer's report, and returns true, if its order is later than the last one here. The age counts from the
   * question at `askedMs`, so that a slow answer cannot undo an order that has arrived meanwhile.
   */
  adopt({ ageMs, order }: PauseReport, askedMs: number): boolean {
    const isLater = askedMs - ageMs > this.#orderedMs;
    if (isLater) this.note(order, askedMs - ageMs);
    return isLater;
  }
}
