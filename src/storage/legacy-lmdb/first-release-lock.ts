/** Excludes a running 0.1, which takes no lock but flock(2) on the file LOCK. */
import { spawnSync } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { KvorumError } from '../../base/errors/error.js';
import { isOpenIn, lockDirectory, lockedError, readHolder } from '../directory-lock.js';
import { errorCode, type DirectoryLock } from '../file-system.js';

/** Exit status of `flock -n` when another process holds the lock. Any other nonzero status is a failure of flock. */
const FLOCK_HELD = 1;

/** Like `lockDirectory`, for a directory that 0.1 may open. */
export function lockOldDirectory(path: string): DirectoryLock {
  // `lockDirectory` overwrites the holder's process id, and takes another open descriptor for its own lock.
  closeSync(openExclusively(path));
  const lock = lockDirectory(path);
  try {
    const fd = openExclusively(path);
    return {
      release: (): void => {
        closeSync(fd);
        lock.release();
      },
    };
  } catch (error) {
    lock.release();
    throw error;
  }
}

/** Returns a descriptor that holds the lock of 0.1. Throws data_dir_locked. */
function openExclusively(path: string): number {
  const fd = openSync(path, 'a+', 0o600);
  try {
    const holder = readHolder(fd);
    // Without flock(1), 0.1 shows only by its process id and by holding the file open.
    const isOpen = holder !== null && holder.pid !== process.pid && isOpenIn(String(holder.pid), fd);
    if (isOpen || flock(path, fd) === 'held') throw lockedError(path, holder);
    return fd;
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

/**
 * Takes a flock(2) lock, which Node lacks, by running flock(1) on the inherited descriptor. The lock belongs to the
 * open file description, so it outlives the child process.
 */
function flock(path: string, fd: number): 'taken' | 'held' | 'missing' {
  const { error, status, signal, stderr } = spawnSync('flock', ['-xn', '3'], {
    stdio: ['ignore', 'ignore', 'pipe', fd],
    encoding: 'utf8',
  });
  if (error !== undefined) {
    if (['ENOENT', 'EACCES', 'ENOTDIR'].includes(errorCode(error))) return 'missing';
    throw error;
  }
  if (status === 0) return 'taken';
  if (status === FLOCK_HELD) return 'held';
  const detail = stderr.trim() === '' ? '' : `: ${stderr.trim()}`;
  throw new KvorumError(
    'storage_failed',
    `${path} cannot be locked, so it is unknown whether another process uses the data directory. ` +
      `flock(1) ended with ${status === null ? String(signal) : `status ${status}`}${detail}. ` +
      'Network file systems often have no locks: use a local disk',
  );
}
