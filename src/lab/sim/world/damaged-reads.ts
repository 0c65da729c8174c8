import { isKvorumError } from '../../../base/errors/error.js';

let checkerReads = 0;

/** True within `unlessDamaged`. A replica must find its damage itself, or no client would ever be the first to meet it. */
export function isCheckerReading(): boolean {
  return checkerReads > 0;
}

/** Runs a checker's read of a member's state. Returns null if it meets a damaged table. */
export function unlessDamaged<T>(read: () => T): T | null {
  checkerReads++;
  try {
    return read();
  } catch (error) {
    if (isKvorumError(error) && error.code === 'checkpoint_corrupt') return null;
    throw error;
  } finally {
    checkerReads--;
  }
}
