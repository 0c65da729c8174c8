/**
 * A large string, as its former bytes and the pages that commands have edited since. The former bytes are in memory or in
 * the checkpoint. An edit gives a new version, which shares all other pages. So the leader's projection, the memtable and
 * the history each keep their version, and a failed command needs no undo.
 *
 * The form is local to a replica. No logged charge or reply may depend on it.
 */
import type { Revision } from '../base/brand.js';
import { parseInt64 } from './integer.js';
import { STORED_PAGE_BYTES, UNPAGED_BYTES_MAX, type StoredString } from './stored-string.js';
import type { Item } from './types.js';

export const PAGE_BYTES = 1024;
/** Values above this size are edited by pages, and read once per transaction: a bitmap may get 10,000 SETBITs. */
export const LARGE_VALUE_BYTES = 4096;
/** Pages lie in groups, so that an edit copies two short arrays. */
const GROUP_PAGES = 64;
const REFERENCE_BYTES = 8;

/** Bytes, or one byte, to be written at an offset. */
export type Patch = readonly [at: number, bytes: Uint8Array | number];

type Group = (Uint8Array | undefined)[];

/** The state that all versions of a string share. */
interface Lineage {
  /** The former bytes, if they come from the checkpoint. */
  readonly stored: StoredString | null;
  /** The bytes that all versions have allocated since `takeNewBytes`. */
  newBytes: number;
  /** The last memtable that has counted the string, by a number of its state's choice, and the bytes that it has counted. */
  countedBy: number;
  countedBytes: number;
}

const NO_BYTES = new Uint8Array(0);

export class PagedString {
  readonly length: number;
  readonly #lineage: Lineage;
  /** The bytes outside the pages; null if they are the stored ones. Those beyond their end are zeros. */
  #base: Uint8Array | null;
  #groups: (Group | undefined)[] = [];
  /** The revision from which on the key has had only versions of this string. */
  readonly #since: number;
  /** The revision of the last edit since then, by the number of a page in the checkpoint. */
  #editedAt: readonly (number | undefined)[] = [];
  /** The revision that has made this version, and the memory that it has taken for the string. */
  #madeAt = 0;
  #madeBytes = 0;

  private constructor(length: number, lineage: Lineage, base: Uint8Array | null, since: number) {
    this.length = length;
    this.#lineage = lineage;
    this.#base = base;
    this.#since = since;
  }

