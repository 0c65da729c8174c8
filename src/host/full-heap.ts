import { constants, PerformanceObserver, type NodeGCPerformanceDetail } from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { KvorumError } from '../base/errors/error.js';
import type { Logger } from '../base/logger.js';
import { performance } from '../base/timers.js';
import { oldSpaceBytes } from '../base/heap-limit.js';
import { heapAdvice, tenuredBytes } from './heap.js';

const MIB = 1024 * 1024;
/** Initial estimate of heap usage: a replica with empty memtables. */
const EMPTY_BYTES = 40 * MIB;
/**
 * Heap share above which writes are refused: garbage collection then dominates, and a burst of writes could exhaust the
 * heap between two checks.
 */
const FULL_SHARE = 0.8;
/** Heap share below which writes are accepted again; the gap to FULL_SHARE is hysteresis. */
const RESUME_SHARE = 0.75;
/** Heap share above which checkpoints start early, to flush memtables out of the heap. */
const EARLY_CHECKPOINT_SHARE = 0.6;
/** Minimum heap share that the memtables must occupy for an early checkpoint to be worthwhile. */
const MEMTABLES_SHARE_MIN = 0.05;
/** Interval of the periodic heap check, needed by followers, which have no client writes to trigger one. */
const CHECK_MS = 100;
const COLLECT_PAUSE_MS = 1000;
/** Interval of the heap checks triggered by writes: a burst can fill a small heap between two periodic checks. */
const WRITING_CHECK_MS = 20;
/** Ratio of the pause between forced collections to their duration, which limits them to 5 % of the time. */
const PAUSE_FACTOR = 20;
/**
 * Heap share that checkpoints must free to reset the backoff between forced collections. The backoff exists because a
 * collection blocks the thread, for seconds on a large heap.
 */
const FREED_SHARE = 0.05;

/** Heap share in use after a full collection at which a replay is given up; one growing table may take the rest. */
const REPLAY_SHARE_MAX = 0.85;
/** Heap share by which a replay must grow before the next forced collection. */
const REPLAY_STEP_SHARE = 0.05;

/** The memtables of a replica, which fill the heap under write load. */
export interface Memtables {
  /** Counts the changed keys that are not yet in a checkpoint. */
  count(): number;
  /** Estimates the heap that these changes take. */
  heapBytes(): number;
  /** Checkpoints the group with the largest memtable; resolves when that memtable is released. */
  write(): Promise<void>;
}

/**
 * Refuses writes when the thread's heap is nearly full, because running out of heap kills the thread. Keys live on
 * disk; the heap holds memtables, caches, sessions and requests. Exact usage is known only after a full garbage
 * collection, which may be long ago, so the estimate adds the growth of the memtables since then.
 */
