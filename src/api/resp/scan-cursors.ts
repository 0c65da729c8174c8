import { randomInt } from 'node:crypto';
import type { KeyString } from '../../kv/types.js';
import { memoryLimitBytes } from './memory.js';

/** Scans that a client may continue. With a heap of 1 GiB they may hold more than 50,000 of the longest keys. */
const WAITING_BYTES_MAX = Math.min(64 * 1024 * 1024, memoryLimitBytes() / 16);
/** What a place takes beside its key, roughly. */
const PLACE_BYTES = 200;
/** Cursors that a scan has already gone on from: for clients that ask again because an answer was lost. */
const PASSED_MAX = 10_000;
/** The first cursor is below 2^52, so that all of them are whole numbers for clients that read them as doubles. */
const BASES = 2 ** 47;
const BETWEEN_BASES = 32;

interface Place {
  readonly keyspace: string;
  readonly next: KeyString;
}

/**
 * Where scans go on. Redis' cursors are numbers, keys are not: the server remembers the key of each number. A
 * cursor may be used again, and on any connection. Numbers begin at a random one at each start of a replica: a cursor of
 * another replica, or from before a restart, is not found, instead of continuing at a wrong key.
 */
export class ScanCursors {
  /** In the order of their last use. A step of a scan takes the place of the one before: only scans count. */
  readonly #waiting = new Map<number, Place>();
  readonly #passed = new Map<number, Place>();
  #waitingBytes = 0;
  #last = randomInt(1, BASES) * BETWEEN_BASES;
  readonly #waitingBytesMax: number;

  constructor(waitingBytesMax = WAITING_BYTES_MAX) {
    this.#waitingBytesMax = waitingBytesMax;
  }

  /** The cursor behind a page. `from` is the one that the page was asked with; 0: it was the first. */
  add(keyspace: string, next: KeyString, from: number): number {
    this.pass(from);
    this.#waiting.set(++this.#last, { keyspace, next });
    this.#waitingBytes += PLACE_BYTES + next.length;
    while (this.#waitingBytes > this.#waitingBytesMax) this.#forgetOldest();
    return this.#last;
  }

  /** The scan has gone on from there, or is over. */
  pass(cursor: number): void {
    const place = this.#take(cursor);
    if (place === undefined) return;
    this.#passed.set(cursor, place);
    const [oldest] = this.#passed.keys();
    if (this.#passed.size > PASSED_MAX && oldest !== undefined) this.#passed.delete(oldest);
  }

  #take(cursor: number): Place | undefined {
    const place = this.#waiting.get(cursor);
    if (place === undefined) return undefined;
    this.#waiting.delete(cursor);
    this.#waitingBytes -= PLACE_BYTES + place.next.length;
    return place;
  }

  #forgetOldest(): void {
    const [oldest] = this.#waiting.keys();
    if (oldest !== undefined) this.#take(oldest);
  }

  find(cursor: number, keyspace: string): KeyString | undefined {
    const place = this.#waiting.get(cursor) ?? this.#passed.get(cursor);
    return place?.keyspace === keyspace ? place.next : undefined;
  }
}
