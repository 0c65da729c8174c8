import { SegmentedMap } from '../base/segmented-map.js';
import { KeyIndex } from './key-index.js';
import type { KeyString } from './types.js';

/** Heap bytes of a changed key, including its item and index slot; measured with a million keys of 22 bytes. */
export const CHANGE_BYTES = 250;

/** The number of changes added to an overlay between two progress reports: a few milliseconds of work. */
export const PROGRESS_CHANGES = 1024;

/** Changes that a reader sees on top of the memtables, such as those of a transaction. A null item is a tombstone. */
export class Overlay<T> {
  readonly items: Map<KeyString, T | null>;
  readonly index = new KeyIndex();
  /** True if all keys were deleted before these changes, so that the layers below are invisible. */
  readonly hidesBelow: boolean;

  /** Creates an overlay, which takes ownership of `items`. `onIndexed` is called for each of them. */
  constructor(hidesBelow = false, items: Map<KeyString, T | null> = new SegmentedMap(), onIndexed?: () => void) {
    this.hidesBelow = hidesBelow;
    this.items = items;
    for (const key of items.keys()) {
      onIndexed?.();
      this.index.add(key);
    }
  }

  set(key: KeyString, item: T | null): void {
    const before = this.items.size;
    this.items.set(key, item);
    if (this.items.size !== before) this.index.add(key);
  }
}
