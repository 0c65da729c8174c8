import { varintSize } from '../../../native-like/bytes/index.js';
import { assert } from '../../base/assert.js';
import type { KvorumError } from '../../base/errors/error.js';
import { Cache, type CacheBudget } from '../cache.js';
import { allOf, Layers } from '../layers.js';
import { ObjectMemtable } from '../memtable.js';
import { markKey } from '../marks.js';
import type { FrozenRecords, KvBase } from '../records.js';
import type { KeyString } from '../types.js';
import { hasValue, isPlain, versionsOf, DELETED, type DottedItem, type Version } from './item.js';
import { LeafSums } from './leaf-sums.js';
import type { Origins } from './origins.js';
import { EXPIRING, GARBAGE, itemRecords } from './records.js';

/** An observer that is called before every change of an item. */
export interface ChangeListener {
  beforeChange(key: KeyString, before: DottedItem | null, after: DottedItem | null): void;
}

export interface Sizes {
  readonly size: number;
  readonly tombstones: number;
  readonly tombstoneBytes: number;
  readonly collectedTo: number;
}

export function bytesOf(item: DottedItem): number {
  if (item.others === undefined) return item.end - item.start;
  return versionsOf(item).reduce((bytes, { end, start }) => bytes + end - start, 0);
}

/** The items of a leaderless group, with their counts, garbage collection indexes and range hash. */
export class DottedState {
  readonly items: Layers<DottedItem>;
  /** The garbage collection index: tombstones and expiring values, by Lamport counter. */
  readonly garbage: Layers<true>;
  /** The expiry index: expiring values with counters up to `collectedTo`, by expiry time. */
  readonly expiring: Layers<true>;
  readonly leaves = new LeafSums();
  readonly listeners = new Set<ChangeListener>();
  /** The keys whose writes were skipped, each with the damage that its lookup has met and the kind of its last write. */
  readonly unreadable = new Map<KeyString, { readonly damage: KvorumError; readonly isDeleted: boolean }>();
  /** The time by which readers judge expiry. Stored items do not depend on it. */
  nowMs = 0;
  /** True if a value or a tombstone was removed since the last freeze. */
  hasDeletes = false;
  #hadDeletesAtFreeze = false;
  #size: number;
  #tombstones: number;
  #tombstoneBytes: number;
  #collectedTo: number;

  constructor(base: KvBase, origins: Origins, sizes: Sizes, cacheBudget?: CacheBudget) {
    const cache = cacheBudget && new Cache(cacheBudget, bytesOf);
    this.items = new Layers(base, itemRecords(origins), ObjectMemtable<DottedItem>, cache);
    this.garbage = new Layers(base, GARBAGE, ObjectMemtable<true>);
    this.expiring = new Layers(base, EXPIRING, ObjectMemtable<true>);
    this.#size = sizes.size;
    this.#tombstones = sizes.tombstones;
    this.#tombstoneBytes = sizes.tombstoneBytes;
    this.#collectedTo = sizes.collectedTo;
  }

  /** The number of keys with a value, expired ones included until they are collected. */
  get size(): number {
    return this.#size;
  }

  get tombstones(): number {
    return this.#tombstones;
  }

  get tombstoneBytes(): number {
    return this.#tombstoneBytes;
  }

  /** The garbage collection horizon. Only tombstones and expiring values with higher counters are in the range hash. */
  get collectedTo(): number {
    return this.#collectedTo;
  }

  /** Looks up a key for a reader. Throws `checkpoint_corrupt`. */
  find(key: KeyString): DottedItem | null {
    const damage = this.unreadable.size === 0 ? undefined : this.unreadable.get(key)?.damage;
    if (damage !== undefined) throw damage;
    return this.items.find(key);
  }

  /** Throws `checkpoint_corrupt` if a write was skipped. */
  checkComplete(): void {
    for (const { damage } of this.unreadable.values()) throw damage;
  }

