import { createPrng as createUnshifted, type Prng } from '../../src/base/prng.js';

const DRAWS = Number(process.env['KVORUM_SHIFT']);

/** Discards the first KVORUM_SHIFT draws, so that every plan and every world changes as after an edit of the simulator. */
export function createPrng(seed: number): Prng {
  const prng = createUnshifted(seed);
  for (let draw = 0; draw < DRAWS; draw++) prng.uint32();
  return prng;
}
