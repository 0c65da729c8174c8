/** Divides the large strings of a leader-based group into the pages of its checkpoint ("Large strings" in DESIGN.md). */
import { KeyProbe } from '../../native-like/key-table/index.js';
import { assertDefined } from '../base/assert.js';
import { LIMITS } from '../base/limits.js';
import { ByteWriter } from './byte-writer.js';
import type { ItemMemtable } from './item-memtable.js';
import type { LayerCodec } from './layers.js';
import { MARK_RECORD } from './marks.js';
import { lengthOf, pagedItem, PagedString, sliceOf } from './paged-string.js';
import {
  decodeHead,
  decodeItem,
  encodeHead,
  encodeItem,
  isHead,
  ITEM_HEADS,
  PREFIX,
  PREFIX_END,
  type FrozenRecords,
  type KvBase,
  type KvChange,
  type KvRange,
} from './records.js';
import {
  pageCount,
  pageRecord,
  STORED_PAGE_BYTES,
  StoredString,
  UNPAGED_BYTES_MAX,
  type ReadRoom,
} from './stored-string.js';
import type { Item, KeyString } from './types.js';

/** The marks that a flush lists, in about a millisecond. With more of them, it looks for the mark of each changed key. */
const LISTED_MARKS_MAX = 1024;

/** The bytes that readers may leave in the strings of a memtable. No read starts a flush, and one script may read any number. */
export const READ_ROOM_BYTES = 32 * 1024 * 1024;

const ALL_PAGES: readonly KvRange[] = [
  [PREFIX.paged, PREFIX_END.paged],
  [PREFIX.page, PREFIX_END.page],
];

/** Decodes the record of a key. The value of a paged string is read from `base` when it is needed. */
export function itemIn(base: KvBase, key: KeyString, record: Uint8Array, room: ReadRoom = { bytes: 0 }): Item {
  if (!isHead(record)) {
    const item = decodeItem(key, record);
    return record.length > UNPAGED_BYTES_MAX && item.type === undefined ? { ...item, isReadWhole: true } : item;
  }
  const { createRevision, expiresAtMs = 0, length, modRevision, version } = decodeHead(key, record);
  const pages = PagedString.over(new StoredString(base, key, length, modRevision, room), modRevision);
  return pagedItem(pages, createRevision, modRevision, version, expiresAtMs);
}

/** Every page repeats the key, so a long one would multiply the size. */
function fitsPages(key: KeyString, item: Item): boolean {
  if (lengthOf(item) <= UNPAGED_BYTES_MAX || lengthOf(item) > LIMITS.valueBytesCeiling) return false;
  return item.type === undefined && item.isLock !== true && key.length <= LIMITS.shortKeyBytes;
}

/** The codec of a group's items, and the pages that each flush writes and deletes beside them. */
export class StringStore implements LayerCodec<Item> {
  readonly prefix = PREFIX.data;
  readonly prefixEnd = PREFIX_END.data;
  readonly metadata = ITEM_HEADS;
  readonly #base: KvBase;
  readonly #onRead: StoredString['onRead'];
  readonly #probe = new KeyProbe();
  readonly #room: ReadRoom = { bytes: READ_ROOM_BYTES };
  /** The stored values on which the versions in the history and the memtables are based, by key. */
  readonly #held = new Map<KeyString, StoredString[]>();
  /** True if the frozen state has the feature level for pages. */
  #writesPages = false;
  #frozenRevision = 0;
  #flushedRevision = 0;
  /** The oldest revision of the history at the last freeze. */
  #retainedFrom = 0;

  /** `onGrown` gets the bytes that reads add to the strings of the memtables. */
  constructor(base: KvBase, onGrown: (bytes: number) => void) {
    this.#base = base;
    this.#onRead = ({ writtenAt }, bytes) => {
      if (writtenAt > this.#flushedRevision) onGrown(bytes);
    };
  }

  encode(item: Item, writer: ByteWriter, key: KeyString): Uint8Array {
    return this.#writesPages && fitsPages(key, item) ? encodeHead(item, writer) : encodeItem(item, writer);
  }