  /** Replaces the key's current item `before` by `after`; null is no item. */
  replace(key: KeyString, before: DottedItem | null, after: DottedItem | null): void {
    if (this.listeners.size > 0) for (const listener of this.listeners) listener.beforeChange(key, before, after);
    this.items.set(key, after);
    if (after !== null && isPlain(after) && (before === null || isPlain(before))) {
      if (before === null) this.#size++;
      else this.leaves.subtract(before);
      this.leaves.add(after);
      return;
    }
    if (before !== null) this.#account(key, before, -1);
    if (after !== null) this.#account(key, after, 1);
    this.hasDeletes ||= after === null || versionsOf(after).some(({ source }) => source === DELETED);
  }

  #account(key: KeyString, item: DottedItem, sign: 1 | -1): void {
    if (hasValue(item)) this.#size += sign;
    for (const version of versionsOf(item)) this.#accountVersion(key, version, sign);
  }

  #accountVersion(key: KeyString, version: Version, sign: 1 | -1): void {
    const { source, counter, expiresAtMs } = version;
    const isTombstone = source === DELETED;
    const isStable = counter <= this.#collectedTo;
    if (isTombstone) {
      this.#tombstones += sign;
      this.#tombstoneBytes += sign * tombstoneBytes(key, version);
    }
    const mark = sign > 0 ? true : null;
    if (isTombstone || (expiresAtMs > 0 && !isStable)) this.garbage.set(markKey(counter, key), mark);
    else if (expiresAtMs > 0) this.expiring.set(markKey(expiresAtMs, key), mark);
    // Members collect these versions at different times, so the range hash must not include them.
    if ((isTombstone || expiresAtMs > 0) && isStable) return;
    if (sign > 0) this.leaves.add(version);
    else this.leaves.subtract(version);
  }

  /**
   * Raises `collectedTo` and applies `changes`, which must cover every item with a mark up to it: marks and hashes
   * depend on `collectedTo`.
   */
  collect(collectedTo: number, changes: ReadonlyMap<KeyString, DottedItem | null>): void {
    assert(collectedTo >= this.#collectedTo, 'the garbage collection horizon never falls');
    for (const key of changes.keys()) {
      const before = this.items.find(key);
      assert(before !== null, 'a collected key has an item');
      const after = changes.get(key) ?? null;
      for (const listener of this.listeners) listener.beforeChange(key, before, after);
      this.#account(key, before, -1);
      this.hasDeletes ||= after === null || versionsOf(after).length < versionsOf(before).length;
    }
    this.#collectedTo = collectedTo;
    for (const [key, after] of changes) {
      this.items.set(key, after);
      if (after !== null) this.#account(key, after, 1);
    }
    assert(this.#size >= 0 && this.#tombstones >= 0, 'the counts of keys and tombstones are not negative');
  }

  /** An estimate of the heap that the memtables hold. */
  get heapBytes(): number {
    return this.items.heapBytes + this.garbage.heapBytes + this.expiring.heapBytes;
  }

  /** The number of changes in the memtables, including one that a checkpoint is writing. */
  get changes(): number {
    return this.items.changes + this.garbage.changes + this.expiring.changes;
  }

  get flushBytes(): number {
    return this.items.flushBytes + this.garbage.flushBytes + this.expiring.flushBytes;
  }

  freeze(): FrozenRecords {
    this.#hadDeletesAtFreeze = this.hasDeletes;
    this.hasDeletes = false;
    return allOf([this.items.freeze(), this.garbage.freeze(), this.expiring.freeze()]);
  }

  thaw(): void {
    for (const part of [this.items, this.garbage, this.expiring]) part.thaw();
  }

  abandonFreeze(): void {
    this.hasDeletes ||= this.#hadDeletesAtFreeze;
    for (const part of [this.items, this.garbage, this.expiring]) part.abandonFreeze();
  }
}

/** The approximate size of a tombstone and its mark in the checkpoint. */
function tombstoneBytes(key: KeyString, { write, counter }: Version): number {
  return 2 * key.length + 12 + varintSize(write.seq) + varintSize(counter) + varintSize(write.wallMs);
}
