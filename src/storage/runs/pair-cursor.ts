import { latin1Slice } from '../../../native-like/bytes/index.js';
import { assert } from '../../base/assert.js';
import type { Loan, RecordCursor } from '../../kv/records.js';
import { MergeCursor } from './merge-cursor.js';
import { HEADER_BYTES, type Span } from './record.js';
import type { Run } from './run.js';
import { readsHeads } from './table.js';

const NO_VALUE = new Uint8Array(0);

/**
 * Iterates over the live pairs of some runs. The keys are made without their common prefix, because V8 compares and
 * hashes the slice of a string several times slower than a flat string.
 */
export class PairCursor implements RecordCursor {
  key: string | null = null;
  record: Uint8Array = NO_VALUE;
  readonly #merge: MergeCursor;
  readonly #prefix: string;
  readonly #loan: Loan | undefined;
  #onClosed: (() => void) | null;

  /** `onClosed` is called once: at the end of the span, at an error, or by `close`. */
  constructor(
    runs: readonly Run[],
    prefix: string,
    [start, end]: Span,
    isReverse: boolean,
    loan: Loan | undefined,
    onClosed: () => void,
  ) {
    this.#prefix = prefix;
    this.#loan = loan;
    this.#onClosed = onClosed;
    try {
      this.#merge = new MergeCursor(runs, start, end, isReverse, readsHeads(loan));
    } catch (error) {
      onClosed();
      throw error;
    }
    this.#move(false);
  }

  advance(): void {
    this.#move(true);
  }

  close(): void {
    const onClosed = this.#onClosed;
    this.key = this.#onClosed = null;
    if (onClosed === null) return;
    this.#merge.close();
    onClosed();
  }

  #move(leavesRecord: boolean): void {
    const merge = this.#merge;
    const loan = this.#loan;
    const prefix = this.#prefix;
    try {
      if (leavesRecord) merge.advance();
      for (let record = merge.skipTombstones(); record !== null; record = merge.skipTombstones()) {
        const { bytes, keyEnd } = record;
        let at = record.at + HEADER_BYTES;
        for (let index = 0; index < prefix.length; index++)
          assert(at < keyEnd && bytes[at++] === prefix.charCodeAt(index), 'the range holds records of its prefix only');
        const key = latin1Slice(bytes, at, keyEnd);
        if (loan?.mayOmit?.(key) !== true) {
          this.key = key;
          this.record = loan === undefined ? record.copyValue() : record.lendValue(loan);
          return;
        }
        merge.advance();
      }
    } catch (error) {
      this.close();
      throw error;
    }
    this.close();
  }
}
