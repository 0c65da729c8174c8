import { assert } from '../../base/assert.js';
import { covers, type Vector } from '../../base/dot.js';
import type { KeyString } from '../types.js';
import { versionsOf } from './item.js';
import { PieceWriter } from './pieces.js';
import type { SeenRows } from './seen-rows.js';
import { bytesOf, type DottedState } from './state.js';
import type { ItemSource } from './types.js';
import { PIECE, PinnedKeys } from '../merged/pinned-keys.js';
import type { MergedState } from '../merged/state.js';

export interface DottedPosition {
  readonly vector: Vector;
  readonly boots: Vector;
  readonly counter: number;
  readonly collectedTo: number;
  readonly merged: MergedState;
}

/** Encodes the pieces of a full sync from a pinned checkpoint. The state must not change meanwhile. */
export class PinnedItems implements ItemSource {
  readonly vector: Vector;
  readonly boots: Vector;
  readonly counter: number;
  readonly collectedTo: number;
  readonly #state: DottedState;
  readonly #have: Vector;
  readonly #seen: SeenRows;
  readonly #merged: PinnedKeys | null;
  readonly #writer = new PieceWriter();
  /** The first unread key; null at the end. */
  #next: KeyString | null = '';

  constructor(state: DottedState, position: DottedPosition, have: Vector, seen: SeenRows) {
    this.vector = new Map(position.vector);
    this.boots = new Map(position.boots);
    this.counter = position.counter;
    this.collectedTo = position.collectedTo;
    this.#state = state;
    this.#have = new Map(have);
    this.#seen = seen;
    this.#merged = position.merged.isUsed ? new PinnedKeys(position.merged, this.#have) : null;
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
    const cursor = this.#state.items.cursor(this.#next, null);
    const writer = this.#writer;
    try {
      let skippedBytes = 0;
      for (let visits = 0; visits < PIECE.visitsMax && writer.bytes < maxBytes && cursor.key !== null; visits++) {
        const { key, value } = cursor;
        if (versionsOf(value).some(({ write }) => !covers(this.#have, write))) writer.add(key, value);
        else skippedBytes += key.length + bytesOf(value);
        cursor.advance();
        if (skippedBytes >= PIECE.skippedBytesMax) break;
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
  }
}
