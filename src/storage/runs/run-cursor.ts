import { pinHiddenClass } from '../../base/hidden-class.js';
import { higher, lower } from './record.js';
import { sliceBefore, sliceFrom, type Run, type Slice } from './run.js';
import { SparseBuffer } from './sparse-buffer.js';
import { TableRecord, WINDOW_BYTES, type Table } from './table.js';

/** Read buffers of closed cursors, since allocating one costs as much as a seek. At most 2 MiB per thread. */
const spareWindows: Uint8Array[] = [];
const SPARE_WINDOWS_MAX = 32;
const NO_WINDOW = new Uint8Array(0);

/**
 * Iterates over the records of one run in [start, end), tombstones included. A seek reads one block; the read-ahead
 * then doubles up to WINDOW_BYTES.
 */
export class RunCursor {
  /** The current record while `isValid`; its bytes last until the cursor moves. */
  readonly record = new TableRecord();
  isValid = false;
  /** The run's position among the runs of a MergeCursor; lower is newer. */
  readonly age: number;
  readonly #run: Run;
  readonly #isReverse: boolean;
  readonly #step: number;
  /** The bound at which the iteration ends. */
  readonly #limit: string;
  #sliceAt = 0;
  /** The bound at which the current slice ends, and its block. */
  #sliceLimit = '';
  #limitBlock = 0;
  /** The window holds the blocks [#windowFirst, #windowEnd) of `record.table`. */
  #window: Uint8Array = NO_WINDOW;
  #windowFirst = 0;
  #windowEnd = 0;
  #readAheadBlocks = 1;
  /** Receives the heads of large blocks; null if the cursor reads all blocks whole. */
  readonly #heads: SparseBuffer | null;
  /** The buffer that holds `record.block`: the window, or a head. */
  #bytes: Uint8Array = NO_WINDOW;
  /** The offsets of the records of `record.block`, of which `#count` are in use. */
  readonly #offsets: number[] = [];
  #count = 0;
  #position = 0;

  /** With `readsHeads`, values must be taken with `lendValue`. */
  constructor(run: Run, start: string, end: string, isReverse = false, age = 0, readsHeads = false) {
    this.#heads = readsHeads ? new SparseBuffer() : null;
    this.age = age;
    this.#run = run;
    this.#isReverse = isReverse;
    this.#step = isReverse ? -1 : 1;
    this.#limit = isReverse ? start : end;
    this.#moveTo(isReverse ? end : start);
    pinHiddenClass(this);
  }

