import type { CheckpointMark, CheckpointReader } from '../storage.js';
import { MergeCursor } from './merge-cursor.js';
import { higher, lower, successor, TOMBSTONE, UNBOUNDED } from './record.js';
import { firstRange, lastRange, lookUp, tablesOf, type Run } from './run.js';
import type { Table } from './table.js';
import type { Loan } from '../../kv/records.js';

export type Pair = readonly [key: string, value: Uint8Array];

/** A read-only checkpoint in another format, which lies below all runs until it has been copied into one. */
export interface BottomLayer extends CheckpointReader {
  readonly mark: CheckpointMark | null;
  readonly bytes: number;
  close(): Promise<void>;
  /** Closes and deletes the layer; called once neither the durable manifest nor a cursor needs it. */
  remove(): Promise<void>;
}

export interface VersionContent {
  readonly mark: CheckpointMark | null;
  /** The runs, newest first. A run that does not change keeps its identity from version to version. */
  readonly runs: readonly Run[];
  readonly bottom: BottomLayer | null;
}

/** An immutable state of a store, as one manifest describes it. */
export class Version implements VersionContent {
  readonly mark: CheckpointMark | null;
  readonly runs: readonly Run[];
  readonly bottom: BottomLayer | null;
  readonly tables: ReadonlySet<Table>;
  /** Size of all tables and of the bottom layer. */
  readonly bytes: number;
  /** Number of cursors, snapshots and jobs that keep this version's files from being deleted. */
  pins = 0;

  constructor({ bottom, mark, runs }: VersionContent) {
    this.mark = mark;
    this.runs = runs.filter((run) => run.length > 0);
    this.bottom = bottom;
    this.tables = tablesOf(runs);
    this.bytes = [...this.tables].reduce((sum, { bytes }) => sum + bytes, bottom?.bytes ?? 0);
  }

  /** Returns the value of `key`; without `isCopied` it is valid only until the next read. */
  get(key: string, isCopied: boolean): Uint8Array | undefined {
    const record = lookUp(this.runs, key);
    if (record === undefined) return this.bottom?.get(key);
    if (record === null || record.kind === TOMBSTONE) return undefined;
    return isCopied ? record.copyValue() : record.peekValue();
  }

  has(key: string): boolean {
    const record = lookUp(this.runs, key);
    if (record === undefined) return this.bottom?.has(key) === true;
    return record !== null && record.kind !== TOMBSTONE;
  }

  /** A finite bound above all keys. */
  get end(): string {
    const [last] = this.bottom?.range('', null, true) ?? [];
    return this.runs.reduce((end, run) => higher(end, run.at(-1)?.end ?? ''), last ? successor(last[0]) : '');
  }

  /** Iterates over the live pairs in [start, end). The caller pins the version. A borrowed value lasts one step. */
  *pairs(start: string, end: string, isReverse: boolean, loan?: Loan): Generator<Pair, void> {
    const cursor = new MergeCursor(this.runs, start, end, isReverse);
    try {
      if (this.bottom !== null) {
        for (const pair of this.#visiblePairs(this.bottom, start, end, isReverse)) {
          for (let record = cursor.skipTombstones(); record !== null; record = cursor.skipTombstones()) {
            if (record.compareTo(pair[0]) > 0 !== isReverse) break;
            yield [record.key, record.copyValue()];
            cursor.advance();
          }
          yield pair;
        }
      }
      for (let record = cursor.skipTombstones(); record !== null; record = cursor.skipTombstones()) {
        const { key } = record;
        if (loan?.mayOmit?.(key) !== true)
          yield [key, loan === undefined ? record.copyValue() : record.lendValue(loan)];
        cursor.advance();
      }
    } finally {
      cursor.close();
    }
  }

  /** The bottom layer's pairs that no run hides. A dropped range is skipped by a new seek. */
  *#visiblePairs(bottom: BottomLayer, start: string, end: string, isReverse: boolean): Generator<Pair, void> {
    for (let [from, to] = [start, end]; from < to;) {
      let dropped: string | null = null;
      for (const pair of bottom.range(from, to === UNBOUNDED ? null : to, isReverse)) {
        const record = lookUp(this.runs, pair[0]);
        if (record === undefined) yield pair;
        if (record !== null) continue;
        [dropped] = pair;
        break;
      }
      if (dropped === null) return;
      for (const run of this.runs) {
        const range = isReverse ? lastRange(run, from, successor(dropped)) : firstRange(run, dropped, to);
        if (range === null || range[0] > dropped || range[1] <= dropped) continue;
        if (isReverse) to = lower(to, range[0]);
        else from = higher(from, range[1]);
      }
    }
  }
}