export class FullHeap {
  readonly #logger: Logger;
  readonly #limitBytes: number;
  readonly #observer = new PerformanceObserver((list) => {
    const isFullCollection = (detail: unknown): boolean =>
      (detail as NodeGCPerformanceDetail | undefined)?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
    if (list.getEntries().some((entry) => isFullCollection((entry as { detail?: unknown }).detail))) {
      this.onCollected(getHeapStatistics().used_heap_size);
    }
  });
  #memtables: Memtables = { count: () => 0, heapBytes: () => 0, write: async () => undefined };
  #isWriting = false;
  #usedBytes = EMPTY_BYTES;
  #memtableBytesWhenCollected = 0;
  /** The last forced collection. `repeats` counts the forced collections since a checkpoint last freed much memory. */
  #collection = { endMs: -Infinity, tookMs: 0, memtableBytes: Infinity, repeats: 0 };
  #refusal: KvorumError | null = null;
  #checkedMs = -Infinity;
  /** The heap in use after the last collection that a replay has forced. */
  #replayBytes = 0;

  readonly #collect: () => void;

  /** `collect` forces a full garbage collection. */
  constructor(logger: Logger, limitBytes: number = oldSpaceBytes(), collect: () => void = collectHeap) {
    this.#logger = logger;
    this.#limitBytes = limitBytes;
    this.#collect = collect;
  }

  /** The error with which writes are refused while the heap is full, or null. Read on every write. */
  get refusal(): KvorumError | null {
    const nowMs = performance.now();
    if (this.#refusal === null && nowMs - this.#checkedMs >= WRITING_CHECK_MS) this.check(nowMs);
    return this.#refusal;
  }

  /** Estimated share of the heap in use, from 0 to 1. */
  get share(): number {
    return this.#bytesWith(this.#memtables.heapBytes()) / this.#limitBytes;
  }

  #bytesWith(memtableBytes: number): number {
    return this.#usedBytes + memtableBytes - this.#memtableBytesWhenCollected;
  }

  watch(memtables: Memtables): void {
    this.#memtables = memtables;
    this.#observer.observe({ entryTypes: ['gc'] });
  }

  checkIfDue(nowMs = performance.now()): void {
    if (nowMs - this.#checkedMs >= CHECK_MS) this.check(nowMs);
  }

  /** Records the heap usage measured after a full garbage collection. */
  onCollected(usedBytes: number): void {
    this.#usedBytes = usedBytes;
    this.#memtableBytesWhenCollected = this.#memtables.heapBytes();
  }

  check(nowMs = performance.now()): void {
    this.#checkedMs = nowMs;
    const memtableBytes = this.#memtables.heapBytes();
    const bytes = this.#bytesWith(memtableBytes);
    if (bytes > this.#limitBytes * EARLY_CHECKPOINT_SHARE) this.#checkpointEarly(memtableBytes);
    const wasFull = this.#refusal !== null;
    const isFull = bytes > this.#limitBytes * (wasFull ? RESUME_SHARE : FULL_SHARE);
    if (isFull && wasFull) this.#collectAgain(memtableBytes, nowMs);
    if (isFull === wasFull) return;
    if (isFull) {
      const share = Math.round((100 * bytes) / this.#limitBytes);
      const limitMiB = Math.round(this.#limitBytes / MIB);
      const detail = `The heap of ${limitMiB} MiB is ${share} % full, with ${this.#memtables.count()} changes that are in no checkpoint yet`;
      this.#refusal = new KvorumError('memory_full', detail);
      this.#logger.error('memory_full', { detail });
    } else {
      this.#refusal = null;
      this.#logger.warn('memory_has_room', { detail: 'Writes are accepted again' });
    }
  }

  #checkpointEarly(memtableBytes: number): void {
    if (this.#isWriting || memtableBytes < this.#limitBytes * MEMTABLES_SHARE_MIN) return;
    this.#isWriting = true;
    // A failed checkpoint is reported by the group that writes it.
    void this.#memtables.write().finally(() => (this.#isWriting = false));
  }

  /**
   * Forces a full collection while writes are refused. V8 starts one only after much allocation, so the estimate would
   * otherwise count the garbage of finished requests forever. The pause doubles while checkpoints free little memory.
   */
  #collectAgain(memtableBytes: number, nowMs: number): void {
    const last = this.#collection;
    const freedBytes = last.memtableBytes - memtableBytes;
    const repeats = freedBytes >= this.#limitBytes * FREED_SHARE ? 0 : last.repeats + 1;
    const pauseMs = Math.max(COLLECT_PAUSE_MS, last.tookMs * PAUSE_FACTOR) * 2 ** repeats;
    if (nowMs < last.endMs + pauseMs) return;
    const startMs = performance.now();
    this.#collect();
    const tookMs = performance.now() - startMs;
    this.#collection = { endMs: nowMs + tookMs, tookMs, memtableBytes, repeats };
  }

  /**
   * Throws memory_full if the entry that is being replayed is about to exhaust the heap. Left to V8, that may abort the
   * whole process, at every start and without a word about the remedy.
   */
  checkReplay(): void {
    const limit = this.#limitBytes;
    if (tenuredBytes() < Math.max(limit * REPLAY_SHARE_MAX, this.#replayBytes + limit * REPLAY_STEP_SHARE)) return;
    this.#collect();
    this.#replayBytes = tenuredBytes();
    if (this.#replayBytes < limit * REPLAY_SHARE_MAX) return;
    const heapMiB = Math.round(limit / MIB);
    throw new KvorumError('memory_full', `A log entry does not fit the replica's heap. ${heapAdvice(heapMiB)}`);
  }

  close(): void {
    this.#observer.disconnect();
  }
}

/** Forces a full garbage collection. Node.js exposes `gc` only behind a flag, which can be set at run time. */
function collectHeap(): void {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
}
