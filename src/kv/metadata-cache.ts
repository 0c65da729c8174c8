import { KeyProbe } from '../../native-like/key-table/index.js';
import type { Revision } from '../base/brand.js';
import { copyBytes } from './byte-writer.js';
import type { CacheBudget } from './cache.js';
import type { ReplacedValues } from './layers.js';
import type { Item, KeyString } from './types.js';

// A record is two 64-bit floats, a 32-bit version, the key's length in one byte, and the key. Version 0 voids a record.
const CREATE_REVISION = 0;
const EXPIRES_AT_MS = 8;
const VERSION = 16;
const KEY_LENGTH = 20;
const KEY = 21;
const KEY_BYTES_MAX = 0xff;
const VERSION_MAX = 0xffff_ffff;

/** A shard is the unit of eviction and of growth. Rehashing a sixteenth of a million keys takes a few milliseconds. */
const SHARD_BITS = 4;
/** The heap of a shard's objects. */
const SHARD_BYTES = 512;
/** A slot holds an offset as a 32-bit integer. */
const RECORDS_BYTES_MAX = 2 ** 30;
const FIRST_SLOTS = 16;
/** Growth factor of a shard's records. Spare capacity counts towards the budget, so the factor is small. */
const GROWTH = 1.25;

const NO_BYTES = new Uint8Array(0);
const NO_VIEW = new DataView(NO_BYTES.buffer);
/** One free slot, in which every search ends. */
const NO_SLOTS = new Int32Array(1);

/**
 * Caches what a put needs of the string that it replaces: the creation revision, version and expiry. Otherwise each put
 * to a flushed key costs every member a block read. A key of 16 bytes takes 45 to 62 bytes, and no object.
 */
export class MetadataCache implements ReplacedValues<Item> {
  readonly #budget: CacheBudget;
  readonly #shards: (Shard | undefined)[] = [];
  readonly #probe = new KeyProbe();

  constructor(budget: CacheBudget) {
    this.#budget = budget;
  }

  /** Returns an item with an empty value, and with its creation revision in place of the last one. */
  get(probe: KeyProbe): Item | undefined {
    return this.#shards.length === 0 ? undefined : this.#shards[shardOf(probe)]?.get(probe);
  }

  set(key: KeyString, item: Item | null): void {
    if (key.length > KEY_BYTES_MAX) return;
    const probe = this.#probe.setText(key);
    // Replacing a collection releases its records, and replacing a lease depends on more than its expiry.
    const isPlain = item !== null && item.type === undefined && item.isLock !== true && item.version <= VERSION_MAX;
    if (isPlain) (this.#shards[shardOf(probe)] ??= new Shard(this.#budget)).set(probe, item);
    else this.#shards[shardOf(probe)]?.delete(probe);
  }

  renew(): number {
    return this.#shards.reduce((bytes, shard) => bytes + (shard?.renew() ?? 0), 0);
  }

  clear(): void {
    for (const shard of this.#shards) shard?.forgetOld();
  }
}

/** The top bits of FNV-1a. The probe's hash has a random secret, with which evictions would differ between runs of a simulation. */
function shardOf({ end, source, start }: KeyProbe): number {
  let hash = 0x811c9dc5 | 0;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (source[at] as number), 0x01000193);
  return hash >>> (32 - SHARD_BITS);
}

/** A hash table with linear probing, at most half full, over records in one buffer. The budget drops it as a whole. */
class Shard {
  readonly #budget: CacheBudget;
  /** The offset of a record plus one; 0 in a free slot. */
  #slots = NO_SLOTS;
  #records = NO_BYTES;
  #view = NO_VIEW;
  #usedBytes = 0;
  #count = 0;
  /** The number of void records among `#count`. */
  #voids = 0;
  /** The bytes that the budget counts for this shard. */
  #bytes = 0;

  constructor(budget: CacheBudget) {
    this.#budget = budget;
  }

  get(probe: KeyProbe): Item | undefined {
    const at = this.#find(probe);
    const view = this.#view;
    const version = at < 0 ? 0 : view.getUint32(at + VERSION, true);
    if (version === 0) return undefined;
    const createRevision = view.getFloat64(at + CREATE_REVISION, true) as Revision;
    const expiresAtMs = view.getFloat64(at + EXPIRES_AT_MS, true);
    return expiresAtMs === 0
      ? { source: NO_BYTES, start: 0, end: 0, createRevision, modRevision: createRevision, version }
      : { source: NO_BYTES, start: 0, end: 0, createRevision, modRevision: createRevision, version, expiresAtMs };
  }

