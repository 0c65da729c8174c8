import { hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { keyHash } from '../../../../native-like/key-hash/index.js';
import { ByteReader } from '../../../kv/byte-reader.js';
import { ByteWriter } from '../../../kv/byte-writer.js';
import type { CollectionChunk } from '../../../kv/collections/chunk.js';
import { DecodeError } from '../../../kv/decode-error.js';
import type { KeyString } from '../../../kv/types.js';
import type { BackupItem } from './items.js';

/** Mean keys per bucket: fewer enlarge the digest, more lengthen the list of survivors for each deleted key. */
const KEYS_PER_BUCKET = 32;
/** Minimum number of buckets, so that most keys of a small keyspace have their own. */
const BUCKETS_MIN = 256;
const BUCKETS_MAX = 2 ** 24;
/** Words per bucket: the key count, two for the XOR of key hashes, and one for the XOR of contents. */
const WORDS = 4;
const WORD_BYTES = 4;

/** The 64-bit hash of a key. */
export interface KeyHash {
  readonly low: number;
  readonly high: number;
}

export function hashOf(key: KeyString): KeyHash {
  const digest = hash('sha1', Buffer.from(key, 'latin1'), 'buffer');
  return { low: digest.readUInt32LE(0), high: digest.readUInt32LE(4) };
}

/** The facts of a key that its checksum covers. */
interface SummedKey extends Pick<BackupItem, 'revision' | 'values'> {
  readonly chunk?: Pick<CollectionChunk, 'type' | 'expiresAtMs'>;
}

/**
 * Checksum of a key's revision, values and expiry times. A collection's type stands for its elements, so that an
 * incremental backup does not read an unchanged collection.
 */
export function checksumOf({ chunk, revision, values }: SummedKey): number {
  let sum = revision >>> 0;
  if (chunk !== undefined) return crc32(`${chunk.type} ${chunk.expiresAtMs ?? 0}`, sum);
  for (const { end, expiresAtMs, source, start } of values) {
    sum = crc32(source.subarray(start, end), expiresAtMs === null ? sum : crc32(String(expiresAtMs), sum));
  }
  return sum;
}

/** A 32-bit hash of a key and its checksum. The XOR of several is an order-independent hash of the set. */
export function contentOf(key: KeyString, checksum: number): number {
  return keyHash(key, checksum);
}

export interface Bucket extends KeyHash {
  readonly keys: number;
  readonly content: number;
}

/**
 * A compact digest for comparing sets of keys: keys are hashed into buckets, and each bucket stores their count and the
 * XOR of their hashes.
 */
export class KeyDigest {
  readonly #words: Uint32Array;

  private constructor(words: Uint32Array) {
    this.#words = words;
  }

  /** Creates an empty digest sized for about `keys` keys. */
  static for(keys: number): KeyDigest {
    const buckets = 2 ** Math.ceil(Math.log2(Math.max(1, keys / KEYS_PER_BUCKET)));
    return KeyDigest.like(Math.min(BUCKETS_MAX, Math.max(BUCKETS_MIN, buckets)));
  }

  /** Creates an empty digest with the given number of buckets. */
  static like(buckets: number): KeyDigest {
    return new KeyDigest(new Uint32Array(buckets * WORDS));
  }

  get buckets(): number {
    return this.#words.length / WORDS;
  }

  bucketOf({ low }: KeyHash): number {
    return low & (this.buckets - 1);
  }

  add(key: KeyString, checksum: number, given: KeyHash): void {
    const at = this.bucketOf(given) * WORDS;
    const words = this.#words;
    words[at] = (words[at] as number) + 1;
    words[at + 1] = (words[at + 1] as number) ^ given.low;
    words[at + 2] = (words[at + 2] as number) ^ given.high;
    words[at + 3] = (words[at + 3] as number) ^ contentOf(key, checksum);
  }

  at(bucket: number): Bucket {
    const [keys = 0, low = 0, high = 0, content = 0] = this.#words.subarray(bucket * WORDS, (bucket + 1) * WORDS);
    return { keys, low, high, content };
  }

  /** The XOR of the content hashes of all keys. */
  get content(): number {
    let content = 0;
    for (let at = WORDS - 1; at < this.#words.length; at += WORDS) content ^= this.#words[at] as number;
    return content >>> 0;
  }

  encode(): Buffer {
    const body = Buffer.allocUnsafe(this.#words.length * WORD_BYTES);
    for (const [at, word] of this.#words.entries()) body.writeUInt32LE(word, at * WORD_BYTES);
    return body;
  }

  /** Decodes a digest frame. Throws DecodeError. */
  static decode(body: Buffer): KeyDigest {
    const buckets = body.length / (WORDS * WORD_BYTES);
    if (!Number.isInteger(Math.log2(buckets)) || buckets > BUCKETS_MAX) throw new DecodeError('an impossible digest');
    return new KeyDigest(Uint32Array.from({ length: buckets * WORDS }, (_, at) => body.readUInt32LE(at * WORD_BYTES)));
  }
}

/** Encodes a replica's list of unchanged keys: { varint key bytes | key | varint checksum }. */
export class KeyWriter {
  readonly #writer = new ByteWriter();

  get bytes(): number {
    return this.#writer.at;
  }

  add(key: KeyString, checksum: number): void {
    this.#writer.varint(key.length);
    this.#writer.text(key);
    this.#writer.varint(checksum);
  }

  take(): Uint8Array {
    return this.#writer.take();
  }
}

/** Decodes a list of unchanged keys. Throws DecodeError. */
export function* readKeys(body: Buffer): Generator<readonly [key: KeyString, checksum: number], void, undefined> {
  const reader = new ByteReader(body);
  while (!reader.done) {
    const length = reader.varint();
    const start = reader.take(length);
    yield [body.toString('latin1', start, start + length), reader.varint()];
  }
}

/** An incremental backup's record of deletions: for each bucket that lost keys, the hashes of its unchanged ones. */
export interface KeptKeys {
  /** The XOR of the content hashes of all unchanged keys (see contentOf). */
  readonly content: number;
  readonly buckets: number;
  readonly kept: ReadonlyMap<number, ReadonlySet<bigint>>;
}

/** Encodes a `kept` frame: varint content | varint buckets | { varint bucket | varint count | count x 8 bytes }. */
export function encodeKept({ buckets, content, kept }: KeptKeys): Uint8Array {
  const writer = new ByteWriter();
  writer.varint(content);
  writer.varint(buckets);
  for (const [bucket, words] of kept) {
    writer.varint(bucket);
    writer.varint(words.size);
    for (const word of words) writer.int64(word);
  }
  return writer.take();
}

/** Decodes a `kept` frame. Throws DecodeError. */
export function decodeKept(body: Uint8Array): KeptKeys {
  const reader = new ByteReader(body);
  const kept = new Map<number, ReadonlySet<bigint>>();
  const content = reader.varint();
  const buckets = reader.varint();
  while (!reader.done) {
    const bucket = reader.varint();
    const words = new Set<bigint>();
    for (let left = reader.varint(); left > 0; left--) words.add(reader.int64());
    kept.set(bucket, words);
  }
  return { buckets, content, kept };
}

/** A key hash as one signed 64-bit integer. */
export function wordOf({ high, low }: KeyHash): bigint {
  return BigInt.asIntN(64, (BigInt(high) << 32n) | BigInt(low));
}
