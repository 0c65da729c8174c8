import { byteAt, latin1Slice, latin1Write } from '../../../native-like/bytes/index.js';
import { assert } from '../../base/assert.js';

/**
 * A record has the same encoding in a batch and in a table, so that flushes and merges copy it whole (little endian):
 *
 *     record := u16 key bytes | u32 (value bytes × 4 + kind) | key | value
 *
 * The highest bit of the second field is bit 16 of the key's length.
 */
export const HEADER_BYTES = 6;
export const PLAIN = 0;
/** The kind of a record whose value is a Snappy block. */
export const COMPRESSED = 1;
export const TOMBSTONE = 2;

/** Longest key: twice the longest that a state machine stores. */
export const KEY_BYTES_MAX = 2 ** 17 - 1;
/** Longest value whose length fits the header. */
const VALUE_BYTES_MAX = 2 ** 29 - 1;
/** A bound above all keys, since keys are byte strings. It is compared, but never stored. */
export const UNBOUNDED = '\u0100';

/** The keys in [start, end). */
export type Span = readonly [start: string, end: string];

const NO_BYTES = new Uint8Array(0);

/** A reusable view of one encoded record. */
export class RecordView {
  bytes: Uint8Array = NO_BYTES;
  /** Offset of the header; the key follows it. */
  at = 0;
  keyEnd = 0;
  end = 0;
  kind = PLAIN;

  /** Points the view at the record at `at`. */
  read(bytes: Uint8Array, at: number): void {
    const word = valueWord(bytes, at);
    this.bytes = bytes;
    this.at = at;
    this.keyEnd = keyEndOf(bytes, at);
    this.end = this.keyEnd + (word >>> 2);
    this.kind = word & 3;
  }

  get key(): string {
    return latin1Slice(this.bytes, this.at + HEADER_BYTES, this.keyEnd);
  }

  /** Negative, zero or positive as this record's key is below, equal to or above that of `other`. */
  compare(other: RecordView): number {
    const { at, bytes, keyEnd } = other;
    return compareBytes(this.bytes, this.at + HEADER_BYTES, this.keyEnd, bytes, at + HEADER_BYTES, keyEnd);
  }

  /** Like `compare`, against a byte string. */
  compareTo(key: string): number {
    const { bytes } = this;
    const from = this.at + HEADER_BYTES;
    const length = this.keyEnd - from;
    const common = Math.min(length, key.length);
    for (let at = 0; at < common; at++) {
      const difference = (bytes[from + at] as number) - byteAt(key, at);
      if (difference !== 0) return difference;
    }
    return length - key.length;
  }
}

export function keyEndOf(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
  return at + HEADER_BYTES + (low | (((bytes[at + 5] as number) & 0x80) << 9));
}

export function recordEndOf(bytes: Uint8Array, at: number): number {
  return keyEndOf(bytes, at) + (valueWord(bytes, at) >>> 2);
}

function valueWord(bytes: Uint8Array, at: number): number {
  const low = (bytes[at + 2] as number) | ((bytes[at + 3] as number) << 8);
  return low | ((bytes[at + 4] as number) << 16) | (((bytes[at + 5] as number) & 0x7f) << 24);
}

export function recordBytes(key: string, value: Uint8Array | null): number {
  return HEADER_BYTES + key.length + (value === null ? 0 : value.length);
}

/** Encodes a record at `at`, where there must be room, and returns its end. A null value makes a tombstone. */
export function writeRecord(
  target: Uint8Array,
  at: number,
  key: string,
  value: Uint8Array | null,
  kind = PLAIN,
): number {
  assert(key.length > 0 && key.length <= KEY_BYTES_MAX, 'a key is neither empty nor too long');
  assert(value === null || value.length <= VALUE_BYTES_MAX, 'a value fits its header');
  const word = value === null ? TOMBSTONE : value.length * 4 + kind;
  target[at] = key.length;
  target[at + 1] = key.length >>> 8;
  target[at + 2] = word;
  target[at + 3] = word >>> 8;
  target[at + 4] = word >>> 16;
  target[at + 5] = (word >>> 24) | ((key.length >>> 16) << 7);
  const keyEnd = latin1Write(target, at + HEADER_BYTES, key);
  if (value === null) return keyEnd;
  target.set(value, keyEnd);
  return keyEnd + value.length;
}

/** Size up to which a loop copies a record faster than a view and a native call do. */
const LOOP_BYTES_MAX = 48;

/** Copies a record to `at`, where there must be room, and returns its end. */
export function copyRecord(target: Uint8Array, at: number, { bytes, at: from, end }: RecordView): number {
  const length = end - from;
  if (length > LOOP_BYTES_MAX) target.set(bytes.subarray(from, end), at);
  else for (let offset = 0; offset < length; offset++) target[at + offset] = bytes[from + offset] as number;
  return at + length;
}

/** Returns a buffer of `capacity` bytes that starts with the first `usedBytes` of `bytes`. */
export function enlarged(bytes: Uint8Array, usedBytes: number, capacity: number): Uint8Array<ArrayBuffer> {
  const larger = new Uint8Array(capacity);
  larger.set(bytes.subarray(0, usedBytes));
  return larger;
}

export function compareBytes(
  left: Uint8Array,
  leftFrom: number,
  leftEnd: number,
  right: Uint8Array,
  rightFrom: number,
  rightEnd: number,
): number {
  const leftLength = leftEnd - leftFrom;
  const rightLength = rightEnd - rightFrom;
  const common = leftLength < rightLength ? leftLength : rightLength;
  for (let at = 0; at < common; at++) {
    const difference = (left[leftFrom + at] as number) - (right[rightFrom + at] as number);
    if (difference !== 0) return difference;
  }
  return leftLength - rightLength;
}

/** The lowest key above `key`. */
export function successor(key: string): string {
  return `${key}\0`;
}

export function lower(left: string, right: string): string {
  return left < right ? left : right;
}

export function higher(left: string, right: string): string {
  return left > right ? left : right;
}

/** Converts a caller's bounds. Cutting a bound one byte beyond the longest key leaves the same keys inside. */
export function spanOf(start: string, end: string | null): Span {
  return [start.slice(0, KEY_BYTES_MAX + 1), end === null ? UNBOUNDED : end.slice(0, KEY_BYTES_MAX + 1)];
}

/** The parts of `spans` inside [start, end), in ascending order, with overlapping and adjacent ones joined. */
export function unite(spans: Iterable<Span>, start: string, end: string): Span[] {
  const clipped: [string, string][] = [];
  for (const span of spans) {
    const [from, to] = [higher(span[0], start), lower(span[1], end)];
    if (from < to) clipped.push([from, to]);
  }
  clipped.sort(([left], [right]) => (left < right ? -1 : left > right ? 1 : 0));
  const united: [string, string][] = [];
  for (const span of clipped) {
    const last = united.at(-1);
    if (last !== undefined && span[0] <= last[1]) last[1] = higher(last[1], span[1]);
    else united.push(span);
  }
  return united;
}
