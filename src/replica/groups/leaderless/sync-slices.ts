import type { Clock } from '../../../base/clock.js';
import type { Scheduler } from '../../../base/scheduler.js';
import { Semaphore } from '../../../base/semaphore.js';
import { DEFAULT_SYNC_TUNING, type SyncTuning } from '../../sync-tuning.js';
import { DeliveryWindow } from './delivery-window.js';

/** Each join has a memtable. With two, a small partition need not wait for a large one. */
const JOINS_MAX = 2;
/** A slice lasts as long as the other work since the last one, within these bounds. */
const SLICE_MS = { min: 2, max: 20 } as const;

/** Runs the full syncs of all groups of a replica, one slice per turn, so that their number does not lengthen a pause. */
export class SyncSlices {
  readonly tuning: SyncTuning;
  readonly joins = new Semaphore(JOINS_MAX);
  readonly window: DeliveryWindow;
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #onCatchUp: () => void;
  readonly #turns = new Semaphore(1);

  /** `onCatchUp` is called at each slice, and whenever the delivery window is full. */
  constructor(clock: Clock, scheduler: Scheduler, onCatchUp: () => void, tuning = DEFAULT_SYNC_TUNING) {
    this.tuning = tuning;
    this.window = new DeliveryWindow(tuning.windowBytes, onCatchUp);
    this.#onCatchUp = onCatchUp;
    this.#clock = clock;
    this.#scheduler = scheduler;
  }

  /** Calls `step` in a later turn, until it returns false or the slice is over. */
  run(step: () => boolean): Promise<void> {
    const { pauseMs, sliceSteps } = this.tuning;
    const clock = this.#clock;
    return this.#turns.run(async () => {
      this.#onCatchUp();
      const pausedMs = clock.monotonicMs();
      await new Promise<void>((resume) => {
        if (pauseMs === 0) this.#scheduler.nextTurn(resume);
        else this.#scheduler.after(pauseMs, resume);
      });
      const startMs = clock.monotonicMs();
      const endMs = startMs + Math.min(SLICE_MS.max, Math.max(SLICE_MS.min, startMs - pausedMs));
      for (let steps = 1; step(); steps++) if (steps >= sliceSteps || clock.monotonicMs() >= endMs) return;
    });
  }
}
