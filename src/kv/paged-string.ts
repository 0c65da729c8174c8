/**
 * A large string that commands have edited, as its former bytes and the pages that differ from them. An edit gives a new
 * version, which shares all other pages. So the leader's projection, the memtable and the history each keep their version,
 * and a failed command needs no undo.
 *
 * The form is local to a replica's memory: a checkpoint has the joined bytes. No logged charge or reply may depend on it.
 */
import type { Revision } from '../base/brand.js';
import { parseInt64 } from './integer.js';
import type { Item } from './types.js';

export const PAGE_BYTES = 1024;
/** Pages lie in groups, so that an edit copies two short arrays. */
const GROUP_PAGES = 64;

/** Bytes, or one byte, to be written at an offset. */
export type Patch = readonly [at: number, bytes: Uint8Array | number];

type Group = (Uint8Array | undefined)[];

const NO_BYTES = new Uint8Array(0);

export class PagedString {
  readonly length: number;
  /** The bytes outside the pages. Those beyond its end are zeros. */
  #base: Uint8Array;
  #groups: (Group | undefined)[];
  /** The bytes that all versions have allocated since `takeNewBytes`. */
  readonly #tally: { bytes: number };

  private constructor(length: number, base: Uint8Array, groups: (Group | undefined)[], tally: { bytes: number }) {
    this.length = length;
    this.#base = base;
    this.#groups = groups;
    this.#tally = tally;
  }

  /** The value of a string's item, or the empty string. */
  static of(item: Item | null): PagedString {
    if (item?.pages !== undefined) return item.pages;
    const view = item?.source.subarray(item.start, item.end) ?? NO_BYTES;
    // Later versions outlive the memtable that accounts for the log entry around the value.
    const base = 2 * view.length < view.buffer.byteLength ? new Uint8Array(view) : view;
    return new PagedString(base.length, base, [], { bytes: base.length });
  }

  /** True if the bytes are in one piece. */
  get isJoined(): boolean {
    return this.#groups.length === 0 && this.#base.length === this.length;
  }

  /** All bytes. The first call after an edit copies them. */
  join(): Uint8Array {
    if (this.isJoined) return this.#base;
    this.#base = this.slice(0, this.length);
    this.#groups = [];
    this.#tally.bytes += this.length;
    return this.#base;
  }

  /** The memory that the string's versions have taken since the last call, at first with the former bytes. */
  takeNewBytes(): number {
    // One version holds at most a base and a page for each of its bytes, however long nobody has asked.
    const bytes = Math.min(this.#tally.bytes, 2 * this.length);
    this.#tally.bytes = 0;
    return bytes;
  }

  #page(number: number): Uint8Array | undefined {
    return this.#groups[Math.floor(number / GROUP_PAGES)]?.[number % GROUP_PAGES];
  }

  at(offset: number): number | undefined {
    if (offset >= this.length) return undefined;
    return this.#page(Math.floor(offset / PAGE_BYTES))?.[offset % PAGE_BYTES] ?? this.#base[offset] ?? 0;
  }

  /** The bytes in [start, end), which lie within the string. */
  slice(start: number, end: number): Uint8Array {
    if (this.isJoined) return this.#base.subarray(start, end);
    const bytes = new Uint8Array(end - start);
    bytes.set(this.#base.subarray(start, end));
    for (let from = start - (start % PAGE_BYTES); from < end; from += PAGE_BYTES) {
      const part = this.#page(from / PAGE_BYTES)?.subarray(Math.max(0, start - from), end - from);
      if (part !== undefined) bytes.set(part, Math.max(0, from - start));
    }
    return bytes;
  }

  /** Returns the version that is zero-extended to `length`, and has the patches. `onPage` precedes the copy of each page that they touch. */
  patched(length: number, patches: Iterable<Patch>, onPage: () => void): PagedString {
    const groups = this.#groups.slice();
    const writable = (number: number): Uint8Array => {
      const [at, slot] = [Math.floor(number / GROUP_PAGES), number % GROUP_PAGES];
      const [shared, old] = [this.#groups[at], this.#page(number)];
      if (groups[at] === shared) groups[at] = shared?.slice() ?? [];
      const group = groups[at] as Group;
      if (group[slot] !== old) return group[slot] as Uint8Array;
      onPage();
      this.#tally.bytes += PAGE_BYTES;
      const page = (group[slot] = new Uint8Array(PAGE_BYTES));
      page.set(old ?? this.#base.subarray(number * PAGE_BYTES, (number + 1) * PAGE_BYTES));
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
    // Zeros take no memory until a checkpoint joins them.
    this.#tally.bytes += Math.max(0, length - this.length);
    return new PagedString(Math.max(length, this.length), this.#base, groups, this.#tally);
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