  decode(key: KeyString, record: Uint8Array): Item {
    return itemIn(this.#base, key, record, this.#room);
  }

  /** Notes that the version of `revision` is based on a stored value, which must stay readable while the history has it. */
  hold(string: StoredString, revision: number): void {
    if (string.writtenAt === 0) this.#held.set(string.key, [...(this.#held.get(string.key) ?? []), string]);
    string.writtenAt = revision;
    string.onRead = this.#onRead;
  }

  /** Adds the pages to the records of the `frozen` items. The history has the revisions from `retainedFrom` on. */
  freeze(frozen: ItemMemtable, items: FrozenRecords, revision: number, retainedFrom: number): FrozenRecords {
    this.#writesPages = true;
    this.#frozenRevision = revision;
    this.#retainedFrom = retainedFrom;
    const dropped = frozen.hidesBelow ? [...items.dropped, ...ALL_PAGES] : items.dropped;
    return { dropped, changes: () => this.#changesOf(frozen, items) };
  }

  /** Forgets the strings that neither the history nor the active memtable has, once the flush is durable. */
  thaw(): void {
    this.#flushedRevision = this.#frozenRevision;
    this.#room.bytes = READ_ROOM_BYTES;
    const keptFrom = Math.min(this.#retainedFrom, this.#flushedRevision + 1);
    for (const [key, strings] of this.#held) {
      for (const string of strings) if (string.writtenAt < keptFrom) string.writtenAt = 0;
      const kept = strings.filter(({ writtenAt }) => writtenAt > 0);
      if (kept.length === 0) this.#held.delete(key);
      else this.#held.set(key, kept);
    }
  }

  #changesOf(frozen: ItemMemtable, items: FrozenRecords): Iterable<KvChange> {
    const marked = frozen.hidesBelow ? [] : this.#marked('', null, LISTED_MARKS_MAX);
    const isListed = marked.length < LISTED_MARKS_MAX;
    // The deletion of all keys takes the pages of the held strings, too.
    const keys = new Set(frozen.hidesBelow ? this.#held.keys() : []);
    const deleted = isListed ? [] : frozen.dropped.all.flatMap(({ end, start }) => this.#marked(start, end));
    for (const key of [...marked, ...deleted]) if (frozen.get(this.#probe.setText(key)) !== undefined) keys.add(key);
    for (let entry = 0; entry < frozen.keys.size; entry++)
      if (frozen.valueBytesAt(entry) > UNPAGED_BYTES_MAX) keys.add(frozen.keys.keyAt(entry));
    return keys.size === 0 && isListed ? items.changes() : this.#withPages(frozen, items, keys, isListed);
  }

  /** The first keys in [start, end) that have pages in the checkpoint. */
  #marked(start: KeyString, end: KeyString | null, limit = Number.POSITIVE_INFINITY): KeyString[] {
    const keys: KeyString[] = [];
    for (const [mark] of this.#base.range(PREFIX.paged + start, end === null ? PREFIX_END.paged : PREFIX.paged + end))
      if (keys.push(mark.slice(PREFIX.paged.length)) >= limit) break;
    return keys;
  }

  *#withPages(
    frozen: ItemMemtable,
    items: FrozenRecords,
    keys: ReadonlySet<KeyString>,
    isListed: boolean,
  ): IterableIterator<KvChange> {
    const writer = new ByteWriter();
    for (const key of keys) yield* this.#pagesOf(key, frozen, writer);
    for (const change of items.changes()) {
      if (!isListed) {
        const key = change[0].slice(PREFIX.data.length);
        if (this.#base.has(PREFIX.paged + key) && !keys.has(key)) yield* this.#pagesOf(key, frozen, writer);
      }
      yield change;
    }
  }

  /** The changes that turn the stored pages of a key, if any, into those of its frozen item, if that has any. */
  *#pagesOf(key: KeyString, frozen: ItemMemtable, writer: ByteWriter): IterableIterator<KvChange> {
    const value = frozen.get(this.#probe.setText(key)) ?? null;
    const item = value !== null && fitsPages(key, value) ? value : null;
    const head = frozen.hidesBelow ? null : this.#headOf(key);
    const [oldCount, count] = [pageCount(head?.length ?? 0), pageCount(lengthOf(item))];
    const edited = head === null ? null : (item?.pages?.editedAfter(head.modRevision) ?? null);
    const held = (this.#held.get(key) ?? []).filter(({ writtenAt }) => writtenAt >= this.#retainedFrom);
    if (edited === null) for (const string of held) string.whole();
    if (item === null || head === null) yield [PREFIX.paged + key, item && MARK_RECORD];
    for (let number = count; number < oldCount; number++) yield [pageRecord(key, number), null];
    if (item === null) return;
    for (let number = 0; number < count; number++) {
      if (number < oldCount && edited?.has(number) === false) continue;
      for (const string of held) string.page(number);
      const start = number * STORED_PAGE_BYTES;
      const bytes = sliceOf(item, start, Math.min(start + STORED_PAGE_BYTES, lengthOf(item)));
      writer.varint(item.modRevision);
      writer.bytes(bytes, 0, bytes.length);
      yield [pageRecord(key, number), writer.lend()];
    }
  }

  /** The head of a key in the checkpoint; null unless the key has pages. The mark spares the read of a whole value. */
  #headOf(key: KeyString): ReturnType<typeof decodeHead> | null {
    if (!this.#base.has(PREFIX.paged + key)) return null;
    return decodeHead(key, assertDefined(this.#base.get(PREFIX.data + key), 'a marked key has a head'));
  }
}
