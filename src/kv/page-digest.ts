import { Hasher } from './hasher.js';
import type { Layers } from './layers.js';
import type { KeyString } from './types.js';

/** The cost at which a page ends: its keys and values, plus RECORD_BYTES for each. That takes about two milliseconds. */
export const PAGE_BYTES = 256 * 1024;
/** The cost of visiting a record, as a number of hashed bytes. */
const RECORD_BYTES = 256;
/** The memtable entries that one page may sort first, in about two milliseconds. */
const SORTED_MAX = 8192;

/** The hash of a bounded part of a state, by which replicas are compared. */
export interface PageDigest {
  /** 53 bits, never 0. */
  readonly digest: number;
  /** Leaderless states: two numbers per version, the hash of its identity and that of its contents. */
  readonly versions: readonly number[];
  /** The start of the next page; null after the last one. The first page starts at ''. */
  readonly next: string | null;
  readonly costBytes: number;
}

/** Builds a PageDigest. Its bounds depend only on the records, so equal states have equal pages. */
export class PageHasher extends Hasher {
  readonly versions: number[] = [];
  #costBytes = 0;

  /**
   * Passes the records from `start` on to `hash`, which returns the length of the value. Returns the first key beyond
   * the page; null at the end of the map.
   */
  walk<T>(layers: Layers<T>, start: KeyString, hash: (key: KeyString, value: T) => number): KeyString | null {
    const cursor = layers.cursor(start, null);
    try {
      for (; cursor.key !== null && this.#costBytes < PAGE_BYTES; cursor.advance()) {
        const { key } = cursor;
        // A cached value is the one that clients get.
        this.#costBytes += RECORD_BYTES + key.length + hash(key, layers.cached(key) ?? cursor.value);
      }
      return cursor.key;
    } finally {
      cursor.close();
    }
  }

  get isFull(): boolean {
    return this.#costBytes >= PAGE_BYTES;
  }

  /** Counts a record of `bytes` that was read outside `walk`. */
  charge(bytes: number): void {
    this.#costBytes += RECORD_BYTES + bytes;
  }

  page(next: string | null): PageDigest {
    return { digest: this.uint53() || 1, versions: this.versions, next, costBytes: this.#costBytes };
  }
}

/** Sorts a bounded part of the memtables. Returns true once a cursor opens without a long sort. */
export function preparePage(layers: Pick<Layers<unknown>, 'active' | 'frozen'>): boolean {
  return layers.active.sortUpTo(SORTED_MAX) && (layers.frozen?.sortUpTo(SORTED_MAX) ?? true);
}
