import { KeyProbe } from '../../native-like/key-table/index.js';
import { assert } from '../base/assert.js';
import { SkippingCursor, SortedCursor, type HiddenRange, type KeyCursor, type Span } from './key-cursor.js';
import { KeyMerge } from './key-merge.js';
import type { LayerCodec } from './layers.js';
import type { Memtable } from './memtable.js';
import { PROGRESS_CHANGES, type Overlay } from './overlay.js';
import type { KvBase, RecordCursor } from './records.js';
import type { KeyString } from './types.js';

/** A cursor over the live keys of a map, with their values. */
interface ValueCursor<T> extends KeyCursor {
  readonly value: T;
  /** The number of tombstones skipped so far. */
  readonly skipped: number;
  close(): void;
}

/** In-memory changes on top of a ValueCursor. */
interface Changes<T> {
  /** Cursors that together visit at least the keys that have a value here, and the deleted ones that `below` visits. */
  readonly cursors: readonly KeyCursor[];
  /** The value of a key; null if it is deleted, and undefined if it is unchanged. */
  get(key: KeyString): T | null | undefined;
}

/** Iterates over changes on top of the cursor `below`, and skips tombstones. It must be closed. */
export class LayerCursor<T> implements ValueCursor<T> {
  /** The cursor's current key; null at the end. */
  key: KeyString | null = null;
  readonly #changes: Changes<T>;
  readonly #below: ValueCursor<T> | null;
  /** The changed keys. Any other key takes its value from below without a lookup. */
  readonly #merge: KeyMerge;
  readonly #reverse: boolean;
  readonly #onProgress: (() => void) | undefined;
  #value: T | null = null;
  /** Whether `#merge` is at the current key. */
  #isChanged = false;
  #skipped = 0;

  constructor(changes: Changes<T>, below: ValueCursor<T> | null, reverse: boolean, onProgress?: () => void) {
    this.#onProgress = onProgress;
    this.#changes = changes;
    this.#below = below;
    this.#merge = new KeyMerge(changes.cursors, reverse);
    this.#reverse = reverse;
    try {
      this.#settle();
    } catch (error) {
      this.close();
      throw error;
    }
  }

  get value(): T {
    assert(this.#value !== null, 'a cursor at its end has no value');
    return this.#value;
  }

  get skipped(): number {
    return this.#skipped + (this.#below?.skipped ?? 0);
  }

  advance(): void {
    this.#pass();
    this.#settle();
  }

  close(): void {
    this.#below?.close();
  }

  /** Moves the sources that are at the current key beyond it. */
  #pass(): void {
    const { key } = this;
    assert(key !== null, 'only a cursor that has a key advances');
    if (this.#isChanged) this.#merge.advance();
    const below = this.#below;
    if (below?.key !== key) return;
    below.advance();
    assert(below.key === null || this.#isBefore(key, below.key), 'a cursor moves in byte order');
  }

  #isBefore(a: KeyString, b: KeyString): boolean {
    return this.#reverse ? a > b : a < b;
  }

  #settle(): void {
    const below = this.#below;
    for (; ; this.#pass()) {
      const changedKey = this.#merge.key;
      const belowKey = below?.key ?? null;
      this.#isChanged = changedKey !== null && (belowKey === null || !this.#isBefore(belowKey, changedKey));
      this.key = this.#isChanged ? changedKey : belowKey;
      if (this.key === null) break;
      const changed = this.#isChanged ? this.#changes.get(this.key) : undefined;
      // The index of an overlay may list a key that the overlay has lost.
      this.#value = changed === undefined ? (below?.key === this.key ? below.value : null) : changed;
      if (this.#value !== null) return;
      if (++this.#skipped % PROGRESS_CHANGES === 0) this.#onProgress?.();
    }
    this.#value = null;
  }
}

/** The changes of `overlays`, topmost first. */
export function overlayChanges<T>(overlays: readonly Overlay<T>[], span: Span): Changes<T> {
  return {
    cursors: overlays.flatMap(({ index }) => index.cursors(span)),
    get(key) {
      for (const { items } of overlays) {
        const value = items.get(key);
        if (value !== undefined) return value;
      }
      return undefined;
    },
  };
}

/** The probe of all cursors, each of which uses it for one lookup at a time. */
const probe = new KeyProbe();

/** The changes of `memtables`, topmost first. */
export function memtableChanges<T>(memtables: readonly Memtable<T>[], span: Span, onProgress?: () => void): Changes<T> {
  const hasRanges = memtables.some(({ dropped }) => dropped.all.length > 0);
  const cursors: KeyCursor[] = [];
  for (const [at, memtable] of memtables.entries()) {
    const hiddenAbove = droppedBy(memtables.slice(0, at));
    for (const run of memtable.sortedRuns(onProgress)) {
      const open = (rest: Span): KeyCursor => new SortedCursor(run, rest);
      const hidden: HiddenRange = (key) => hiddenAbove(key) ?? memtable.deadRange(run, key);
      cursors.push(hasRanges ? new SkippingCursor(open, span, hidden) : open(span));
    }
  }
  return {
    cursors,
    get(key) {
      if (span.mayOmit?.(key) === true) return null;
      for (const memtable of memtables) {
        const value = memtable.get(probe.setText(key));
        if (value !== undefined) return value;
      }
      return undefined;
    },
  };
}

function droppedBy<T>(memtables: readonly Memtable<T>[]): HiddenRange {
  return (key) => {
    for (const { dropped } of memtables) {
      const range = dropped.covering(key);
      if (range !== null) return range;
    }
    return null;
  };
}

/** The cursor of a checkpoint that has only ranges. */
class RangeCursor implements RecordCursor {
  key: KeyString | null = null;
  record: Uint8Array = new Uint8Array(0);
  readonly #prefix: string;
  readonly #iterator: Iterator<readonly [string, Uint8Array]>;

  constructor(prefix: string, records: ReturnType<KvBase['range']>) {
    this.#prefix = prefix;
    this.#iterator = records[Symbol.iterator]();
    this.advance();
  }

  advance(): void {
    const next = this.#iterator.next();
    if (next.done === true) {
      this.key = null;
      return;
    }
    const [key, record] = next.value;
    assert(key.startsWith(this.#prefix), 'the range holds records of its prefix only');
    this.key = key.slice(this.#prefix.length);
    this.record = record;
  }

  close(): void {
    if (this.key !== null) this.#iterator.return?.();
    this.key = null;
  }
}

function recordCursor(base: KvBase, { prefix, prefixEnd }: LayerCodec<unknown>, span: Span): RecordCursor {
  const { loan, mayOmit, reverse } = span;
  const start = prefix + span.start;
  const end = span.end === null ? prefixEnd : prefix + span.end;
  if (base.cursor === undefined) return new RangeCursor(prefix, base.range(start, end, reverse, loan));
  return base.cursor(prefix, start, end, reverse, loan && mayOmit ? { ...loan, mayOmit } : loan);
}

/** A cursor over the checkpoint, without the ranges that `memtables` have dropped. */
export class BaseCursor<T> extends SkippingCursor<RecordCursor> implements ValueCursor<T> {
  readonly skipped = 0;
  readonly #codec: LayerCodec<T>;

  constructor(base: KvBase, codec: LayerCodec<T>, span: Span, memtables: readonly Memtable<T>[]) {
    super((rest) => recordCursor(base, codec, rest), span, droppedBy(memtables));
    this.#codec = codec;
  }

  get value(): T {
    const { key, record } = this.source;
    assert(key !== null, 'a cursor at its end has no value');
    return this.#codec.decode(key, record);
  }
}
