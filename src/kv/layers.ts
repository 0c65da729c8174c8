import { KeyProbe } from '../../native-like/key-table/index.js';
import { assert } from '../base/assert.js';
import { joinSeats, mapSeats, type Seats } from '../base/seats.js';
import { ByteWriter } from './byte-writer.js';
import { CachedWhole, type Cache } from './cache.js';
import { lowerBound, type Span } from './key-cursor.js';
import { BaseCursor, LayerCursor, memtableChanges, overlayChanges } from './layer-cursor.js';
import type { Memtable } from './memtable.js';
import type { Overlay } from './overlay.js';
import { WHOLE_RECORDS, type FrozenRecords, type KvBase, type KvChange, type KvRange, type Loan } from './records.js';
import type { KeyString } from './types.js';

/** The number of tombstones at which a seek drops the range that it has passed. Skipping fewer beats a second seek. */
const SEEK_TOMBSTONES_MAX = 32;

/** A flush fills `ReplacedValues` only if more than this share of its keys replaced older values. */
const REPLACING_SHARE_MIN = 1 / 16;

/** A cache of as much of the checkpoint's values as a write needs in order to replace them. */
export interface ReplacedValues<T> {
  /** Returns undefined if the checkpoint must be read. */
  get(probe: KeyProbe): T | undefined;
  /** Takes the value that a flush writes; null is a tombstone. */
  set(key: KeyString, value: T | null): void;
  /** Makes the cache the newest data of its budget, and returns its bytes. */
  renew(): number;
  clear(): void;
}

/** The encoding of a map in the checkpoint. A record's key is `prefix` followed by the map's key. */
export interface LayerCodec<T> {
  readonly prefix: string;
  /** The exclusive end of the prefix's range: the next character. */
  readonly prefixEnd: string;
  /** The part of a record that a scan of keys needs; all of it by default. */
  readonly metadata?: Loan;
  /** Encodes the value of a checkpoint record, which may be a view of the empty `writer`'s buffer. */
  encode(value: T, writer: ByteWriter, key: KeyString): Uint8Array;
  /** Decodes the value of a checkpoint record. Throws `checkpoint_corrupt`. */
  decode(key: KeyString, record: Uint8Array): T;
}

/**
 * An ordered map in three layers:
 *
 *     active   the memtable: changes since the last freeze
 *     frozen   the immutable memtable that a checkpoint is writing, if any
 *     base     the last durable checkpoint, on disk
 *
 * A read takes the first layer that has the key; a write touches only the active layer. Three caches stand in front of
 * the base: the last flushed memtable for recently written keys, a Cache for recently read ones, and ReplacedValues for
 * keys that are overwritten.
 */
export class Layers<T, M extends Memtable<T> = Memtable<T>> {
  /** Called while a cursor skips a long run of tombstones, so that the replica keeps sending heartbeats. */
  onProgress: (() => void) | undefined;
  /** The key of the last lookup. Writers share it, so a key that is read and then written is hashed once. */
  readonly probe = new KeyProbe();
  #active: M;
  #frozen: M | null = null;
  /** The memtable of the last checkpoint, until the next freeze or until the cache budget evicts it. */
  readonly #flushed: CachedWhole<M> | null;
  readonly #base: KvBase;
  readonly #codec: LayerCodec<T>;
  readonly #Memtable: new (hidesBelow?: boolean) => M;
  readonly #cache: Cache<T> | null;
  readonly #replaced: ReplacedValues<T> | null;
  /** The number of values that `replacedValue` has found since the last freeze. */
  #replacements = 0;
  /** True if the flush of the last frozen memtable fills `#replaced`, which is otherwise empty. */
  #isReplacing = false;

  constructor(
    base: KvBase,
    codec: LayerCodec<T>,
    memtable: new (hidesBelow?: boolean) => M,
    cache?: Cache<T>,
    replaced?: ReplacedValues<T>,
  ) {
    this.#replaced = replaced ?? null;
    this.#base = base;
    this.#codec = codec;
    this.#Memtable = memtable;
    this.#cache = cache ?? null;
    this.#flushed = cache === undefined ? null : new CachedWhole(cache.budget);
    this.#active = new memtable();
  }

  get active(): M {
    return this.#active;
  }

  get frozen(): M | null {
    return this.#frozen;
  }

