import { byteAt, latin1Write, readVarint, varintSize, writeVarint } from '../../../native-like/bytes/index.js';
import { assert } from '../../base/assert.js';
import { copyBytes } from '../byte-writer.js';
import { recentString } from '../recent-strings.js';
import type { RecordRange, SubKey, SubRecord } from './collection.js';
import type { PairSpans } from './element-sink.js';

/** A changed record, which takes the place of the stored bytes [from, to). A null value is a deletion. */
interface Change {
  readonly subKey: SubKey;
  value: Uint8Array | null;
  readonly from: number;
  readonly to: number;
}

const NO_CHANGES: readonly Change[] = [];

/**
 * The records of a small collection: the immutable bytes that its key's value holds, and the changes of the current
 * call. The bytes are searched in place, and copied once when the call ends.
 *
 *     record := varint sub-key length | sub-key | varint value length | value        in the order of the sub-keys
 */
export class PackedRecords {
  /** The offset of the record that is being read. */
  at = 0;
  /** The size of the records with their changes. */
  bytes: number;
  readonly #source: Uint8Array;
  readonly #start: number;
  readonly #end: number;
  /** The changes in the order of their sub-keys; null until the first. */
  #changes: Change[] | null = null;
  /** The last sub-key that `#seek` was given, and the offsets of its stored record: most writes follow a read. */
  #sought: SubKey | null = null;
  #from = 0;
  #valueAt = 0;
  #to = 0;

  constructor(source: Uint8Array, start: number, end: number) {
    this.#source = source;
    this.#start = start;
    this.#end = end;
    this.bytes = end - start;
  }

  get(subKey: SubKey): Uint8Array | null {
    const changed = this.#changeOf(subKey);
    if (changed !== null) return changed.value;
    this.#seek(subKey);
    return this.#from === this.#to ? null : this.#source.subarray(this.#valueAt, this.#to);
  }

  set(subKey: SubKey, value: Uint8Array | null): void {
    const changed = this.#changeOf(subKey);
    this.bytes += sizeOf(subKey, value);
    if (changed !== null) {
      this.bytes -= sizeOf(subKey, changed.value);
      changed.value = value;
      return;
    }
    this.#seek(subKey);
    this.bytes -= this.#to - this.#from;
    const change = { subKey, value, from: this.#from, to: this.#to };
    if (this.#changes === null) this.#changes = [change];
    else {
      const changes = this.#changes;
      const rank = rankIn(changes, subKey);
      for (let at = changes.length; at > rank; at--) changes[at] = changes[at - 1] as Change;
      changes[rank] = change;
    }
  }

  #changeOf(subKey: SubKey): Change | null {
    const changes = this.#changes;
    if (changes === null) return null;
    const rank = rankIn(changes, subKey);
    return rank < changes.length && (changes[rank] as Change).subKey === subKey ? (changes[rank] as Change) : null;
  }

  scan({ end, limit, reverse, start }: RecordRange): SubRecord[] {
    const source = this.#source;
    const records: SubRecord[] = [];
    this.#seek(start);
    this.at = this.#from;
    const needed = reverse === true ? Number.POSITIVE_INFINITY : limit;
    while (this.at < this.#end && records.length < needed) {
      const keyBytes = readVarint(source, this);
      const subKey = recentString(source, this.at, (this.at += keyBytes));
      if (end !== null && subKey >= end) break;
      const valueBytes = readVarint(source, this);
      const value = source.subarray(this.at, (this.at += valueBytes));
      if (this.#changeOf(subKey) === null) records.push([subKey, value]);
    }
    if (this.#changes !== null) {
      for (const { subKey, value } of this.#changes) {
        if (value !== null && subKey >= start && (end === null || subKey < end)) records.push([subKey, value]);
      }
      records.sort(([one], [other]) => (one < other ? -1 : 1));
    }
    if (reverse === true) records.reverse();
    return records.length > limit ? records.slice(0, limit) : records;
  }

  /** See Collection.visit. */
  visit(prefix: number, onRecord: (record: PairSpans) => void): void {
    assert(this.#changes === null, 'only a read visits records');
    const source = this.#source;
    for (this.at = this.#start; this.at < this.#end;) {
      const keyBytes = readVarint(source, this);
      const keyStart = this.at;
      const keyEnd = (this.at += keyBytes);
      const valueBytes = readVarint(source, this);
      const valueStart = this.at;
      const valueEnd = (this.at += valueBytes);
      if (source[keyStart] === prefix) onRecord({ key: source, keyStart, keyEnd, value: source, valueStart, valueEnd });
    }
  }

  /** Writes the records with their changes into the `bytes` bytes from `start` on. */
  write(target: Uint8Array, start: number): void {
    const source = this.#source;
    let at = start;
    let copied = this.#start;
    for (const { from, subKey, to, value } of this.#changes ?? NO_CHANGES) {
      at = copyBytes(target, at, source, copied, from);
      copied = to;
      if (value === null) continue;
      at = latin1Write(target, writeVarint(target, at, subKey.length), subKey);
      at = copyBytes(target, writeVarint(target, at, value.length), value, 0, value.length);
    }
    copyBytes(target, at, source, copied, this.#end);
  }

  /** Finds the stored record of `subKey`. If there is none, its range is empty and lies before the next record. */
  #seek(subKey: SubKey): void {
    if (subKey === this.#sought) return;
    this.#sought = subKey;
    const source = this.#source;
    for (this.at = this.#from = this.#start; this.at < this.#end; this.#from = this.at) {
      const keyBytes = readVarint(source, this);
      const order = compare(source, this.at, keyBytes, subKey);
      if (order > 0) break;
      this.at += keyBytes;
      const valueBytes = readVarint(source, this);
      this.#valueAt = this.at;
      this.#to = this.at += valueBytes;
      if (order === 0) return;
    }
    this.#to = this.#from;
  }
}

function sizeOf({ length }: SubKey, value: Uint8Array | null): number {
  return value === null ? 0 : varintSize(length) + length + varintSize(value.length) + value.length;
}

/** The number of changes with sub-keys below `subKey`. */
function rankIn(changes: readonly Change[], subKey: SubKey): number {
  let low = 0;
  for (let high = changes.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((changes[middle] as Change).subKey < subKey) low = middle + 1;
    else high = middle;
  }
  return low;
}

function compare(source: Uint8Array, start: number, length: number, text: string): number {
  const common = Math.min(length, text.length);
  for (let at = 0; at < common; at++) {
    const difference = (source[start + at] as number) - byteAt(text, at);
    if (difference !== 0) return difference;
  }
  return length - text.length;
}
