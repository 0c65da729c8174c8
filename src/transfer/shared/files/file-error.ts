import { isKvorumError, KvorumError, toKvorumError } from '../../../base/errors/error.js';
import { failureOf } from '../../../base/errors/failure.js';

/** The error for a failed read or write. `what` names the file. A wrong path is `file_unusable`, and a full disk `system_failed`. */
export function fileError(what: string, cause: unknown): KvorumError {
  if (isKvorumError(cause)) return cause;
  const code = failureOf(cause).code === 'file_unusable' ? 'file_unusable' : 'system_failed';
  return new KvorumError(code, `${what}: ${toKvorumError(cause).message}`, { cause });
}

/** Adds the name of a file to the `backup_damaged` error of its reader. Other errors pass unchanged. */
export function naming(name: string): (error: unknown) => never {
  return (error) => {
    if (!isKvorumError(error) || error.code !== 'backup_damaged') throw error;
    throw new KvorumError(error.code, `${name === '-' ? 'stdin' : name}: ${error.message}`, { cause: error });
  };
}
