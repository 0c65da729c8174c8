import type { KeyString } from './types.js';
import type { Loan } from './records.js';

/** The keys [start, end) that a cursor visits, and its direction. A null `end` is unbounded. */
export interface Span {
  readonly start: KeyString;
  readonly end: KeyString | null;
  readonly reverse: boolean;
  readonly loan?: Loan | undefined;
  /** As in ScanOptions. */
  readonly mayOmit?: ((key: KeyString) => boolean) | undefined;
}

/** A position in an ordered sequence of keys. */
export interface KeyCursor {
  /** The cursor's current key; null at the end. */
  readonly key: KeyString | null;
  advance(): void;
  /** Releases the resources of an unfinished cursor. Absent if it holds none. */
  close?(): void;
}

/** Keys in byte order, such as a sorted array. A key may occur twice. */
export interface SortedKeys {
  readonly length: number;
  at(index: number): KeyString | undefined;
}

/** A cursor over a span of sorted keys. */
export class SortedCursor implements KeyCursor {
  key: KeyString | null = null;
  readonly #keys: SortedKeys;
  readonly #span: Span;
  #at: number;

  constructor(keys: SortedKeys, span: Span) {
    const { end, reverse, start } = span;
    this.#keys = keys;
    this.#span = span;
    this.#at = reverse ? (end === null ? keys.length : lowerBound(keys, end)) - 1 : lowerBound(keys, start);
    this.#load();
  }

  advance(): void {
    this.#at += this.#span.reverse ? -1 : 1;
    this.#load();
  }

  #load(): void {
    const { end, reverse, start } = this.#span;
    const key = this.#at >= 0 && this.#at < this.#keys.length ? this.#keys.at(this.#at) : undefined;
    this.key = key === undefined || (reverse ? key < start : end !== null && key >= end) ? null : key;
  }
}

/** The position of the first key that is not before `key`. */
export function lowerBound(keys: SortedKeys, key: KeyString): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys.at(middle) as KeyString) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns a range around a key in which a source has no live key; null if the key may be live. */
export type HiddenRange = (key: KeyString) => Pick<Span, 'start' | 'end'> | null;

/** A cursor that passes each hidden range of its source with one seek. */
export class SkippingCursor<Source extends KeyCursor> implements KeyCursor {
  key: KeyString | null = null;
  /** The source's cursor at `key`. */
  source: Source;
  readonly #open: (span: Span) => Source;
  readonly #hidden: HiddenRange;
  readonly #span: Span;

  constructor(open: (span: Span) => Source, span: Span, hidden: HiddenRange) {
    this.#open = open;
    this.#hidden = hidden;
    this.#span = span;
    this.source = open(span);
    this.#skip();
  }

  advance(): void {
    this.source.advance();
    this.#skip();
  }

  close(): void {
    this.source.close?.();
  }

  #skip(): void {
    for (this.key = this.source.key; this.key !== null; this.key = this.source.key) {
      const range = this.#hidden(this.key);
      if (range === null) return;
      const { reverse } = this.#span;
      const start = reverse ? this.#span.start : range.end;
      const end = reverse ? range.start : this.#span.end;
      this.close();
      this.key = null;
      if (start === null || (end !== null && end <= start)) return;
      this.source = this.#open({ ...this.#span, start, end });
    }
  }
}
