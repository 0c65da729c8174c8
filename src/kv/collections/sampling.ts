import type { Prng } from '../../base/prng.js';
import { SegmentedMap } from '../../base/segmented-map.js';
import { HEAP, type Meter } from './meter.js';

/** Work units for drawing an index, and for recording a swap. */
const WORK = { draw: 20, swap: 100 } as const;

/**
 * Draws `count` indexes below `length` uniformly, in time proportional to `count`. Distinct indexes need
 * `count <= length`; they are the start of a Fisher-Yates shuffle that records only the positions it has changed.
 */
export function sampleIndexes(
  random: Prng,
  length: number,
  count: number,
  isDistinct: boolean,
  meter: Meter,
): number[] {
  const swapped = isDistinct && count > 1 ? new SegmentedMap<number, number>() : null;
  meter.hold(count * (swapped === null ? HEAP.slot : HEAP.slot + HEAP.entry));
  return Array.from({ length: count }, (_, at) => {
    meter.chargeLocal(swapped === null ? WORK.draw : WORK.draw + WORK.swap);
    if (swapped === null) return random.between(0, length - 1);
    const other = random.between(at, length - 1);
    const index = swapped.get(other) ?? other;
    swapped.set(other, swapped.get(at) ?? at);
    return index;
  });
}
