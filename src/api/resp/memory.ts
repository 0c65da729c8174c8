import { totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import { needsMemory, type CommandMetadata } from './metadata.js';
import { Refusal } from './replies.js';
import type { Request } from './request.js';
import type { Settings } from './settings.js';

/**
 * The heap limit of the replica's thread, which dies when it is reached. The heap holds recent changes, not all keys.
 */
export function memoryLimitBytes(): number {
  return getHeapStatistics().heap_size_limit;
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

const CHECK_MS = 100;
/** About the memory of an empty Redis, which refuses all writes under a lower `maxmemory`. Test suites rely on that. */
const EMPTY_BYTES = 512 * 1024;

/** The memory that the replica's thread uses: its heap, plus values and buffers outside it. */
export function usedBytes(): number {
  const { external_memory, used_heap_size } = getHeapStatistics();
  return used_heap_size + external_memory;
}

export const OUT_OF_MEMORY = new Refusal("OOM command not allowed when used memory > 'maxmemory'.", 'memory_full');

type Named = Readonly<Record<'name', string>>;
type CapSettings = Pick<Settings, 'maxMemoryBytes' | 'maxMemoryPolicy'>;

/**
 * Under `noeviction`, refuses commands that need memory while both the replica's memory and its stored bytes exceed
 * `maxmemory`. Memory alone includes garbage and buffers, and stored bytes alone would refuse writes that 0.4 accepts.
 */
export class MemoryCap {
  readonly #settings: CapSettings;
  readonly #storedBytes: () => number;
  readonly #hasBound: (keyspace: string) => boolean;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #used = 0;
  /** The stored bytes, if they were needed since the last check. */
  #stored: number | null = null;

  constructor(settings: CapSettings, storedBytes: () => number, hasBound: (keyspace: string) => boolean) {
    this.#hasBound = hasBound;
    this.#storedBytes = storedBytes;
    this.#settings = settings;
  }

  /** Refuses a `denyoom` command while memory exceeds the cap. */
  refusal(keyspace: Named, command: CommandMetadata, request: Request, nowMs: number): Refusal | null {
    return this.isExceeded(keyspace, nowMs) && needsMemory(command, request) ? OUT_OF_MEMORY : null;
  }

  /** False for a keyspace that has a bound of its own. */
  isExceeded(keyspace: Named, nowMs: number): boolean {
    return this.#isFull(nowMs) && !this.#hasBound(keyspace.name);
  }

  /** `maxmemory` while it refuses writes; otherwise null. Only a command begins the count of the stored bytes. */
  reachedBytes(nowMs: number): number | null {
    return this.#stored !== null && this.#isFull(nowMs) ? this.#settings.maxMemoryBytes : null;
  }

  #isFull(nowMs: number): boolean {
    const { maxMemoryBytes, maxMemoryPolicy } = this.#settings;
    if (maxMemoryBytes === null || maxMemoryBytes === 0 || maxMemoryPolicy !== 'noeviction') return false;
    if (nowMs - this.#checkedMs >= CHECK_MS) {
      this.#checkedMs = nowMs;
      this.#used = usedBytes();
      this.#stored = null;
    }
    return this.#used > maxMemoryBytes && EMPTY_BYTES + (this.#stored ??= this.#storedBytes()) > maxMemoryBytes;
  }
}
