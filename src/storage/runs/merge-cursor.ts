import { successor, TOMBSTONE, type Span } from './record.js';
import { RunCursor } from './run-cursor.js';
import { firstRange, lastRange, type Run } from './run.js';
import type { TableRecord } from './table.js';

/** The next range tombstone of one run in the direction of the iteration; null once there is none. */
interface NextRange {
  readonly run: Run;
  readonly age: number;
  span: Span | null;
}

/**
 * Iterates over the newest record of each key in [start, end), point tombstones included. Records under a range
 * tombstone are skipped by one seek per run, however many they are.
 */
export class MergeCursor {
  /** The current record, whose bytes last until the cursor moves; null at the end. */
  record: TableRecord | null = null;
  readonly #start: string;
  readonly #end: string;
  readonly #isReverse: boolean;
  readonly #cursors: readonly RunCursor[];
  /** The valid cursors by key, then by age. Runs are few, so insertion beats a heap. */
  #order: RunCursor[] = [];
  readonly #ranges: NextRange[] = [];

  constructor(runs: readonly Run[], start: string, end: string, isReverse = false, readsHeads = false) {
    this.#start = start;
    this.#end = end;
    this.#isReverse = isReverse;
    this.#cursors = runs.map((run, age) => new RunCursor(run, start, end, isReverse, age, readsHeads));
    for (const [age, run] of runs.slice(0, -1).entries()) {
      const span = isReverse ? lastRange(run, start, end) : firstRange(run, start, end);
      if (span !== null) this.#ranges.push({ run, age, span });
    }
    this.#sort();
    this.#settle();
  }

  advance(): void {
    const order = this.#order;
    const { record } = order[0] as RunCursor;
    while (order.length > 1 && (order[1] as RunCursor).record.compare(record) === 0) this.#advanceAt(1);
    this.#advanceAt(0);
    this.#settle();
  }

  /** Moves on to the first record from `bound` on, or in reverse below it. The cursor never moves back. */
  skipTo(bound: string): void {
    this.#skipOlder(-1, bound);
    this.#settle();
  }

  /** Advances over point tombstones, and returns the current record. */
  skipTombstones(): TableRecord | null {
    while (this.record !== null && this.record.kind === TOMBSTONE) this.advance();
    return this.record;
  }

  close(): void {
    for (const cursor of this.#cursors) cursor.close();
  }

  #advanceAt(from: number): void {
    const order = this.#order;
    const cursor = order[from] as RunCursor;
    cursor.advance();
    if (!cursor.isValid) return void order.splice(from, 1);
    let at = from;
    for (; at + 1 < order.length && this.#compare(order[at + 1] as RunCursor, cursor) < 0; at++) {
      order[at] = order[at + 1] as RunCursor;
    }
    order[at] = cursor;
  }

  #compare(left: RunCursor, right: RunCursor): number {
    const order = left.record.compare(right.record);
    if (order === 0) return left.age - right.age;
    return this.#isReverse ? -order : order;
  }

  #sort(): void {
    this.#order = this.#cursors.filter(({ isValid }) => isValid).sort((left, right) => this.#compare(left, right));
  }

  /** True if the iteration reaches `record` before it crosses `bound`. */
  #isBefore(record: TableRecord, bound: string): boolean {
    return record.compareTo(bound) < 0 !== this.#isReverse;
  }

  #skipOlder(age: number, bound: string): void {
    for (const cursor of this.#order) if (cursor.age > age && this.#isBefore(cursor.record, bound)) cursor.seek(bound);
    this.#sort();
  }

  #settle(): void {
    while (this.#order.length > 0) {
      const first = this.#order[0] as RunCursor;
      this.record = first.record;
      if (this.#ranges.length === 0 || !this.#skipIfHidden(first)) return;
    }
    this.record = null;
  }

  /** If a newer run's range tombstone hides the cursor's record, moves all older runs beyond that range. */
  #skipIfHidden({ age, record }: RunCursor): boolean {
    const near = this.#isReverse ? 1 : 0;
    const far = this.#isReverse ? 0 : 1;
    for (const next of this.#ranges) {
      if (next.age >= age) break;
      if (next.span !== null && !this.#isBefore(record, next.span[far])) {
        const { key } = record;
        next.span = this.#isReverse
          ? lastRange(next.run, this.#start, successor(key))
          : firstRange(next.run, key, this.#end);
      }
      if (next.span === null || this.#isBefore(record, next.span[near])) continue;
      this.#skipOlder(next.age, next.span[far]);
      return true;
    }
    return false;
  }
}
