import { performance, nextTurn } from '../../base/timers.js';

/** Bounds on the time for which one checkpoint slice blocks the event loop; at most a heartbeat interval. */
const SLICE_MS = { min: 0.25, paced: 1, max: 50 };
/**
 * Length of a slice relative to the time spent on other work since the last one. Checkpointing a change costs about as
 * much as applying it, so with a smaller share the memtable would grow faster than it is flushed. A lightly loaded
 * replica gets short slices and stays responsive.
 */
const SHARE = 1;
/** Number of changes between two readings of the clock. */
const CHECK_EVERY = 32;

/** Calls `take` for each item, and yields to the event loop after each time slice. `rest` may do so instead, for longer. */
export async function inSlices<T>(
  items: Iterable<T>,
  take: (item: T) => void,
  rest?: (sliceMs: number) => Promise<boolean>,
): Promise<void> {
  let startMs = performance.now();
  let sliceMs = SLICE_MS.min;
  let count = 0;
  for (const item of items) {
    take(item);
    if (++count % CHECK_EVERY !== 0) continue;
    const endMs = performance.now();
    if (endMs - startMs < sliceMs) continue;
    const hasRested = (await rest?.(endMs - startMs)) === true;
    if (!hasRested) await nextTurn();
    startMs = performance.now();
    sliceMs = hasRested ? SLICE_MS.paced : Math.min(SLICE_MS.max, Math.max(SLICE_MS.min, SHARE * (startMs - endMs)));
  }
}
