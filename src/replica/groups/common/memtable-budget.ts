/** A group, as the budget sees it. */
export interface Flushable {
  /** False while a checkpoint of the group runs or waits, or cannot start. */
  readonly mayStart: boolean;
  start(): void;
}

/** The memory of unflushed changes. */
interface Usage {
  /** Buffers, which lie outside the heap: log entries, keys and values. */
  bytes: number;
  heapBytes: number;
}

interface GroupUsage extends Usage {
  isHeld: boolean;
}

/** The growth of all memtables, as a share of the budget, after which the largest ones are looked for again. */
const RECHECK_SHARE = 1 / 64;
/** The shares of the heap's size at which buffers and objects are flushed, at the latest. */
const BYTES_SHARE = 1 / 4;
const HEAP_SHARE = 1 / 12;
/** Writes stall at this multiple of a budget, and applying waits at the next one. */
const STALL_LOAD = 2;
const FULL_LOAD = 3;
/** A heap that is large enough allows this many times the configured bytes before memory counts as full. */
const CONFIGURED_SLACK = 4;

/**
 * Bounds the unflushed changes of all groups of a replica, since hundreds of them can each stay below their own
 * threshold, and a few bytes of log can change a million records. Beyond the budget the largest memtables are flushed,
 * at twice the budget writes stall, and when memory is full even committed entries wait.
 *
 * A group is **held** while a task other than a checkpoint has its maintenance lock. No flush releases its memory then,
 * so that memory stalls only held groups.
 */
export class MemtableBudget {
  /** The usage beyond which memtables are flushed. */
  readonly #budget: Usage;
  /** The usage at which memory is full, divided by FULL_LOAD. */
  readonly #memory: Usage;
  /** The usage of each group that has some. */
  readonly #groups = new Map<Flushable, GroupUsage>();
  readonly #all: Usage = { bytes: 0, heapBytes: 0 };
  readonly #flushable: Usage = { bytes: 0, heapBytes: 0 };
  /** The load at the last search for groups to flush; 0 once a flush has ended. */
  #checkedLoad = 0;

  /** `heapLimitBytes` is the replica's old-space limit. */
  constructor(bytesMax: number, heapLimitBytes = Number.POSITIVE_INFINITY) {
    const heapBytes = heapLimitBytes * HEAP_SHARE;
    this.#budget = { bytes: Math.min(bytesMax, heapLimitBytes * BYTES_SHARE), heapBytes };
    this.#memory = { bytes: Math.min(bytesMax * CONFIGURED_SLACK, heapLimitBytes * BYTES_SHARE), heapBytes };
  }

  /** True if the writes of a group with much unflushed data must stall. */
  isExhausted(isHeld: boolean): boolean {
    return (
      loadOf(this.#flushable, this.#budget) >= STALL_LOAD || (isHeld && loadOf(this.#all, this.#memory) >= STALL_LOAD)
    );
  }

  /** True if a group must apply nothing more until memory is released. */
  isFull(isHeld: boolean): boolean {
    return loadOf(isHeld ? this.#all : this.#flushable, this.#memory) >= FULL_LOAD;
  }

  set(group: Flushable, bytes: number, heapBytes: number, isHeld: boolean): void {
    let usage = this.#groups.get(group);
    if (usage === undefined) {
      if (bytes === 0) return;
      this.#groups.set(group, (usage = { bytes: 0, heapBytes: 0, isHeld }));
    }
    if (bytes < usage.bytes || isHeld !== usage.isHeld) this.#checkedLoad = 0;
    this.#count(usage, -1);
    usage.bytes = bytes;
    usage.heapBytes = heapBytes;
    usage.isHeld = isHeld;
    if (bytes === 0) this.#groups.delete(group);
    else this.#count(usage, 1);
  }

  #count({ bytes, heapBytes, isHeld }: GroupUsage, sign: 1 | -1): void {
    this.#all.bytes += sign * bytes;
    this.#all.heapBytes += sign * heapBytes;
    if (isHeld) return;
    this.#flushable.bytes += sign * bytes;
    this.#flushable.heapBytes += sign * heapBytes;
  }

  /** Starts checkpoints, of the largest memtables first, until the others fit the budget. */
  enforce(): void {
    const budget = this.#budget;
    const load = loadOf(this.#flushable, budget);
    if (load <= 1 || load < this.#checkedLoad + RECHECK_SHARE) return;
    this.#checkedLoad = load;
    const waiting = [...this.#groups].filter(([group]) => group.mayStart);
    waiting.sort(([, a], [, b]) => loadOf(b, budget) - loadOf(a, budget));
    const left: Usage = {
      bytes: waiting.reduce((sum, [, { bytes }]) => sum + bytes, 0),
      heapBytes: waiting.reduce((sum, [, { heapBytes }]) => sum + heapBytes, 0),
    };
    for (const [group, { bytes, heapBytes }] of waiting) {
      if (loadOf(left, budget) <= 1) return;
      group.start();
      left.bytes -= bytes;
      left.heapBytes -= heapBytes;
    }
  }
}

/** The usage as a multiple of `limit`, by the scarcer kind of memory. */
function loadOf(usage: Usage, limit: Usage): number {
  return Math.max(usage.bytes / limit.bytes, usage.heapBytes / limit.heapBytes);
}
