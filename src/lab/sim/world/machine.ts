import { assert } from '../../../base/assert.js';
import type { Clock, ClockMemory, RememberedTime } from '../../../base/clock.js';
import type { Prng } from '../../../base/prng.js';
import type { Scheduler } from '../../../base/scheduler.js';
import { sleepMsOf } from '../../../base/suspensions.js';
import { EVENT, type EventKind } from './event-kinds.js';
import type { WorldTime } from './virtual-time.js';
import { MachineNote } from './machine-note.js';

/** The range of the delay from requesting a turn to running it, which models other event loop work. */
const TURN_MIN_US = 10;
const TURN_MAX_US = 60;
/** The maximum lateness of a Node.js timer. */
const TIMER_LATE_MAX_US = 300;
/** The wall clock time at the start of a world: 2024-01-01. */
const WALL_START_MS = 1_704_067_200_000;
/** Wall clock offsets, also of added replicas. Correct clocks differ by up to 2 s (docs/guarantees.md). */
const WALL_AHEAD_MS = [1000, 2000, 3000] as const;

interface Waiting {
  readonly runId: number;
  readonly isTurn: boolean;
  readonly task: () => void;
}

/**
 * The clock, timers and scheduling of one simulated machine. Every task belongs to one run of its process, and a crash
 * ends the run with all its pending tasks.
 */
export class Machine {
  readonly ordinal: number;
  readonly clockMemory: MachineClockMemory;
  readonly note = new MachineNote();
  /** The id of the current run of the process; 0 while it is down. */
  runId = 0;
  /** Called with the error that a task threw, which kills the process. */
  onThrown: (error: unknown) => void = () => undefined;
  /** Called whenever a task of the process runs. */
  onRan: () => void = () => undefined;
  readonly #time: WorldTime;
  readonly #prng: Prng;
  readonly #clock: MachineClock;
  #runs = 0;
  #paused = false;
  #busyUntilUs = 0;
  #turnMs = 0;
  #waiting: Waiting[] = [];

  constructor(time: WorldTime, ordinal: number, prng: Prng) {
    this.#time = time;
    this.ordinal = ordinal;
    this.#prng = prng;
    this.#clock = new MachineClock(time, ordinal);
    this.clockMemory = new MachineClockMemory(this.#clock);
  }

  get clock(): Clock {
    return this.#clock;
  }

  get paused(): boolean {
    return this.#paused;
  }

  begin(): number {
    assert(this.runId === 0, 'one run at a time');
    this.runId = ++this.#runs;
    return this.runId;
  }

  end(): void {
    this.runId = 0;
    this.#waiting = [];
    this.#paused = false;
    this.#clock.setAsleep(false);
    this.#busyUntilUs = 0;
  }

  /** Runs `task` in the process after `delayMs` of true time. */
  later(runId: number, delayMs: number, kind: EventKind, task: () => void): void {
    this.#time.schedule(delayMs, this.ordinal, kind, () => this.deliver(runId, task));
  }

  /** Runs `task` in the process: now, after a pause or busy period, or never if the run has ended. */
  deliver(runId: number, task: () => void, isTurn = false): void {
    if (runId !== this.runId || runId === 0) return;
    if (this.#paused || this.#waiting.length > 0 || this.#time.nowUs < this.#busyUntilUs) {
      this.#waiting.push({ runId, isTurn, task });
    } else this.#execute(task, isTurn);
  }

  /** The Scheduler of one run of the process. */
  schedulerOf(runId: number): Scheduler {
    return {
      nextTurn: (task) => this.#turn(runId, task),
      every: (intervalMs, task) => this.#every(runId, intervalMs, task),
      after: (delayMs, task) => this.#after(runId, delayMs, task),
    };
  }

  /** Runs the pending microtasks at the end of the current event. */
  settle(): void {
    this.#time.settle();
  }

  /** Wraps a scheduler for code that awaits its timers. */
  settling(scheduler: Scheduler): Scheduler {
    const after: Scheduler['after'] = (delayMs, task) =>
      scheduler.after(delayMs, () => {
        this.#time.settle();
        task();
      });
    return { ...scheduler, after };
  }

  /** With `isAsleep` the whole machine is suspended: its monotonic clock and its timers stand still, as on Linux. */
  pause(isAsleep = false): void {
    this.#paused = true;
    this.#clock.setAsleep(isAsleep);
  }

  /** Resumes the process. Queued tasks run in arrival order, and each timer fires once (rule F4). */
  resume(): void {
    this.#paused = false;
    this.#clock.setAsleep(false);
    this.#wake(Math.max(this.#time.nowUs, this.#busyUntilUs));
  }

  /** Makes every turn keep the process busy for `turnMs`. */
  slow(turnMs: number): void {
    this.#turnMs = turnMs;
  }

  setClock(rate: number, jumpMs: number): void {
    this.#clock.set(rate, jumpMs);
  }

  jumpUptime(jumpMs: number): void {
    this.#clock.uptimeErrorMs += jumpMs;
  }

  #execute(task: () => void, isTurn: boolean): void {
    this.onRan();
    try {
      task();
    } catch (error) {
      this.onThrown(error);
      return;
    }
    if (!isTurn || this.#turnMs === 0) return;
    this.#busyUntilUs = this.#time.nowUs + Math.round(this.#turnMs * 1000);
    this.#wake(this.#busyUntilUs);
  }

  #wake(atUs: number): void {
    const { runId } = this;
    this.#time.scheduleAt(atUs, this.ordinal, EVENT.resume, () => {
      if (runId === this.runId) this.#drain();
    });
  }

  #drain(): void {
    while (!this.#paused && this.#time.nowUs >= this.#busyUntilUs) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      if (next.runId === this.runId) this.#execute(next.task, next.isTurn);
    }
  }

  #turn(runId: number, task: () => void): void {
    const delayUs = this.#prng.between(TURN_MIN_US, TURN_MAX_US);
    this.#time.scheduleAt(this.#time.nowUs + delayUs, this.ordinal, EVENT.turn, () => this.deliver(runId, task, true));
  }

  #after(runId: number, delayMs: number, task: () => void): () => void {
    let cancelled = false;
    const run = (): void => {
      if (!cancelled) task();
    };
    this.#timer(runId, delayMs, run);
    return () => {
      cancelled = true;
    };
  }

  #every(runId: number, intervalMs: number, task: () => void): () => void {
    let cancelled = false;
    const run = (): void => {
      if (cancelled) return;
      this.#timer(runId, intervalMs, run);
      task();
    };
    this.#timer(runId, intervalMs, run);
    return () => {
      cancelled = true;
    };
  }

  #timer(runId: number, delayMs: number, run: () => void): void {
    const lateUs = this.#prng.between(1, TIMER_LATE_MAX_US);
    const atUs = this.#time.nowUs + Math.ceil((delayMs * 1000) / this.#clock.rate) + lateUs;
    const [dueMs, sleptMs] = [this.#clock.monotonicMs() + delayMs, this.#clock.sleptMs()];
    const fire = (): void => {
      if (this.#clock.sleptMs() === sleptMs) run();
      else this.#timer(runId, Math.max(0, dueMs - this.#clock.monotonicMs()), run);
    };
    this.#time.scheduleAt(atUs, this.ordinal, EVENT.timer, () => this.deliver(runId, fire));
  }
}

