import type { EvictionPolicy } from '../../base/eviction.js';
import { LIMITS } from '../../base/limits.js';
import type { Layers } from '../layers.js';
import type { Item, KeyString } from '../types.js';
import { scramble, useHashOf, UseSketch } from './use-sketch.js';

/** The expected size of a sample is between a quarter of its target and all of it. Colliding keys stop at twice as many. */
const SAMPLE_KEYS = { min: 32, max: 512, keyspace: 8192 } as const;
/** The bytes that the sample keeps of a key. */
const PREFIX_BYTES = 96;
/** The share of the evictable keys that count as cold. The hand reads about four keys per victim. */
const COLD_SHARE = 1 / 8;
/** The bounds of one choice, which takes up to some tens of milliseconds. */
const CHOICE = { victims: 2048, keyBytes: LIMITS.entryPayloadBytes, keys: 8192, bytes: 8 * 1024 * 1024 } as const;

interface Candidate {
  readonly hash: number;
  readonly expiresAtMs: number;
}

export type LockTest = (key: KeyString, item: Item) => boolean;

export interface Victim {
  readonly key: KeyString;
  readonly version: number;
  readonly bytes: number;
}

/** The parts of a choice that the partitions of a keyspace share. */
export interface SharedUses {
  readonly recency: UseSketch;
  readonly partitions: number;
}

/** The name of a key in the sample. `join` copies the prefix, whereas a slice would retain the whole key. */
function labelOf(key: KeyString): string {
  return key.length <= PREFIX_BYTES ? key : [key.slice(0, PREFIX_BYTES), useHashOf(key)].join('');
}

/**
 * Chooses the keys to evict. An LSM tree has no random access, so a hand sweeps the keys in order, and takes those
 * whose rank is cold by comparison with a uniform sample of all evictable keys.
 */
export class Victims {
  /** The number of keys that the policy may evict. */
  evictable = 0;
  /** Null unless the policy is LRU or LFU. */
  readonly uses: UseSketch | null;
  readonly isVolatile: boolean;
  readonly #isLock: LockTest;
  readonly #policy: EvictionPolicy;
  readonly #layers: Pick<Layers<Item>, 'cursor'>;
  /** The labels of the evictable keys whose hashes are in the lowest 1 / #spacing of the range. */
  readonly #sample = new Map<KeyString, Candidate>();
  readonly #sampleKeys: number;
  #spacing = 1;
  #hand: KeyString = '';
  /** The seed of random ranks, which changes with each victim. */
  #salt = 0;

  constructor(
    layers: Pick<Layers<Item>, 'cursor'>,
    policy: Exclude<EvictionPolicy, 'noeviction'>,
    isLock: LockTest,
    shared?: SharedUses,
  ) {
    this.#isLock = isLock;
    this.#layers = layers;
    this.#policy = policy;
    this.isVolatile = policy.startsWith('volatile-');
    if (policy.endsWith('-lru')) this.uses = shared?.recency ?? UseSketch.ofRecency({ seconds: 0 });
    else this.uses = policy.endsWith('-lfu') ? UseSketch.ofFrequency() : null;
    const { keyspace, max, min } = SAMPLE_KEYS;
    this.#sampleKeys = Math.max(min, Math.min(max, keyspace / (shared?.partitions ?? 1)));
  }

  #mayEvict(key: KeyString, item: Item): boolean {
    return !(item.expiresAtMs === undefined && this.isVolatile) && !this.#isLock(key, item);
  }

  add(key: KeyString, item: Item): void {
    if (!this.#mayEvict(key, item)) return;
    if (++this.evictable > this.#sampleKeys * this.#spacing) {
      this.#spacing *= 2;
      for (const [sampled, { hash }] of this.#sample) if (!this.#isSampled(hash)) this.#sample.delete(sampled);
    }
    this.#offer(key, item);
  }

  remove(key: KeyString, item: Item): void {
    if (!this.#mayEvict(key, item)) return;
    this.#sample.delete(labelOf(key));
    // The hand and later writes supply the keys that a denser sample lacks.
    if (--this.evictable < (this.#sampleKeys / 4) * this.#spacing && this.#spacing > 1) this.#spacing /= 2;
  }

  clear(): void {
    this.evictable = 0;
    this.#spacing = 1;
    this.#sample.clear();
  }

  #isSampled(hash: number): boolean {
    return hash * this.#spacing < 2 ** 32;
  }

  #offer(key: KeyString, { expiresAtMs = 0 }: Item): Candidate {
    const candidate = { hash: useHashOf(key), expiresAtMs };
    if (this.#isSampled(candidate.hash) && this.#sample.size < 2 * this.#sampleKeys)
      this.#sample.set(labelOf(key), candidate);
    return candidate;
  }

  /** Keys of lower rank are evicted first. */
  #rankOf({ expiresAtMs, hash }: Candidate): number {
    if (this.uses !== null) return this.uses.scoreOf(hash);
    return this.#policy === 'volatile-ttl' ? expiresAtMs : scramble(hash ^ this.#salt);
  }

  /** The highest rank of a cold key. */
  #coldRank(): number {
    const ranks = Float64Array.from(this.#sample.values(), (candidate) => this.#rankOf(candidate)).sort();
    return ranks[Math.floor(COLD_SHARE * ranks.length)] ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Chooses victims that free `wantedBytes`, or fewer in bounded time. Repeated calls on the same state find a victim
   * if any key is evictable, unless the cold ones were written after the revision `fence`.
   */
  choose(wantedBytes: number, bytesOf: (key: KeyString, item: Item) => number, fence = Infinity): Victim[] {
    const coldRank = this.#coldRank();
    const victims: Victim[] = [];
    const left = { wantedBytes, ...(CHOICE as Record<keyof typeof CHOICE, number>) };
    const cursor = this.#layers.cursor(this.#hand, null);
    try {
      for (; cursor.key !== null; cursor.advance()) {
        if (Math.min(left.wantedBytes, left.victims, left.keyBytes, left.keys--, left.bytes) <= 0) break;
        const { key, value: item } = cursor;
        left.bytes -= key.length + item.end - item.start;
        if (!this.#mayEvict(key, item) || this.#rankOf(this.#offer(key, item)) > coldRank) continue;
        if (item.modRevision > fence) continue;
        const bytes = bytesOf(key, item);
        victims.push({ key, version: item.version, bytes });
        left.wantedBytes -= bytes;
        left.keyBytes -= key.length;
        left.victims--;
      }
      this.#hand = cursor.key ?? '';
    } finally {
      cursor.close();
    }
    if (victims.length > 0) this.#salt = scramble(this.#salt + victims.length);
    else if (this.#hand !== '') this.#skipWarmKeys(coldRank);
    return victims;
  }

  /** Moves the hand to the next cold key of the sample, so that no write waits for a scan of a large warm range. */
  #skipWarmKeys(coldRank: number): void {
    const cold = [...this.#sample]
      .flatMap(([label, each]) => (this.#rankOf(each) <= coldRank ? label.slice(0, PREFIX_BYTES) : []))
      .sort();
    const prefix = this.#hand.slice(0, PREFIX_BYTES);
    const next = cold.find((each) => each >= prefix) ?? '';
    // A cold key with the prefix of the hand may be on either side of it, so the sweep goes on.
    if (cold.length > 0 && next !== prefix) this.#hand = next;
  }
}
