/**
 * The cursors of SCAN, for plain requests, transactions and scripts alike. A cursor is a hash of the key at which its scan
 * resumes, so it means the same at every replica, and no cursor can lead to a wrong key.
 */
import { keyHash } from '../../native-like/key-hash/index.js';
import type { KeyString } from '../kv/types.js';

/** Cursors lie in [CURSOR_BASE, 2 * CURSOR_BASE): above those of Redis, and within the 14 digits that Lua prints exactly. */
const CURSOR_BASE = 2 ** 45;
/** The estimated heap bytes of a position, without its key. */
const POSITION_BYTES = 200;
/** The memory limit for unfinished scans. It admits over 50,000 positions at keys of 100 bytes. */
const WAITING_BYTES_MAX = 16 * 1024 * 1024;
/** The number of used cursors that stay known, for clients that retry after a lost reply. */
const PASSED_MAX = 10_000;
const RECENT_MAX = 8;

/** `scope` names the partitions of a scan that covers only some. A cursor of another scope is then unknown. */
export function cursorOf(key: KeyString, scope = ''): number {
  const text = scope + key;
  return CURSOR_BASE + (keyHash(text, 1) >>> 19) * 2 ** 32 + (keyHash(text, 2) >>> 0);
}

/** False for 0, and for a number that no replica has returned, such as a cursor of Redis. */
export function isOwnCursor(cursor: number): boolean {
  return cursor >= CURSOR_BASE && cursor < 2 * CURSOR_BASE;
}

interface Position {
  readonly next: KeyString;
  /** The number of unfinished scans that wait here. */
  scans: number;
}

/** Remembers the keys of the cursors that were returned. One long scan does not evict the positions of the others. */
export class ScanCursors {
  /** The keys of the latest cursors, newest first. */
  readonly recent: KeyString[] = [];
  /** The positions of unfinished scans, least recently reached first. */
  readonly #waiting = new Map<number, Position>();
  readonly #passed = new Map<number, KeyString>();
  /** One iterator for all evictions, because a new one would first skip every deleted slot. */
  readonly #oldestPassed = this.#passed.keys();
  #freeBytes: number;

  constructor(waitingBytes = WAITING_BYTES_MAX) {
    this.#freeBytes = waitingBytes;
  }

  /** Ends the page of the cursor `from`, and returns the cursor of the next page: 0 if `next` is null. */
  advance(from: number, next: KeyString | null, scope?: string): number {
    this.pass(from);
    if (next === null) return 0;
    const cursor = cursorOf(next, scope);
    this.#waiting.set(cursor, { next, scans: 1 + (this.#take(cursor)?.scans ?? 0) });
    this.#freeBytes -= POSITION_BYTES + next.length;
    while (this.#freeBytes < 0) this.#take(this.#waiting.keys().next().value as number);
    if (this.recent.unshift(next) > RECENT_MAX) this.recent.pop();
    return cursor;
  }

  /** Notes that a scan has continued from a cursor, here or at another replica. */
  pass(cursor: number): void {
    const position = this.#waiting.get(cursor);
    if (position === undefined || --position.scans > 0) return;
    this.#take(cursor);
    this.#passed.set(cursor, position.next);
    if (this.#passed.size > PASSED_MAX) this.#passed.delete(this.#oldestPassed.next().value as number);
  }

  find(cursor: number): KeyString | undefined {
    return this.#waiting.get(cursor)?.next ?? this.#passed.get(cursor);
  }

  #take(cursor: number): Position | undefined {
    const position = this.#waiting.get(cursor);
    if (position === undefined) return undefined;
    this.#waiting.delete(cursor);
    this.#freeBytes += POSITION_BYTES + position.next.length;
    return position;
  }
}

/** The cursors that this thread has returned. A hash has the same key in every keyspace. */
export const scanCursors = new ScanCursors();
