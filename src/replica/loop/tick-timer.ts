import type { Clock } from '../../base/clock.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { Topology } from '../../config/topology.js';
import { TickCounter } from '../groups/common/tick-counter.js';

export interface TickTimerOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly timing: Pick<Topology['timing'], 'tickMs'>;
  /** Delivers ticks that precede the deadline, and so only advance the engines' clocks. */
  onSlept(ticks: number): void;
  /** Reports by how much a firing of the timer was late. */
  onFired(lagMs: number): void;
  /** Delivers the ticks from the deadline on; `all` includes the slept ones. Returns the ticks until the next deadline. */
  onDue(ticks: number, all: number, nowMs: number): number;
}

/**
 * The tick timer of a replica. Each wake-up of the thread costs CPU time, so it fires only at the next deadline. The ticks
 * before that are delivered when an event wakes the thread anyway.
 *
 * Invariant: a message finds the engines' clocks as a timer that fires at every tick would have left them. Election
 * timeouts, leases and promises therefore keep their lengths (rules L6, L10).
 */
export class TickTimer {
  readonly counter: TickCounter;
  readonly #options: TickTimerOptions;
  #cancel: () => void = () => undefined;
  #running = false;
  /** The ticks that `onSlept` has delivered since the last deadline. */
  #slept = 0;

  constructor(options: TickTimerOptions) {
    this.#options = options;
    this.counter = new TickCounter(options.clock, options.timing.tickMs);
  }

  start(): void {
    this.#running = true;
    this.counter.restart();
    this.#arm(1);
  }

  stop(): void {
    this.#running = false;
    this.#cancel();
  }

  /** True if the deadline lies beyond the next tick. */
  get isSleeping(): boolean {
    return this.counter.dueTicks > 1 && this.#running;
  }

  /** Delivers the elapsed ticks that precede the deadline. Must not be called while an active member runs. */
  catchUp(): void {
    if (!this.isSleeping) return;
    const { counter } = this;
    const ticks = counter.take(this.#options.clock.monotonicMs(), counter.dueTicks - 1);
    if (ticks === 0) return;
    counter.dueTicks -= ticks;
    this.#slept += ticks;
    this.#options.onSlept(ticks);
  }

  /** Brings the deadline forward to `ticks` after the last delivered tick, but not into the past. */
  wakeIn(ticks: number): void {
    const { counter } = this;
    if (ticks >= counter.dueTicks) return;
    const dueTicks = Math.max(ticks, counter.elapsed + 1);
    if (dueTicks >= counter.dueTicks) return;
    this.#cancel();
    this.#arm(dueTicks);
  }

  #arm(ticks: number): void {
    if (!this.#running) return;
    this.counter.dueTicks = ticks;
    this.#cancel = this.#options.scheduler.after(Math.max(1, Math.ceil(this.#leftMs)), this.#onTimer);
  }

  /** The time until the deadline. */
  get #leftMs(): number {
    const { clock, timing } = this.#options;
    return this.counter.lastMs + this.counter.dueTicks * timing.tickMs - clock.monotonicMs();
  }

  /** After a stall the sockets are read first, as they may hold a leader's heartbeat. */
  readonly #onTimer = (): void => {
    this.#options.onFired(-this.#leftMs);
    if (this.counter.late) this.#options.scheduler.nextTurn(() => this.#tick());
    else this.#tick();
  };

  #tick(): void {
    this.catchUp();
    if (!this.#running) return;
    const nowMs = this.#options.clock.monotonicMs();
    const ticks = this.isSleeping ? 0 : this.counter.take(nowMs);
    if (ticks === 0) return this.#arm(this.counter.dueTicks); // The timer has fired early.
    const all = ticks + this.#slept;
    this.#slept = 0;
    this.#arm(this.#options.onDue(ticks, all, nowMs));
  }
}
