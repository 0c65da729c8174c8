import type { KeyString } from '../kv/types.js';

/** The estimated heap bytes of a scan position, without its key. */
const POSITION_BYTES = 200;

export interface ScanPosition {
  /** The key at which the scan resumes. */
  readonly next: KeyString;
}

export interface ScanPositionLimits {
  /** The memory limit for unfinished scans. */
  readonly waitingBytes: number;
  /** The number of used cursors that stay valid, for clients that retry after a lost reply. */
  readonly passed: number;
}

/** Maps the numeric cursors of SCAN to positions. One long scan does not evict the positions of the others. */
export class ScanPositions<Position extends ScanPosition> {
  /** The latest cursor of each unfinished scan, least recently used first. */
  readonly #waiting = new Map<number, Position>();
  readonly #passed = new Map<number, Position>();
  /** One iterator for all evictions, because a new one would first skip every deleted slot. */
  readonly #oldestPassed = this.#passed.keys();
  readonly #limits: ScanPositionLimits;
  #waitingBytes = 0;

  constructor(limits: ScanPositionLimits) {
    this.#limits = limits;
  }

  add(cursor: number, position: Position): void {
    this.#take(cursor);
    this.#waiting.set(cursor, position);
    this.#waitingBytes += POSITION_BYTES + position.next.length;
    while (this.#waitingBytes > this.#limits.waitingBytes) this.#forgetOldest();
  }

  /** Marks a cursor as used, because its scan has continued or ended. */
  pass(cursor: number): void {
    const position = this.#take(cursor);
    if (position === undefined) return;
    this.#passed.set(cursor, position);
    if (this.#passed.size > this.#limits.passed) this.#passed.delete(this.#oldestPassed.next().value as number);
  }

  find(cursor: number): Position | undefined {
    return this.#waiting.get(cursor) ?? this.#passed.get(cursor);
  }

  #take(cursor: number): Position | undefined {
    const position = this.#waiting.get(cursor);
    if (position === undefined) return undefined;
    this.#waiting.delete(cursor);
    this.#waitingBytes -= POSITION_BYTES + position.next.length;
    return position;
  }

  #forgetOldest(): void {
    const [oldest] = this.#waiting.keys();
    if (oldest !== undefined) this.#take(oldest);
  }
}
