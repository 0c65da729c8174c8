import type { CheckpointMark } from '../storage.js';
import { PairCursor } from './pair-cursor.js';
import { higher, TOMBSTONE } from './record.js';
import { lookUp, tablesOf, type Run } from './run.js';
import type { Table } from './table.js';
import type { Loan } from '../../kv/records.js';

export type Pair = readonly [key: string, value: Uint8Array];

export interface VersionContent {
  readonly mark: CheckpointMark | null;
  /** The runs, newest first. A run that does not change keeps its identity from version to version. */
  readonly runs: readonly Run[];
}

/** An immutable state of a store, as one manifest describes it. */
export class Version implements VersionContent {
  readonly mark: CheckpointMark | null;
  readonly runs: readonly Run[];
  readonly tables: ReadonlySet<Table>;
  /** Size of all tables. */
  readonly bytes: number;
  /** Number of cursors, snapshots and jobs that keep this version's files from being deleted. */
  pins = 0;

  constructor({ mark, runs }: VersionContent) {
    this.mark = mark;
    this.runs = runs.filter((run) => run.length > 0);
    this.tables = tablesOf(runs);
    this.bytes = [...this.tables].reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Returns the value of `key`; without `isCopied` it is valid only until the next read. */
  get(key: string, isCopied: boolean): Uint8Array | undefined {
    const record = lookUp(this.runs, key);
    if (record === undefined || record === null || record.kind === TOMBSTONE) return undefined;
    return isCopied ? record.copyValue() : record.peekValue();
  }

  has(key: string): boolean {
    const record = lookUp(this.runs, key);
    return record !== undefined && record !== null && record.kind !== TOMBSTONE;
  }

  /** A finite bound above all keys. */
  get end(): string {
    return this.runs.reduce((end, run) => higher(end, run.at(-1)?.end ?? ''), '');
  }

  /** Iterates over the live pairs in [start, end). The caller pins the version. A borrowed value lasts one step. */
  *pairs(start: string, end: string, isReverse: boolean, loan?: Loan): Generator<Pair, void> {
    const cursor = new PairCursor(this.runs, '', [start, end], isReverse, loan, () => undefined);
    try {
      for (; cursor.key !== null; cursor.advance()) yield [cursor.key, cursor.record];
    } finally {
      cursor.close();
    }
  }
}