  /** The number of changes in the memtables. */
  get changes(): number {
    return changesIn(this.#active) + (this.#frozen === null ? 0 : changesIn(this.#frozen));
  }

  /** An estimate of the heap that the memtables hold. */
  get heapBytes(): number {
    return this.#active.heapBytes + (this.#frozen?.heapBytes ?? 0);
  }

  /** An upper estimate of the bytes that flushing the memtables writes. */
  get flushBytes(): number {
    return this.#active.flushBytes + (this.#frozen?.flushBytes ?? 0);
  }

  /** True if a memtable has written or deleted the key since the last checkpoint. */
  isChanged(probe: KeyProbe): boolean {
    return hasChanged(this.#active, probe) || (this.#frozen !== null && hasChanged(this.#frozen, probe));
  }

  has(key: KeyString): boolean {
    const known = this.#inMemory(key);
    if (known !== undefined) return known !== null;
    return this.#cache?.get(key) !== undefined || this.#base.has(this.#codec.prefix + key);
  }

  #inMemory(key: KeyString): T | null | undefined {
    const probe = this.probe.setText(key);
    const entry = this.#active.find(probe);
    return entry < 0 ? this.#inMemoryBelow(probe) : this.#active.valueAt(entry);
  }

  #inMemoryBelow(probe: KeyProbe): T | null | undefined {
    return this.#active.hides(probe) ? null : (this.#frozen ?? this.#flushed?.data)?.get(probe);
  }

  /** Looks up a key for a reader, and caches what it reads from the checkpoint. */
  find(key: KeyString): T | null {
    const known = this.#inMemory(key);
    if (known !== undefined) return known;
    const cached = this.#cache?.get(key);
    if (cached !== undefined) return cached;
    const read = this.#findInBase(key);
    if (read !== null) this.#cache?.set(key, read);
    return read;
  }

