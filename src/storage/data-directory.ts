import { join } from 'node:path';
import { namesIn, type DirectoryLock, type FileSystem } from './file-system.js';
import { allowsRuns, IDENTITY_FILE, readIdentity } from './identity.js';
import { nodeFileSystem } from './node-file-system.js';
import { firstSeqOfName } from './wal/format.js';

/** Names of the files and subdirectories in a data directory. */
export const DATA_DIR = {
  lock: 'LOCK',
  log: 'log',
  checkpoint: 'checkpoint',
  lostWrites: 'lost-writes',
  setAside: 'set-aside',
} as const;

/** Locks a data directory for this process. Rejects with data_dir_locked or a system error. */
export async function lockDataDirectory(fs: FileSystem, dir: string): Promise<DirectoryLock> {
  const path = join(dir, DATA_DIR.lock);
  if (fs !== nodeFileSystem || !mayBeOld(fs, dir)) return fs.lockSync(path);
  return (await import('./legacy-lmdb/first-release-lock.js')).lockOldDirectory(path);
}

/** Whether a release before 0.3 may be running on a data directory. */
function mayBeOld(fs: FileSystem, dir: string): boolean {
  try {
    const identity = readIdentity(fs, dir);
    return identity !== null && !allowsRuns(identity);
  } catch {
    return true; // The holder of the lock reports the damage.
  }
}

/** True if a data directory was removed, renamed or emptied as a whole, which is not damage of its files. */
export function isDirectoryGone(fs: FileSystem, dir: string): boolean {
  if (fs.existsSync(join(dir, IDENTITY_FILE))) return false;
  return !namesIn(fs, join(dir, DATA_DIR.log)).some((name) => firstSeqOfName(name) !== null);
}