  /** The value of a key's current item, or the empty string, for the command that takes `revision`. */
  static of(item: Item | null, revision: number): PagedString {
    if (item?.pages !== undefined) {
      const { pages } = item;
      const stored = pages.stored?.forWriting() ?? null;
      return stored === null || stored === pages.stored ? pages : PagedString.over(stored, pages.#since);
    }
    const view = item?.source.subarray(item.start, item.end) ?? NO_BYTES;
    // Later versions outlive the memtable that accounts for the log entry around the value.
    const base = 2 * view.length < view.buffer.byteLength ? new Uint8Array(view) : view;
    const { length } = base;
    const since = item?.modRevision ?? revision;
    const string = new PagedString(
      length,
      { stored: null, newBytes: length, countedBy: 0, countedBytes: 0 },
      base,
      since,
    );
    // Any other value is in a memtable, which has counted it.
    const mayBeNew = since === revision || length <= UNPAGED_BYTES_MAX || item?.isReadWhole === true;
    string.#madeAt = revision;
    string.#madeBytes = mayBeNew ? length : 0;
    return string;
  }

  /** The value that the checkpoint has in pages, and that was written at `revision`. */
  static over(stored: StoredString, revision: number): PagedString {
    return new PagedString(stored.length, { stored, newBytes: 0, countedBy: 0, countedBytes: 0 }, null, revision);
  }

  get stored(): StoredString | null {
    return this.#lineage.stored;
  }

  /** The bytes that are only in the checkpoint. */
  get unreadBytes(): number {
    const { stored } = this.#lineage;
    return stored === null ? 0 : stored.length - stored.readBytes;
  }

  /** True if the bytes are in memory, and in one piece. */
  get isJoined(): boolean {
    return this.#groups.length === 0 && this.#base?.length === this.length;
  }

  /** Reads the unread bytes, after which no version depends on the checkpoint. Returns the bytes outside the pages. */
  load(): Uint8Array {
    return (this.#base ??= (this.stored as StoredString).whole());
  }

  /** All bytes. The first call after an edit copies them, and so does each call while the unread ones find no room. */
  join(): Uint8Array {
    if (this.stored?.keepsWhole() === false) return this.readOnce();
    const base = this.load();
    if (this.isJoined) return base;
    this.#base = this.#copy(0, this.length);
    this.#groups = [];
    this.#lineage.newBytes += this.length;
    return this.#base;
  }

  /** The memory that the string's versions have taken since the last call, at first with the former bytes. */
  takeNewBytes(): number {
    // One version holds at most a base and a page for each of its bytes, however long nobody has asked.
    const bytes = Math.min(this.#lineage.newBytes, 2 * this.length);
    this.#lineage.newBytes = 0;
    return bytes;
  }

  /** The bytes in memory that the memtable with this positive number has not counted yet, under whichever key. */
  takeUncountedBytes(memtable: number): number {
    const lineage = this.#lineage;
    const counted = lineage.countedBy === memtable ? lineage.countedBytes : 0;
    lineage.countedBy = memtable;
    lineage.countedBytes = Math.max(counted, this.length - this.unreadBytes);
    return lineage.countedBytes - counted;
  }

  /** The memory that the command of `revision` has taken for the string, up to its length. */
  bytesTakenAt(revision: number): number {
    return this.#madeAt === revision ? Math.min(this.#madeBytes, this.length) : 0;
  }

  /** The pages of the checkpoint that were edited after `revision`; null if the key then had another string. */
  editedAfter(revision: number): ReadonlySet<number> | null {
    if (revision < this.#since) return null;
    return new Set(this.#editedAt.flatMap((editedAt = 0, number) => (editedAt > revision ? number : [])));
  }

  #page(number: number): Uint8Array | undefined {
    return this.#groups[Math.floor(number / GROUP_PAGES)]?.[number % GROUP_PAGES];
  }

  at(offset: number): number | undefined {
    if (offset >= this.length) return undefined;
    const edited = this.#page(Math.floor(offset / PAGE_BYTES))?.[offset % PAGE_BYTES];
    if (edited !== undefined || this.#base !== null) return edited ?? this.#base?.[offset] ?? 0;
    return this.stored?.peek(Math.floor(offset / STORED_PAGE_BYTES))[offset % STORED_PAGE_BYTES] ?? 0;
  }

  #copyBase(target: Uint8Array, start: number): void {
    if (this.#base === null) this.stored?.copyTo(target, start);
    else target.set(this.#base.subarray(start, start + target.length));
  }

  /** The bytes in [start, end), which lie within the string. */
  slice(start: number, end: number): Uint8Array {
    // A read of most of the string is cheaper in one piece, which later reads then share.
    const joins = this.isJoined || 2 * (end - start) > this.length;
    return joins ? this.join().subarray(start, end) : this.#copy(start, end);
  }

  #copy(start: number, end: number): Uint8Array {
    const bytes = new Uint8Array(end - start);
    this.#copyBase(bytes, start);
    return this.#withEdits(bytes, start);
  }

  /** Like `join` for a string with unread bytes, which stay on disk. */
  readOnce(): Uint8Array {
    const bytes = new Uint8Array(this.length);
    this.stored?.readInto(bytes);
    return this.#withEdits(bytes, 0);
  }

  /** Writes the edited pages over the former `bytes` from `start` on. */
  #withEdits(bytes: Uint8Array, start: number): Uint8Array {
    const end = start + bytes.length;
    for (let from = start - (start % PAGE_BYTES); from < end; from += PAGE_BYTES) {
      const part = this.#page(from / PAGE_BYTES)?.subarray(Math.max(0, start - from), end - from);
      if (part !== undefined) bytes.set(part, Math.max(0, from - start));
    }
    return bytes;
  }

  /** A version that the command of `revision` has derived from this one, with `bytes` of new memory. */
  #next(length: number, since: number, revision: number, bytes: number): PagedString {
    const next = new PagedString(length, this.#lineage, this.#base, since);
    next.#madeAt = revision;
    next.#madeBytes = this.bytesTakenAt(revision) + bytes;
    this.#lineage.newBytes += bytes;
    return next;
  }

  /** Returns the same bytes for another key. The checkpoint has pages by key, so they are read, and written anew. */
  renamed(revision: number): PagedString {
    const { unreadBytes } = this;
    this.load();
    const next = this.#next(this.length, revision, revision, unreadBytes);
    next.#groups = this.#groups;
    return next;
  }

  /** The same version, which a join of either leaves as it is. */
  copy(): PagedString {
    const copy = new PagedString(this.length, this.#lineage, this.#base, this.#since);
    copy.#groups = this.#groups;
    return copy;
  }

  /**
   * Returns this version as the edits since `previous` on top of `same`, which has the bytes of `previous` in another form, and
   * the memory of those edits. Null unless this version has come from `previous` by edits alone.
   */
  rebased(previous: PagedString, same: PagedString): { readonly kept: PagedString; readonly bytes: number } | null {
    if (this.#lineage !== previous.#lineage || this.#since !== previous.#since || this.#base !== previous.#base)
      return null;
    const kept = new PagedString(this.length, this.#lineage, same.#base, this.#since);
    const groups = (kept.#groups = same.#groups.slice());
    let bytes = REFERENCE_BYTES * Math.max(groups.length, this.#groups.length);
    this.#groups.forEach((group, at) => {
      const before = previous.#groups[at];
      if (group === undefined || group === before) return;
      const merged = (groups[at] = groups[at]?.slice() ?? []);
      bytes += REFERENCE_BYTES * GROUP_PAGES;
      group.forEach((page, slot) => {
        if (page === undefined || page === before?.[slot]) return;
        merged[slot] = page;
        bytes += PAGE_BYTES;
      });
    });
    return { kept, bytes };
  }

  /** The memory of the edited pages. */
  get editedBytes(): number {
    return PAGE_BYTES * this.#groups.flat().length;
  }

  /** The memory that two versions of one string hold besides their edited pages. */
  static formerBytesOf(one: PagedString, other: PagedString): number {
    const { stored } = one;
    const bytesOf = (base: Uint8Array | null): number =>
      base === null || stored?.isWhole(base) === true ? 0 : base.length;
    return (stored?.readBytes ?? 0) + bytesOf(one.#base) + (other.#base === one.#base ? 0 : bytesOf(other.#base));
  }

  /**
   * Returns the version of `revision`, which is zero-extended to `length` and has the patches. `onPage` precedes the copy
   * of each page that they touch.
   */
  patched(length: number, patches: Iterable<Patch>, revision: number, onPage?: () => void): PagedString {
    const groups = this.#groups.slice();
    const editedAt = this.#editedAt.slice();
    const { unreadBytes } = this;
    let pages = 0;
    const writable = (number: number): Uint8Array => {
      const [at, slot] = [Math.floor(number / GROUP_PAGES), number % GROUP_PAGES];
      const [shared, old] = [this.#groups[at], this.#page(number)];
      if (groups[at] === shared) groups[at] = shared?.slice() ?? [];
      const group = groups[at] as Group;
      if (group[slot] !== old) return group[slot] as Uint8Array;
      onPage?.();
      pages++;
      const storedNumber = Math.floor((number * PAGE_BYTES) / STORED_PAGE_BYTES);
      editedAt[storedNumber] = revision;
      // A checkpoint will replace the stored page, whose other bytes this version and its successors need.
      if (this.#base === null) this.stored?.page(storedNumber);
      const page = (group[slot] = new Uint8Array(PAGE_BYTES));
      if (old === undefined) this.#copyBase(page, number * PAGE_BYTES);
      else page.set(old);
      return page;
    };
    for (const [at, bytes] of patches) {
      if (typeof bytes === 'number') {
        writable(Math.floor(at / PAGE_BYTES))[at % PAGE_BYTES] = bytes;
        continue;
      }
      for (let done = 0; done < bytes.length;) {
        const offset = (at + done) % PAGE_BYTES;
        const page = writable((at + done - offset) / PAGE_BYTES);
        page.set(bytes.subarray(done, (done += PAGE_BYTES - offset)), offset);
      }
    }
    // The added zeros take no memory until a reader joins them.
    const growth = Math.max(0, length - this.length);
    const newBytes = growth + pages * PAGE_BYTES + unreadBytes - this.unreadBytes;
    const next = this.#next(this.length + growth, this.#since, revision, newBytes);
    next.#groups = groups;
    next.#editedAt = editedAt;
    return next;
  }
}

const JOINED_SOURCE: PropertyDescriptor = {
  enumerable: true,
  get(this: { readonly pages: PagedString }): Uint8Array {
    return this.pages.join();
  },
};

/**
 * Builds the item of a paged string; an expiry of 0 means none. Reading `source` joins the pages, so code that needs all
 * bytes need not know about them. `pages` is not enumerable: a spread copy of the item is an ordinary one.
 */
export function pagedItem(
  pages: PagedString,
  createRevision: Revision,
  modRevision: Revision,
  version: number,
  expiresAtMs: number,
): Item {
  const item = {
    start: 0,
    end: pages.length,
    createRevision,
    modRevision,
    version,
    ...(expiresAtMs > 0 && { expiresAtMs }),
  };
  Object.defineProperty(item, 'pages', { value: pages });
  return Object.defineProperty(item, 'source', JOINED_SOURCE) as Item;
}

/** Returns an item that may be kept beyond the turn: the next checkpoint may replace the pages that it has not read. */
export function loaded<T extends Item | null>(item: T): T {
  return item?.pages?.stored?.keepsWhole() === false ? { ...item } : item;
}

/** The length of a string; 0 for an absent one. Like the following functions, it joins no pages. */
export function lengthOf(item: Item | null): number {
  return item === null ? 0 : item.end - item.start;
}

/** The 64-bit integer that a string spells, or null. */
export function integerIn(item: Item): bigint | null {
  return item.pages === undefined ? parseInt64(item.source, item.start, item.end) : null;
}

/** A byte of a string; undefined beyond its end. */
export function byteOf(item: Item | null, offset: number): number | undefined {
  if (item === null || offset >= lengthOf(item)) return undefined;
  return item.pages === undefined ? item.source[item.start + offset] : item.pages.at(offset);
}

/** The bytes of a string in [start, end), which lie within it. */
export function sliceOf(item: Item, start: number, end: number): Uint8Array {
  return item.pages?.slice(start, end) ?? item.source.subarray(item.start + start, item.start + end);
}
