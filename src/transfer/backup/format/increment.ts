import { KvorumError } from '../../../base/errors/error.js';
import { DecodeError } from '../../../kv/decode-error.js';
import type { KeyString } from '../../../kv/types.js';
import type { PartSummary } from './checker.js';
import { damaged, FRAME, sealFrame, type Frame } from './frames.js';
import { beginsKey, readItems, type BackupItem } from './items.js';
import { checksumOf, encodeKept, hashOf, KeyDigest, readKeys, wordOf, type KeyHash } from './key-digest.js';

/** A partition of the previous backup, with the key digest that an incremental backup compares against. */
export interface EarlierPart extends PartSummary {
  readonly digest: KeyDigest;
}

/** The digest of the keys of a partition, from the frames of an earlier backup. */
export class EarlierKeys {
  #digest: KeyDigest;

  constructor(keys: number) {
    this.#digest = KeyDigest.for(keys);
  }

  accept(frame: Frame): void {
    if (frame.kind === FRAME.digest) this.#digest = decoded(frame, () => KeyDigest.decode(frame.body));
    else if (frame.kind === FRAME.items)
      for (const item of keysIn(frame)) this.#digest.add(item.key, checksumOf(item), hashOf(item.key));
  }

  get digest(): KeyDigest {
    return this.#digest;
  }
}

function keysIn({ body }: Frame): readonly BackupItem[] {
  return [...readItems(body)].filter(beginsKey);
}

/** Runs `decode`; throws `backup_damaged` when the frame cannot be read. */
export function decoded<Result>({ offset }: Frame, decode: () => Result): Result {
  try {
    return decode();
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    throw damaged(`has an unreadable frame (${error.message})`, offset);
  }
}

/**
 * Finds the keys deleted from a partition since an earlier backup, without relying on tombstones: the unchanged and the
 * changed keys are compared with the earlier key digest, bucket by bucket.
 */
export class PartIncrement {
  readonly #earlier: EarlierPart;
  readonly #unchanged: KeyDigest;
  readonly #changed: KeyDigest;
  readonly #now: KeyDigest;
  /** The 64-bit hash of each unchanged key, as two words. */
  #hashes = new Uint32Array(1024);
  #count = 0;

  /** Starts a comparison with `earlier`; `keys` is the partition's approximate current key count. */
  constructor(earlier: EarlierPart, keys: number) {
    const { buckets } = earlier.digest;
    this.#earlier = earlier;
    this.#unchanged = KeyDigest.like(buckets);
    this.#changed = KeyDigest.like(buckets);
    this.#now = KeyDigest.for(keys);
  }

  accept(frame: Frame): void {
    if (frame.kind === FRAME.items) {
      for (const item of keysIn(frame)) this.#add(this.#changed, item.key, checksumOf(item));
    } else if (frame.kind === FRAME.unchanged) {
      for (const [key, checksum] of decoded(frame, () => [...readKeys(frame.body)])) {
        this.#remember(this.#add(this.#unchanged, key, checksum));
      }
    }
  }

  #add(digest: KeyDigest, key: KeyString, checksum: number): KeyHash {
    const hash = hashOf(key);
    digest.add(key, checksum, hash);
    this.#now.add(key, checksum, hash);
    return hash;
  }

  #remember({ high, low }: KeyHash): void {
    if (2 * this.#count === this.#hashes.length) {
      const longer = new Uint32Array(2 * this.#hashes.length);
      longer.set(this.#hashes);
      this.#hashes = longer;
    }
    this.#hashes[2 * this.#count] = low;
    this.#hashes[2 * this.#count + 1] = high;
    this.#count++;
  }

  /** Returns the frames that follow the items. `unchanged` is the replica's count. Throws `backup_not_continued`. */
  finish(unchanged: number | undefined): readonly Buffer[] {
    if (unchanged !== this.#count) throw damaged(`has ${this.#count} unchanged keys where ${unchanged} belong`);
    const kept = new Map<number, Set<bigint>>();
    const { buckets } = this.#unchanged;
    for (let bucket = 0; bucket < buckets; bucket++) if (!this.#isWhole(bucket)) kept.set(bucket, new Set());
    for (let at = 0; kept.size > 0 && at < 2 * this.#count; at += 2) {
      const hash = { low: this.#hashes[at] ?? 0, high: this.#hashes[at + 1] ?? 0 };
      kept.get(this.#unchanged.bucketOf(hash))?.add(wordOf(hash));
    }
    const { content } = this.#unchanged;
    return [sealFrame(FRAME.kept, encodeKept({ content, buckets, kept })), sealFrame(FRAME.digest, this.#now.encode())];
  }

  /** True if every earlier key of the bucket still exists, changed or not. */
  #isWhole(bucket: number): boolean {
    const before = this.#earlier.digest.at(bucket);
    const same = this.#unchanged.at(bucket);
    const changed = this.#changed.at(bucket);
    if (same.keys >= before.keys) {
      const isSame = same.low === before.low && same.high === before.high && same.content === before.content;
      if (same.keys === before.keys && isSame) return true;
      const { keyspace } = this.#earlier;
      const why = `Keyspace ${keyspace} is not the one of the earlier backup: it was made or restored since. Take a full backup`;
      throw new KvorumError('backup_not_continued', why);
    }
    const isRest = (before.low ^ same.low ^ changed.low) === 0 && (before.high ^ same.high ^ changed.high) === 0;
    return isRest && same.keys + changed.keys === before.keys;
  }
}
