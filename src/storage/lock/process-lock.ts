import { randomInt } from 'node:crypto';
import { existsSync, unlinkSync } from 'node:fs';
import { open, type RootDatabase } from 'lmdb';
import { isBlankLmdbFile } from './lmdb-file.js';
import { reserveLockFile } from './lock-file.js';

/** Attempts to take the lock: two processes that start together may refuse each other, and retry with jitter. */
const ATTEMPTS = 6;
const PAUSE_MS = 25;

/** The part of the lmdb-js environment that its published types omit. */
interface Environment {
  info(): { readonly numReaders: number };
}

/**
 * Takes a lock that the kernel releases when the process ends, without an external program. Node has neither flock(2)
 * nor fcntl(2), but LMDB holds an fcntl lock on `<path>-lock` while an environment is open. A process that finds the
 * lock free clears the reader table in that file, so any earlier reader belongs to a live process. Process ids play no
 * part, so the lock also works between containers on one kernel.
 *
 * Returns the release function, or null if the lock is held. A process that holds the lock must not call this again:
 * closing any descriptor of the file releases its fcntl locks.
 */
export function takeProcessLock(path: string): (() => void) | null {
  for (let attempt = 1; ; attempt++) {
    const taken = tryOnce(path);
    if (taken !== null || attempt === ATTEMPTS) return taken;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PAUSE_MS + randomInt(PAUSE_MS));
  }
}

function tryOnce(path: string): (() => void) | null {
  const root = openEnvironment(path);
  const { env } = root as unknown as { readonly env: Environment };
  if (env.info().numReaders > 0) {
    void root.close();
    return null;
  }
  const reading = root.useReadTransaction();
  const release = (): void => {
    reading.done();
    void root.close(); // Closes synchronously, since nothing was written.
  };
  if (env.info().numReaders === 1) return release;
  release();
  return null;
}

function openEnvironment(path: string): RootDatabase {
  // The meta pages have no checksum, and a damaged one can kill the process. The lock is on the file beside this one.
  if (existsSync(path) && !isBlankLmdbFile(path)) unlinkSync(path);
  reserveLockFile(path);
  const options = {
    path,
    noSubdir: true,
    mapSize: 1024 * 1024,
    maxDbs: 1,
    overlappingSync: false,
    eventTurnBatching: false,
    compression: false,
    encoding: 'binary',
    permissionsMode: 0o600,
  } as const;
  return open(options);
}
