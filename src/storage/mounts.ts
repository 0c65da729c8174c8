import { renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { KvorumError } from '../base/errors/error.js';
import { DATA_DIR } from './data-directory.js';
import { errorCode, namesIn } from './file-system.js';
import { nodeFileSystem } from './node-file-system.js';
import { SALVAGE_DIR } from './salvage.js';

/** A name that no data directory has. */
const ABSENT = '.kvorum-mount-probe';

/** Refuses a data directory with a part on another mount, because a repair renames these parts into `set-aside`. */
export function checkMounts(dir: string): void {
  const groups = namesIn(nodeFileSystem, join(dir, DATA_DIR.checkpoint)).map((name) => join(DATA_DIR.checkpoint, name));
  const parts = [DATA_DIR.log, DATA_DIR.checkpoint, DATA_DIR.setAside, SALVAGE_DIR, ...groups];
  const apart = parts.map((part) => join(dir, part)).find((path) => isOnOtherMount(path, dir));
  if (apart === undefined) return;
  throw new KvorumError(
    'data_dir_split',
    `${apart} is on another mount than ${dir}, so a repair could not set damaged files aside`,
  );
}

/** A bind mount has the device of its source. Linux reveals it by refusing a rename before it looks for the file. */
function isOnOtherMount(path: string, dir: string): boolean {
  try {
    if (statSync(path).dev !== statSync(dir).dev && statSync(path).isDirectory()) return true;
    renameSync(join(path, ABSENT), join(dir, ABSENT));
    return false;
  } catch (error) {
    return errorCode(error) === 'EXDEV';
  }
}
