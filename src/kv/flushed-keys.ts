import type { Revision } from '../base/brand.js';
import type { LayerCursor } from './layer-cursor.js';
import type { KvBase } from './records.js';
import type { Item, KeyString } from './types.js';

/** The limits of one page. The values count because the checkpoint reads them with their keys. */
const PAGE = { keys: 1000, keyBytes: 64 * 1024, valueBytes: 4 * 1024 * 1024 };

/** A checkpoint that stays readable until `close`, whatever replaces it. */
export interface PinnedBase {
  readonly base: KvBase;
  close(): void;
}

export interface KeyPage {
  readonly keys: readonly KeyString[];
  /** The first key of the next page; null after the last one. */
  readonly next: KeyString | null;
}

type OpenCursor = (start: KeyString, end: KeyString | null) => LayerCursor<Item>;

/**
 * The keys of a flush that has deleted too many to list. Watches read them page by page from the state before the flush:
 * its memtables, which nothing changes any more, and its pinned checkpoint.
 */
export class FlushedKeys {
  readonly revision: Revision;
  readonly #open: OpenCursor;
  readonly #pinned: PinnedBase;

  constructor(revision: Revision, open: OpenCursor, pinned: PinnedBase) {
    this.revision = revision;
    this.#open = open;
    this.#pinned = pinned;
  }

  /** The first keys in [start, end), with those that had expired and awaited removal. Throws if the checkpoint is unreadable. */
  page(start: KeyString, end: KeyString | null): KeyPage {
    const keys: KeyString[] = [];
    const cursor = this.#open(start, end);
    try {
      for (let keyBytes = 0, valueBytes = 0; cursor.key !== null; cursor.advance()) {
        if (keys.length === PAGE.keys || keyBytes >= PAGE.keyBytes || valueBytes >= PAGE.valueBytes) break;
        keys.push(cursor.key);
        keyBytes += cursor.key.length;
        valueBytes += cursor.value.end - cursor.value.start;
      }
      return { keys, next: cursor.key };
    } finally {
      cursor.close();
    }
  }

  close(): void {
    this.#pinned.close();
  }
}
