import { covers, type Vector } from '../../base/dot.js';
import type { Layers } from '../layers.js';
import type { KeyString } from '../types.js';
import { keyOfCuts } from './cut-log.js';
import { valueBytesOf } from './key.js';
import { MergedPieceWriter, sendKey } from './pieces.js';
import type { MergedState } from './state.js';

/** Bounds on the records that are read for one piece, sent or not, and so on how long it blocks the event loop. */
export const PIECE = { visitsMax: 1024, skippedBytesMax: 4 * 1024 * 1024 } as const;
const PAGE = { records: 256, bytes: 1024 * 1024 } as const;

/** Iterates over a map that may change meanwhile: no cursor stays open between two pages. */
export function* recordsOf<T>(
  layers: Layers<T>,
  bytesOf: (value: T) => number,
  first: KeyString = '',
): Generator<readonly [KeyString, T]> {
  for (let start: KeyString | null = first; start !== null;) {
    const page: (readonly [KeyString, T])[] = [];
    const cursor = layers.cursor(start, null);
    try {
      for (let bytes = 0; cursor.key !== null && page.length < PAGE.records && bytes < PAGE.bytes; cursor.advance()) {
        const { key, value } = cursor;
        page.push([key, value]);
        bytes += key.length + bytesOf(value);
      }
      start = cursor.key;
    } finally {
      cursor.close();
    }
    yield* page;
  }
}

/** Encodes the keys of a pinned checkpoint that `have` does not cover, for a full sync. */
export class PinnedKeys {
  readonly #hasGenerations: boolean;
  #steps: Iterator<void> | null;
  #writer: MergedPieceWriter;
  #skippedBytes = 0;

  /** Neither argument may change. */
  constructor(state: MergedState, have: Vector) {
    this.#hasGenerations = state.hasGenerations;
    this.#writer = new MergedPieceWriter(state.hasGenerations);
    this.#steps = this.#write(state, have);
  }

  /** Writes the records, and yields after each one that it visits. */
  *#write(state: MergedState, have: Vector): Generator<void> {
    this.#writer.onSettled(state.settled);
    for (const [record, logged] of recordsOf(state.cutLog, ({ cuts }) => cuts.length)) {
      if (!covers(have, logged)) this.#writer.onCuts(keyOfCuts(record), logged);
      else this.#skippedBytes += logged.cuts.length;
      yield;
    }
    for (const [key, stored] of recordsOf(state.keys, valueBytesOf)) {
      yield;
      if (stored.writes.every(({ stamp }) => covers(have, stamp))) {
        this.#skippedBytes += key.length + valueBytesOf(stored);
        continue;
      }
      yield* sendKey(() => this.#writer, state.elements, key, stored);
    }
  }

  /** Encodes the next piece; null at the end. */
  next(maxBytes: number): Uint8Array | null {
    const steps = this.#steps;
    if (steps === null) return null;
    const writer = (this.#writer = new MergedPieceWriter(this.#hasGenerations));
    this.#skippedBytes = 0;
    for (let visits = 1; steps.next().done !== true; visits++) {
      if (visits >= PIECE.visitsMax || this.#skippedBytes >= PIECE.skippedBytesMax || writer.bytes >= maxBytes)
        return writer.take();
    }
    this.#steps = null;
    return writer.take();
  }
}
