import { InvariantViolation } from '../../base/assert.js';
import { isKvorumError, KvorumError } from '../../base/errors/error.js';
import { messageOf } from '../../base/errors/is-error.js';

export function corrupt(path: string, offset: number, what: string): KvorumError {
  return new KvorumError('checkpoint_corrupt', `${path} at offset ${offset}: ${what}`);
}

export function isCorrupt(error: unknown): error is KvorumError {
  return isKvorumError(error) && error.code === 'checkpoint_corrupt';
}

/** Converts a system error to storage_failed; errors of the catalogue and violated invariants stay as they are. */
export function storageError(path: string, error: unknown): Error {
  if (isKvorumError(error) || error instanceof InvariantViolation) return error;
  const reason = messageOf(error);
  return new KvorumError('storage_failed', `${path}: ${reason}`, { cause: error });
}

export function interrupted(dir: string): KvorumError {
  return new KvorumError('storage_failed', `${dir}: the checkpoint write was interrupted`);
}
