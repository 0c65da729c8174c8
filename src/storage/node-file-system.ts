import fs from 'node:fs';
import { dirname } from 'node:path';
import { assert } from '../base/assert.js';
import {
  errorCode,
  type File,
  type FileSystem,
  type DirectoryLock,
  type IoDone,
  type OpenMode,
} from './file-system.js';
import { lockDirectory } from './directory-lock.js';
import { onCreated, unexchanged } from './pinned-directory.js';

const FILE_MODE = 0o600;
const DIRECTORY_MODE = 0o700;

const OPEN_FLAGS: Record<OpenMode, string> = { read: 'r', write: 'r+', create: 'wx+' };

class NodeFile implements File {
  readonly path: string;
  readonly #fd: number;
  #open = true;

  constructor(path: string, mode: OpenMode) {
    this.path = path;
    this.#fd = fs.openSync(path, OPEN_FLAGS[mode], FILE_MODE);
  }

  sizeSync(): number {
    return fs.fstatSync(this.#fd).size;
  }

  readSync(target: Uint8Array, position: number): number {
    let filled = 0;
    while (filled < target.length) {
      const count = fs.readSync(this.#fd, target, filled, target.length - filled, position + filled);
      if (count === 0) break;
      filled += count;
    }
    return filled;
  }

  read(target: Uint8Array, position: number): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.read(this.#fd, target, 0, target.length, position, (error, count) => (error ? reject(error) : resolve(count)));
    });
  }

  writevSync(parts: readonly Uint8Array[], position: number): void {
    assert(this.#open, 'a closed file is not written');
    let total = 0;
    for (const part of parts) total += part.length;
    const written =
      parts.length === 1 && parts[0] !== undefined
        ? fs.writeSync(this.#fd, parts[0], 0, total, position)
        : fs.writevSync(this.#fd, parts, position);
    if (written < total) this.#writeRest(parts, written, position);
  }

  /** Completes a short write, which is no error (rule F2); a full disk fails the next call. */
  #writeRest(parts: readonly Uint8Array[], alreadyWritten: number, position: number): void {
    let skip = alreadyWritten;
    let at = position + alreadyWritten;
    for (const part of parts) {
      let from = Math.min(skip, part.length);
      skip -= from;
      while (from < part.length) {
        const written = fs.writeSync(this.#fd, part, from, part.length - from, at);
        from += written;
        at += written;
      }
    }
  }

  truncateSync(sizeBytes: number): void {
    fs.ftruncateSync(this.#fd, sizeBytes);
  }

  syncSync(): void {
    fs.fdatasyncSync(this.#fd);
  }

  sync(done: IoDone): void {
    fs.fdatasync(this.#fd, done);
  }

  closeSync(): void {
    assert(this.#open, 'a file is closed once');
    this.#open = false;
    fs.closeSync(this.#fd);
  }
}

/** The FileSystem implementation for the real disk. It opens and changes nothing in a locked directory that was exchanged. */
export const nodeFileSystem: FileSystem = {
  openSync: (path: string, mode: OpenMode): File => new NodeFile(unexchanged(path), mode),
  existsSync: (path: string): boolean => fs.existsSync(path),
  listSync: (dir: string): string[] => fs.readdirSync(dir).toSorted(),
  makeDirSync,
  renameSync: (from: string, to: string): void => fs.renameSync(unexchanged(from), to),
  unlinkSync,
  removeDirSync: (dir: string): void => fs.rmSync(unexchanged(dir), { recursive: true, force: true }),
  syncDirSync,
  syncDir(dir: string, done: IoDone): void {
    const fd = fs.openSync(dir, 'r');
    fs.fsync(fd, (error) => {
      fs.close(fd, (closeError) => done(error ?? closeError ?? null));
    });
  },
  lockSync: (path: string): DirectoryLock => lockDirectory(path),
};

/**
 * Removes a file. The kernel frees its blocks in the thread that closes it last, so `freesLater` closes it in the pool.
 */
function unlinkSync(path: string, freesLater = false): void {
  unexchanged(path);
  const fd = freesLater ? fs.openSync(path, 'r') : null;
  try {
    fs.unlinkSync(path);
  } finally {
    if (fd !== null) fs.close(fd, () => undefined); // The descriptor is read-only, so a close error means no data loss.
  }
}

/**
 * Creates missing directories one by one: recursive mkdir reports ENOENT on a read-only file system and syncs nothing.
 * Replicas that start together may create their common parent concurrently.
 */
function makeDirSync(dir: string, isDurable = true): void {
  const parent = dirname(dir);
  try {
    if (!makeOne(dir)) return;
  } catch (error) {
    if (errorCode(error) !== 'ENOENT' || parent === dir) throw error;
    makeDirSync(parent);
    makeOne(dir);
  }
  if (isDurable) syncDirSync(parent); // A new directory's entry is stored in its parent.
}

/** Creates one directory; returns false if it already exists. */
function makeOne(dir: string): boolean {
  try {
    fs.mkdirSync(unexchanged(dir), { mode: DIRECTORY_MODE });
    onCreated(dir);
    return true;
  } catch (error) {
    if (errorCode(error) === 'EEXIST' && fs.statSync(dir).isDirectory()) return false;
    throw error;
  }
}

function syncDirSync(dir: string): void {
  const fd = fs.openSync(dir, 'r');
  try {
    fs.fsyncSync(fd);
  } finally {
    fs.closeSync(fd);
  }
}
