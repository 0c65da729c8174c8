/**
 * Notices that the path of a locked data directory has come to name another one, for example because a disk was mounted over it.
 * Files are opened by path, so the replica would otherwise mix its own with those of the other directory.
 */
import fs from 'node:fs';
import { dirname, resolve, sep } from 'node:path';
import { KvorumError } from '../base/errors/error.js';

/** A directory and its lock file, held open. It is plain data, since descriptors are valid in every thread. */
export interface Pin {
  readonly dir: string;
  readonly lockPath: string;
  readonly lockFd: number;
  /** The last one is current. The replica recreates a directory that was removed. */
  readonly dirFds: number[];
}

/** The pins that this thread respects. */
const pins = new Set<Pin>();

/** Pins the directory of a lock file. Returns the function that releases it. */
export function pinDirectory(lockPath: string, lockFd: number): () => void {
  const dir = dirname(resolve(lockPath));
  const pin = { dir, lockPath: resolve(lockPath), lockFd, dirFds: [fs.openSync(dir, 'r')] };
  const end = respect(pin);
  return () => {
    end();
    for (const fd of pin.dirFds) fs.closeSync(fd);
  };
}

/** Makes this thread respect a pin until the returned function is called. */
export function respect(pin: Pin): () => void {
  pins.add(pin);
  return () => void pins.delete(pin);
}

/** The pin of the directory that contains `path`, or is it. */
export function pinOf(path: string): Pin | undefined {
  const whole = pins.size === 0 ? '' : resolve(path) + sep;
  for (const pin of pins) if (whole.startsWith(pin.dir + sep)) return pin;
  return undefined;
}

/** Notes that this thread has created the directory `dir`. */
export function onCreated(dir: string): void {
  const pin = pinOf(dir);
  if (pin?.dir === resolve(dir)) pin.dirFds.push(fs.openSync(dir, 'r'));
}

/** The error if another directory has taken the place of the pinned one that contains `path`. One that is merely gone has not. */
export function exchangeAt(path: string): KvorumError | null {
  const pin = pinOf(path);
  if (pin === undefined || !(isOther(pin.dir, pin.dirFds.at(-1)) || isOther(pin.lockPath, pin.lockFd))) return null;
  return new KvorumError(
    'data_dir_mismatch',
    `${pin.dir} is no longer the directory that the replica has opened: a disk was mounted or unmounted there, or its files were ` +
      'exchanged. The replica stops, and has changed nothing in it. Check that the right disk is mounted, and start it again',
  );
}

/** Returns `path`, or throws the error of `exchangeAt`. */
export function unexchanged(path: string): string {
  const error = exchangeAt(path);
  if (error !== null) throw error;
  return path;
}

/** Whether `path` names another file than the open one. If it cannot be examined, the operation on it will say why. */
function isOther(path: string, fd: number | undefined): boolean {
  try {
    const named = fs.statSync(path, { bigint: true, throwIfNoEntry: false });
    if (named === undefined || fd === undefined) return false;
    const { dev, ino } = fs.fstatSync(fd, { bigint: true });
    return named.dev !== dev || named.ino !== ino;
  } catch {
    return false;
  }
}