  /**
   * Moves on to the first record from `bound` on, or in reverse to the last record below it. The current record must
   * precede that one. Unordered keys under a valid checksum would lead back, and a merge of cursors would never end.
   */
  seek(bound: string): void {
    const { record } = this;
    const [sliceAt, block, position] = [this.#sliceAt, record.block, this.#position];
    this.#moveTo(bound);
    if (!this.isValid) return;
    const distance = this.#sliceAt - sliceAt || record.block - block || this.#position - position;
    if (distance * this.#step <= 0) throw (record.table as Table).damage(record.block, 'the keys are out of order');
  }

  #moveTo(bound: string): void {
    this.#enter(this.#isReverse ? sliceBefore(this.#run, bound) : sliceFrom(this.#run, bound), bound);
  }

  advance(): void {
    this.#position += this.#step;
    if (!this.#settle()) this.#enter(this.#sliceAt + this.#step, this.#sliceLimit);
  }

  close(): void {
    this.isValid = false;
    this.record.table = null;
    this.#replaceWindow(NO_WINDOW);
    this.#heads?.release();
    this.record.heads.release();
  }

  /** Moves to the first record beyond `bound` in the slices from `sliceAt` on. */
  #enter(sliceAt: number, bound: string): void {
    const isReverse = this.#isReverse;
    const [low, high] = isReverse ? [this.#limit, bound] : [bound, this.#limit];
    this.isValid = false;
    for (let at = sliceAt; at >= 0 && at < this.#run.length && !this.isValid; at += this.#step) {
      const { end, start, table } = this.#run[at] as Slice;
      const [from, to] = [higher(start, low), lower(end, high)];
      if (from >= to) return;
      if (table.info.dataBytes === 0) continue;
      this.#sliceAt = at;
      this.#sliceLimit = isReverse ? from : to;
      this.#limitBlock = table.blockOf(this.#sliceLimit);
      this.#seekInTable(table, isReverse ? to : from);
      this.isValid = this.#settle();
    }
  }

  #seekInTable(table: Table, bound: string): void {
    const { record } = this;
    const block = table.blockOf(bound);
    if (table !== record.table || block < this.#windowFirst || block >= this.#windowEnd) {
      record.table = table;
      this.#windowFirst = this.#windowEnd = 0;
      this.#readAheadBlocks = 1;
      this.#enterBlock(table, block);
    } else if (block !== record.block) this.#enterBlock(table, block);
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      record.read(this.#bytes, this.#offsets[middle] as number);
      if (record.compareTo(bound) < 0) low = middle + 1;
      else high = middle;
    }
    this.#position = this.#isReverse ? low - 1 : low;
  }

  /** Reads the record at the position, in the next block if need be. Returns false at the end of the slice. */
  #settle(): boolean {
    const { record } = this;
    if (this.#position < 0 || this.#position >= this.#count) {
      if (record.block === this.#limitBlock) return false;
      this.#enterBlock(record.table as Table, record.block + this.#step);
      this.#position = this.#isReverse ? this.#count - 1 : 0;
    }
    record.read(this.#bytes, this.#offsets[this.#position] as number);
    return record.block !== this.#limitBlock || record.compareTo(this.#sliceLimit) < 0 !== this.#isReverse;
  }

  #enterBlock(table: Table, block: number): void {
    this.record.isHead = this.#hasHead(table, block);
    if (this.record.isHead) {
      this.#bytes = table.readHead(block, this.#heads as SparseBuffer);
      this.#offsets[0] = 0;
      this.#count = 1;
    } else this.#enterWholeBlock(table, block);
    this.record.block = block;
  }

  #hasHead(table: Table, block: number): boolean {
    return this.#heads !== null && table.hasHead(block);
  }

  #enterWholeBlock(table: Table, block: number): void {
    if (block < this.#windowFirst || block >= this.#windowEnd) this.#fillWindow(table, block);
    const { index } = table;
    const window = this.#window;
    const base = index.blockStart(this.#windowFirst);
    const [from, end] = [index.blockStart(block) - base, index.blockStart(block + 1) - base];
    const bytes = window.subarray(from, end);
    table.verify(block, bytes);
    if (this.#heads !== null) table.noteHead(block, bytes);
    let count = 0;
    for (let at = from; at < end; at = table.recordEnd(block, window, at, end)) this.#offsets[count++] = at;
    this.#count = count;
    this.#bytes = window;
  }

  #fillWindow(table: Table, block: number): void {
    const { index } = table;
    const bytesTo = (last: number): number => {
      return index.blockStart(Math.max(block, last) + 1) - index.blockStart(Math.min(block, last));
    };
    let last = block;
    for (let blocks = 1; blocks < this.#readAheadBlocks && last !== this.#limitBlock; blocks++) {
      if (bytesTo(last + this.#step) > WINDOW_BYTES || this.#hasHead(table, last + this.#step)) break;
      last += this.#step;
    }
    this.#readAheadBlocks = 2 * (Math.abs(last - block) + 1);
    const length = bytesTo(last);
    if (length > this.#window.length) {
      const spare = length <= WINDOW_BYTES ? spareWindows.pop() : undefined;
      this.#replaceWindow(spare ?? new Uint8Array(Math.max(length, WINDOW_BYTES)));
    }
    this.#windowFirst = Math.min(block, last);
    this.#windowEnd = Math.max(block, last) + 1;
    table.read(this.#window.subarray(0, length), index.blockStart(this.#windowFirst));
  }

  #replaceWindow(window: Uint8Array): void {
    if (this.#window.length === WINDOW_BYTES && spareWindows.length < SPARE_WINDOWS_MAX)
      spareWindows.push(this.#window);
    this.#window = window;
  }
}
