import { covers, type Dot, type Timestamp, type Vector } from '../../base/dot.js';
import type { KeyString } from '../types.js';
import type { ChangeObserver, Presence } from './types.js';

/** An observer reads all listed keys in one turn, so a longer list would be a pause. */
const KEYS_MAX = 10_000;
const KEY_BYTES_MAX = 2 * 1024 * 1024;

/** The received writes that stand for all that a join has changed in a key; none if a change has left no write. */
export type JoinedWrites = readonly (Dot & Timestamp)[];

interface Changed {
  readonly key: KeyString;
  readonly before: Presence | null;
  readonly writes: JoinedWrites;
}

/** The keys that a full sync may have changed. */
export class ChangedKeys {
  readonly #changed: Changed[] = [];
  #bytes = 0;

  /** False once the keys are too many to list. */
  get isListed(): boolean {
    return this.#changed.length <= KEYS_MAX && this.#bytes <= KEY_BYTES_MAX;
  }

  /** `before` is the former state of a plain item, or null for a merged key. */
  add(key: KeyString, before: Presence | null, writes: JoinedWrites): void {
    if (!this.isListed) return;
    this.#bytes += key.length;
    this.#changed.push({ key, before, writes });
  }

  /** Leaves out the keys whose writes are `applied`: they have also come in batches, which the observer has seen. */
  report(observer: ChangeObserver, applied: Vector): void {
    if (!this.isListed) return observer.onGap();
    const merged: KeyString[] = [];
    for (const { before, key, writes } of this.#changed) {
      const unseen = writes.filter((write) => !covers(applied, write));
      if (unseen.length === 0 && writes.length > 0) continue;
      observer.onJoined?.(key, unseen);
      if (before === null) merged.push(key);
      else observer.onItem(key, before);
    }
    observer.onCommand(merged, null);
  }
}