  /** Looks up a key that is about to be written, and so is not worth caching. */
  peek(key: KeyString): T | null {
    const known = this.#inMemory(key);
    return known === undefined ? (this.#cache?.peek(key) ?? this.#findInBase(key)) : known;
  }

  /** Looks up a key as if the active memtable were empty. */
  peekBelow(key: KeyString): T | null {
    const known = this.#frozen?.get(this.probe.setText(key));
    return known === undefined ? this.#findInBase(key) : known;
  }

  /** The value of a key in a memtable or a cache; null or undefined if there is none. */
  cached(key: KeyString): T | null | undefined {
    return this.#inMemory(key) ?? this.#cache?.peek(key);
  }

  /** Like `peek`, for a key without a live entry in the active memtable. The value is valid until the next read. */
  metadataBelow(probe: KeyProbe): T | null {
    const known = this.#inMemoryBelow(probe);
    return known === undefined ? (this.#cache?.peek(probe.text) ?? this.metadataInBase(probe.text)) : known;
  }

  /** Like `metadataBelow`, for a write that needs no more of the value than `ReplacedValues` keeps. */
  replacedValue(probe: KeyProbe): T | null {
    let value = this.#inMemoryBelow(probe);
    if (value === undefined) {
      value = this.#replaced?.get(probe) ?? this.#cache?.peek(probe.text) ?? this.metadataInBase(probe.text);
    }
    if (value !== null) this.#replacements++;
    return value;
  }

  /** Reads a stored key from the checkpoint without copying its value, which is valid until the next read. */
  metadataInBase(key: KeyString): T | null {
    if (this.#base.peek === undefined) return this.#findInBase(key);
    const record = this.#base.peek(this.#codec.prefix + key);
    return record === undefined ? null : this.#codec.decode(key, record);
  }

  #findInBase(key: KeyString): T | null {
    const record = this.#base.get(this.#codec.prefix + key);
    return record === undefined ? null : this.#codec.decode(key, record);
  }

  /** Writes a key to the active memtable; a null value is a tombstone. */
  set(key: KeyString, value: T | null): void {
    this.#active.set(this.probe.setText(key), value);
    if (value !== null && this.#cache !== null) this.#active.writtenBytes += this.#cache.bytesOf(value);
  }

  /** Deletes the keys in [start, end), at a cost that does not depend on their number. A null `end` is unbounded. */
  drop(start: KeyString, end: KeyString | null): void {
    if (start === '' && end === null) this.#active = new this.#Memtable(true);
    else if (end === null || start < end) this.#active.drop(start, end);
  }

  /**
   * Opens a cursor over [start, end), with `above` as the topmost layers. It is valid until the next change, and must
   * be closed. With `keysOnly`, values of the checkpoint hold only metadata, and only until the cursor moves.
   */
  cursor(
    start: KeyString,
    end: KeyString | null,
    reverse = false,
    above: readonly Overlay<T>[] = [],
    keysOnly = false,
    mayOmit?: Span['mayOmit'],
  ): LayerCursor<T> {
    const span = { start, end, reverse, mayOmit, loan: keysOnly ? (this.#codec.metadata ?? WHOLE_RECORDS) : undefined };
    if (above.length === 0) return this.#seek(span);
    const last = above.findIndex(({ hidesBelow }) => hidesBelow);
    const overlays = overlayChanges(last < 0 ? above : above.slice(0, last + 1), span);
    return new LayerCursor(overlays, last < 0 ? this.#seek(span) : null, reverse, this.onProgress);
  }

  /**
   * Opens a cursor on the memtables and the base. A run of tombstones at its start becomes a dropped range, which
   * changes no key and lets later seeks jump: the head of a queue is found in constant time.
   */
  #seek(span: Span): LayerCursor<T> {
    const cursor = this.#cursorOver(this.#frozen === null ? [this.#active] : [this.#active, this.#frozen], span);
    // A cursor that omits keys may have passed live ones, which the dropped range would delete.
    if (cursor.skipped < SEEK_TOMBSTONES_MAX || span.mayOmit !== undefined) return cursor;
    const { key } = cursor;
    if (key === null) this.#active.drop(span.start, span.end);
    else if (span.reverse) this.#active.drop(`${key}\0`, span.end);
    else this.#active.drop(span.start, key);
    return cursor;
  }

  /** The seats of the keys in [start, end); null if the checkpoint has none. `keysOnly` is as in `cursor`. */
  seats(start: KeyString, end: KeyString | null, keysOnly = false): Seats<readonly [KeyString, T]> | null {
    if (this.#base.seats === undefined) return null;
    const { metadata, prefix, prefixEnd } = this.#codec;
    const memtables = this.#frozen === null ? [this.#active] : [this.#active, this.#frozen];
    const parts = memtables.flatMap((memtable, at) => this.#seatsOf(memtable, start, end, memtables.slice(0, at)));
    if (memtables.some(({ hidesBelow }) => hidesBelow)) return joinSeats(parts);
    const stored = this.#base.seats(
      prefix + start,
      end === null ? prefixEnd : prefix + end,
      keysOnly ? metadata : undefined,
    );
    const unchanged = mapSeats(stored, ([name, record]) => {
      const key = name.slice(prefix.length);
      return this.isChanged(this.probe.setText(key)) ? null : ([key, this.#codec.decode(key, record)] as const);
    });
    return joinSeats([...parts, unchanged]);
  }

  /** The seats of a memtable's entries, except those that the memtables `above` hide. */
  #seatsOf(
    memtable: M,
    start: KeyString,
    end: KeyString | null,
    above: readonly M[],
  ): Seats<readonly [KeyString, T]>[] {
    const occupantOf = (entry: number): readonly [KeyString, T] | undefined => {
      const value = memtable.isLive(entry) ? memtable.valueAt(entry) : null;
      if (value === null) return undefined;
      const key = memtable.keys.keyAt(entry);
      return above.some((later) => hasChanged(later, this.probe.setText(key))) ? undefined : [key, value];
    };
    // A draw among all keys needs no order, which would cost a sort.
    if (start === '' && end === null) return [{ count: memtable.keys.size, occupantOf }];
    return memtable.sortedRuns(this.onProgress).map((run) => {
      const first = lowerBound(run, start);
      const count = (end === null ? run.length : lowerBound(run, end)) - first;
      return { count, occupantOf: (seat) => occupantOf(run.entries[first + seat] as number) };
    });
  }

  /** Opens a cursor that ignores the active memtable. It is valid until the freeze ends or the base changes. */
  frozenCursor(start: KeyString, end: KeyString | null, reverse = false): LayerCursor<T> {
    assert(this.#frozen !== null, 'a frozen cursor needs a frozen memtable');
    return this.#cursorOver([this.#frozen], { start, end, reverse });
  }

  /** Returns a function that opens cursors over the present memtables and `base`. All keys must be dropped next, which ends their changes. */
  cursorsBeforeDrop(base: KvBase): (start: KeyString, end: KeyString | null) => LayerCursor<T> {
    const memtables = this.#frozen === null ? [this.#active] : [this.#active, this.#frozen];
    return (start, end) => this.#cursorOver(memtables, { start, end, reverse: false }, base);
  }

  #cursorOver(memtables: readonly M[], span: Span, checkpoint = this.#base): LayerCursor<T> {
    const isHidden = memtables.some(({ hidesBelow }) => hidesBelow);
    const changed = memtableChanges<T>(memtables, span, this.onProgress);
    const base = isHidden ? null : new BaseCursor(checkpoint, this.#codec, span, memtables);
    return new LayerCursor(changed, base, span.reverse, this.onProgress);
  }

  /** Freezes the active layer and starts a new one. Returns the frozen layer's records. */
  freeze(): FrozenRecords {
    assert(this.#frozen === null, 'one checkpoint at a time');
    const { prefix, prefixEnd } = this.#codec;
    const frozen = this.#active;
    this.#flushed?.forgetOld();
    this.#isReplacing = this.#replacements > REPLACING_SHARE_MIN * frozen.keys.size;
    this.#replacements = 0;
    if (!this.#isReplacing || frozen.dropped.all.length > 0) this.#replaced?.clear();
    this.#frozen = frozen;
    this.#active = new this.#Memtable();
    return {
      dropped: frozen.dropped.all.map(({ end, start }): KvRange => {
        return [prefix + start, end === null ? prefixEnd : prefix + end];
      }),
      changes: () => this.#changesOf(frozen),
    };
  }

  /**
   * Yields the checkpoint records of a frozen memtable, and updates the caches for their keys. It is a method rather
   * than a closure: each new generator function has its own prototype, and V8 would recompile the callers at every
   * checkpoint.
   */
  *#changesOf(frozen: M): IterableIterator<KvChange> {
    const { dropped, hidesBelow, keys } = frozen;
    const cache = this.#cache;
    const codec = this.#codec;
    const writer = new ByteWriter();
    if (hidesBelow) cache?.clear();
    else if (dropped.all.length > 0) cache?.deleteIf((key) => dropped.covering(key) !== null);
    for (let entry = 0; entry < keys.size; entry++) {
      if (!frozen.isLive(entry)) continue;
      const key = keys.keyAt(entry);
      const value = frozen.valueAt(entry);
      if (cache?.isEmpty === false) cache.delete(key);
      // The memtables hide this key until the base has its value. After the freeze has ended, the value may be outdated.
      if (this.#isReplacing && frozen === this.#frozen) this.#replaced?.set(key, value);
      yield [codec.prefix + key, value === null ? null : codec.encode(value, writer, key)];
    }
  }

  /** Ends the freeze once the frozen layer's changes are in the base. */
  thaw(): void {
    const flushed = this.#frozen;
    assert(flushed !== null, 'only a frozen state thaws');
    this.#frozen = null;
    // Per byte, `#replaced` saves more reads than the flushed memtable, which therefore must not evict it.
    this.#flushed?.set(flushed, this.#replaced?.renew());
  }

  /** Merges the frozen layer back after a failed checkpoint, so that the next one writes its changes. */
  abandonFreeze(): void {
    const frozen = this.#frozen;
    assert(frozen !== null, 'only a frozen state is merged back');
    this.#frozen = null;
    if (this.#active.hidesBelow) return;
    frozen.absorb(this.#active);
    this.#active = frozen;
  }
}

function changesIn({ dropped, keys }: Memtable<unknown>): number {
  return keys.size + dropped.all.length;
}

function hasChanged(memtable: Memtable<unknown>, probe: KeyProbe): boolean {
  return memtable.keys.find(probe) >= 0 || memtable.hides(probe);
}

/** Concatenates the records of several frozen parts of a state. */
export function allOf(parts: readonly FrozenRecords[]): FrozenRecords {
  return { dropped: parts.flatMap(({ dropped }) => dropped), changes: () => changesOfAll(parts) };
}

function* changesOfAll(parts: readonly FrozenRecords[]): IterableIterator<KvChange> {
  for (const part of parts) yield* part.changes();
}
