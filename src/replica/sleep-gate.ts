import { LIMITS } from '../base/limits.js';
import type { Scheduler } from '../base/scheduler.js';

export interface SleepGateOptions {
  readonly scheduler: Pick<Scheduler, 'after' | 'nextTurn'>;
  readonly askAgainMs: number;
  /** Reads the clocks, and tells whether connected peers are about to confirm or refute a sleep or clock step of this machine. */
  awaitsPeers(): boolean;
  /** Sends the clock reports that are due, which then ask for those of the peers. */
  exchangeClocks(): void;
}

/**
 * Holds requests from the machine's sleep until the peers have confirmed or refuted it (groups/common/TIME.md). Served
 * earlier, a request would either see expired keys, or miss keys because of one wrong clock.
 */
export class SleepGate {
  readonly #options: SleepGateOptions;
  /** The requests in arrival order; null while the gate is open. */
  #held: (() => void)[] | null = null;
  #isAsking = false;
  /** True once the queue was full, until the sleep is decided. */
  #hasOverflowed = false;

  constructor(options: SleepGateOptions) {
    this.#options = options;
  }

  /** Whether a request must wait. One that does not depend on the time reads no clock, and only stays behind earlier ones. */
  holds(needsTime: boolean): boolean {
    if (this.#held === null) return needsTime && !this.#hasOverflowed && this.#options.awaitsPeers();
    if (this.#held.length < LIMITS.pendingReads) return true;
    this.#hasOverflowed = true;
    this.#open(); // The members bound their own queues, and answer the excess with `busy`.
    return false;
  }

  /** Calls `run` once the sleep is decided, or the peers have failed to answer in time. */
  add(run: () => void): void {
    (this.#held ??= []).push(run);
    this.onSlept();
  }

  /** Starts asking the peers for their clocks. */
  onSlept(): void {
    if (this.#isAsking) return;
    this.#isAsking = true;
    this.#options.scheduler.nextTurn(this.#ask);
  }

  /** Called after a peer's messages, which may have decided the sleep. */
  check(): void {
    if (this.#held !== null && !this.#options.awaitsPeers()) this.#open();
  }

  readonly #ask = (): void => {
    this.#options.exchangeClocks();
    this.#isAsking = this.#options.awaitsPeers();
    if (this.#isAsking) return void this.#options.scheduler.after(this.#options.askAgainMs, this.#ask);
    this.#hasOverflowed = false;
    this.#open();
  };

  #open(): void {
    const held = this.#held ?? [];
    this.#held = null;
    for (const run of held) run();
  }
}
