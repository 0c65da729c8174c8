import { lchownSync, lstatSync, readdirSync, statSync, type Stats } from 'node:fs';
import { join } from 'node:path';
import { DATA_DIR } from '../../../storage/data-directory.js';

/**
 * Gives the files that root has created in a data directory to the user that runs the replica. That user owns the WAL's
 * directory, which no offline command replaces, so repeating an interrupted command also mends its files.
 */
export function returnToOwner(dir: string): void {
  if (process.geteuid?.() !== 0) return;
  const owner = statSync(join(dir, DATA_DIR.log));
  if (owner.uid === 0) return;
  const isWritten = (name: string): boolean =>
    name.startsWith('IDENTITY') || [DATA_DIR.lock, DATA_DIR.log, DATA_DIR.checkpoint].some((each) => each === name);
  try {
    for (const name of readdirSync(dir).filter(isWritten)) give(join(dir, name), owner);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EROFS') throw error;
  }
}

/** Skips links, which may lead to files outside the directory. */
function give(path: string, owner: Stats): void {
  const found = lstatSync(path);
  if (found.isDirectory()) for (const name of readdirSync(path)) give(join(path, name), owner);
  else if (!found.isFile() || found.nlink > 1) return;
  if (found.uid === 0) lchownSync(path, owner.uid, owner.gid);
}
