import { join } from 'node:path';
import { namesIn, type FileSystem } from './file-system.js';
import { IDENTITY_FILE } from './identity.js';
import { firstSeqOfName } from './wal/format.js';

/** Names of the files and subdirectories in a data directory. */
export const DATA_DIR = {
  lock: 'LOCK',
  log: 'log',
  checkpoint: 'checkpoint',
  lostWrites: 'lost-writes',
  setAside: 'set-aside',
} as const;

/** True if a data directory was removed, renamed or emptied as a whole, which is not damage of its files. */
export function isDirectoryGone(fs: FileSystem, dir: string): boolean {
  if (fs.existsSync(join(dir, IDENTITY_FILE))) return false;
  return !namesIn(fs, join(dir, DATA_DIR.log)).some((name) => firstSeqOfName(name) !== null);
}
