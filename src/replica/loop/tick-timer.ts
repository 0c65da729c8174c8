import type { Clock } from '../../base/clock.js';
import type { Scheduler } from '../../base/scheduler.js';
import type { Topology } from '../../config/topology.js';
import { TickCounter } from '../groups/common/tick-counter.js';

/** The lag of the timer that shows a stall, and the time in which the thread then reads the input of that stall. */
const STALL_MS = 200;

/** A live view of the members' needs, as in GroupMember. */
interface Needs {
  readonly dueTicks: number;
  readonly awaitsAnswers: boolean;
}

export interface TickTimerOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly timing: Pick<Topology['timing'], 'tickMs'>;
  /** Delivers ticks that precede the deadline, and so only advance the engines' clocks. */
  onSlept(ticks: number): void;
  /** Read only while requests are in flight, and at deadlines. */
  needs(): Needs;
  /** Reports by how much a firing of the timer was late. */
  onFired(lagMs: number): void;
  /** Delivers the ticks from the deadline on; `all` includes the slept ones. Returns the ticks until the next deadline. */
  onDue(ticks: number, all: number, nowMs: number): number;
}

/**
 * The tick timer of a replica. Each wake-up of the thread costs CPU time, so it fires only at the next deadline. The ticks
 * before that are delivered when an event wakes the thread anyway. While requests are in flight, the timer **pulses**: it fires at
 * every tick, but before the deadline it only advances the engines.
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
  #isPulsing = false;
  /** The monotonic time for which the timer is set. */
  #firesAtMs = 0;
  /** True from a firing until its ticks are delivered, which sets the timer again. */
  #hasFired = false;
  /** When the timer last fired after a stall. */
  #stallEndMs = -Infinity;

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

  /** True if the timer does not fire at the next tick, and so has to be told of new work. */
  get isSleeping(): boolean {
    return this.counter.dueTicks > 1 && this.#running && !this.#isPulsing;
  }

  /** True if the thread has just stood still, so that its sockets may hold old input. */
  get followsStall(): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    return this.#running && (nowMs - this.#firesAtMs > STALL_MS || nowMs - this.#stallEndMs < STALL_MS);
  }

  /** Delivers the elapsed ticks that precede the deadline. Must not be called while an active member runs. */
  catchUp(nowMs?: number): void {
    const { counter } = this;
    if (counter.dueTicks <= 1 || !this.#running) return;
    const ticks = counter.take(nowMs ?? this.#options.clock.monotonicMs(), counter.dueTicks - 1);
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

  /** Makes a sleeping timer fire at each tick, until no member awaits answers. */
  pulse(): void {
    if (!this.isSleeping) return;
    this.#isPulsing = true;
    this.#cancel();
    this.#arm(this.counter.dueTicks);
  }

  #arm(ticks: number): void {
    if (!this.#running) return;
    this.counter.dueTicks = ticks;
    if (this.#hasFired) return;
    const { clock, scheduler, timing } = this.#options;
    this.#firesAtMs = this.counter.lastMs + (this.#isPulsing ? 1 : ticks) * timing.tickMs;
    this.#cancel = scheduler.after(Math.max(1, Math.ceil(this.#firesAtMs - clock.monotonicMs())), this.#onTimer);
  }

  /** After a stall the sockets are read first, as they may hold a leader's heartbeat. */
  readonly #onTimer = (): void => {
    const { clock, scheduler } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#hasFired = true;
    if (nowMs - this.#firesAtMs > STALL_MS) this.#stallEndMs = nowMs;
    this.#options.onFired(nowMs - this.#firesAtMs);
    if (this.counter.isLateAt(nowMs)) scheduler.nextTurn(() => this.#tick());
    else this.#tick();
  };

  #tick(): void {
    if (!this.#running) return;
    const { counter } = this;
    const needs = this.#options.needs();
    const nowMs = this.#options.clock.monotonicMs();
    // Turns do not report new deadlines to a pulsing timer.
    if (this.#isPulsing) counter.dueTicks = Math.min(counter.dueTicks, needs.dueTicks);
    this.catchUp(nowMs);
    const ticks = counter.dueTicks > 1 ? 0 : counter.take(nowMs);
    const dueTicks = ticks > 0 ? this.#deliver(ticks, nowMs, needs) : this.#keepWaiting(needs);
    this.#hasFired = false;
    this.#arm(dueTicks);
  }

  /** Delivers the ticks from the deadline on, and returns the ticks until the next deadline. */
  #deliver(ticks: number, nowMs: number, needs: Needs): number {
    const all = ticks + this.#slept;
    this.#slept = 0;
    const dueTicks = this.#options.onDue(ticks, all, nowMs);
    this.#isPulsing = dueTicks > 1 && needs.awaitsAnswers;
    // Several ticks at once mean overload. Every tick is then a deadline, because only those are capped (`countedTicks`).
    return this.#isPulsing && ticks > 1 ? 1 : dueTicks;
  }

  /** Handles a firing before the deadline, and returns the ticks that remain. */
  #keepWaiting(needs: Needs): number {
    const { dueTicks } = this.counter;
    this.#isPulsing = dueTicks > 1 && needs.awaitsAnswers;
    return this.#isPulsing ? dueTicks : Math.min(dueTicks, needs.dueTicks);
  }
}