  set(probe: KeyProbe, { createRevision, expiresAtMs = 0, version }: Item): void {
    let at = this.#find(probe);
    if (at < 0) at = this.#add(probe);
    else if (this.#view.getUint32(at + VERSION, true) === 0) this.#voids--;
    if (at < 0) return;
    this.#view.setFloat64(at + CREATE_REVISION, createRevision, true);
    this.#view.setFloat64(at + EXPIRES_AT_MS, expiresAtMs, true);
    this.#view.setUint32(at + VERSION, version, true);
  }

  delete(probe: KeyProbe): void {
    const at = this.#find(probe);
    if (at < 0 || this.#view.getUint32(at + VERSION, true) === 0) return;
    this.#view.setUint32(at + VERSION, 0, true);
    // Void records keep their space, so short-lived keys would otherwise fill the whole budget.
    if (2 * ++this.#voids > this.#count) this.forgetOld();
  }

  renew(): number {
    if (this.#bytes > 0) this.#budget.admit(this, 0);
    return this.#bytes;
  }

  forgetOld(): void {
    this.#budget.countOld(-this.#bytes);
    this.#slots = NO_SLOTS;
    this.#records = NO_BYTES;
    this.#view = NO_VIEW;
    this.#usedBytes = this.#count = this.#voids = this.#bytes = 0;
  }

  /** The offset of the key's record; -1 if there is none. */
  #find(probe: KeyProbe): number {
    return (this.#slots[this.#slotOf(probe)] as number) - 1;
  }

  /** The slot that holds the key, or else the free slot in which its search ends. */
  #slotOf({ end, hash, source, start }: KeyProbe): number {
    const slots = this.#slots;
    const records = this.#records;
    const mask = slots.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const at = (slots[slot] as number) - 1;
      if (at < 0) return slot;
      if (records[at + KEY_LENGTH] !== end - start) continue;
      // Keys mostly differ at their ends, so the comparison runs backwards.
      let byte = end - start - 1;
      while (byte >= 0 && records[at + KEY + byte] === source[start + byte]) byte--;
      if (byte < 0) return slot;
    }
  }

  /** Appends a record for a new key, and returns its offset; -1 if the budget has dropped the shard instead. */
  #add(probe: KeyProbe): number {
    const { end, source, start } = probe;
    const at = this.#usedBytes;
    const neededBytes = at + KEY + end - start;
    const isFull = neededBytes > this.#records.length || 2 * (this.#count + 1) > this.#slots.length;
    if (isFull && !this.#grow(neededBytes)) return -1;
    this.#records[at + KEY_LENGTH] = end - start;
    this.#usedBytes = copyBytes(this.#records, at + KEY, source, start, end);
    this.#slots[this.#slotOf(probe)] = at + 1;
    this.#count++;
    return at;
  }

  /** Makes room for one more key, and for `neededBytes` of records. Returns false if the shard was dropped instead. */
  #grow(neededBytes: number): boolean {
    const [records, slots] = [this.#records, this.#slots];
    const capacity = neededBytes > records.length ? Math.ceil(GROWTH * neededBytes) : records.length;
    const slotCount = 2 * (this.#count + 1) > slots.length ? Math.max(FIRST_SLOTS, 2 * slots.length) : slots.length;
    const growth = SHARD_BYTES + capacity + slotCount * Int32Array.BYTES_PER_ELEMENT - this.#bytes;
    this.#bytes += growth;
    this.#budget.admit(this, growth);
    if (capacity > RECORDS_BYTES_MAX) this.forgetOld();
    if (this.#bytes === 0) return false;
    if (capacity > records.length) {
      this.#records = new Uint8Array(capacity);
      this.#records.set(records);
      this.#view = new DataView(this.#records.buffer);
    }
    if (slotCount > slots.length) this.#rehash(slotCount);
    return true;
  }

  #rehash(slotCount: number): void {
    const records = this.#records;
    const slots = (this.#slots = new Int32Array(slotCount));
    const probe = new KeyProbe();
    for (let at = 0; at < this.#usedBytes; at = probe.end) {
      let slot = probe.setBytes(records, at + KEY, at + KEY + (records[at + KEY_LENGTH] as number)).hash;
      while (slots[(slot &= slotCount - 1)] !== 0) slot++;
      slots[slot] = at + 1;
    }
  }
}
