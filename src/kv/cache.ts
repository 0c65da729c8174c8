import type { KeyString } from './types.js';
import { LIMITS } from '../base/limits.js';

/** Heap overhead of a cache entry besides its key and value: its objects and its Map slot. */
const ENTRY_BYTES = 300;

/** Cached data that the budget may drop. The budget outlives groups, so the data must not refer to its group. */
interface Evictable {
  /** Drops the data, and subtracts its bytes with `countOld`. */
  forgetOld(): void;
}

interface Aging extends Evictable {
  readonly youngBytes: number;
  /** Turns the young generation into the old one. */
  age(): void;
}

/**
 * The memory shared by the read caches of all groups of a replica. A busier group gets a larger share: an idle cache
 * ages and is emptied when others need its memory. Only non-empty caches are tracked.
 */
export class CacheBudget {
  readonly #maxBytes: number;
  readonly #young = new Set<Aging>();
  /** Old generations, flushed memtables and shards of metadata, oldest first. */
  readonly #old = new Set<Evictable>();
  #youngBytes = 0;
  #oldBytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get bytes(): number {
    return this.#youngBytes + this.#oldBytes;
  }

  countYoung(cache: Aging, bytes: number): void {
    this.#youngBytes += bytes;
    if (cache.youngBytes === bytes) this.#young.add(cache);
    else if (cache.youngBytes === 0) this.#young.delete(cache);
  }

  countOld(bytes: number): void {
    this.#oldBytes += bytes;
  }

  /** Counts `bytes` of data that is dropped as a whole, at once if it does not fit beside the newest `keptBytes`. */
  admit(data: Evictable, bytes: number, keptBytes = 0): void {
    this.#oldBytes += bytes;
    if (this.#youngBytes + keptBytes + bytes > this.#maxBytes) return data.forgetOld();
    this.#old.delete(data);
    this.#old.add(data);
    this.makeRoom();
  }

  makeRoom(): void {
    while (2 * this.#youngBytes > this.#maxBytes) this.#ageLargest();
    while (this.bytes > this.#maxBytes) {
      const [oldest] = this.#old;
      if (oldest === undefined) return;
      this.#old.delete(oldest);
      oldest.forgetOld();
    }
  }

  #ageLargest(): void {
    const largest = [...this.#young].reduce((one, other) => (other.youngBytes > one.youngBytes ? other : one));
    largest.age();
    this.#old.delete(largest);
    this.#old.add(largest);
  }
}

/** Holds immutable data, such as a flushed memtable, until the budget drops it as a whole. */
export class CachedWhole<T extends { readonly bytes: number }> implements Evictable {
  data: T | null = null;
  readonly #budget: CacheBudget;

  constructor(budget: CacheBudget) {
    this.#budget = budget;
  }

  /** See CacheBudget.admit. */
  set(data: T, keptBytes = 0): void {
    this.forgetOld();
    this.data = data;
    this.#budget.admit(this, data.bytes, keptBytes);
  }

  forgetOld(): void {
    this.#budget.countOld(-(this.data?.bytes ?? 0));
    this.data = null;
  }
}

/**
 * Caches recently read values in front of the checkpoint. It approximates LRU with two generations: a hit moves the
 * entry to the young one, and the old one is dropped as a whole.
 */
export class Cache<T> implements Aging {
  readonly budget: CacheBudget;
  readonly bytesOf: (value: T) => number;
  #young = new Map<KeyString, T>();
  #old = new Map<KeyString, T>();
  #youngBytes = 0;
  #oldBytes = 0;

  /** Creates an empty cache. `bytesOf` must always return the same size for one value. */
  constructor(budget: CacheBudget, bytesOf: (value: T) => number) {
    this.budget = budget;
    this.bytesOf = bytesOf;
  }

  get youngBytes(): number {
    return this.#youngBytes;
  }

  get isEmpty(): boolean {
    return this.#youngBytes + this.#oldBytes === 0;
  }

  /** Looks a key up without counting that as a use. */
  peek(key: KeyString): T | undefined {
    return this.isEmpty ? undefined : (this.#young.get(key) ?? this.#old.get(key));
  }

  get(key: KeyString): T | undefined {
    return this.#young.get(key) ?? this.#renewed(key);
  }

  #renewed(key: KeyString): T | undefined {
    const value = this.#old.get(key);
    if (value !== undefined) this.set(key, value);
    return value;
  }

  set(key: KeyString, value: T): void {
    if (key.length > LIMITS.hashedChars) return;
    this.delete(key);
    this.#young.set(key, value);
    this.#countYoung(this.#bytes(key, value));
    this.budget.makeRoom();
  }

  delete(key: KeyString): void {
    const young = this.#young.get(key);
    if (young !== undefined) {
      this.#young.delete(key);
      this.#countYoung(-this.#bytes(key, young));
    }
    const old = this.#old.get(key);
    if (old === undefined) return;
    this.#old.delete(key);
    this.#countOld(-this.#bytes(key, old));
  }

  deleteIf(isStale: (key: KeyString) => boolean): void {
    for (const generation of [this.#young, this.#old]) {
      for (const key of generation.keys()) if (isStale(key)) this.delete(key);
    }
  }

  clear(): void {
    this.age();
    this.forgetOld();
  }

  age(): void {
    this.forgetOld();
    const bytes = this.#youngBytes;
    this.#old = this.#young;
    this.#young = new Map();
    this.#countYoung(-bytes);
    this.#countOld(bytes);
  }

  forgetOld(): void {
    this.#old = new Map();
    this.#countOld(-this.#oldBytes);
  }

  #bytes(key: KeyString, value: T): number {
    return ENTRY_BYTES + key.length + this.bytesOf(value);
  }

  #countYoung(bytes: number): void {
    this.#youngBytes += bytes;
    this.budget.countYoung(this, bytes);
  }

  #countOld(bytes: number): void {
    this.#oldBytes += bytes;
    this.budget.countOld(bytes);
  }
}
