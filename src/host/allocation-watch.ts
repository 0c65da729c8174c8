import { performance as nodePerformance, PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, type HeapSpaceInfo } from 'node:v8';
import { performance } from '../base/timers.js';
import type { BusyPart } from './gc-modes.js';
import { tenuredBytes } from './heap.js';

/** The milliseconds that the event loop has spent working and waiting. */
interface LoopTimes {
  readonly active: number;
  readonly idle: number;
}

const MIB = 1024 * 1024;
/**
 * The allocation rates up to which a small heap is cheap: 20 scavenges a second, or a full collection every few seconds.
 * The leader of a small application (200 writes and 50 BullMQ jobs a second) allocates 32 MiB/s, and retains 1 MiB/s.
 */
const YOUNG_BYTES_PER_MS = (80 * MIB) / 1000;
const RETAINED_BYTES_PER_MS = (8 * MIB) / 1000;
/**
 * The burst that still counts as light, as time at those rates. It admits the flush of a small memtable, or the 16 MiB
 * that a Lua runtime reserves.
 */
const BURST_MS = 4000;
/** The least interval between two reports. */
const REPORT_MS = 1000;
/** The least interval between two looks at the heap during long work. */
const SAMPLE_MS = 20;
/** The event loop's utilization from which optimized code pays, and the least time over which it is measured. */
const WORKING = { share: 0.2, overMs: 5000 } as const;

/**
 * Reports that this thread is busy: that it allocates too fast for the small heap of `GcModes` (a leaky bucket), or
 * works too much for unoptimized code. Both are checked after collections, so an idle thread is never woken.
 *
 * Only bytes make the collector busy, never time: a thread that waits for a core is slow, but needs no larger heap.
 */
export class AllocationWatch {
  readonly #onBusy: (part: BusyPart) => void;
  #retainedBytes = Number.POSITIVE_INFINITY;
  /** The time at which the bucket is empty. */
  #drainedMs = 0;
  #loopTimes: LoopTimes | null = null;
  readonly #reportedMs = { collector: Number.NEGATIVE_INFINITY, compiler: Number.NEGATIVE_INFINITY };
  #sampledMs = Number.NEGATIVE_INFINITY;

  constructor(onBusy: (part: BusyPart) => void) {
    this.#onBusy = onBusy;
  }

  /** Observes the garbage collections of this thread until it ends. */
  start(): void {
    new PerformanceObserver((list) => {
      const spaces = getHeapSpaceStatistics();
      const young = spaces.find(({ space_name: name }) => name === 'new_space');
      const semiSpaceBytes = young === undefined ? 0 : young.space_used_size + young.space_available_size;
      this.onCollected(list.getEntries().length * semiSpaceBytes, heldBytes(spaces));
      this.onLoopTimes(nodePerformance.eventLoopUtilization());
    }).observe({ entryTypes: ['gc'] });
  }

  onLoopTimes(times: LoopTimes): void {
    const last = (this.#loopTimes ??= times);
    const activeMs = times.active - last.active;
    const passedMs = activeMs + times.idle - last.idle;
    if (passedMs < WORKING.overMs) return;
    this.#loopTimes = times;
    if (activeMs >= WORKING.share * passedMs) this.#onBusy('compiler');
  }

  /** `youngBytes` were allocated since the last call; `retainedBytes` is the size of the old space and the buffers. */
  onCollected(youngBytes: number, retainedBytes: number, nowMs: number = performance.now()): void {
    const grownBytes = Math.max(0, retainedBytes - this.#retainedBytes);
    this.#retainedBytes = retainedBytes;
    const costMs = youngBytes / YOUNG_BYTES_PER_MS + grownBytes / RETAINED_BYTES_PER_MS;
    const levelMs = Math.max(0, this.#drainedMs - nowMs) + costMs;
    this.#drainedMs = nowMs + Math.min(levelMs, BURST_MS);
    if (levelMs > BURST_MS) this.#report('collector', nowMs);
  }

  /** Called from within long commands and replays, during which no collection is observed. */
  onLongWork(nowMs: number = performance.now()): void {
    if (nowMs - this.#sampledMs < SAMPLE_MS) return;
    this.#sampledMs = nowMs;
    this.onCollected(0, heldBytes(getHeapSpaceStatistics()), nowMs);
    this.#report('compiler', nowMs);
  }

  #report(part: BusyPart, nowMs: number): void {
    if (nowMs - this.#reportedMs[part] < REPORT_MS) return;
    this.#reportedMs[part] = nowMs;
    this.#onBusy(part);
  }
}

/** The size of the old space and the buffers. */
function heldBytes(spaces: readonly HeapSpaceInfo[]): number {
  return tenuredBytes(spaces) + getHeapStatistics().external_memory;
}
