import { randomInt } from 'node:crypto';
import { ScanPositions, type ScanPosition } from '../../commands/scan-positions.js';
import type { KeyString } from '../../kv/types.js';
import { memoryLimitBytes } from './memory.js';

/** The memory limit for unfinished scans. With a heap of 1 GiB it admits over 50,000 scans at keys of 1 KiB. */
const WAITING_BYTES_MAX = Math.min(64 * 1024 * 1024, memoryLimitBytes() / 16);
const PASSED_MAX = 10_000;
/** The first cursor is below 2^52, so that clients which parse cursors as doubles get them exactly. */
const BASES = 2 ** 47;
const BETWEEN_BASES = 32;

/**
 * The cursors of SCAN as a plain request. A cursor may be reused, on any connection. Numbering starts at a random base,
 * so a cursor from another replica or from before a restart is refused instead of resuming at a wrong key.
 */
export class ScanCursors {
  readonly #positions: ScanPositions<ScanPosition & { readonly keyspace: string }>;
  #last = randomInt(1, BASES) * BETWEEN_BASES;

  constructor(waitingBytes = WAITING_BYTES_MAX) {
    this.#positions = new ScanPositions({ waitingBytes, passed: PASSED_MAX });
  }

  /** Creates the cursor that follows a page. `from` is the cursor of that page's request, or 0. */
  add(keyspace: string, next: KeyString, from: number): number {
    this.pass(from);
    this.#positions.add(++this.#last, { keyspace, next });
    return this.#last;
  }

  /** Marks a cursor as used, because its scan has continued or ended. */
  pass(cursor: number): void {
    this.#positions.pass(cursor);
  }

  find(cursor: number, keyspace: string): KeyString | undefined {
    const position = this.#positions.find(cursor);
    return position?.keyspace === keyspace ? position.next : undefined;
  }
}
