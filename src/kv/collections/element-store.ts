import type { KeyProbe } from '../../../native-like/key-table/index.js';
import type { Seats } from '../../base/seats.js';
import { Cache, type CacheBudget } from '../cache.js';
import { localError } from '../containment.js';
import type { LayerCursor } from '../layer-cursor.js';
import { Layers, type LayerCodec } from '../layers.js';
import { RECORD_BYTES } from '../memtable.js';
import { CHANGE_BYTES, PROGRESS_CHANGES, type Overlay } from '../overlay.js';
import { PREFIX, PREFIX_END, type FrozenRecords, type KvBase } from '../records.js';
import type { SubRecord } from './collection.js';
import { FIRST_ID, idOf, NEXT_ID_KEY, nextIdOf, prefixOf } from './elements.js';
import type { ElementChanges, ElementReader, ElementScan } from './elements.js';
import { ElementMemtable } from './element-memtable.js';
import type { Usage } from '../eviction/usage.js';
import type { MutableNode } from './mutable-node.js';
import type { RecordLoad } from './record-load.js';
import { ScanCache } from './scan-cache.js';

const ELEMENTS: LayerCodec<Uint8Array> = {
  prefix: PREFIX.element,
  prefixEnd: PREFIX_END.element,
  encode: (value) => value,
  decode: (_key, record) => record,
};

/** The bounds of the loads that wait. A freeze or a read adopts this many records in about ten milliseconds. */
const WAITING_RECORDS_MAX = 65_536;
const WAITING_LOADS_MAX = 64;

/** The size of a record in the cache. A closure of the constructor would let the cache budget retain the store. */
function bytesOf({ length }: Uint8Array): number {
  return length;
}

/** The element map (elements.ts) of a group's state, in layers of its own. */
export class ElementStore implements ElementReader {
  /** The bytes of the records in the active memtable. The log does not bound them: a short push rewrites a tree node. */
  valueBytes = 0;
  /** True if the active memtable holds a tombstone. */
  hasDeletes = false;
  /** See KvState.usage. */
  usage: Usage | null = null;
  /** Reports each written record to an undo's replay, apart from loads and the tree nodes that are edited in place. */
  onSet: ((key: string) => void) | null = null;
  readonly #layers: Layers<Uint8Array, ElementMemtable>;
  readonly #scans: ScanCache | undefined;
  /**
   * The loads that belong to the active memtable, but are not in its table yet, by their ids. A stored result is often
   * replaced or deleted before the next checkpoint, and only one replica reads it meanwhile.
   */
  readonly #waiting = new Map<number, RecordLoad>();
  #waitingRecords = 0;
  /** The bytes that a flush writes for those loads. */
  #waitingBytes = 0;
  #nextId: number;
  /** The first id of which the checkpoint has no record. */
  #firstUnflushedId: number;
  #atFreeze = { nextId: FIRST_ID, valueBytes: 0, hasDeletes: false };

  constructor(base: KvBase, onProgress: () => void, cacheBudget?: CacheBudget) {
    this.#layers = new Layers(base, ELEMENTS, ElementMemtable, cacheBudget && new Cache(cacheBudget, bytesOf));
    this.#scans = cacheBudget && new ScanCache(cacheBudget);
    this.#layers.onProgress = onProgress;
    this.#firstUnflushedId = this.#nextId = nextIdOf({ get: (key) => this.#layers.peek(key) });
  }

  /** The layers with all records. Unless `usage` is set, a later load may be missing from them. */
  get layers(): Layers<Uint8Array> {
    this.#adoptAll();
    return this.#layers;
  }

  get active(): ElementMemtable {
    return this.#layers.active;
  }

  get nextId(): number {
    return this.#nextId;
  }

  /** False until a collection is unpacked for the first time. Until then no key has records to release. */
  get isUsed(): boolean {
    return this.#nextId > FIRST_ID;
  }

  /** The number of changes in the memtables. */
  get changes(): number {
    return this.#layers.changes + this.#waitingRecords;
  }

