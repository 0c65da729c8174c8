import type { Prng } from '../../../base/prng.js';

const LN_2 = 0.693_147_180_559_945_3;
/** The cap on an exponential sample, in multiples of the mean. */
const TIMES_MAX = 20;
/** The cap on a tail latency. An fsync that began before faults ended must finish early in the liveness phase. */
const TAIL_MAX_MS = 10_000;

export function happens(prng: Prng, chance: number): boolean {
  return chance > 0 && prng.float() < chance;
}

/**
 * Samples an approximately exponential distribution with mean 1. It avoids Math.log, whose last bit may differ between
 * V8 versions (rule T1): the leading zeros of a random word give the integer part of -log2, and the rest is
 * interpolated linearly.
 */
export function exponential(prng: Prng): number {
  const word = prng.uint32();
  const zeros = Math.clz32(word);
  const fraction = word === 0 ? 0 : word / (0x8000_0000 >>> zeros) - 1;
  return Math.min(TIMES_MAX, LN_2 * (zeros + 1 - fraction));
}

/** Samples a duration with mean `meanMs`, multiplied by 10 to 100 with probability `slowTail`. */
export function duration(prng: Prng, meanMs: number, slowTail: number): number {
  const sample = meanMs * exponential(prng);
  return happens(prng, slowTail) ? Math.min(TAIL_MAX_MS, sample * prng.between(10, 100)) : sample;
}
