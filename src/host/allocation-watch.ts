import {
  constants,
  performance as nodePerformance,
  PerformanceObserver,
  type NodeGCPerformanceDetail,
  type PerformanceEntry,
} from 'node:perf_hooks';
import { getHeapSpaceStatistics, getHeapStatistics, type HeapSpaceInfo } from 'node:v8';
import { performance } from '../base/timers.js';
import { luaMemory } from '../lua/index.js';
import type { BusyPart } from './gc-modes.js';
import { tenuredBytes } from './heap.js';

/** The milliseconds that the event loop has spent working and waiting. */
interface LoopTimes {
  readonly active: number;
  readonly idle: number;
}

interface Allowance {
  readonly bytesPerSecond: number;
  readonly burstBytes: number;
}

const MIB = 1024 * 1024;
/**
 * The allocation up to which a small young generation is cheap: 10 to 20 scavenges a second. The leader of a small
 * application (200 writes and 50 BullMQ jobs a second) allocates about 35 MiB/s.
 */
const YOUNG: Allowance = { bytesPerSecond: 80 * MIB, burstBytes: 240 * MIB };
/** The allocation up to which the tightest heap needs a full collection only every 20 s or so. That application's followers allocate 13 MiB/s. */
const TIGHT: Allowance = { bytesPerSecond: 24 * MIB, burstBytes: 72 * MIB };
/**
 * The growth up to which a tight heap is cheap: a full collection every few seconds. That leader retains 1 to 5 MiB/s.
 * The burst admits the flush of a small memtable, or the large batches that follow a stall.
 */
const RETAINED: Allowance = { bytesPerSecond: 7 * MIB, burstBytes: 48 * MIB };
/** The least interval between two reports. */
const REPORT_MS = 1000;
/** The least interval between two looks at the heap during long work. */
const SAMPLE_MS = 20;
/** The event loop's utilization from which optimized code pays, and the least time over which it is measured. */
const WORKING = { share: 0.2, overMs: 5000 } as const;

class LeakyBucket {
  readonly #allowance: Allowance;
  #bytes = 0;
  #filledMs = 0;

  constructor(allowance: Allowance) {
    this.#allowance = allowance;
  }

  /** Adds `bytes`, and returns whether the bucket overflows. */
  add(bytes: number, nowMs: number): boolean {
    const { burstBytes, bytesPerSecond } = this.#allowance;
    const level = Math.max(0, this.#bytes - (bytesPerSecond * (nowMs - this.#filledMs)) / 1000) + bytes;
    this.#bytes = Math.min(level, burstBytes);
    this.#filledMs = nowMs;
    return level > burstBytes;
  }
}

/**
 * Reports that this thread is busy: that it allocates too fast for the small heap of `GcModes`, or
 * works too much for unoptimized code. Both are checked after collections, so an idle thread is never woken.
 *
 * Only bytes make the collector busy, never time: a thread that waits for a core is slow, but needs no larger heap.
 */
export class AllocationWatch {
  readonly #onBusy: (part: BusyPart) => void;
  readonly #young = new LeakyBucket(YOUNG);
  readonly #tight = new LeakyBucket(TIGHT);
  readonly #retained = new LeakyBucket(RETAINED);
  /**
   * The most that was held since the last full collection. Only growth beyond this peak counts as retained, because a
   * reading includes dead buffers if V8's sweeper thread has not had a core yet.
   */
  #peakBytes = Number.POSITIVE_INFINITY;
  /** The number of readings that may still lower the peak. */
  #loweringReadings = 1;
  #loopTimes: LoopTimes | null = null;
  readonly #reportedMs = { collector: -Infinity, compiler: -Infinity, marker: -Infinity };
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
      const entries = list.getEntries();
      if (entries.some(isFullCollection)) this.onFullCollection();
      this.onCollected(entries.length * semiSpaceBytes, heldBytes(spaces));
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

  /** The buffers that a full collection frees may be missing only from the second reading after it. */
  onFullCollection(): void {
    this.#loweringReadings = 2;
  }

  /** `youngBytes` were allocated since the last call; `held` is the size of the old space and the buffers. */
  onCollected(youngBytes: number, held: number, nowMs: number = performance.now()): void {
    const grownBytes = Math.max(0, held - this.#peakBytes);
    this.#peakBytes = this.#loweringReadings-- > 0 ? held : Math.max(this.#peakBytes, held);
    const overflows = [this.#young.add(youngBytes, nowMs), this.#retained.add(grownBytes, nowMs)];
    if (overflows.includes(true)) this.#report('collector', nowMs);
    if (this.#tight.add(youngBytes, nowMs)) this.#report('marker', nowMs);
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

function isFullCollection({ detail }: PerformanceEntry & { readonly detail?: unknown }): boolean {
  return (detail as NodeGCPerformanceDetail).kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}

/** The size of the old space and the buffers. Lua's memory is left out: each runtime reserves 16 MiB, and never frees it. */
function heldBytes(spaces: readonly HeapSpaceInfo[]): number {
  const { functionBytes, scriptBytes } = luaMemory();
  return tenuredBytes(spaces) + getHeapStatistics().external_memory - scriptBytes - functionBytes;
}
