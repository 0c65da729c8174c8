import { assert } from '../../base/assert.js';
import { covers, type Vector } from '../../base/dot.js';
import { Overlay } from '../overlay.js';
import type { KeyString } from '../types.js';
import { versionsOf, type DottedItem } from './item.js';
import { PieceWriter } from './pieces.js';
import type { SeenRows } from './seen-rows.js';
import type { ChangeListener, DottedState } from './state.js';
import type { ItemSource } from './types.js';
import { PinnedKeys } from '../merged/pinned-keys.js';
import type { MergedState } from '../merged/state.js';

/** The most items visited for one piece of a full sync, sent or not, which bounds how long it blocks the event loop. */
const VISITS_MAX = 8192;

export interface Position {
  readonly vector: Vector;
  readonly boots: Vector;
  readonly counter: number;
  readonly collectedTo: number;
  readonly merged: MergedState;
}

/**
 * A point-in-time view of the state, read in pieces while writes continue. An unread key is saved before its first
 * change, so memory grows with the number of keys changed meanwhile. Checkpoints do not affect the view.
 */
export class PinnedItems implements ItemSource, ChangeListener {
  readonly vector: Vector;
  readonly boots: Vector;
  readonly counter: number;
  readonly collectedTo: number;
  readonly #state: DottedState;
  readonly #have: Vector;
  readonly #seen: SeenRows;
  readonly #before = new Overlay<DottedItem>();
  readonly #merged: PinnedKeys | null;
  readonly #writer = new PieceWriter();
  /** The first unread key; null at the end. */
  #next: KeyString | null = '';

  constructor(state: DottedState, position: Position, have: Vector, seen: SeenRows) {
    this.vector = new Map(position.vector);
    this.boots = new Map(position.boots);
    this.counter = position.counter;
    this.collectedTo = position.collectedTo;
    this.#state = state;
    this.#have = new Map(have);
    this.#seen = seen;
    this.#merged = position.merged.isUsed ? new PinnedKeys(position.merged, this.vector, this.#have) : null;
    state.listeners.add(this);
  }

  beforeChange(key: KeyString, before: DottedItem | null): void {
    if (this.#next === null || key < this.#next || this.#before.items.has(key)) return;
    this.#before.set(key, before);
  }

  /**
   * Encodes the next piece of the full sync; null at the end. A piece may be empty if the receiver has many items
   * already.
   */
  next(maxBytes: number): Uint8Array | null {
    assert(maxBytes >= 1, 'a piece has a positive size limit');
    if (this.#next === null) return null;
    const piece = this.#merged?.next(maxBytes) ?? null;
    if (piece !== null) return piece;
    const cursor = this.#state.items.cursor(this.#next, null, false, [this.#before]);
    const writer = this.#writer;
    try {
      for (let visits = 0; visits < VISITS_MAX && writer.bytes < maxBytes && cursor.key !== null; visits++) {
        const { key, value } = cursor;
        if (versionsOf(value).some(({ write }) => !covers(this.#have, write))) writer.add(key, value);
        cursor.advance();
      }
      this.#next = cursor.key;
    } finally {
      cursor.close();
    }
    if (this.#next !== null) return writer.take();
    this.close();
    return writer.take(this.#seen);
  }

  close(): void {
    this.#next = null;
    this.#merged?.close();
    this.#state.listeners.delete(this);
    this.#before.items.clear();
  }
}
