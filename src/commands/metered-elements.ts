import { InvariantViolation } from '../base/assert.js';
import { pinHiddenClass } from '../base/hidden-class.js';
import type { Seats } from '../base/seats.js';
import { SmallMap } from '../base/small-map.js';
import type { RecordRange, SubRecord } from '../kv/collections/collection.js';
import type { DirectWrites } from '../kv/collections/direct-writes.js';
import { encodeNextId, idOf, NEXT_ID_KEY, nextIdOf, recordOf } from '../kv/collections/elements.js';
import type { ElementChanges, ElementReader } from '../kv/collections/elements.js';
import type { ElementAccess } from '../kv/collections/open-collection.js';
import { RecordLoader, type LoadTarget, type RecordLoad } from '../kv/collections/record-load.js';
import { Overlay } from '../kv/overlay.js';
import { STAGED_CHANGE_HEAP_BYTES, SURCHARGE, WORK, type Budget } from './budget.js';
import { ReadAhead } from './read-ahead.js';

/** Heap bytes of a changed record besides its key and value. */
export const ELEMENT_CHANGE_BYTES = 100;
/** Bytes of a record for each further work unit: a tree node is mostly searched, not read whole. */
const BYTES_PER_UNIT = 128;
/** The bytes of values at which a batch that is read ahead ends. */
const AHEAD_BYTES_MAX = 1024 * 1024;
const NO_ID = -1;
/** The measured cost of a record of a load, until it is in the memtable, beyond WORK.elementWrite. */
const LOADED_RECORD_SURCHARGE = 150;

interface Request {
  readonly budget: Budget;
  readonly level: number;
}

/** The element map (kv/collections/elements.ts) of a request that only reads. */
export class MeteredElements implements ElementAccess {
  readonly budget: Budget;
  readonly level: number;
  readonly nowMs: () => number;
  protected readonly below: ElementReader;
  /** Null until the request reads a page of members. */
  protected readAhead: ReadAhead<Uint8Array> | null = null;

  constructor(below: ElementReader, { budget, level }: Request, nowMs: () => number) {
    this.level = level;
    this.nowMs = nowMs;
    this.below = below;
    this.budget = budget;
  }

  protected find(key: string, borrows: boolean): Uint8Array | null {
    return recordOf(this.below, key, borrows);
  }

  /** The changes that a scan from `start` sees on top of the stored records. It stays within one collection. */
  protected above(_start: string): readonly Overlay<Uint8Array>[] {
    return [];
  }

  get(key: string): Uint8Array | null {
    const value = this.find(key, false);
    this.chargeRead(value);
    return value;
  }

  borrow(key: string): Uint8Array | null {
    const value = this.find(key, true);
    this.chargeRead(value);
    return value;
  }

  protected chargeWrite(record: Uint8Array | null): void {
    this.budget.chargeStep(
      WORK.elementWrite + Math.floor((record?.length ?? 0) / BYTES_PER_UNIT),
      SURCHARGE.elementWrite,
    );
  }

  chargeRead(record: Uint8Array | null): void {
    this.budget.chargeStep(
      WORK.elementRead + Math.floor((record?.length ?? 0) / BYTES_PER_UNIT),
      SURCHARGE.elementRead,
    );
  }

  scan(range: RecordRange): readonly SubRecord[] {
    const { budget } = this;
    budget.charge(WORK.elementScan);
    const onRecord = (bytes: number): void => {
      budget.chargeStep(WORK.scannedElement, SURCHARGE.scannedElement);
      budget.chargeBytes(bytes);
    };
    const onSkipped = (records: number): void => budget.chargeLocal(WORK.scannedElement * records);
    const { end, start } = range;
    const ahead = range.readsAhead === true && budget.isLocal ? (this.readAhead ??= new ReadAhead()) : null;
    const page = ahead?.page(range, (limit) => {
      const items = this.below.scan(
        { start, end, limit, maxBytes: AHEAD_BYTES_MAX, onRecord, onSkipped },
        this.above(start),
      );
      return { items, next: items.length === 0 ? null : `${items.at(-1)?.[0]}\0` };
    });
    return page?.items ?? this.below.scan({ ...range, onRecord, onSkipped }, this.above(start));
  }

  seats(start: string, end: string): Seats<SubRecord> | null {
    this.budget.chargeLocal(WORK.elementScan);
    return this.below.seats?.(start, end) ?? null;
  }

  set(_key: string, _value: Uint8Array | null): void {
    throw new InvariantViolation('a call that reads changes nothing');
  }

  allocate(): number {
    const id = nextIdOf(this);
    this.set(NEXT_ID_KEY, encodeNextId(id + 1));
    return id;
  }
}