  get heapBytes(): number {
    let bytes = this.#layers.heapBytes;
    for (const { shared } of this.#waiting.values()) bytes += CHANGE_BYTES * shared.length;
    return bytes;
  }

  get flushBytes(): number {
    return this.#layers.flushBytes + this.#waitingBytes;
  }

  get(key: string): Uint8Array | null {
    this.#adoptFor(key);
    try {
      return this.#layers.find(key);
    } catch (error) {
      throw localError(error);
    }
  }

  borrow(key: string): Uint8Array | null {
    const { active, probe } = this.#layers;
    const entry = active.find(probe.setText(key));
    return entry < 0 ? this.get(key) : active.borrowAt(entry);
  }

  /** The record in the active memtable; undefined if the layers below decide. */
  activeValue(key: string): Uint8Array | null | undefined {
    this.#adoptFor(key);
    return this.active.get(this.#layers.probe.setText(key));
  }

  /** The record that the layers below the active memtable have. */
  valueBelow(key: string): Uint8Array | null {
    return this.#layers.peekBelow(key);
  }

  scan(range: ElementScan, above: readonly Overlay<Uint8Array>[] = []): SubRecord[] {
    this.#adoptWithin(range);
    const scan = (): SubRecord[] =>
      readRecords(() => this.#layers.cursor(range.start, range.end, range.reverse, above), range);
    const cache = range.isCached === true && above.length === 0 ? this.#scans : undefined;
    return cache?.read(range, scan) ?? scan();
  }

  seats(start: string, end: string): Seats<SubRecord> | null {
    this.#adoptWithin({ start, end });
    const seats = locally(() => this.#layers.seats(start, end));
    return seats && { count: seats.count, occupantOf: (seat) => locally(() => seats.occupantOf(seat)) };
  }

  /** Scans the frozen state (see Layers.frozenCursor). */
  scanFrozen(range: ElementScan): SubRecord[] {
    return readRecords(() => this.#layers.frozenCursor(range.start, range.end, range.reverse), range);
  }

  commit(changes: ElementChanges): void {
    const layers = this.#layers;
    let count = 0;
    changes.forEach((value, key) => {
      this.set(key, value);
      if (++count % PROGRESS_CHANGES === 0) layers.onProgress?.();
    });
    if (changes.has(NEXT_ID_KEY)) this.#nextId = nextIdOf(this);
  }

  /** Writes the records of a load. The `commit` of the same command follows, and writes the collection's owner. */
  load(load: RecordLoad): void {
    const layers = this.#layers;
    // The usage of a cache counts each record. An owner is left by a light call that took the id and failed (direct-writes.ts).
    if (this.usage !== null || layers.isChanged(layers.probe.setText(prefixOf(load.id)))) {
      return load.forEach(
        (key, value) => this.set(key, value),
        () => layers.onProgress?.(),
      );
    }
    this.#waiting.set(load.id, load);
    this.#countWaiting(load, 1);
    if (this.#waitingRecords > WAITING_RECORDS_MAX || this.#waiting.size > WAITING_LOADS_MAX) this.#adoptAll();
  }

  #countWaiting(load: RecordLoad, sign: 1 | -1): void {
    this.#waitingRecords += sign * load.length;
    this.#waitingBytes += sign * (load.bytes + RECORD_BYTES * load.length);
    this.valueBytes += sign * load.bytes;
  }

  #takeWaiting(load: RecordLoad): void {
    this.#waiting.delete(load.id);
    this.#countWaiting(load, -1);
  }

  #adopt(load: RecordLoad): void {
    const layers = this.#layers;
    this.#takeWaiting(load);
    for (const block of load.blocks) {
      layers.active.adopt(block, layers.probe);
      this.valueBytes += block.keys.length + block.values.length - 1;
      layers.onProgress?.();
    }
    const storeUnlessChanged = (key: string, value: Uint8Array): void => {
      if (layers.active.find(layers.probe.setText(key)) < 0) this.#store(layers.probe, value, value.length);
    };
    load.forEachShared(storeUnlessChanged, () => layers.onProgress?.());
  }

  #adoptAll(): void {
    for (const load of this.#waiting.values()) this.#adopt(load);
  }

  /** Precedes each read of a record. A write needs no adoption, because it takes precedence over the load. */
  #adoptFor(key: string): void {
    const load = this.#waitingRecords === 0 ? undefined : this.#waiting.get(idOf(key));
    if (load !== undefined) this.#adopt(load);
  }

  #adoptWithin({ end, start }: Pick<ElementScan, 'end' | 'start'>): void {
    if (this.#waitingRecords === 0) return;
    for (const load of this.#waiting.values()) {
      if (start < prefixOf(load.id + 1) && (end === null || prefixOf(load.id) < end)) this.#adopt(load);
    }
  }

  /** Writes a record other than the next id; null deletes it. */
  set(key: string, value: Uint8Array | null): void {
    this.#scans?.invalidate(key);
    this.usage?.setRecord(key, value);
    this.onSet?.(key);
    this.#store(this.#layers.probe.setText(key), value, value?.length ?? 0);
  }

  /** Replaces a record with a mutable node of equal content. Its spare capacity counts as memory, not as stored bytes. */
  setMutable(probe: KeyProbe, node: MutableNode): MutableNode {
    node.entry = this.#store(probe, node, node.bytes.length);
    return node;
  }

  /** Edits a node of the active memtable (see MutableNode.splice). */
  splice(node: MutableNode, at: number, count: 0 | 1, value: Uint8Array | null): void {
    const { length } = node;
    node.splice(at, count, value);
    this.usage?.resizeRecord(this.active.keys.keyAt(node.entry), node.length - length);
  }

  #store(probe: KeyProbe, value: MutableNode | Uint8Array | null, bytes: number): number {
    const { active } = this.#layers;
    const found = active.find(probe);
    const growth = found < 0 ? bytes : active.growthAt(found, bytes);
    const entry = found < 0 ? active.add(probe) : found;
    active.store(entry, value);
    if (value === null) this.hasDeletes = true;
    active.writtenBytes += growth;
    this.valueBytes += found < 0 ? probe.end - probe.start + growth : growth;
    return entry;
  }

  /** Copies the values that were committed since the last call out of their slabs (record-slabs.ts). */
  detach(): void {
    this.#layers.active.detach(this.#layers.onProgress);
  }

  /** Deletes the records of the ids in [from, to), in constant time. */
  release(from: number, to = from + 1): void {
    this.hasDeletes = true;
    for (const load of this.#waiting.values()) if (load.id >= from && load.id < to) this.#takeWaiting(load);
    if (to === from + 1) this.usage?.release(from); // Only a flush releases more, and clears the usage.
    if (to === from + 1) this.#scans?.invalidate(prefixOf(from));
    else this.#scans?.clear();
    this.#layers.drop(prefixOf(from), prefixOf(to));
  }

  freeze(): FrozenRecords {
    this.#adoptAll();
    this.detach();
    this.#atFreeze = { nextId: this.#nextId, valueBytes: this.valueBytes, hasDeletes: this.hasDeletes };
    this.valueBytes = 0;
    this.hasDeletes = false;
    const frozen = this.#layers.freeze();
    // A collection that was created and released within one memtable needs no range tombstone in the checkpoint.
    const unflushed = PREFIX.element + prefixOf(this.#firstUnflushedId);
    return { ...frozen, dropped: frozen.dropped.filter(([start]) => start < unflushed) };
  }

  thaw(): void {
    this.#firstUnflushedId = this.#atFreeze.nextId;
    this.#layers.thaw();
  }

  abandonFreeze(): void {
    this.detach();
    this.#layers.abandonFreeze();
    this.valueBytes += this.#atFreeze.valueBytes;
    this.hasDeletes ||= this.#atFreeze.hasDeletes;
  }
}

function locally<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw localError(error);
  }
}

function readRecords(open: () => LayerCursor<Uint8Array>, range: ElementScan): SubRecord[] {
  const records: SubRecord[] = [];
  if (range.end !== null && range.end <= range.start) return records;
  try {
    const cursor = open();
    try {
      for (let bytesLeft = range.maxBytes ?? Infinity; cursor.key !== null; cursor.advance()) {
        const { key, value } = cursor;
        range.onRecord?.(key.length + value.length);
        if (records.push([key, value]) >= range.limit || (bytesLeft -= value.length) <= 0) break;
      }
      range.onSkipped?.(cursor.skipped);
      return records;
    } finally {
      cursor.close();
    }
  } catch (error) {
    throw localError(error);
  }
}
