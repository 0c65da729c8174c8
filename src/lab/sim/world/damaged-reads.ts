import { isKvorumError } from '../../../base/errors/error.js';

/** Runs a checker's read of a member's state. Returns null if it meets a damaged table, which the replica then reports. */
export function unlessDamaged<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (isKvorumError(error) && error.code === 'checkpoint_corrupt') return null;
    throw error;
  }
}
