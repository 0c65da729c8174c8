import type { Revision, Term } from '../../../base/brand.js';
import { totalRevision } from '../../../base/revision-floor.js';
import { joinSeats, type Seats } from '../../../base/seats.js';
import type { ElementReader } from '../../../kv/collections/elements.js';
import { restOf } from '../../../kv/scan.js';
import type { Item, KeyString, KeyVersion, KvReader, ScanOptions, ScanPage } from '../../../kv/types.js';

/** Minimum number of items fetched from a partition at a time; most scans end within the first few. */
const SLICE_ITEMS_MIN = 8;

/** One partition's share of a scan's limits, sized so that the merged page is rarely shorter than allowed. */
export function shareOf(range: ScanOptions, partitions: number): ScanOptions {
  const limit = Math.max(SLICE_ITEMS_MIN, Math.ceil((2 * range.limit) / partitions));
  const expired = range.expiredMax === undefined ? {} : { expiredMax: Math.ceil(range.expiredMax / partitions) };
  return { ...range, limit, maxBytes: Math.ceil((2 * range.maxBytes) / partitions), ...expired };
}

/** The position of a scan in one partition. */
interface Cursor {
  readonly reader: KvReader;
  items: ScanPage['items'];
  at: number;
  /** The key at which the partition continues after `items`; null at its end. */
  next: KeyString | null;
}

/** A reader over several partitions: gets go to the key's partition, and scans merge all partitions in key order. */
export class MergedReader implements KvReader {
  /** The readers by partition; partitions that the read did not cover are missing. */
  readonly parts: ReadonlyMap<number, KvReader>;
  readonly #partitionOf: (key: KeyString) => number;
  readonly #epochs: ReadonlyMap<number, Term>;

  /** `epochs` holds the semisync epochs of the remote partitions, for `epochOf`. */
  constructor(
    readers: ReadonlyMap<number, KvReader>,
    partitionOf: (key: KeyString) => number,
    epochs: ReadonlyMap<number, Term>,
  ) {
    this.parts = readers;
    this.#epochs = epochs;
    this.#partitionOf = partitionOf;
  }

  get onProgress(): KvReader['onProgress'] {
    for (const { onProgress } of this.parts.values()) if (onProgress !== undefined) return onProgress;
    return undefined;
  }

  #of(key: KeyString): KvReader | undefined {
    return this.parts.get(this.#partitionOf(key));
  }

  get(key: KeyString, isLazy?: boolean): Item | undefined {
    return this.#of(key)?.get(key, isLazy);
  }

  has(key: KeyString): boolean {
    return this.#of(key)?.has(key) === true;
  }

  elementsOf(key: KeyString): ElementReader | undefined {
    return this.#of(key)?.elementsOf?.(key);
  }

  expiryTimeOf(key: KeyString): number | undefined {
    return this.#of(key)?.expiryTimeOf?.(key);
  }

  version(key: KeyString): KeyVersion | null {
    return this.#of(key)?.version?.(key) ?? null;
  }

  seats(): Seats<KeyString> | null {
    const parts = [...this.parts.values()].map((reader) => reader.seats?.() ?? null);
    return parts.every((seats) => seats !== null) ? joinSeats(parts) : null;
  }

  get size(): number {
    let size = 0;
    for (const reader of this.parts.values()) size += reader.size;
    return size;
  }

  /** The sum of the partitions' revisions, which changes whenever one of them does. */
  get revision(): Revision {
    return totalRevision(this.parts.values());
  }

  get nowMs(): number | null {
    const [first] = this.parts.values();
    return first?.nowMs ?? null;
  }

  revisionOf(partition: number): Revision | undefined {
    return this.parts.get(partition)?.revision;
  }

  epochOf(partition: number): Term | undefined {
    return this.#epochs.get(partition);
  }

  scan(range: ScanOptions): ScanPage {
    const { limit, maxBytes, reverse = false } = range;
    const share = { ...shareOf(range, this.parts.size), maxBytes };
    const fill = (cursor: Cursor, slice: ScanOptions): void => {
      const { items, next } = cursor.reader.scan(slice);
      cursor.items = items;
      cursor.at = 0;
      cursor.next = next;
    };
    const cursors = [...this.parts.values()].map((reader): Cursor => ({ reader, items: [], at: 0, next: null }));
    for (const cursor of cursors) fill(cursor, share);
    const found: (readonly [KeyString, Item])[] = [];
    let bytes = 0;
    for (;;) {
      const first = foremost(cursors, reverse);
      if (first === null) return { items: found, next: null };
      const entry = first.items[first.at];
      // A remote partition sent no more, or a partition skipped its share of expired keys: end the page before the
      // unknown keys.
      if (entry === undefined) return { items: found, next: first.next };
      const [key, item] = entry;
      const size = key.length + item.end - item.start;
      if (found.length === limit || (found.length > 0 && bytes + size > maxBytes)) return { items: found, next: key };
      found.push(entry);
      bytes += size;
      first.at++;
      // A short slice may have hit the bound on expired keys, which each refill would spend again.
      const mayFill = share.expiredMax === undefined || first.items.length >= share.limit;
      if (first.at === first.items.length && first.next !== null && mayFill) fill(first, restOf(share, first.next));
    }
  }
}

/** The cursor whose next key comes first in the scan's direction; null if all are exhausted. */
function foremost(cursors: readonly Cursor[], reverse: boolean): Cursor | null {
  let first: Cursor | null = null;
  let firstKey = '';
  for (const cursor of cursors) {
    const key = cursor.items[cursor.at]?.[0] ?? cursor.next;
    if (key === null || (first !== null && (reverse ? key <= firstKey : key >= firstKey))) continue;
    first = cursor;
    firstKey = key;
  }
  return first;
}
