/**
 * The records with which one call fills a new collection, as COPY and SUNIONSTORE do. The collection's id is unused, so
 * a record needs no lookup and replaces nothing. Records are therefore appended to blocks of bytes, which the transaction,
 * the leader's projection and the memtable take over without an object or a map entry for each.
 */
import { latin1Slice, latin1ToBytes, latin1Write } from '../../../native-like/bytes/index.js';
import { Overlay } from '../overlay.js';
import type { SubRecord } from './collection.js';
import type { ByteSource } from './element-sink.js';
import { ID_BYTES, prefixOf } from './elements.js';
import { VIEW_BYTES_MAX } from './record-slabs.js';
import { detach, mayPinSlab } from './record-slabs.js';

/** The bounds of a block. A view of one value pins all values of its block, and progress is reported between blocks. */
const BLOCK = { records: 1024, bytes: 64 * 1024 } as const;
/** A stored value of this size, such as a tree node, is copied only if its load reaches the memtable. */
const SHARED_BYTES_MIN = 512;
/** Up to this length a copy loop beats TypedArray.set with its view. */
const COPY_LOOP_BYTES = 48;

/** From this many members, a hash, set or sorted set is certain to be unpacked, and too large for a change set. */
export const LOADED_MEMBERS_MIN = 1024;

/** Immutable records. Record `n` has the key `keys[keyOffsets[n] .. keyOffsets[n + 1])`, and its value likewise. */
export interface RecordBlock {
  readonly length: number;
  /** Keys of the element map, with the id. */
  readonly keys: Uint8Array;
  readonly keyOffsets: Int32Array;
  /** The first byte is unused, as in every block of an ElementMemtable. */
  readonly values: Uint8Array;
  readonly valueOffsets: Int32Array;
}

/** The finished load of one collection. Other changes of its records are later ones, and take precedence. */
export class RecordLoad {
  readonly id: number;
  readonly blocks: RecordBlock[] = [];
  /** The records that are in no block, because their values are worth an object. Their keys include the id. */
  readonly shared: SubRecord[] = [];
  /** The number of records. */
  length = 0;
  /** The bytes of all keys and values. */
  bytes = 0;
  #indexed: Overlay<Uint8Array> | null = null;

  constructor(id: number) {
    this.id = id;
  }

  /** Visits all records. `onProgress` precedes every few milliseconds of work. */
  forEach(visit: (key: string, value: Uint8Array) => void, onProgress: (records: number) => void): void {
    for (const { keyOffsets, keys, length, valueOffsets, values } of this.blocks) {
      onProgress(length);
      for (let at = 0; at < length; at++) {
        const key = latin1Slice(keys, keyOffsets[at] as number, keyOffsets[at + 1] as number);
        visit(key, values.subarray(valueOffsets[at], valueOffsets[at + 1]));
      }
    }
    this.forEachShared(visit, onProgress);
  }

  forEachShared(visit: (key: string, value: Uint8Array) => void, onProgress: (records: number) => void): void {
    for (const [at, [key, value]] of this.shared.entries()) {
      if (at % BLOCK.records === 0) onProgress(Math.min(BLOCK.records, this.shared.length - at));
      visit(key, value);
    }
  }

