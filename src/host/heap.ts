import { getHeapSpaceStatistics, type HeapSpaceInfo } from 'node:v8';
import type { ResourceLimits } from 'node:worker_threads';
import { availableBytes, nodeOptions, numberOf, oldSpaceBytes, YOUNG_MIB } from '../base/heap-limit.js';

const MIB = 1024 * 1024;
/** Share of memory for the heaps of all replicas together; the rest is for values, buffers and the page cache. */
const FIRST_SHARE = 0.5;
/** The larger share of memory that applies to a replica once it has run out of heap. */
const LAST_SHARE = 0.75;
/** The smallest heap on which a replica can run. */
const HEAP_MIB_MIN = 128;
/** The memory of a process under writes besides the heaps of its replicas: the main thread, code and buffers. */
const PROCESS_MIB = 160;

/** Twice V8's default young generation, and the old-space limit from which that is a small share of a replica's memory. */
const LARGE_YOUNG_MIB = 96;
const LARGE_HEAP_MIB = 1024;

/**
 * A heap that can apply every entry of feature levels 1 and 2, whose fixed budget admitted them whatever the heap. The
 * largest measured ones need half of it.
 */
const ANY_ENTRY_HEAP_MIB = 1024;

export interface HeapSizes {
  /** Initial old-space limit of a replica's thread, in MiB. */
  readonly firstMiB: number;
  readonly lastMiB: number;
}

/**
 * Computes the heap limits for `replicas` threads, since V8's default considers neither a container's memory limit nor
 * the number of threads. Returns null if the user has set --max-old-space-size, which also applies to threads.
 */
export function heapSizes(replicas: number, memoryBytes = availableBytes(), options = nodeOptions()): HeapSizes | null {
  if (options.some((option) => /--max[-_](old[-_]space|heap)[-_]size/.test(option))) return null;
  const sizeOf = (share: number): number => Math.max(HEAP_MIB_MIN, Math.floor((memoryBytes * share) / replicas / MIB));
  return { firstMiB: sizeOf(FIRST_SHARE), lastMiB: sizeOf(LAST_SHARE) };
}

/** The warning for a process whose replicas may outgrow its memory, with the user's heaps or the smallest ones; else null. */
export function memoryShortage(
  replicas: number,
  memoryBytes = availableBytes(),
  options = nodeOptions(),
): string | null {
  const heapMiB = numberOf(options, 'max-(?:old-space|heap)-size') ?? HEAP_MIB_MIN;
  const [neededMiB, limitMiB] = [PROCESS_MIB + replicas * (heapMiB + YOUNG_MIB), Math.floor(memoryBytes / MIB)];
  if (neededMiB <= limitMiB) return null;
  const remedies = [
    'Give it more memory',
    ...(heapMiB > HEAP_MIB_MIN ? ['lower --max-old-space-size'] : []),
    ...(replicas > 1 ? ['run fewer replicas in it'] : []),
  ];
  const who = replicas === 1 ? 'a replica with a heap' : `${replicas} replicas with heaps`;
  return (
    `The process may be killed under load: it has ${limitMiB} MiB of memory, and needs ${neededMiB} MiB ` +
    `for ${who} of ${heapMiB} MiB. ${remedies.join(', or ')}`
  );
}

/**
 * The limits of a thread with `heapMiB` of old space, or null for the user's limit. Each scavenge copies the objects of
 * all requests in flight, so a larger young generation, which is scavenged less often, makes pipelined calls and
 * scripts cheaper. With the 192 MiB of Node.js 24, however, V8 marks a small old space without a break.
 */
export function threadLimits(heapMiB: number | null): ResourceLimits {
  if (heapMiB === null) return oldSpaceBytes() < LARGE_HEAP_MIB * MIB ? { maxYoungGenerationSizeMb: YOUNG_MIB } : {};
  return {
    maxOldGenerationSizeMb: heapMiB,
    maxYoungGenerationSizeMb: heapMiB < LARGE_HEAP_MIB ? YOUNG_MIB : LARGE_YOUNG_MIB,
  };
}

/** The advice for a replica that cannot replay its log with a heap of `heapMiB`. */
export function heapAdvice(heapMiB: number): string {
  const neededMiB = Math.max(ANY_ENTRY_HEAP_MIB, 2 * heapMiB);
  return (
    `It needs a heap of up to ${neededMiB} MiB to replay its log: start it with ` +
    `NODE_OPTIONS=--max-old-space-size=${neededMiB}. The smaller heap suffices again after the next checkpoint`
  );
}

/** The heap in use outside the young generation's semi-spaces, which are mostly garbage. */
export function tenuredBytes(spaces: readonly HeapSpaceInfo[] = getHeapSpaceStatistics()): number {
  return spaces.reduce((sum, { space_name: name, space_used_size: bytes }) => {
    return name === 'new_space' ? sum : sum + bytes;
  }, 0);
}

/**
 * Detaches a buffer before this thread has optimised any code. V8 discards all code that uses typed arrays at the first
 * detachment, which would otherwise come under load, when a memtable flush is transferred to the job thread.
 */
export function expectTransfers(): void {
  const buffer = new ArrayBuffer(1);
  structuredClone(buffer, { transfer: [buffer] });
}
