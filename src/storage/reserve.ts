import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { errorCode, syncDir, type File, type FileSystem } from './file-system.js';
import { isDiskFull, isOutOfSpace } from './machine-failure.js';

export const RESERVE_FILE = 'RESERVE';

/** Size of the reserve file: more than the log preallocates in one step. */
const RESERVE_BYTES = 2 * 1024 * 1024;
/** The part of the reserve that the log may not take, kept for the few writes of a startup. */
export const START_BYTES = 256 * 1024;
/** File system block size; shrinking a file below it frees nothing more. */
const BLOCK_BYTES = 4096;

/**
 * A ballast file that reserves disk space for the writes needed on a full disk: those of a startup, and of elections,
 * without which reads would stop too. It shrinks when a write hits ENOSPC, and is refilled when space returns.
 */
export class ReserveFile {
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #path: string;
  #making = false;
  #refused = false;

  constructor(fs: FileSystem, dir: string) {
    this.#fs = fs;
    this.#dir = dir;
    this.#path = join(dir, RESERVE_FILE);
  }

  /** Bytes by which the reserve file is short of its full size. */
  get missingBytes(): number {
    return Math.max(0, RESERVE_BYTES - this.#bytes);
  }

  /** True if the last refill hit a full disk or quota, whatever statfs reports. */
  get refused(): boolean {
    return this.#refused;
  }

  /**
   * Frees half of the reserve, but not the last `keptBytes`; returns false if nothing can be freed. Only half, because
   * whatever filled the disk will take the freed space too, and later startups need some.
   */
  give(keptBytes = 0): boolean {
    const bytes = this.#bytes;
    if (bytes <= keptBytes) return false;
    const half = bytes / 2;
    const left = Math.max(keptBytes, half < BLOCK_BYTES ? 0 : Math.floor(half));
    try {
      const file = this.#fs.openSync(this.#path, 'write');
      try {
        file.truncateSync(left);
      } finally {
        file.closeSync();
      }
      return true;
    } catch (error) {
      if (errorCode(error) === '') throw error;
      return false; // The caller goes on to handle the full disk.
    }
  }

  /** Runs `write`, and retries it on a full disk after freeing more of the reserve each time. */
  lend<T>(write: () => T): T {
    for (;;) {
      try {
        return write();
      } catch (error) {
        if (!isDiskFull(error) || !this.give()) throw error;
      }
    }
  }

  /** Refills the reserve file to its full size if there is enough space. */
  async make(): Promise<void> {
    if (this.#making || this.missingBytes === 0) return;
    this.#making = true;
    try {
      const isNew = !this.#fs.existsSync(this.#path);
      const file = this.#fs.openSync(this.#path, isNew ? 'create' : 'write');
      try {
        await this.#fill(file);
      } finally {
        file.closeSync();
      }
      if (isNew) await syncDir(this.#fs, this.#dir);
      this.#refused = false;
    } catch (error) {
      this.#refused = isOutOfSpace(error); // Other disk failures are left for the log to detect.
    } finally {
      this.#making = false;
    }
  }

  async #fill(file: File): Promise<void> {
    const before = this.#bytes;
    try {
      // Random bytes defeat file system compression.
      file.writevSync([randomBytes(this.missingBytes)], before);
    } catch (error) {
      file.truncateSync(before);
      throw error;
    }
    await new Promise<void>((resolve, reject) => file.sync((error) => (error === null ? resolve() : reject(error))));
  }

  /** The reserve file's size, read each time because operators may delete it. */
  get #bytes(): number {
    try {
      const file = this.#fs.openSync(this.#path, 'read');
      const bytes = file.sizeSync();
      file.closeSync();
      return bytes;
    } catch {
      return 0; // The file is missing or cannot be opened now.
    }
  }
}
