import { PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';
import { tenuredBytes } from './heap.js';

const MIB = 1024 * 1024;
/** The allocation rates up to which a small heap is cheap: some 30 scavenges a second, or a full collection in 10 s. */
const YOUNG_BYTES_PER_MS = (32 * MIB) / 1000;
const RETAINED_BYTES_PER_MS = (2 * MIB) / 1000;
/** The burst that still counts as light, as time at those rates. It admits the flush of a small memtable. */
const BURST_MS = 4000;
/** The least interval between two reports. */
const REPORT_MS = 1000;

/** Reports that this thread is busy: that it allocates too fast for the small heap of `GcModes`. It is a leaky bucket. */
export class AllocationWatch {
  readonly #onBusy: () => void;
  #retainedBytes = Number.POSITIVE_INFINITY;
  /** The time at which the bucket is empty. */
  #drainedMs = 0;
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(onBusy: () => void) {
    this.#onBusy = onBusy;
  }

  /** Observes the garbage collections of this thread until it ends. */
  start(): void {
    new PerformanceObserver((list) => {
      const spaces = getHeapSpaceStatistics();
      const young = spaces.find(({ space_name: name }) => name === 'new_space');
      const semiSpaceBytes = young === undefined ? 0 : young.space_used_size + young.space_available_size;
      const retainedBytes = tenuredBytes(spaces) + getHeapStatistics().external_memory;
      this.onCollected(list.getEntries().length * semiSpaceBytes, retainedBytes);
    }).observe({ entryTypes: ['gc'] });
  }

  /** `youngBytes` were allocated since the last call; `retainedBytes` is the size of the old space and the buffers. */
  onCollected(youngBytes: number, retainedBytes: number, nowMs: number = performance.now()): void {
    const grownBytes = Math.max(0, retainedBytes - this.#retainedBytes);
    this.#retainedBytes = retainedBytes;
    const costMs = youngBytes / YOUNG_BYTES_PER_MS + grownBytes / RETAINED_BYTES_PER_MS;
    const levelMs = Math.max(0, this.#drainedMs - nowMs) + costMs;
    this.#drainedMs = nowMs + Math.min(levelMs, BURST_MS);
    if (levelMs > BURST_MS) this.report(nowMs);
  }

  /** Also called from within long commands and replays, during which no collection is observed. */
  report(nowMs: number = performance.now()): void {
    if (nowMs - this.#reportedMs < REPORT_MS) return;
    this.#reportedMs = nowMs;
    this.#onBusy();
  }
}
