import { OVERHEAD_BYTES, type EvictionPolicy } from '../../base/eviction.js';
import { idOf, NEXT_ID_KEY } from '../collections/elements.js';
import { collectionId } from '../collections/header.js';
import type { Layers } from '../layers.js';
import { isImportMarkerOf05 } from '../legacy/state-keys.js';
import { PROGRESS_CHANGES } from '../overlay.js';
import type { Item, KeyString } from '../types.js';
import { useHashOf } from './use-sketch.js';
import { Victims, type LockTest } from './victims.js';

/** V8 rehashes a Map in one step, so the sizes of millions of collections are spread over several. */
const SHARDS = 64;

function itemBytes(key: KeyString, { end, start }: Item): number {
  return OVERHEAD_BYTES + key.length + end - start;
}

function recordBytes(key: string, value: Uint8Array | null): number {
  return value === null || key.startsWith(NEXT_ID_KEY) ? 0 : OVERHEAD_BYTES + key.length + value.length;
}

/** One pass over an ordered map, in steps between which the map may change. */
class Census<T> {
  /** The first key that is not counted yet; null once all are. */
  next: KeyString | null = '';
  readonly #layers: Layers<T>;
  readonly #count: (key: KeyString, value: T) => number;

  constructor(layers: Layers<T>, count: (key: KeyString, value: T) => number) {
    this.#layers = layers;
    this.#count = count;
  }

  covers(key: KeyString): boolean {
    return this.next === null || key < this.next;
  }

  advance(bytes: number): void {
    if (this.next === null) return;
    const cursor = this.#layers.cursor(this.next, null);
    try {
      for (let left = bytes, count = 1; cursor.key !== null && left > 0; cursor.advance(), count++) {
        left -= this.#count(cursor.key, cursor.value);
        if (count % PROGRESS_CHANGES === 0) this.#layers.onProgress?.();
      }
      this.next = cursor.key;
    } finally {
      cursor.close();
    }
  }
}

/**
 * The stored bytes of one copy of a group, and the uses of its keys. Neither is replicated or persisted (DESIGN.md).
 *
 * Invariant: `bytes` is the exact size of the items and element records that the census covers.
 */
export class Usage {
  bytes = 0;
  /** The bytes of all writes since the census began. */
  writtenBytes = 0;
  /** The number of markers of an `import --follow` of 0.5, which knows no import mode. */
  followMarkers = 0;
  /** Called with the hash of each key that is read, under LRU and LFU. */
  onRead: ((hash: number) => void) | null = null;
  readonly policy: EvictionPolicy;
  /** Null under `noeviction`. */
  readonly victims: Victims | null;
  readonly #items: Census<Item>;
  readonly #records: Census<Uint8Array>;
  readonly #elements: Layers<Uint8Array>;
  /** The bytes of each unpacked collection by its id, because a range tombstone does not know what it frees. */
  #collections: (Map<number, number> | undefined)[] = [];

  constructor(items: Layers<Item>, elements: Layers<Uint8Array>, policy: EvictionPolicy, isLock: LockTest) {
    this.policy = policy;
    this.victims = policy === 'noeviction' ? null : new Victims(items, policy, isLock);
    this.#elements = elements;
    this.#items = new Census(items, (key, item) => this.#countItem(key, item));
    this.#records = new Census(elements, (key, value) => this.#grow(idOf(key), recordBytes(key, value)));
  }

  /** False until the census has ended. Meanwhile `bytes` is too low. */
  get isCounted(): boolean {
    return this.#items.next === null && this.#records.next === null;
  }

  /** Advances the census by about `bytes` of items, and as many of element records. */
  count(bytes: number): void {
    this.#items.advance(bytes);
    this.#records.advance(bytes);
  }

  #countItem(key: KeyString, item: Item): number {
    const bytes = itemBytes(key, item);
    this.bytes += bytes;
    if (isImportMarkerOf05(key, item)) this.followMarkers++;
    this.victims?.add(key, item);
    return bytes;
  }

  #grow(id: number, growth: number): number {
    if (growth !== 0) (this.#collections[id % SHARDS] ??= new Map()).set(id, this.#bytesOfId(id) + growth);
    this.bytes += growth;
    return growth;
  }

  #bytesOfId(id: number): number {
    return this.#collections[id % SHARDS]?.get(id) ?? 0;
  }

  /** The bytes that the deletion of a key frees. */
  bytesOf(key: KeyString, item: Item): number {
    return itemBytes(key, item) + this.#bytesOfId(collectionId(item));
  }

  read(key: KeyString): void {
    const uses = this.victims?.uses ?? null;
    if (uses === null) return;
    const hash = useHashOf(key);
    uses.use(hash);
    this.onRead?.(hash);
  }

  /** Counts a written item. The item that it replaces must be removed first. */
  add(key: KeyString, item: Item | null): void {
    if (item === null) return;
    this.writtenBytes += itemBytes(key, item);
    this.victims?.uses?.use(useHashOf(key));
    if (this.#items.covers(key)) this.#countItem(key, item);
  }

  remove(key: KeyString, item: Item | null): void {
    if (item === null || !this.#items.covers(key)) return;
    this.bytes -= itemBytes(key, item);
    if (isImportMarkerOf05(key, item)) this.followMarkers--;
    this.victims?.remove(key, item);
  }

  /** Counts the write of an element record, before the memtable has it. */
  setRecord(key: string, value: Uint8Array | null): void {
    const bytes = recordBytes(key, value);
    this.writtenBytes += bytes;
    if (this.#records.covers(key)) this.#grow(idOf(key), bytes - recordBytes(key, this.#elements.peek(key)));
  }

  release(id: number): void {
    this.bytes -= this.#bytesOfId(id);
    this.#collections[id % SHARDS]?.delete(id);
  }

  /** Counts the deletion of all keys. The same command has created the collections `kept`. */
  clear(kept: Iterable<number>): void {
    const before = this.#collections;
    this.#collections = [];
    this.bytes = this.followMarkers = 0;
    for (const id of kept) this.#grow(id, before[id % SHARDS]?.get(id) ?? 0);
    this.victims?.clear();
  }
}
