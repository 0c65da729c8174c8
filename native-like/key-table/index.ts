import { byteAt, latin1Slice, latin1Write } from '../bytes/index.js';

/** The longest key that a table holds. A probe for a longer one finds nothing. */
export const KEY_BYTES_MAX = 2 ** 17 - 1;

const FIRST_ENTRIES = 4;
const FIRST_KEY_BYTES = 64;
/** Up to this length a copy loop beats TypedArray.set with its view. */
const COPY_LOOP_BYTES = 48;
/** Up to this length a loop converts a text faster than a check and a native call. */
const TEXT_LOOP_CHARS = 256;
const WIDE_CHAR = /[\u0100-\uffff]/;
/** The number of entries up to which insertion sort beats partitioning. */
const INSERTION_SORT_ENTRIES = 8;
/** The entries that a sort partitions between two progress reports. */
const PROGRESS_STEPS = 16_384;

interface Pace {
  steps: number;
  readonly onProgress: (() => void) | undefined;
}

// The hash is keyed per thread, so that clients cannot choose colliding keys. No result depends on the secret.
const SECRET_0 = (Math.random() * 2 ** 32) | 0;
const SECRET_1 = (Math.random() * 2 ** 32) | 0;

/** HalfSipHash-1-3 (Aumasson and Bernstein) of bytes [start, end). */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let v0 = SECRET_0;
  let v1 = SECRET_1;
  let v2 = SECRET_0 ^ 0x6c796765;
  let v3 = SECRET_1 ^ 0x74656462;
  const words = (end - start) >>> 2;
  for (let round = 0, at = start; round < words + 4; round++, at += 4) {
    let word = 0;
    if (round < words) {
      word =
        (bytes[at] as number) |
        ((bytes[at + 1] as number) << 8) |
        ((bytes[at + 2] as number) << 16) |
        ((bytes[at + 3] as number) << 24);
    } else if (round === words) {
      word = (end - start) << 24;
      for (let tail = at; tail < end; tail++) word |= (bytes[tail] as number) << (8 * (tail - at));
    } else if (round === words + 1) v2 ^= 0xff;
    v3 ^= word;
    v0 = (v0 + v1) | 0;
    v1 = ((v1 << 5) | (v1 >>> 27)) ^ v0;
    v0 = (v0 << 16) | (v0 >>> 16);
    v2 = (v2 + v3) | 0;
    v3 = ((v3 << 8) | (v3 >>> 24)) ^ v2;
    v0 = (v0 + v3) | 0;
    v3 = ((v3 << 7) | (v3 >>> 25)) ^ v0;
    v2 = (v2 + v1) | 0;
    v1 = ((v1 << 13) | (v1 >>> 19)) ^ v2;
    v2 = (v2 << 16) | (v2 >>> 16);
    v0 ^= word;
  }
  return (v1 ^ v3) >> 1; // 31 bits are a small integer on every platform, which V8 does not box.
}

/** A reusable search key: a range of bytes with its hash, which is computed once for any number of tables. */
export class KeyProbe {
  #scratch = new Uint8Array(FIRST_KEY_BYTES);
  #text: string | null = null;
  source: Uint8Array = this.#scratch;
  start = 0;
  /** The end of the key in `source`; before `start` for a text that no table can hold. */
  end = 0;
  hash = hashOf(this.source, 0, 0);

  /** Points the probe at bytes [start, end), which must not change while it is used. */
  setBytes(source: Uint8Array, start: number, end: number): this {
    this.#text = null;
    this.source = source;
    this.start = start;
    this.end = end;
    this.hash = hashOf(source, start, end);
    return this;
  }

