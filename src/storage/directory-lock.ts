import fs from 'node:fs';
import { hostname } from 'node:os';
import { KvorumError } from '../base/errors/error.js';
import type { DirectoryLock } from './file-system.js';
import { takeProcessLock } from './lock/process-lock.js';
import { pinDirectory } from './pinned-directory.js';

/**
 * Locks a data directory through the file at `path`. The kernel releases the lock when the process ends, so kill -9
 * leaves no stale lock, and nothing depends on process ids, which are mostly 1 in containers.
 *
 * The file stays open while the lock is held, and names the holder for operators.
 */
export function lockDirectory(path: string): DirectoryLock {
  const fd = fs.openSync(path, 'a+', 0o600);
  try {
    const holder = readHolder(fd);
    // Checked first: a process that opens its own fcntl lock file a second time loses the lock.
    if (isOpenIn('self', fd))
      throw new KvorumError('data_dir_locked', `${path} is held by this process`, pidOf(holder));
    const release = takeProcessLock(`${path}.mdb`);
    if (release === null) throw lockedError(path, holder);
    fs.ftruncateSync(fd, 0);
    fs.writeSync(fd, `${process.pid} ${hostname()}\n`, 0, 'latin1');
    const unpin = pinDirectory(path, fd);
    return {
      release: (): void => {
        unpin();
        release();
        fs.closeSync(fd);
      },
    };
  } catch (error) {
    fs.closeSync(fd);
    throw error;
  }
}

export interface Holder {
  readonly pid: number;
  readonly host: string | null;
}

/** True if process `pid` has another descriptor on the file of `fd`; false if /proc is absent or unreadable. */
export function isOpenIn(pid: string, fd: number): boolean {
  const own = fs.fstatSync(fd);
  const dir = `/proc/${pid}/fd`;
  let names: string[];
  try {
    names = fs.readdirSync(dir);
  } catch {
    return false;
  }
  return names.some((name) => {
    if (pid === 'self' && Number(name) === fd) return false;
    try {
      const { dev, ino } = fs.statSync(`${dir}/${name}`);
      return dev === own.dev && ino === own.ino;
    } catch {
      return false; // The descriptor was closed meanwhile.
    }
  });
}

export function readHolder(fd: number): Holder | null {
  const bytes = Buffer.alloc(300);
  const [pid = '', host = null] = bytes
    .toString('latin1', 0, fs.readSync(fd, bytes, 0, bytes.length, 0))
    .trim()
    .split(' ');
  return /^[1-9]\d{0,9}$/.test(pid) ? { pid: Number(pid), host } : null;
}

export function lockedError(path: string, holder: Holder | null): KvorumError {
  const host = holder?.host ?? hostname();
  // The holder is not this process, so an equal process id must belong to another PID namespace.
  const here = holder?.pid === process.pid ? ' of another container' : '';
  const where = host === hostname() ? here : ` of ${host}`;
  const who = holder === null ? 'another process' : `process ${holder.pid}${where}`;
  return new KvorumError('data_dir_locked', `${path} is held by ${who}`, pidOf(holder));
}

function pidOf(holder: Holder | null): { extra: { pid: number | null } } {
  return { extra: { pid: holder?.pid ?? null } };
}