/** The element map of a request that writes, with its staged changes. */
export class StagedElements extends MeteredElements implements LoadTarget {
  /** The memory of the staged changes. */
  bytes = 0;
  /** The loads by their ids, in the order of the calls; null until the first. They lie beneath `changes`. */
  loads: Map<number, RecordLoad> | null = null;
  readonly direct: DirectWrites | null;
  readonly #changes = new SmallMap<string, Uint8Array | null>();
  readonly #onWrite: () => void;
  /** The ids of the collections with changes. A scan of another one, as in COPY, needs no index. */
  #lastId = NO_ID;
  #earlierIds: Set<number> | null = null;
  /** An ordered index of `#changes`, built by the first scan that needs it. */
  #indexed: Overlay<Uint8Array> | null = null;
  /** True if nothing was staged at the savepoint, so that no undo log is needed. */
  #wasEmpty = true;
  /** The staged values at the savepoint of the records changed since. */
  #undo: Map<string, Uint8Array | null | undefined> | null = null;
  #savedBytes = 0;
  #savedMark = 0;
  #savedLoads = 0;

  constructor(below: ElementReader, request: Request, nowMs: () => number, onWrite: () => void, direct?: DirectWrites) {
    super(below, request, nowMs);
    this.direct = direct?.beneath(this.#changes) ?? null;
    this.#onWrite = onWrite;
    pinHiddenClass(this);
  }

  get changes(): ElementChanges {
    return this.#changes;
  }

  protected override find(key: string, borrows: boolean): Uint8Array | null {
    const staged = this.#changes.get(key);
    if (staged !== undefined) return staged;
    const loaded = this.#loaded(key);
    return loaded === undefined ? super.find(key, borrows) : (loaded.items.get(key) ?? null);
  }

  /** The load of the collection to which a key belongs. Nothing is stored beneath a load. */
  #loaded(key: string): Overlay<Uint8Array> | undefined {
    return this.loads?.get(idOf(key))?.indexed((records) => this.budget.chargeLocal(SURCHARGE.indexedChange * records));
  }

  protected override above(start: string): readonly Overlay<Uint8Array>[] {
    const id = idOf(start);
    if (this.#changes.size === 0 || (id !== this.#lastId && this.#earlierIds?.has(id) !== true)) return [];
    this.#indexed ??= new Overlay(false, this.#changes, () => this.budget.chargeLocal(SURCHARGE.indexedChange));
    const loaded = this.#loaded(start);
    return loaded === undefined ? [this.#indexed] : [this.#indexed, loaded];
  }

  loader(id: number): RecordLoader {
    return new RecordLoader(id, this);
  }

  /** The records count as single changes, which they become if a later call reads them. */
  chargeLoaded(records: number, keyBytes: number, valueBytes: number): void {
    this.bytes += ELEMENT_CHANGE_BYTES * records + keyBytes + valueBytes;
    this.#onWrite();
    this.budget.retain(STAGED_CHANGE_HEAP_BYTES * records + keyBytes);
    // The logged work paces the apply loop, which must yield between large loads.
    const work = WORK.elementWrite * records + Math.floor(valueBytes / BYTES_PER_UNIT);
    this.budget.chargeStep(work, LOADED_RECORD_SURCHARGE * records);
  }

  addLoad(load: RecordLoad): void {
    (this.loads ??= new Map()).set(load.id, load);
    this.readAhead = null;
  }

  /** Every replica may run the request, and must draw the same elements. */
  override seats(): null {
    return null;
  }

  override set(key: string, value: Uint8Array | null): void {
    const staged = this.#changes.get(key);
    if (staged === undefined) this.#noteChanged(idOf(key));
    if (!this.#wasEmpty && !(this.#undo ??= new SmallMap()).has(key)) this.#undo.set(key, staged);
    if (this.#indexed === null) this.#changes.set(key, value);
    else this.#indexed.set(key, value);
    this.readAhead?.onWritten(key, value);
    const bytes = value?.length ?? 0;
    this.bytes += bytes + (staged === undefined ? ELEMENT_CHANGE_BYTES + key.length : -(staged?.length ?? 0));
    this.#onWrite();
    if (staged === undefined) this.budget.retain(STAGED_CHANGE_HEAP_BYTES + key.length);
    this.chargeWrite(value);
  }

  #noteChanged(id: number): void {
    if (id !== this.#lastId && this.#lastId !== NO_ID) (this.#earlierIds ??= new Set()).add(this.#lastId);
    this.#lastId = id;
  }

  /** Sets the savepoint for `rollBack`. */
  save(): void {
    this.#wasEmpty = this.#changes.size === 0;
    this.#undo = null;
    this.#savedBytes = this.bytes;
    this.#savedLoads = this.loads?.size ?? 0;
    this.#savedMark = this.direct?.mark ?? 0;
  }

  /** Undoes everything since `save`, or since the start if there was none. */
  rollBack(): void {
    if (this.#wasEmpty) this.#changes.clear();
    for (const [key, value] of this.#undo ?? []) {
      if (value === undefined) this.#changes.delete(key);
      else this.#changes.set(key, value);
    }
    if (this.loads !== null && this.loads.size > this.#savedLoads)
      this.loads = new Map([...this.loads].slice(0, this.#savedLoads));
    this.bytes = this.#savedBytes;
    this.readAhead = null;
    this.direct?.rollBack(this.#savedMark);
  }
}
