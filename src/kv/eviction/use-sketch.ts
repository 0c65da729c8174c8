import type { KeyString } from '../types.js';

/** With fewer slots per key, many cold keys share both of their slots with warmer ones. */
const SLOTS_PER_KEY = 4;
/** A sketch of recency gives idle times also where no eviction makes it grow. */
const SLOTS_MIN = { frequency: 1024, recency: 2 ** 18 } as const;
/** 64 and 512 MiB. Beyond a quarter as many keys, the choice of victims gradually becomes random. */
const SLOTS_MAX = { partition: 2 ** 24, keyspace: 2 ** 27 } as const;
/** The uses per slot in one unit of the clock, which is the half-life of a frequency. */
const HALF_LIFE_USES = 2;
/** The clock is set back at this value, because 32-bit scores lose precision as it grows. */
const CLOCK_MAX = 16;
/** The step of the clock at a new second, which 32-bit scores resolve up to CLOCK_MAX. */
const SECOND_STEP = 2 ** -18;
/** The number of marks at which they are thinned out, and the share of its age by which a use may then look younger. */
const MARKS = { max: 4096, error: 0.01 } as const;
const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

export interface UseTime {
  /** The whole seconds since the replica started. */
  readonly seconds: number;
}

/** Dates the scores from `clock` up to the next mark: none of their uses was after `seconds`. */
interface Mark {
  clock: number;
  seconds: number;
}

/** Spreads the bits of a 32-bit integer. */
export function scramble(value: number): number {
  const first = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
  return (second ^ (second >>> 16)) >>> 0;
}

/** The hash by which members report reads to each other (`KeyUses` in peer.proto): FNV-1a, scrambled. */
export function useHashOf(key: KeyString): number {
  let hash = FNV_OFFSET;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), FNV_PRIME);
  return scramble(hash);
}

export function useHashOfBytes(source: Uint8Array, start: number, end: number): number {
  let hash = FNV_OFFSET;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (source[at] as number), FNV_PRIME);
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
  /** Null in a sketch of frequency. */
  readonly #time: UseTime | null;
  #scores: Float32Array;
  #clock = 0;
  #marks: Mark[] = [];
  #markedSeconds = 0;

  private constructor(time: UseTime | null, scores: Float32Array) {
    this.#time = time;
    this.#scores = scores;
  }

  static ofRecency(time: UseTime): UseSketch {
    return new UseSketch(time, new Float32Array(SLOTS_MIN.recency));
  }

  static ofFrequency(): UseSketch {
    return new UseSketch(null, new Float32Array(SLOTS_MIN.frequency).fill(Number.NEGATIVE_INFINITY));
  }

  /** Grows the sketch for the keys of some partitions. Every key keeps its score. */
  reserve(keys: number, partitions = 1): void {
    const slots = Math.min(SLOTS_PER_KEY * keys, partitions * SLOTS_MAX.partition, SLOTS_MAX.keyspace);
    while (this.#scores.length < slots) {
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

  /** The seconds since a key's last use, or since the start. A collision can only understate them. */
  idleSeconds(hash: number): number {
    const score = this.scoreOf(hash);
    return (this.#time?.seconds ?? 0) - (this.#marks.findLast(({ clock }) => clock <= score)?.seconds ?? 0);
  }

  use(hash: number): void {
    const time = this.#time;
    if (time !== null && time.seconds !== this.#markedSeconds) this.#mark(time.seconds);
    const scores = this.#scores;
    const clock = (this.#clock += 1 / (HALF_LIFE_USES * scores.length));
    const score = time === null ? clock + Math.log2(1 + 2 ** (this.scoreOf(hash) - clock)) : clock;
    this.#raise(hash, score);
    this.#raise(scramble(hash), score);
    if (clock < CLOCK_MAX) return;
    for (let slot = 0; slot < scores.length; slot++) scores[slot] = (scores[slot] as number) - clock;
    for (const mark of this.#marks) mark.clock = Math.fround(mark.clock - clock);
    this.#clock = 0;
  }

  #mark(seconds: number): void {
    this.#markedSeconds = seconds;
    this.#clock += SECOND_STEP;
    if (this.#marks.push({ clock: Math.fround(this.#clock), seconds }) < MARKS.max) return;
    const kept: Mark[] = [];
    for (const mark of this.#marks) {
      const last = kept.at(-1);
      const spanSeconds = mark.seconds - (kept.at(-2)?.seconds ?? 0);
      if (last !== undefined && spanSeconds <= MARKS.error * (seconds - mark.seconds)) last.seconds = mark.seconds;
      else kept.push(mark);
    }
    this.#marks = kept;
  }

  #raise(hash: number, score: number): void {
    const slot = hash & (this.#scores.length - 1);
    this.#scores[slot] = Math.max(this.#scores[slot] as number, score);
  }
}
