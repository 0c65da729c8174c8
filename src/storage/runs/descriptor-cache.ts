import type { Scheduler } from '../../base/scheduler.js';
import type { File, FileSystem } from '../file-system.js';

/** Number of descriptors that stay open even when idle. */
export const KEPT = 32;
/** Idle time after which surplus descriptors are closed; it may take up to twice as long. */
const IDLE_MS = 10_000;

/** The cache's entry for one file, held by the file's reader so that a hit needs no lookup. */
export class CachedFile {
  readonly path: string;
  file: File | null = null;
  /** True if the file was read since the cache last looked. */
  isUsed = false;
  /** The idle period in which the file was last evicted. */
  evictedIn = -1;

  constructor(path: string) {
    this.path = path;
  }
}

/**
 * The open table files of a replica or a job. The cache grows only when an evicted file is needed again soon, so a
 * startup that reads each file once holds few. Its timer runs only while more than KEPT files are open.
 */
export class DescriptorCache {
  readonly #fs: FileSystem;
  readonly #max: number;
  readonly #scheduler: Scheduler | null;
  /** The open files, oldest first. */
  readonly #open = new Set<CachedFile>();
  #limit: number;
  #period = 0;
  #stopTimer: (() => void) | null = null;

  constructor(fs: FileSystem, max: number, scheduler: Scheduler | null = null) {
    this.#fs = fs;
    this.#max = max;
    this.#limit = Math.min(KEPT, this.#max);
    this.#scheduler = scheduler;
  }

  get size(): number {
    return this.#open.size;
  }

  /** Returns the open file, which is valid until the next call. */
  use(entry: CachedFile): File {
    entry.isUsed = true;
    return entry.file ?? this.#reopen(entry);
  }

  /** Opens a file before its first read, if that evicts none. An open file stays readable when it is deleted. */
  openEarly(entry: CachedFile): void {
    if (entry.file !== null || this.#open.size >= KEPT) return;
    try {
      this.#reopen(entry);
    } catch {
      // The first read opens the file again, and reports the error.
    }
  }

  release(entry: CachedFile): void {
    const { file } = entry;
    entry.file = null;
    this.#open.delete(entry);
    file?.closeSync();
  }

  close(): void {
    this.#stopTimer?.();
    for (const entry of this.#open) this.release(entry);
  }

  #reopen(entry: CachedFile): File {
    if (entry.evictedIn === this.#period && this.#limit < this.#max) this.#limit++;
    this.#evict();
    entry.file = this.#fs.openSync(entry.path, 'read');
    this.#open.add(entry);
    this.#watch();
    return entry.file;
  }

  /** Makes room for one file by the second-chance algorithm. */
  #evict(): void {
    for (const entry of this.#open) {
      if (this.#open.size < this.#limit) return;
      if (entry.isUsed) {
        entry.isUsed = false;
        this.#open.delete(entry);
        this.#open.add(entry);
      } else {
        entry.evictedIn = this.#period;
        this.release(entry);
      }
    }
  }

  #watch(): void {
    if (this.#open.size <= KEPT || this.#scheduler === null) return;
    this.#stopTimer ??= this.#scheduler.after(IDLE_MS, () => this.#closeIdle());
  }

  #closeIdle(): void {
    this.#stopTimer = null;
    this.#period++;
    for (const entry of this.#open) {
      if (!entry.isUsed && this.#open.size > KEPT) this.release(entry);
      entry.isUsed = false;
    }
    this.#limit = Math.max(KEPT, this.#open.size);
    this.#watch();
  }
}
