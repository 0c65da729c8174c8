import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import { heapLimitBytes } from '../../base/heap-limit.js';

const LIMIT_BYTES = heapLimitBytes();

/**
 * The heap limit of the replica's thread, which dies when it is reached. The heap holds recent changes, not all keys.
 */
export function memoryLimitBytes(): number {
  return LIMIT_BYTES;
}

/** The heap and the buffers of the replica's thread. */
export function usedMemoryBytes(): number {
  const { external_memory: external, used_heap_size: heap } = getHeapStatistics();
  return heap + external;
}

export const TOTAL_SYSTEM_MEMORY_BYTES = totalmem();

/** Formats a size as INFO does, for example `1.16M`. */
export function humanBytes(bytes: number): string {
  const units = ['B', 'K', 'M', 'G', 'T', 'P'];
  let shown = bytes;
  let unit = 0;
  while (shown >= 1024 && unit < units.length - 1) {
    shown /= 1024;
    unit++;
  }
  return unit === 0 ? `${bytes}B` : `${shown.toFixed(2)}${units[unit]}`;
}