  /** The records by key. Only a reader that precedes the commit pays for this index. */
  indexed(onProgress: (records: number) => void): Overlay<Uint8Array> {
    if (this.#indexed !== null) return this.#indexed;
    const indexed = new Overlay<Uint8Array>();
    this.forEach((key, value) => indexed.set(key, value), onProgress);
    return (this.#indexed = indexed);
  }
}

/** The request that stages a load. */
export interface LoadTarget {
  /** Charges for records of the load. It may throw to end the call. */
  chargeLoaded(records: number, keyBytes: number, valueBytes: number): void;
  addLoad(load: RecordLoad): void;
}

/** The buffers in which a block is built. */
class Draft {
  readonly keys = new Uint8Array(BLOCK.bytes);
  readonly keyOffsets = new Int32Array(BLOCK.records + 1);
  readonly values = new Uint8Array(BLOCK.bytes);
  readonly valueOffsets = new Int32Array(BLOCK.records + 1).fill(1, 0, 1);
}

/** The draft of the last load that has ended, since fresh memory costs more than filling it. */
let spareDraft: Draft | null = null;

/** Builds a load. The sub-keys must be distinct and new, and no read finds them before `end`. */
export class RecordLoader {
  readonly #load: RecordLoad;
  readonly #prefix: Uint8Array;
  readonly #target: LoadTarget;
  #length = 0;
  readonly #draft = spareDraft ?? new Draft();

  constructor(id: number, target: LoadTarget) {
    this.#load = new RecordLoad(id);
    this.#prefix = latin1ToBytes(prefixOf(id));
    this.#target = target;
    spareDraft = null;
  }

  /**
   * Adds the record whose sub-key is the span [start, end) of `subKey`, and whose value is the first `valueBytes` of `value`.
   * A value of up to VIEW_BYTES_MAX bytes is copied. A larger one must not change afterwards.
   */
  add(subKey: ByteSource, start: number, end: number, value: Uint8Array, valueBytes: number = value.length): void {
    if (valueBytes > VIEW_BYTES_MAX) {
      const text = typeof subKey === 'string' ? subKey.slice(start, end) : latin1Slice(subKey, start, end);
      return this.#share(text, value.subarray(0, valueBytes));
    }
    const keyBytes = ID_BYTES + end - start;
    if (!this.#hasRoom(keyBytes, valueBytes)) this.#seal();
    const { keyOffsets, keys, valueOffsets, values } = this.#draft;
    const keyAt = keyOffsets[this.#length] as number;
    const valueAt = valueOffsets[this.#length] as number;
    for (let at = 0; at < ID_BYTES; at++) keys[keyAt + at] = this.#prefix[at] as number;
    if (typeof subKey === 'string') latin1Write(keys, keyAt + ID_BYTES, subKey.slice(start, end));
    else copyBytes(subKey, start, end, keys, keyAt + ID_BYTES);
    copyBytes(value, 0, valueBytes, values, valueAt);
    keyOffsets[++this.#length] = keyAt + keyBytes;
    valueOffsets[this.#length] = valueAt + valueBytes;
  }

  /** Like `add`, for a stored record, which never changes. Its sub-key is `key` from `start` on. */
  addStored(key: string, start: number, value: Uint8Array): void {
    if (value.length < SHARED_BYTES_MIN) this.add(key, start, key.length, value);
    else this.#share(key.slice(start), value);
  }

  /** Stages the records. The loader must not be used afterwards. */
  end(): void {
    if (this.#length > 0) this.#seal();
    spareDraft = this.#draft;
    this.#target.addLoad(this.#load);
  }

  #hasRoom(keyBytes: number, valueBytes: number): boolean {
    const { keyOffsets, valueOffsets } = this.#draft;
    const length = this.#length;
    return (
      length < BLOCK.records &&
      (keyOffsets[length] as number) + keyBytes <= BLOCK.bytes &&
      (valueOffsets[length] as number) + valueBytes <= BLOCK.bytes
    );
  }

  #seal(): void {
    const { keyOffsets, keys, valueOffsets, values } = this.#draft;
    const length = this.#length;
    const block: RecordBlock = {
      length,
      keys: keys.slice(0, keyOffsets[length]),
      keyOffsets: keyOffsets.slice(0, length + 1),
      values: values.slice(0, valueOffsets[length]),
      valueOffsets: valueOffsets.slice(0, length + 1),
    };
    this.#length = 0;
    this.#load.blocks.push(block);
    this.#count(length, block.keys.length, block.values.length - 1);
  }

  #share(subKey: string, value: Uint8Array): void {
    const key = prefixOf(this.#load.id) + subKey;
    // A load may wait beyond the end of its entry, where only the memtable's records leave their slabs.
    this.#load.shared.push([key, mayPinSlab(value) ? detach(value) : value]);
    this.#count(1, key.length, value.length);
  }

  #count(records: number, keyBytes: number, valueBytes: number): void {
    this.#load.length += records;
    this.#load.bytes += keyBytes + valueBytes;
    this.#target.chargeLoaded(records, keyBytes, valueBytes);
  }
}

/** Copies the span [start, end) of `source`, and returns the position after it in `target`. */
export function copyBytes(source: Uint8Array, start: number, end: number, target: Uint8Array, at: number): number {
  if (end - start === source.length) target.set(source, at);
  else if (end - start > COPY_LOOP_BYTES) target.set(source.subarray(start, end), at);
  else for (let from = start, to = at; from < end;) target[to++] = source[from++] as number;
  return at + end - start;
}
