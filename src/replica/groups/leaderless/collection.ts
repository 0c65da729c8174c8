import type { DottedStateMachine } from '../../../kv/dotted/types.js';
import type { ClusterTime } from './cluster-time.js';
import type { LeaderlessStats } from './stats.js';

/** Maximum tombstones collected per slice, so that a large collection does not delay requests. */
const COLLECT_AT_ONCE = 2000;
/** Interval of the search for expired values when no tombstones are due. */
const COLLECT_EXPIRED_MS = 1000;

export interface TombstoneCollectorOptions {
  readonly kv: DottedStateMachine;
  readonly time: Pick<ClusterTime, 'deletable' | 'nowMs'>;
  readonly stats: LeaderlessStats;
  /** Called when all tombstones up to `counter` have been collected. */
  readonly onCollected: (counter: number) => void;
}

/** Incremental garbage collection of the tombstones and expired values that every member has seen (rule G6). */
export class TombstoneCollector {
  readonly #options: TombstoneCollectorOptions;
  #counter: number | null = null;
  #nextMs = 0;
  /** False if the last search left no tombstone and no expiring value, and the state has not changed since. */
  #hasGarbage = true;

  constructor(options: TombstoneCollectorOptions) {
    this.#options = options;
  }

  /** Whether tombstones or expiring values may exist. */
  get hasGarbage(): boolean {
    return this.#hasGarbage;
  }

  /** Resumes the search for expired values after the state has changed. */
  onChanged(): void {
    this.#hasGarbage = true;
  }

  /** Schedules the collection of tombstones up to `counter`, which has become stable. */
  collectTo(counter: number): void {
    this.#counter = counter;
  }

  /** Collects one slice, once per tick, including stable values that have expired since. */
  run(nowMs: number): void {
    if (this.#counter === null && (!this.#hasGarbage || nowMs < this.#nextMs)) return;
    const { kv, onCollected, stats, time } = this.#options;
    this.#nextMs = nowMs + COLLECT_EXPIRED_MS;
    const before = kv.tombstones.count;
    const counter = this.#counter ?? kv.collectedTo;
    const { fromMs, toMs } = time.deletable();
    kv.reader.nowMs = time.nowMs(); // An observer tells an expiry from a deletion by this time.
    const done = kv.collect(counter, toMs, COLLECT_AT_ONCE, fromMs);
    stats.tombstonesCollected += Math.max(0, before - kv.tombstones.count);
    this.#hasGarbage = kv.hasGarbage;
    if (!done) this.#nextMs = nowMs;
    if (!done || this.#counter === null) return;
    this.#counter = null;
    onCollected(counter);
  }
}
