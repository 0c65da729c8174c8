import { Buffer } from 'node:buffer';
import { LIMITS } from '../../../base/limits.js';
import { ByteReader } from '../../../kv/byte-reader.js';
import { ByteWriter } from '../../../kv/byte-writer.js';
import type { CollectionChunk } from '../../../kv/collections/chunk.js';
import { DecodeError } from '../../../kv/decode-error.js';
import { COLLECTION_TYPES, type KeyString, type ValueRef } from '../../../kv/types.js';

export interface BackupValue extends ValueRef {
  /** Expiry time in Unix milliseconds; null if the value never expires. */
  readonly expiresAtMs: number | null;
  /** Marks the lease of a lock, which is the only value of its key. */
  readonly isLock?: true;
}

/** The value count of a lock: 1, padded to two bytes. Earlier releases read the key as a plain one. */
const LOCK_COUNT = Uint8Array.of(0x81, 0);

/** A key as it was when the backup was taken. A collection is one such item for each of its chunks, in order. */
export interface BackupItem {
  readonly key: KeyString;
  /** Revision of the key's last change; in a leaderless keyspace, its Lamport counter. */
  readonly revision: number;
  /** The key's value, or its siblings, newest first, if the keyspace keeps concurrent values; none for a collection. */
  readonly values: readonly BackupValue[];
  readonly chunk?: CollectionChunk;
}

/** True for a string and for the first chunk of a collection: the items by which keys are counted. */
export function beginsKey({ chunk }: BackupItem): boolean {
  return chunk === undefined || chunk.index === 0;
}

/**
 * Encodes the body of an items frame, which is a list of
 *
 *     varint key bytes | key | varint revision | varint count of values |
 *       { varint expiresAtMs, 0: never | varint value bytes | value }
 *
 * From format 3 on, a count of 0 is followed by a chunk of a collection:
 *
 *     u8 type | varint index | u8 isLast | varint expiresAtMs, 0: never | varint bytes | elements
 */
export class ItemWriter {
  readonly #writer = new ByteWriter();
  /** Number of items added since the last `take`. */
  items = 0;

  get bytes(): number {
    return this.#writer.at;
  }

  add({ chunk, key, revision, values }: BackupItem): void {
    const writer = this.#writer;
    writer.varint(key.length);
    writer.text(key);
    writer.varint(revision);
    if (values[0]?.isLock === true) writer.bytes(LOCK_COUNT, 0, LOCK_COUNT.length);
    else writer.varint(values.length);
    for (const { end, expiresAtMs, source, start } of values) {
      writer.varint(expiresAtMs ?? 0);
      writer.varint(end - start);
      writer.bytes(source, start, end);
    }
    if (chunk !== undefined) {
      writer.byte(COLLECTION_TYPES.indexOf(chunk.type));
      writer.varint(chunk.index);
      writer.byte(Number(chunk.isLast));
      writer.varint(chunk.expiresAtMs ?? 0);
      writer.varint(chunk.elements.length);
      writer.bytes(chunk.elements, 0, chunk.elements.length);
    }
    this.items++;
  }

  take(): Uint8Array {
    this.items = 0;
    return this.#writer.take();
  }
}

/** Decodes an items frame; the values are views of `body`. Throws DecodeError. */
export function* readItems(body: Uint8Array): Generator<BackupItem, void, undefined> {
  const reader = new ByteReader(body);
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);
  while (!reader.done) {
    const keyBytes = reader.varint();
    if (keyBytes === 0 || keyBytes > LIMITS.keyBytesCeiling) throw new DecodeError('a key of an impossible length');
    const keyStart = reader.take(keyBytes);
    const revision = reader.varint();
    const isLock = body[reader.at] === LOCK_COUNT[0] && body[reader.at + 1] === LOCK_COUNT[1];
    const count = reader.varint();
    if (count > reader.end - reader.at) throw new DecodeError('an impossible number of values');
    const values: BackupValue[] = [];
    while (values.length < count) {
      const expiresAtMs = reader.varint();
      const length = reader.varint();
      const start = reader.take(length);
      const value = { source: body, start, end: start + length, expiresAtMs: expiresAtMs === 0 ? null : expiresAtMs };
      values.push(isLock ? { ...value, isLock } : value);
    }
    const key = bytes.toString('latin1', keyStart, keyStart + keyBytes);
    yield count > 0 ? { key, revision, values } : { key, revision, values, chunk: readChunk(reader) };
  }
}

function readChunk(reader: ByteReader): CollectionChunk {
  const type = COLLECTION_TYPES[reader.byte()];
  if (type === undefined) throw new DecodeError('an unknown type of collection');
  const [index, isLast, expiresAtMs] = [reader.varint(), reader.byte() !== 0, reader.varint()];
  const start = reader.take(reader.varint());
  const elements = reader.source.subarray(start, reader.at);
  return { type, index, isLast, expiresAtMs: expiresAtMs === 0 ? null : expiresAtMs, elements };
}
