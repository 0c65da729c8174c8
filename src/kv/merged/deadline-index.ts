import { Layers, type LayerCodec } from '../layers.js';
import { markKey } from '../marks.js';
import { ObjectMemtable } from '../memtable.js';
import type { KvBase } from '../records.js';
import type { KeyString } from '../types.js';

/** Keys by a deadline, with a running count of those whose deadline has passed. */
export class DeadlineIndex {
  readonly marks: Layers<true>;
  /** The number of marks up to `#countedMs`. */
  #count = 0;
  #countedMs = 0;

  constructor(base: KvBase, codec: LayerCodec<true>) {
    this.marks = new Layers(base, codec, ObjectMemtable<true>);
  }

  /** Changes the deadline of a key; 0 is none. */
  move(key: KeyString, beforeMs: number, afterMs: number): void {
    if (beforeMs === afterMs) return;
    if (beforeMs > 0) this.marks.set(markKey(beforeMs, key), null);
    if (afterMs > 0) this.marks.set(markKey(afterMs, key), true);
    if (beforeMs > 0 && beforeMs <= this.#countedMs) this.#count--;
    if (afterMs > 0 && afterMs <= this.#countedMs) this.#count++;
  }

  /** The number of deadlines up to `nowMs`. It visits only those between this time and that of the previous call. */
  countUpTo(nowMs: number, onStep: () => void): number {
    const fromMs = this.#countedMs;
    if (nowMs === fromMs) return this.#count;
    const cursor = this.marks.cursor(
      markKey(Math.min(fromMs, nowMs) + 1, ''),
      markKey(Math.max(fromMs, nowMs) + 1, ''),
    );
    let count = this.#count;
    try {
      for (; cursor.key !== null; cursor.advance()) {
        count += Math.sign(nowMs - fromMs);
        onStep();
      }
    } finally {
      cursor.close();
    }
    this.#countedMs = nowMs;
    return (this.#count = count);
  }
}