  /** Points the probe at a byte string. Repeating the last one costs only a comparison. */
  setText(text: string): this {
    if (text === this.#text) return this;
    const length = Math.min(text.length, KEY_BYTES_MAX);
    if (length > this.#scratch.length) this.#scratch = new Uint8Array(2 * length);
    const scratch = this.#scratch;
    let bits = 0;
    if (length > TEXT_LOOP_CHARS && length === text.length && !WIDE_CHAR.test(text)) latin1Write(scratch, 0, text);
    else for (let at = 0; at < length; at++) bits |= scratch[at] = byteAt(text, at);
    this.setBytes(scratch, 0, length);
    if (bits > 0xff || length < text.length) this.end = -1;
    this.#text = text;
    return this;
  }

  /** The key as a byte string. */
  get text(): string {
    return (this.#text ??= latin1Slice(this.source, this.start, this.end));
  }
}

/**
 * Numbers keys in the order of their arrival, in three flat arrays: the garbage collector sees no object per key.
 * Callers keep their values in arrays by entry number. Open addressing with linear probing, at most half full.
 */
export class KeyTable {
  #size = 0;
  /** Pairs of a hash and an entry number plus one; the second is 0 in a free slot. */
  #slots = new Int32Array(4 * FIRST_ENTRIES);
  /** The key of entry `n` is `#keys[#offsets[n] .. #offsets[n + 1])`. */
  #offsets = new Int32Array(FIRST_ENTRIES + 1);
  #keys = new Uint8Array(FIRST_KEY_BYTES);

  /** The number of entries, which are numbered from 0. */
  get size(): number {
    return this.#size;
  }

  /** The total length of all keys. */
  get keyBytes(): number {
    return this.#offsets[this.#size] as number;
  }

  /** The memory of the table in bytes. */
  get bytes(): number {
    return this.#slots.byteLength + this.#offsets.byteLength + this.#keys.length;
  }

  /** The latest entry with the probe's key; -1 if there is none. */
  find(probe: KeyProbe): number {
    return (this.#slots[this.#slotOf(probe) + 1] as number) - 1;
  }

  /** The slot that holds the key, or else the free slot in which its search ends. */
  #slotOf({ end, hash, source, start }: KeyProbe): number {
    const slots = this.#slots;
    const mask = slots.length - 2;
    for (let slot = (hash << 1) & mask; ; slot = (slot + 2) & mask) {
      const next = slots[slot + 1] as number;
      if (next === 0) return slot;
      if (slots[slot] !== hash) continue;
      const keys = this.#keys;
      let from = this.#offsets[next - 1] as number;
      if ((this.#offsets[next] as number) - from !== end - start) continue;
      let at = start;
      while (at < end && source[at] === keys[from++]) at++;
      if (at === end) return slot;
    }
  }

  /**
   * Adds an entry with a copy of the probe's key, and returns its number. It supersedes an earlier entry of that key.
   * Throws RangeError for a text that is too long or no byte string.
   */
  add(probe: KeyProbe): number {
    const { end, source, start } = probe;
    if (end < start || end - start > KEY_BYTES_MAX) throw new RangeError('not a key');
    const entry = this.#size;
    if (entry + 1 === this.#offsets.length) this.#grow();
    let to = this.#offsets[entry] as number;
    const keysEnd = to + end - start;
    if (keysEnd > this.#keys.length) {
      const grown = new Uint8Array(2 * keysEnd);
      grown.set(this.#keys);
      this.#keys = grown;
    }
    const keys = this.#keys;
    if (end - start > COPY_LOOP_BYTES) keys.set(source.subarray(start, end), to);
    else for (let at = start; at < end; at++) keys[to++] = source[at] as number;
    this.#offsets[entry + 1] = keysEnd;
    const slot = this.#slotOf(probe);
    this.#slots[slot] = probe.hash;
    this.#slots[slot + 1] = this.#size = entry + 1;
    return entry;
  }

  #grow(): void {
    const offsets = new Int32Array(2 * this.#size + 1);
    offsets.set(this.#offsets);
    const old = this.#slots;
    const slots = new Int32Array(2 * old.length);
    const mask = slots.length - 2;
    for (let from = 0; from < old.length; from += 2) {
      if (old[from + 1] === 0) continue;
      let slot = ((old[from] as number) << 1) & mask;
      while (slots[slot + 1] !== 0) slot = (slot + 2) & mask;
      slots[slot] = old[from] as number;
      slots[slot + 1] = old[from + 1] as number;
    }
    this.#offsets = offsets;
    this.#slots = slots;
  }

  /** The key of an entry as a byte string. */
  keyAt(entry: number): string {
    return latin1Slice(this.#keys, this.#offsets[entry] as number, this.#offsets[entry + 1] as number);
  }

  /** Compares the keys of two entries in byte order. Their first `depth` bytes must be equal. */
  compare(a: number, b: number, depth = 0): number {
    const keys = this.#keys;
    const offsets = this.#offsets;
    const endA = offsets[a + 1] as number;
    const endB = offsets[b + 1] as number;
    let atA = (offsets[a] as number) + depth;
    let atB = (offsets[b] as number) + depth;
    for (; atA < endA && atB < endB; atA++, atB++) {
      const order = (keys[atA] as number) - (keys[atB] as number);
      if (order !== 0) return order;
    }
    return endA - atA - (endB - atB);
  }

  /**
   * The entries [from, to) in the byte order of their keys. Entries of one key come in any order. A long sort calls
   * `onProgress` about every millisecond.
   */
  sorted(from: number, to: number, onProgress?: () => void): Int32Array {
    const entries = new Int32Array(to - from);
    for (let at = 0; at < entries.length; at++) entries[at] = from + at;
    this.#sort(entries, 0, entries.length, 0, { steps: 0, onProgress });
    return entries;
  }

  /** Multikey quicksort (Bentley and Sedgewick, 1997) of entries whose first `depth` bytes are equal. */
  #sort(entries: Int32Array, low: number, high: number, depth: number, pace: Pace): void {
    for (; high - low > INSERTION_SORT_ENTRIES; depth += 3) {
      const pivot = this.#digitAt(entries[low + Math.floor(Math.random() * (high - low))] as number, depth);
      let less = low;
      let more = high;
      for (let at = low; at < more;) {
        if (++pace.steps % PROGRESS_STEPS === 0) pace.onProgress?.();
        const entry = entries[at] as number;
        const digit = this.#digitAt(entry, depth);
        if (digit === pivot) at++;
        else if (digit < pivot) {
          entries[at++] = entries[less] as number;
          entries[less++] = entry;
        } else {
          entries[at] = entries[--more] as number;
          entries[more] = entry;
        }
      }
      this.#sort(entries, low, less, depth, pace);
      this.#sort(entries, more, high, depth, pace);
      if ((pivot & 3) < 3) return; // The keys end here, and so are equal.
      low = less;
      high = more;
    }
    for (let next = low + 1; next < high; next++) {
      const entry = entries[next] as number;
      let at = next;
      for (; at > low && this.compare(entries[at - 1] as number, entry, depth) > 0; at--) {
        entries[at] = entries[at - 1] as number;
      }
      entries[at] = entry;
    }
  }

  /** Three bytes of a key from `depth`, padded with zeros, followed by two bits that count those that exist. */
  #digitAt(entry: number, depth: number): number {
    const keys = this.#keys;
    const at = (this.#offsets[entry] as number) + depth;
    const count = Math.min(3, (this.#offsets[entry + 1] as number) - at);
    let digit = count;
    if (count > 0) digit |= (keys[at] as number) << 18;
    if (count > 1) digit |= (keys[at + 1] as number) << 10;
    return count > 2 ? digit | ((keys[at + 2] as number) << 2) : digit;
  }
}
