import { OVERHEAD_BYTES, type EvictionPolicy } from '../../base/eviction.js';
import { idOf, NEXT_ID_KEY } from '../collections/elements.js';
import { collectionId } from '../collections/header.js';
import type { Layers } from '../layers.js';
import { isImportMarkerOf05 } from '../legacy/state-keys.js';
import { PROGRESS_CHANGES } from '../overlay.js';
import type { Item, KeyString } from '../types.js';
import { useHashOf } from './use-sketch.js';
import { CollectionSizes } from './collection-sizes.js';
import { countsUses } from './no-touch.js';
import { Victims, type LockTest, type SharedUses } from './victims.js';

/** The number of bits of a size. All sizes from 2 GiB on share the last class. */
function classOf(bytes: number): number {
  return 32 - Math.clz32(Math.min(bytes, 2 ** 31));
}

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
  #collections = new CollectionSizes();
  /** The bytes of the items and of the unpacked collections, by the class of their size. */
  readonly #classes = new Float64Array(classOf(Number.POSITIVE_INFINITY) + 1);

  constructor(
    items: Layers<Item>,
    elements: Layers<Uint8Array>,
    policy: EvictionPolicy,
    isLock: LockTest,
    shared?: SharedUses,
  ) {
    this.policy = policy;
    this.victims = policy === 'noeviction' ? null : new Victims(items, policy, isLock, shared);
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
    this.#tally(bytes, 1);
    if (isImportMarkerOf05(key, item)) this.followMarkers++;
    this.victims?.add(key, item);
    return bytes;
  }

  #grow(id: number, growth: number): number {
    if (growth === 0) return 0;
    const before = this.#collections.get(id);
    this.#collections.set(id, before + growth);
    this.#tally(before, -1);
    this.#tally(before + growth, 1);
    return growth;
  }

  #tally(bytes: number, sign: 1 | -1): void {
    const at = classOf(bytes);
    this.bytes += sign * bytes;
    this.#classes[at] = (this.#classes[at] as number) + sign * bytes;
  }

  /** The bytes of the keys that have at least `bytesMin` each, which is rounded down to a power of two. */
  bytesFrom(bytesMin: number): number {
    let bytes = 0;
    for (let at = classOf(bytesMin); at < this.#classes.length; at++) bytes += this.#classes[at] as number;
    return bytes;
  }

  /** The bytes that the deletion of a key frees. */
  bytesOf(key: KeyString, item: Item): number {
    return itemBytes(key, item) + this.#collections.get(collectionId(item));
  }

  read(key: KeyString): void {
    const uses = this.victims?.uses ?? null;
    if (uses === null || !countsUses()) return;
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
    this.#tally(itemBytes(key, item), -1);
    if (isImportMarkerOf05(key, item)) this.followMarkers--;
    this.victims?.remove(key, item);
  }

  /** Counts the write of an element record, before the memtable has it. */
  setRecord(key: string, value: Uint8Array | null): void {
    const bytes = recordBytes(key, value);
    this.writtenBytes += bytes;
    if (this.#records.covers(key)) this.#grow(idOf(key), bytes - recordBytes(key, this.#elements.peek(key)));
  }

  /** Counts the edit of an element record in place. */
  resizeRecord(key: string, growth: number): void {
    this.writtenBytes += Math.max(0, growth);
    if (this.#records.covers(key)) this.#grow(idOf(key), growth);
  }

  release(id: number): void {
    this.#grow(id, -this.#collections.get(id));
  }

  /** Counts the deletion of all keys. The same command has created the collections `kept`. */
  clear(kept: Iterable<number>): void {
    const before = this.#collections;
    this.#collections = new CollectionSizes();
    this.#classes.fill(0);
    this.bytes = this.followMarkers = 0;
    for (const id of kept) this.#grow(id, before.get(id));
    this.victims?.clear();
  }
}
