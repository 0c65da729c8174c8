import { constants, PerformanceObserver, type NodeGCPerformanceDetail } from 'node:perf_hooks';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { resourceLimits } from 'node:worker_threads';
import { KvorumError } from '../base/errors/error.js';
import type { Logger } from '../base/logger.js';
import { CHANGE_BYTES } from '../kv/overlay.js';

const MIB = 1024 * 1024;
/** A replica without changes. */
const EMPTY_BYTES = 40 * MIB;
/** Of the heap: beyond it the collector takes most of the time, and a burst of writes could exceed it between two checks. */
const FULL_SHARE = 0.8;
/** Writes are taken again below this, so that it does not alternate. */
const ROOM_SHARE = 0.75;
/** From here on checkpoints begin before they are due: what they write leaves the heap. */
const RELIEF_SHARE = 0.6;
/** Of the heap: what fewer changes take makes no difference. */
const RELIEVED_SHARE = 0.05;
/** A replica that applies what others send has no writes of its own to check by. */
const CHECK_MS = 100;
/** Nothing is applied while the replica is idle. */
const IDLE_CHECK_MS = 5000;
const COLLECT_PAUSE_MS = 1000;
/** While writes come: a burst can fill the rest of a small heap between two checks of the timer. */
const WRITING_CHECK_MS = 20;
/** A full heap is collected again after this many times as long as the last collection took: at most 5 % of the time is spent on it. */
const PAUSE_FACTOR = 20;
/** Of the heap: when what a checkpoint has taken over was this much, the next pause is a short one again. A collection stops the thread, for seconds where the heap is large. */
const LEFT_SHARE = 0.05;
/** V8's default for new objects on 64 bits. */
const YOUNG_MIB = 48;

/** What fills the heap while a replica is written to. */
export interface Changes {
  /** Changed keys that are in no checkpoint yet. */
  count(): number;
  /** Writes a checkpoint of the group that has most of them; resolves when they have left the heap. */
  write(): Promise<void>;
}

/**
 * The reason why a replica takes no more writes: its thread's heap is nearly full, and beyond it the thread would end. Keys are on the disk; the
 * heap has what was changed since the last checkpoint, caches, sessions and requests. How much of it is in use is known only after a full
 * collection, which may be long ago; changes that came and went since are added and subtracted.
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
  #timer: NodeJS.Timeout | undefined;
  #changes: Changes = { count: () => 0, write: async () => undefined };
  #isWriting = false;
  #usedBytes = EMPTY_BYTES;
  #countWhenCollected = 0;
  /** The last collection that a full heap asked for; `repeats`: how many there were before it since many changes left the heap. */
  #collection = { endMs: -Infinity, tookMs: 0, count: Infinity, repeats: 0 };
  #refusal: KvorumError | null = null;
  #checkedMs = -Infinity;

  readonly #collect: () => void;

  /** `collect` runs a full collection. */
  constructor(logger: Logger, limitBytes: number = oldSpaceBytes(), collect: () => void = collectHeap) {
    this.#logger = logger;
    this.#limitBytes = limitBytes;
    this.#collect = collect;
  }

  /** Null: there is room. Asked for each write. */
  get refusal(): KvorumError | null {
    const nowMs = performance.now();
    if (this.#refusal === null && nowMs - this.#checkedMs >= WRITING_CHECK_MS) this.check(nowMs);
    return this.#refusal;
  }

  /** What is in use of the heap, 0 to 1. */
  get share(): number {
    return this.#bytesWith(this.#changes.count()) / this.#limitBytes;
  }

  #bytesWith(count: number): number {
    return this.#usedBytes + (count - this.#countWhenCollected) * CHANGE_BYTES;
  }

  watch(changes: Changes): void {
    this.#changes = changes;
    this.#observer.observe({ entryTypes: ['gc'] });
    this.onIdle(false);
  }

  /** The replica has become idle, or is not any more. */
  onIdle(isIdle: boolean): void {
    clearInterval(this.#timer);
    this.#timer = setInterval(() => this.check(), isIdle && this.#refusal === null ? IDLE_CHECK_MS : CHECK_MS).unref();
  }

  /** After a full collection this much is in use. */
  onCollected(usedBytes: number): void {
    this.#usedBytes = usedBytes;
    this.#countWhenCollected = this.#changes.count();
  }

  check(nowMs = performance.now()): void {
    this.#checkedMs = nowMs;
    const count = this.#changes.count();
    const bytes = this.#bytesWith(count);
    if (bytes > this.#limitBytes * RELIEF_SHARE) this.#relieve(count);
    const wasFull = this.#refusal !== null;
    const isFull = bytes > this.#limitBytes * (wasFull ? ROOM_SHARE : FULL_SHARE);
    if (isFull && wasFull) this.#collectAgain(count, nowMs);
    if (isFull === wasFull) return;
    if (isFull) {
      const share = Math.round((100 * bytes) / this.#limitBytes);
      const limitMiB = Math.round(this.#limitBytes / MIB);
      const detail = `The heap of ${limitMiB} MiB is ${share} % full, with ${count} changes that are in no checkpoint yet`;
      this.#refusal = new KvorumError('memory_full', detail);
      this.#logger.error('memory_full', { detail });
    } else {
      this.#refusal = null;
      this.#logger.warn('memory_has_room', { detail: 'Writes are taken again' });
    }
  }

  #relieve(count: number): void {
    if (this.#isWriting || count * CHANGE_BYTES < this.#limitBytes * RELIEVED_SHARE) return;
    this.#isWriting = true;
    // A checkpoint that fails is reported by the group that writes it.
    void this.#changes.write().finally(() => (this.#isWriting = false));
  }

  /**
   * V8 runs a full collection only when much is allocated. A replica that refuses writes allocates little: it would count for ever what the
   * requests in progress held at the last collection. While few changes leave the heap, each pause is twice as long as the one before.
   */
  #collectAgain(count: number, nowMs: number): void {
    const last = this.#collection;
    const leftBytes = (last.count - count) * CHANGE_BYTES;
    const repeats = leftBytes >= this.#limitBytes * LEFT_SHARE ? 0 : last.repeats + 1;
    const pauseMs = Math.max(COLLECT_PAUSE_MS, last.tookMs * PAUSE_FACTOR) * 2 ** repeats;
    if (nowMs < last.endMs + pauseMs) return;
    const startMs = performance.now();
    this.#collect();
    const tookMs = performance.now() - startMs;
    this.#collection = { endMs: nowMs + tookMs, tookMs, count, repeats };
  }

  close(): void {
    this.#observer.disconnect();
    clearInterval(this.#timer);
  }
}

/** Node.js offers this function to programs only with a flag, which may be set while the program runs. */
function collectHeap(): void {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
}

/** Of this thread, without the space for new objects. --max-old-space-size applies to threads too, and `resourceLimits` does not show it. */
function oldSpaceBytes(): number {
  const youngMiB = resourceLimits.maxYoungGenerationSizeMb ?? YOUNG_MIB;
  return getHeapStatistics().heap_size_limit - youngMiB * MIB;
}
