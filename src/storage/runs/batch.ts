import {
  copyRecord,
  enlarged,
  HEADER_BYTES,
  keyEndOf,
  recordBytes,
  recordEndOf,
  RecordView,
  writeRecord,
} from './record.js';

/** Most records in a batch, so that a record's number and four key bytes fit the 53 bits of a sort key. */
const RECORDS_MAX = 2 ** 20;
/** Key bytes per sort key. Each is a digit to base 257, where 0 stands for the end of the key. */
const DIGITS = 4;
const BASE = 257;
/** Growth factor of a batch's buffer. V8 counts unused capacity too, and answers a large step with a full collection. */
const GROWTH = 2;
/** Capacity relative to the expected size, or to the limit, which the last record exceeds. */
const SPARE = 1.125;

/** Changes in the order of their arrival, encoded in one buffer that moves to the flush job without a copy. */
export class Batch {
  readonly #bytesMax: number;
  #buffer: Uint8Array<ArrayBuffer>;
  #length = 0;
  #records = 0;

  constructor(bytesMax: number, expectedBytes = 0) {
    this.#bytesMax = bytesMax;
    this.#buffer = new Uint8Array(Math.ceil(SPARE * Math.min(expectedBytes, bytesMax)));
  }

  get isFull(): boolean {
    return this.#length >= this.#bytesMax || this.#records >= RECORDS_MAX;
  }

  get content(): Uint8Array<ArrayBuffer> {
    return this.#buffer.subarray(0, this.#length);
  }

  add(key: string, value: Uint8Array | null): void {
    this.#reserve(recordBytes(key, value));
    this.#length = writeRecord(this.#buffer, this.#length, key, value);
  }

  addRecord(record: RecordView): void {
    this.#reserve(record.end - record.at);
    this.#length = copyRecord(this.#buffer, this.#length, record);
  }

  #reserve(bytes: number): void {
    this.#records++;
    const needed = this.#length + bytes;
    if (needed <= this.#buffer.length) return;
    const capacity = Math.max(needed, Math.min(GROWTH * needed, SPARE * this.#bytesMax));
    this.#buffer = enlarged(this.#buffer, this.#length, Math.ceil(capacity));
  }
}

/** Iterates over the last record of each key of a batch, in ascending key order. */
export class BatchCursor {
  /** The current record; null at the end. */
  record: RecordView | null = new RecordView();
  readonly #content: Uint8Array;
  readonly #offsets: Int32Array;
  #position = -1;

  constructor(content: Uint8Array) {
    this.#content = content;
    this.#offsets = new BatchSorter(content).sort();
    this.advance();
  }

  advance(): void {
    if (++this.#position < this.#offsets.length)
      this.record?.read(this.#content, this.#offsets[this.#position] as number);
    else this.record = null;
  }
}

/** The entries [from, end), whose keys share their first `depth` bytes. */
interface Group {
  readonly from: number;
  readonly end: number;
  readonly depth: number;
}

/**
 * Sorts by four key bytes at a time, as numbers in a typed array, and repeats that within each group of equal prefixes.
 * A comparison function would visit each record some 30 times, mostly with a cache miss.
 */
class BatchSorter {
  readonly #content: Uint8Array;
  /** The offset of each record, by its number. */
  readonly #offsets: Int32Array;
  /** Sort key × RECORDS_MAX + record number; -1 for a record that a later one replaces. */
  readonly #entries: Float64Array;

  constructor(content: Uint8Array) {
    this.#content = content;
    this.#offsets = new Int32Array(recordOffsets(content));
    this.#entries = new Float64Array(this.#offsets.length).map((_, number) => number);
  }

  /** The offsets of the last record of each key, in key order. */
  sort(): Int32Array {
    const groups: Group[] = this.#entries.length > 1 ? [{ from: 0, end: this.#entries.length, depth: 0 }] : [];
    for (let group = groups.pop(); group !== undefined; group = groups.pop()) {
      const { end, from } = group;
      const depth = this.#commonBytes(group);
      if (!this.#assignSortKeys(from, end, depth)) this.#entries.subarray(from, end).sort();
      this.#divide(from, end, depth + DIGITS, groups);
    }
    return this.#remainingOffsets();
  }

  /** The length of the prefix that all keys of a group share. */
  #commonBytes({ depth, end, from }: Group): number {
    const content = this.#content;
    const first = this.#offsetAt(from) + HEADER_BYTES;
    let common = keyEndOf(content, first - HEADER_BYTES) - first;
    for (let at = from + 1; at < end && common > depth; at++) {
      const other = this.#offsetAt(at) + HEADER_BYTES;
      const limit = Math.min(common, keyEndOf(content, other - HEADER_BYTES) - other);
      common = depth;
      while (common < limit && content[first + common] === content[other + common]) common++;
    }
    return common;
  }

  /** Gives the entries the sort keys of their key bytes from `depth` on. Returns true if they already ascend. */
  #assignSortKeys(from: number, end: number, depth: number): boolean {
    const content = this.#content;
    const entries = this.#entries;
    let isSorted = true;
    for (let at = from; at < end; at++) {
      const number = recordNumber(entries[at] as number);
      const offset = this.#offsets[number] as number;
      const keyEnd = keyEndOf(content, offset);
      let prefix = 0;
      for (let byte = offset + HEADER_BYTES + depth, digit = 0; digit < DIGITS; byte++, digit++) {
        prefix = prefix * BASE + (byte < keyEnd ? (content[byte] as number) + 1 : 0);
      }
      entries[at] = prefix * RECORDS_MAX + number;
      if (at > from && (entries[at] as number) < (entries[at - 1] as number)) isSorted = false;
    }
    return isSorted;
  }

  /** Adds the groups of equal sort keys to `groups`. Keys that have ended are equal, and the last record wins. */
  #divide(from: number, end: number, depth: number, groups: Group[]): void {
    const entries = this.#entries;
    for (let first = from, next = from + 1; first < end; first = next++) {
      const prefix = Math.floor((entries[first] as number) / RECORDS_MAX);
      while (next < end && (entries[next] as number) < (prefix + 1) * RECORDS_MAX) next++;
      if (next - first === 1) continue;
      if (prefix % BASE === 0) entries.fill(-1, first, next - 1);
      else groups.push({ from: first, end: next, depth });
    }
  }

  #remainingOffsets(): Int32Array {
    const sorted = new Int32Array(this.#entries.length);
    let count = 0;
    for (let at = 0; at < sorted.length; at++) if (this.#entries[at] !== -1) sorted[count++] = this.#offsetAt(at);
    return sorted.subarray(0, count);
  }

  #offsetAt(entry: number): number {
    return this.#offsets[recordNumber(this.#entries[entry] as number)] as number;
  }
}

function recordOffsets(content: Uint8Array): number[] {
  const offsets: number[] = [];
  for (let at = 0; at < content.length; at = recordEndOf(content, at)) offsets.push(at);
  return offsets;
}

/** The low bits of an entry. The conversion to 32 bits is exact for every safe integer. */
function recordNumber(entry: number): number {
  return entry & (RECORDS_MAX - 1);
}
