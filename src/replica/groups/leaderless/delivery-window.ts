import type { SyncTuning } from '../../sync-tuning.js';

/** The time that applying a full window should take. */
const APPLY_MS = 20;

/**
 * Bounds the batches of peers that all groups of a replica have accepted and not yet applied. One fsync delivers them
 * together, so the window bounds both that turn and the growth of the memtables in it.
 */
export class DeliveryWindow {
  readonly #bounds: SyncTuning['windowBytes'];
  readonly #onFull: () => void;
  /** The callbacks of the groups that were refused, oldest first. */
  readonly #waiting = new Set<() => void>();
  #sizeBytes: number;
  #usedBytes = 0;
  #sample = { bytes: 0, ms: 0 };

  constructor(bounds: SyncTuning['windowBytes'], onFull: () => void = () => undefined) {
    this.#onFull = onFull;
    this.#bounds = bounds;
    this.#sizeBytes = bounds.min;
  }

  /** Takes `bytes` unless the window is full; then `retry` is called once it has room. */
  take(bytes: number, retry: () => void): boolean {
    const hasRoom = this.#usedBytes < this.#sizeBytes;
    if (hasRoom) this.#usedBytes += bytes;
    else this.#waiting.add(retry);
    if (this.#usedBytes >= this.#sizeBytes) this.#onFull();
    return hasRoom;
  }

  release(bytes: number): void {
    this.#usedBytes -= bytes;
    for (const retry of this.#waiting) {
      if (this.#usedBytes >= this.#sizeBytes) return;
      this.#waiting.delete(retry);
      retry();
    }
  }

  /** Adapts the size, since a byte of small set members costs a hundred times as much as a byte of a large value. */
  onApplied(bytes: number, ms: number): void {
    const { max, min } = this.#bounds;
    const sample = this.#sample;
    sample.bytes += bytes;
    sample.ms += ms;
    if (sample.bytes < this.#sizeBytes && sample.ms < APPLY_MS) return;
    this.#sizeBytes = Math.max(min, Math.min(max, 2 * this.#sizeBytes, (sample.bytes * APPLY_MS) / sample.ms));
    this.#sample = { bytes: 0, ms: 0 };
  }
}

/** One group's use of the delivery window. */
export class Intake {
  readonly #window: DeliveryWindow;
  readonly #isStalled: () => boolean;
  readonly #retry: () => void;
  /** The admitted bytes of each append to the WAL that is under way, by the engine's number. */
  readonly #appends = new Map<number, number>();
  #admittedBytes = 0;
  #awaitsFlush = false;

  constructor(window: DeliveryWindow, isStalled: () => boolean, retry: () => void) {
    this.#window = window;
    this.#isStalled = isStalled;
    this.#retry = retry;
  }

  admits(bytes: number): boolean {
    if (this.#isStalled()) {
      this.#awaitsFlush = true;
      return false;
    }
    if (!this.#window.take(bytes, this.#retry)) return false;
    this.#admittedBytes += bytes;
    return true;
  }

  /** Retries once a write stall has ended. */
  check(): void {
    if (!this.#awaitsFlush || this.#isStalled()) return;
    this.#awaitsFlush = false;
    this.#retry();
  }

  onAppended(append: number): void {
    if (this.#admittedBytes > 0) this.#appends.set(append, this.#admittedBytes);
    this.#admittedBytes = 0;
  }

  onPersisted(last: number): void {
    for (const [append, bytes] of this.#appends) {
      if (append > last) return;
      this.#appends.delete(append);
      this.#window.release(bytes);
    }
  }

  close(): void {
    this.onAppended(Infinity);
    this.onPersisted(Infinity);
  }
}
