import { isCorrupt } from '../../../storage/runs/errors.js';
import type { SimDisk } from './types.js';

export type CheckedDisk = Pick<SimDisk, 'checkCorruption'>;

let checkerReads = 0;

/** True within `unlessDamaged`. A replica must find its damage itself, or no client would ever be the first to meet it. */
export function isCheckerReading(): boolean {
  return checkerReads > 0;
}

/** Runs a checker's read of a member's state. Returns null if it meets damage, which a fault of `disk` must explain. */
export function unlessDamaged<T>(disk: CheckedDisk, read: () => T): T | null {
  checkerReads++;
  try {
    return read();
  } catch (error) {
    if (!isCorrupt(error)) throw error;
    disk.checkCorruption(error.message);
    return null;
  } finally {
    checkerReads--;
  }
}
