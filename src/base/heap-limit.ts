/** The limits of this thread's heap. V8 reports only the sum of the old space and the young generation. */
import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import { resourceLimits } from 'node:worker_threads';

const MIB = 1024 * 1024;
/** The young generation of Node.js 20, which a replica's thread gets too. Shares of the heap are chosen for this size. */
export const YOUNG_MIB = 48;
/** The largest default young generation, that of Node.js 24. With a small heap, V8's default is below a quarter of that. */
const YOUNG_DEFAULT_MAX = { mib: 192, share: 0.25 } as const;
/** V8 counts two semi-spaces, and as much as one of them for large young objects. */
const SEMI_SPACES = 3;

/** The options of Node.js. A later one overrides an earlier one. */
export function nodeOptions(): string[] {
  return [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv];
}

/** The memory of the machine, or the container's limit if that is lower. */
export function availableBytes(): number {
  const constrained = process.constrainedMemory();
  return constrained > 0 ? Math.min(constrained, totalmem()) : totalmem();
}

/** The number that the last of these options gives, as in `--max-old-space-size=256`. V8 also takes `_` for `-`. */
export function numberOf(options: readonly string[], name: string): number | null {
  const given = options
    .join(' ')
    .replaceAll('_', '-')
    .matchAll(new RegExp(`--${name}[= ]"?([\\d.]+)`, 'g'));
  return Number([...given].at(-1)?.[1]) || null;
}

/** The old-space limit of this thread, at which it dies. Options override `resourceLimits` without showing there. */
export function oldSpaceBytes(): number {
  const [options, totalMiB] = [nodeOptions(), getHeapStatistics().heap_size_limit / MIB];
  const percentage = numberOf(options, 'max-old-space-size-percentage');
  const givenMiB =
    percentage === null ? numberOf(options, 'max-old-space-size') : (percentage * availableBytes()) / 100 / MIB;
  // A program may have set NODE_OPTIONS for its children, and not for itself.
  if (givenMiB !== null && givenMiB < totalMiB) return Math.floor(givenMiB) * MIB;
  const semiMiB = numberOf(options, 'max-semi-space-size');
  const youngMiB =
    semiMiB === null
      ? (resourceLimits.maxYoungGenerationSizeMb ?? Math.min(YOUNG_DEFAULT_MAX.mib, YOUNG_DEFAULT_MAX.share * totalMiB))
      : SEMI_SPACES * 2 ** Math.ceil(Math.log2(semiMiB)); // V8 rounds up to a power of two.
  return Math.floor(youngMiB < totalMiB ? totalMiB - youngMiB : totalMiB / 2) * MIB;
}

/** The heap of which budgets take their shares. A larger young generation holds nothing for long, and so does not count. */
export function heapLimitBytes(): number {
  return Math.min(getHeapStatistics().heap_size_limit, oldSpaceBytes() + YOUNG_MIB * MIB);
}
