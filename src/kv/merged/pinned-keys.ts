import { covers, type Vector } from '../../base/dot.js';
import { idOf } from '../collections/elements.js';
import type { Layers } from '../layers.js';
import { Overlay } from '../overlay.js';
import type { KeyString } from '../types.js';
import { MergedCollection, type MergedElements } from './collection.js';
import { keyOfCuts } from './cut-log.js';
import type { Settled } from './effects.js';
import { valueBytesOf, type MergedKey } from './key.js';
import { MergedPieceWriter } from './pieces.js';
import type { MergedState, Pin } from './state.js';

/** The most records visited for one piece, sent or not, which bounds how long it blocks the event loop. */
const VISITS_MAX = 4096;
const PAGE = { records: 256, bytes: 1024 * 1024 } as const;

/** Iterates over a map that may change meanwhile: no cursor stays open between two pages. */
export function* recordsOf<T>(
  layers: Layers<T>,
  bytesOf: (value: T) => number,
  above: readonly Overlay<T>[] = [],
  first: KeyString = '',
): Generator<readonly [KeyString, T]> {
  for (let start: KeyString | null = first; start !== null;) {
    const page: (readonly [KeyString, T])[] = [];
    const cursor = layers.cursor(start, null, false, above);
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

/** A point-in-time view of a merged state for a full sync, as PinnedItems is of a dotted state. */
export class PinnedKeys implements Pin {
  readonly #state: MergedState;
  readonly #keys = new Overlay<MergedKey>();
  readonly #elements = new Overlay<Uint8Array>();
  /** Collections from this id on are newer than the view. */
  readonly #firstNewId: number;
  #steps: Iterator<void> | null;
  #writer = new MergedPieceWriter();
  /** The key that is being sent. */
  #current: KeyString = '';

  /** Neither vector may change. */
  constructor(state: MergedState, vector: Vector, have: Vector) {
    this.#state = state;
    this.#firstNewId = state.store.nextId;
    this.#steps = this.#write(state.settled, vector, have);
    state.pins.add(this);
  }

  beforeKey(key: KeyString, before: MergedKey | null): void {
    if (key > this.#current && !this.#keys.items.has(key)) this.#keys.set(key, before);
  }

  beforeElement(record: string): void {
    if (idOf(record) >= this.#firstNewId || this.#elements.items.has(record)) return;
    this.#elements.set(record, this.#state.store.get(record));
  }

  /** Writes the records, and yields after each one that it visits. */
  *#write(settled: Settled, vector: Vector, have: Vector): Generator<void> {
    const { cutLog, elements, keys, store } = this.#state;
    const saved = this.#elements;
    const pinned: MergedElements = {
      ...elements,
      get: (record) => (saved.items.has(record) ? (saved.items.get(record) ?? null) : store.get(record)),
      scan: (range) => store.scan(range, [saved]),
    };
    this.#writer.onSettled(settled);
    for (const [record, logged] of recordsOf(cutLog, ({ cuts }) => cuts.length)) {
      if (covers(vector, logged) && !covers(have, logged)) this.#writer.onCuts(keyOfCuts(record), logged);
      yield;
    }
    for (const [key, state] of recordsOf(keys, valueBytesOf, [this.#keys])) {
      this.#current = key;
      yield;
      if (state.writes.every(({ stamp }) => covers(have, stamp))) continue;
      this.#writer.onKey(key, state);
      for (const stored of state.collections) {
        const collection = new MergedCollection(pinned, key, stored.type, stored);
        for (const [member, register] of collection.entries()) {
          yield;
          this.#writer.onElement(stored.type, member, collection.resolved(member, register));
        }
      }
    }
  }

  /** Encodes the next piece; null at the end. */
  next(maxBytes: number): Uint8Array | null {
    const steps = this.#steps;
    if (steps === null) return null;
    const writer = (this.#writer = new MergedPieceWriter());
    for (let visits = 1; steps.next().done !== true; visits++) {
      if (visits >= VISITS_MAX || writer.bytes >= maxBytes) return writer.take();
    }
    this.close();
    return writer.take();
  }

  close(): void {
    this.#steps = null;
    this.#state.pins.delete(this);
    this.#keys.items.clear();
    this.#elements.items.clear();
  }
}
