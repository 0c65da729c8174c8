import type { Revision } from '../base/brand.js';
import { collectionLength, summaryOfLength } from './collections/header.js';
import { asWatched } from './locks.js';
import { pagedItem, PagedString } from './paged-string.js';
import { COLLECTION_TYPES, type CollectionType, type Item, type KeyString } from './types.js';

const PAGE_ROWS = 128;

// The numbers of a row.
const REVISION = 0;
const BYTES = 1;
const KIND = 2;
const START = 3;
/** The end of a string in its source, or the length of a collection. */
const END = 4;
const CREATE_REVISION = 5;
const VERSION = 6;
const EXPIRES_AT_MS = 7;
const NUMBERS = 8;

// The references of a row.
const KEY = 0;
const SOURCE = 1;
const NOTE = 2;
const REFERENCES = 3;

/** The kinds of rows other than collections, whose kind is the position of their type in COLLECTION_TYPES. */
const NO_ITEM = -1;
const STRING = -2;
const RAW_STRING = -3;

const NO_REFERENCES = Array.from({ length: PAGE_ROWS * REFERENCES }, () => null);

interface Page<Note> {
  readonly numbers: Float64Array;
  readonly references: (KeyString | Uint8Array | PagedString | Note | null)[];
}

/**
 * The queue behind a ChangeHistory, with rows numbered from the oldest. A row outlives the young generation, and
 * promoting it as objects would take a fifth of the time of a short command. Rows therefore
 * lie in flat pages, and items are built on demand.
 */
export class ChangeRows<Note> {
  length = 0;
  readonly #pages: Page<Note>[] = [];
  /** The number of rows that have been removed from the first page. */
  #removed = 0;

  /** Adds a row without an item. */
  push(revision: number, bytes: number, key: KeyString | null, source: Uint8Array | PagedString | null): void {
    if (this.#removed + this.length === PAGE_ROWS * this.#pages.length) {
      this.#pages.push({ numbers: new Float64Array(PAGE_ROWS * NUMBERS), references: NO_REFERENCES.slice() });
    }
    const { numbers, references } = this.#pageOf(this.length);
    const slot = this.#slotOf(this.length++);
    numbers[slot * NUMBERS + REVISION] = revision;
    numbers[slot * NUMBERS + BYTES] = bytes;
    numbers[slot * NUMBERS + KIND] = NO_ITEM;
    references[slot * REFERENCES + KEY] = key;
    references[slot * REFERENCES + SOURCE] = source;
  }

  /** Adds a row with an item. Of a collection it keeps no header, which would pin a slab, but only the length. `pages` stands for those of the item. */
  pushItem(revision: number, bytes: number, key: KeyString, item: Item, pages?: PagedString): void {
    const { type } = item;
    this.push(revision, bytes, key, type === undefined ? (pages ?? item.source) : null);
    const { numbers } = this.#pageOf(this.length - 1);
    const at = this.#slotOf(this.length - 1) * NUMBERS;
    if (type === undefined) numbers[at + KIND] = item.isRaw === true ? RAW_STRING : STRING;
    else numbers[at + KIND] = COLLECTION_TYPES.indexOf(type);
    numbers[at + START] = item.start;
    numbers[at + END] = type === undefined ? item.end : collectionLength(item);
    numbers[at + CREATE_REVISION] = item.createRevision;
    numbers[at + VERSION] = item.version;
    numbers[at + EXPIRES_AT_MS] = asWatched(key, item).expiresAtMs ?? 0;
  }

  /** Removes the oldest row. */
  shift(): void {
    const { references } = this.#pageOf(0);
    const at = this.#removed * REFERENCES;
    references[at + KEY] = references[at + SOURCE] = references[at + NOTE] = null;
    this.length--;
    if (++this.#removed < PAGE_ROWS) return;
    this.#pages.shift();
    this.#removed = 0;
  }

  revisionAt(row: number): Revision {
    return this.#number(row, REVISION) as Revision;
  }

  bytesAt(row: number): number {
    return this.#number(row, BYTES);
  }

  keyAt(row: number): KeyString | null {
    return this.#reference(row, KEY) as KeyString | null;
  }

  hasPagesAt(row: number): boolean {
    return this.#reference(row, SOURCE) instanceof PagedString;
  }

  /** The source of a row without an item. */
  sourceAt(row: number): Uint8Array | null {
    return this.#reference(row, SOURCE) as Uint8Array | null;
  }

  noteAt(row: number): Note | null {
    return this.#reference(row, NOTE) as Note | null;
  }

  setNote(row: number, note: Note): void {
    this.#pageOf(row).references[this.#slotOf(row) * REFERENCES + NOTE] = note;
  }

  /** The row's item, of a collection only its summary; null if the row has none. The row does not keep what a reader joins. */
  itemAt(row: number): Item | null {
    const kind = this.#number(row, KIND);
    if (kind === NO_ITEM) return null;
    const stored = this.#reference(row, SOURCE) as Uint8Array | PagedString | null;
    const source = stored ?? summaryOfLength(this.#number(row, END));
    // `| 0` gives small integers: one double would make V8 box these fields in all items.
    const start = kind < 0 ? this.#number(row, START) | 0 : 0;
    const end = kind < 0 ? this.#number(row, END) | 0 : source.length;
    const createRevision = this.#number(row, CREATE_REVISION) as Revision;
    const modRevision = this.revisionAt(row);
    const version = this.#number(row, VERSION);
    const expiresAtMs = this.#number(row, EXPIRES_AT_MS);
    const item: { -readonly [Field in keyof Item]: Item[Field] } =
      source instanceof PagedString
        ? pagedItem(source.copy(), createRevision, modRevision, version, expiresAtMs)
        : expiresAtMs === 0
          ? { source, start, end, createRevision, modRevision, version }
          : { source, start, end, createRevision, modRevision, version, expiresAtMs };
    if (kind === RAW_STRING) item.isRaw = true;
    else if (kind >= 0) item.type = COLLECTION_TYPES[kind] as CollectionType;
    return item;
  }

  #number(row: number, field: number): number {
    return this.#pageOf(row).numbers[this.#slotOf(row) * NUMBERS + field] as number;
  }

  #reference(row: number, field: number): unknown {
    return this.#pageOf(row).references[this.#slotOf(row) * REFERENCES + field];
  }

  #pageOf(row: number): Page<Note> {
    return this.#pages[Math.floor((this.#removed + row) / PAGE_ROWS)] as Page<Note>;
  }

  #slotOf(row: number): number {
    return (this.#removed + row) % PAGE_ROWS;
  }
}
