/** Reads a string that the checkpoint has as a head and pages (records.ts, and "Large strings" in DESIGN.md). */
import type { Revision } from '../base/brand.js';
import { localError } from './containment.js';
import { DecodeError } from './decode-error.js';
import { decodeRecord, PREFIX, type KvBase } from './records.js';
import type { KeyString } from './types.js';

/** Part of the format. With smaller pages, the cost of each record would slow down the reading of a whole value. */
export const STORED_PAGE_BYTES = 16 * 1024;
/** Up to this length a string is one record, which is read about as fast as a head and a page. */
export const UNPAGED_BYTES_MAX = 2 * STORED_PAGE_BYTES;

const NO_BYTES = new Uint8Array(0);

function twoBytes(number: number): string {
  return String.fromCharCode(number >>> 8, number & 0xff);
}

/** The key of a page's record. The length keeps the pages of a key apart from those of its extensions. */
export function pageRecord(key: KeyString, number: number): string {
  return PREFIX.page + twoBytes(key.length) + key + twoBytes(number);
}

export function keyOfPageRecord(record: string): KeyString {
  return record.slice(PREFIX.page.length + 2, -2);
}

export function pageCount(length: number): number {
  return Math.ceil(length / STORED_PAGE_BYTES);
}

/** The bytes that readers may still leave in the written strings of one group. */
export interface ReadRoom {
  bytes: number;
}

/**
 * The value that a key had in the checkpoint at one revision. Each page is read when it is first needed. A later
 * checkpoint may replace pages, so whoever holds the string beyond the turn must have read those before (StringStore).
 */
export class StoredString {
  readonly key: KeyString;
  readonly length: number;
  /** The bytes that are in memory. */
  readBytes = 0;
  /** The last revision that has written a version based on this value; 0 if none has. */
  writtenAt = 0;
  /** Called with the growth of `readBytes`. */
  onRead: ((string: StoredString, bytes: number) => void) | null = null;
  readonly #base: KvBase;
  readonly #revision: Revision;
  readonly #room: ReadRoom;
  /** True once a command has based a version on this value. No cache can evict it from a transaction or a memtable. */
  #isWritten = false;
  #pages: (Uint8Array | undefined)[] = [];
  #whole: Uint8Array | null = null;

  constructor(base: KvBase, key: KeyString, length: number, revision: Revision, room: ReadRoom) {
    this.#base = base;
    this.#room = room;
    this.key = key;
    this.length = length;
    this.#revision = revision;
  }

  /** Returns the value as the base of a written version: without its read pages, if those exceed the room. */
  forWriting(): StoredString {
    if (this.#isWritten) return this;
    this.#isWritten = this.#mayKeep(this.readBytes, true);
    if (this.#isWritten) return this;
    return new StoredString(this.#base, this.key, this.length, this.#revision, this.#room).forWriting();
  }

  /** Takes `bytes` from the room if they count against it. Returns false if they do not fit. */
  #mayKeep(bytes: number, counts = this.#isWritten): boolean {
    if (!counts) return true;
    if (bytes > this.#room.bytes) return false;
    this.#room.bytes -= bytes;
    return true;
  }

  /** Keeps all bytes for a reader, if there is room. Returns true if they are in memory. */
  keepsWhole(): boolean {
    if (!this.#mayKeep(this.length - this.readBytes)) return false;
    this.whole();
    return true;
  }

  /** Like `page`, for a reader. Without room the page is not kept, and is valid until the next read. */
  peek(number: number): Uint8Array {
    const isUnread = this.#whole === null && number < pageCount(this.length) && this.#pages[number] === undefined;
    return isUnread && !this.#mayKeep(STORED_PAGE_BYTES) ? this.#borrow(number) : this.page(number);
  }

  /** Reads and keeps the bytes of a page, which zeros follow if it is short. */
  page(number: number): Uint8Array {
    const start = number * STORED_PAGE_BYTES;
    if (start >= this.length) return NO_BYTES;
    if (this.#whole !== null) return this.#whole.subarray(start, start + STORED_PAGE_BYTES);
    let page = this.#pages[number];
    if (page === undefined) {
      page = this.#pages[number] = new Uint8Array(this.#borrow(number));
      this.#count(page.length);
    }
    return page;
  }

  /** Copies the bytes from `start` on into the zeroed `target`. */
  copyTo(target: Uint8Array, start: number): void {
    const end = Math.min(this.length, start + target.length);
    for (let from = start - (start % STORED_PAGE_BYTES); from < end; from += STORED_PAGE_BYTES) {
      const part = this.peek(from / STORED_PAGE_BYTES).subarray(Math.max(0, start - from), end - from);
      target.set(part, Math.max(0, from - start));
    }
  }

  /** All bytes. Afterwards the string no longer depends on the checkpoint. */
  whole(): Uint8Array {
    if (this.#whole !== null) return this.#whole;
    const whole = new Uint8Array(this.length);
    this.readInto(whole);
    this.#whole = whole;
    this.#pages = [];
    this.#count(this.length - this.readBytes);
    return whole;
  }

  /** True for the bytes that `whole` has returned. */
  isWhole(bytes: Uint8Array): boolean {
    return bytes === this.#whole;
  }

  /** Copies all bytes into the zeroed `target`, and keeps no further page. */
  readInto(target: Uint8Array): void {
    if (this.#whole !== null) return target.set(this.#whole);
    for (let number = 0; number < pageCount(this.length); number++)
      target.set(this.#pages[number] ?? this.#borrow(number), number * STORED_PAGE_BYTES);
  }

  #count(bytes: number): void {
    this.readBytes += bytes;
    this.onRead?.(this, bytes);
  }

  /** Reads a page, which is valid until the next read. The page's revision exposes the bytes of a later value. */
  #borrow(number: number): Uint8Array {
    const name = pageRecord(this.key, number);
    try {
      const record = this.#base.peek === undefined ? this.#base.get(name) : this.#base.peek(name);
      return decodeRecord(this, record ?? NO_BYTES, (reader) => {
        if (record === undefined) throw new DecodeError(`page ${number} is missing`);
        if (reader.varint() > this.#revision) throw new DecodeError(`page ${number} is of a later revision`);
        if (record.length - reader.at > Math.min(STORED_PAGE_BYTES, this.length - number * STORED_PAGE_BYTES))
          throw new DecodeError(`page ${number} is too long`);
        return record.subarray(reader.at);
      });
    } catch (error) {
      throw localError(error);
    }
  }
}