/** The clock file of a simulated machine (host/clock-file.ts), which a reboot invalidates. */
class MachineClockMemory implements ClockMemory {
  readonly #clock: MachineClock;
  #saved: (RememberedTime & Record<'asleepMs' | 'atMs' | 'wallMs', number>) | null = null;

  constructor(clock: MachineClock) {
    this.#clock = clock;
  }

  load(): RememberedTime | null {
    if (this.#saved === null) return null;
    const { agreedMs, asleepMs, atMs, floorMs, wallMs } = this.#saved;
    const passedMs = this.#clock.monotonicMs() - atMs;
    const sleptMs = sleepMsOf(this.#clock.asleepMs() - asleepMs, this.#clock.wallMs() - wallMs - passedMs);
    return { agreedMs: agreedMs === 0 ? 0 : agreedMs + passedMs, floorMs: floorMs + passedMs, sleptMs };
  }

  save(time: RememberedTime): void {
    const clock = this.#clock;
    this.#saved = { ...time, asleepMs: clock.asleepMs(), atMs: clock.monotonicMs(), wallMs: clock.wallMs() };
  }

  clear(): void {
    this.#saved = null;
  }
}

/** A clock with its own rate. Its wall time and its uptime can jump; its monotonic time cannot. */
class MachineClock implements Clock {
  rate = 1;
  uptimeErrorMs = 0;
  readonly #time: WorldTime;
  #sinceUs = 0;
  #bootMs: number;
  /** The length of the finished suspensions, and the start of the current one by the boot clock. */
  #sleptMs = 0;
  #asleepSinceMs: number | null = null;
  #wallOffsetMs: number;

  constructor(time: WorldTime, ordinal: number) {
    this.#time = time;
    this.#bootMs = 1000 * ordinal;
    const aheadMs = WALL_AHEAD_MS[(ordinal - 1) % WALL_AHEAD_MS.length] as number;
    this.#wallOffsetMs = WALL_START_MS + aheadMs - this.#bootMs;
  }

  monotonicMs(): number {
    return this.bootMs() - this.sleptMs();
  }

  asleepMs(): number {
    return this.sleptMs() + this.uptimeErrorMs;
  }

  /** The true length of the suspensions. */
  sleptMs(): number {
    return this.#sleptMs + (this.#asleepSinceMs === null ? 0 : this.bootMs() - this.#asleepSinceMs);
  }

  setAsleep(isAsleep: boolean): void {
    this.#sleptMs = this.sleptMs();
    this.#asleepSinceMs = isAsleep ? this.bootMs() : null;
  }

  /** The time since the boot, suspensions included. */
  bootMs(): number {
    return this.#bootMs + ((this.#time.nowUs - this.#sinceUs) / 1000) * this.rate;
  }

  wallMs(): number {
    return Math.floor(this.#wallOffsetMs + this.bootMs());
  }

  set(rate: number, jumpMs: number): void {
    assert(rate > 0, 'a monotonic clock never stops or goes back');
    this.#bootMs = this.bootMs();
    this.#sinceUs = this.#time.nowUs;
    this.rate = rate;
    this.#wallOffsetMs += jumpMs;
  }
}
