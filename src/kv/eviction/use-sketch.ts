import type { KeyString } from '../types.js';

/** With fewer slots per key, many cold keys share both of their slots with warmer ones. */
const SLOTS_PER_KEY = 4;
const SLOTS_MIN = 1024;
/** 64 MiB. Beyond 4 million keys in a group, the choice of victims gradually becomes random. */
const SLOTS_MAX = 2 ** 24;
/** The uses per slot in one unit of the clock, which is the half-life of a frequency. */
const HALF_LIFE_USES = 2;
/** The clock is set back at this value, because 32-bit scores lose precision as it grows. */
const CLOCK_MAX = 16;

/** Spreads the bits of a 32-bit integer. */
export function scramble(value: number): number {
  const first = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
  return (second ^ (second >>> 16)) >>> 0;
}

/** The hash by which members report reads to each other (`KeyUses` in peer.proto): FNV-1a, scrambled. */
export function useHashOf(key: KeyString): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return scramble(hash);
}

/**
 * A count-min sketch of the recency or frequency of keys. A key's score is the lower of two slots, so a collision can
 * make a cold key look warm, but never a hot key cold.
 *
 * The clock counts uses. A recency is the clock at the last use. A frequency is log2 of the sum of 2^clock over all
 * uses, which orders keys by an exponentially decayed count without ever decaying a slot.
 */
export class UseSketch {
  readonly #countsFrequency: boolean;
  #scores = new Float32Array(SLOTS_MIN).fill(Number.NEGATIVE_INFINITY);
  #clock = 0;

  constructor(countsFrequency: boolean) {
    this.#countsFrequency = countsFrequency;
  }

  /** Grows the sketch for a number of keys. Every key keeps its score. */
  reserve(keys: number): void {
    while (this.#scores.length < Math.min(SLOTS_MAX, SLOTS_PER_KEY * keys)) {
      const before = this.#scores;
      this.#scores = new Float32Array(2 * before.length);
      this.#scores.set(before);
      this.#scores.set(before, before.length);
    }
  }

  scoreOf(hash: number): number {
    const scores = this.#scores;
    const mask = scores.length - 1;
    return Math.min(scores[hash & mask] as number, scores[scramble(hash) & mask] as number);
  }

  use(hash: number): void {
    const scores = this.#scores;
    const clock = (this.#clock += 1 / (HALF_LIFE_USES * scores.length));
    const score = this.#countsFrequency ? clock + Math.log2(1 + 2 ** (this.scoreOf(hash) - clock)) : clock;
    this.#raise(hash, score);
    this.#raise(scramble(hash), score);
    if (clock < CLOCK_MAX) return;
    for (let slot = 0; slot < scores.length; slot++) scores[slot] = (scores[slot] as number) - clock;
    this.#clock = 0;
  }

  #raise(hash: number, score: number): void {
    const slot = hash & (this.#scores.length - 1);
    this.#scores[slot] = Math.max(this.#scores[slot] as number, score);
  }
}
