import { isError } from '../base/errors/is-error.js';

/**
 * The interface between storage and the disk. The write-ahead log does all I/O through it, so that tests and the
 * simulator can tear, lose, delay and fail writes (rules F2, T5).
 *
 * Recovery uses the synchronous calls for simplicity. The running log waits for an fsync only by callback, because a
 * disk can stall for seconds and the event loop must go on (rule R7). Every call either completes in full or throws the
 * operating system's error, with its `code`.
 */
export type IoDone = (error: Error | null) => void;

export interface File {
  readonly path: string;
  sizeSync(): number;
  /** Fills `target` from `position`; returns fewer bytes only at the end of the file. */
  readSync(target: Uint8Array, position: number): number;
  /** Reads once without blocking, which may give fewer bytes. Absent where reads take no time. */
  read?(target: Uint8Array, position: number): Promise<number>;
  /** Writes all parts consecutively at `position`, retrying short writes. Does not fsync. */
  writevSync(parts: readonly Uint8Array[], position: number): void;
  truncateSync(sizeBytes: number): void;
  /** Makes the file's data and size durable (fdatasync), but not its directory entry. */
  syncSync(): void;
  /** Asynchronous fdatasync; `done` is never called synchronously. */
  sync(done: IoDone): void;
  closeSync(): void;
}

/** Open modes: `read` and `write` (read-write) need an existing file; `create` makes a new one with mode 0600. */
export type OpenMode = 'read' | 'write' | 'create';

export interface FileSystem {
  openSync(path: string, mode: OpenMode): File;
  existsSync(path: string): boolean;
  /** Returns the sorted names in a directory. */
  listSync(dir: string): string[];
  /** Creates a directory and its parents with mode 0700. Without `isDurable` the caller must fsync the parent. */
  makeDirSync(dir: string, isDurable?: boolean): void;
  /** Renames a file or a directory atomically. The rename is durable only after `syncDir`. */
  renameSync(from: string, to: string): void;
  /** Removes a file. With `freesLater` its blocks are freed in the background, which takes about 1 ms per MiB. */
  unlinkSync(path: string, freesLater?: boolean): void;
  /** Removes a directory with all that it holds. */
  removeDirSync(dir: string): void;
  /** Makes creations, renames and removals in this directory durable (rule W4). */
  syncDirSync(dir: string): void;
  syncDir(dir: string, done: IoDone): void;
  /** Locks the directory for this process until release or its end. Throws KvorumError data_dir_locked. */
  lockSync(path: string): DirectoryLock;
}

export interface DirectoryLock {
  release(): void;
}

export function readFileSync(fs: FileSystem, path: string): Buffer {
  const file = fs.openSync(path, 'read');
  try {
    const bytes = Buffer.allocUnsafeSlow(file.sizeSync());
    const length = file.readSync(bytes, 0);
    return bytes.subarray(0, length);
  } finally {
    file.closeSync();
  }
}

/** Like File.readSync, but without blocking the event loop. */
export async function readAt(file: File, target: Uint8Array, position: number): Promise<number> {
  if (file.read === undefined) return file.readSync(target, position);
  let filled = 0;
  for (let count = -1; count !== 0 && filled < target.length; filled += count) {
    count = await file.read(target.subarray(filled), position + filled);
  }
  return filled;
}

/** The sorted names in a directory; none if it is missing or a file. */
export function namesIn(fs: FileSystem, dir: string): readonly string[] {
  try {
    return fs.listSync(dir);
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(errorCode(error))) return [];
    throw error;
  }
}

/** Replaces a file atomically: write a temporary file, fsync, rename, fsync the directory (rule F2). */
export function replaceFileSync(fs: FileSystem, dir: string, path: string, bytes: Uint8Array): void {
  const temporary = `${path}.tmp`;
  if (fs.existsSync(temporary)) fs.unlinkSync(temporary);
  const file = fs.openSync(temporary, 'create');
  try {
    file.writevSync([bytes], 0);
    file.syncSync();
  } finally {
    file.closeSync();
  }
  fs.renameSync(temporary, path);
  fs.syncDirSync(dir);
}

/** FileSystem.syncDir as a promise. */
export function syncDir(fs: FileSystem, dir: string): Promise<void> {
  return new Promise((resolve, reject) => {
    fs.syncDir(dir, (error) => (error === null ? resolve() : reject(error)));
  });
}

/** The operating system's error code (`ENOSPC`), or '' when there is none. */
export function errorCode(error: unknown): string {
  if (isError(error) && 'code' in error && typeof error.code === 'string') return error.code;
  return '';
}
