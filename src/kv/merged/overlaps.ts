import { hasValue, type DottedItem } from '../dotted/item.js';
import type { ChangeListener, DottedState } from '../dotted/state.js';
import { Layers } from '../layers.js';
import { markKey } from '../marks.js';
import { ObjectMemtable } from '../memtable.js';
import type { KvBase } from '../records.js';
import type { KeyString } from '../types.js';
import type { MergedKey } from './key.js';
import { OVERLAPPING_KEYS } from './records.js';

/** The number of all marks of the index. */
export const OVERLAP = 1;

/**
 * Indexes the keys that may have a value in both states, so that they are counted once. Only a plain put that is
 * concurrent with a switch makes one.
 */
export class Overlaps implements ChangeListener {
  readonly index: Layers<true>;
  readonly #keys: Layers<MergedKey>;
  readonly #plain: DottedState | undefined;

  constructor(base: KvBase, keys: Layers<MergedKey>, plain: DottedState | undefined) {
    this.index = new Layers(base, OVERLAPPING_KEYS, ObjectMemtable<true>);
    this.#keys = keys;
    this.#plain = plain;
  }

  /** Starts following the dotted state, whose writes a group without merged keys must not slow down. */
  follow(): void {
    this.#plain?.listeners.add(this);
  }

  beforeChange(key: KeyString, _before: DottedItem | null, after: DottedItem | null): void {
    const mark = markKey(OVERLAP, key);
    if (after !== null && hasValue(after) && this.#keys.peek(key) !== null) this.index.set(mark, true);
    else if (this.index.peek(mark) !== null) this.index.set(mark, null);
  }

  /** Precedes the creation of a merged key. */
  beforeCreate(key: KeyString): void {
    if (this.#plain === undefined || this.#plain.size === 0) return;
    const item = this.#plain.items.peek(key);
    if (item !== null && hasValue(item)) this.index.set(markKey(OVERLAP, key), true);
  }
}
