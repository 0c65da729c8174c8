import { getSystemErrorMap } from 'node:util';
import { isKvorumError, KvorumError, toKvorumError } from './error.js';
import { isError } from './is-error.js';

/** System errors that a different path, or different permissions, would avoid. */
const PATH_CODES: ReadonlySet<string> = new Set(
  'ENOENT EISDIR ENOTDIR EEXIST ENOTEMPTY EACCES EPERM EROFS ELOOP ENAMETOOLONG ESPIPE ENXIO EXDEV'.split(' '),
);
const NETWORK_CALLS: ReadonlySet<string> = new Set(['connect', 'getaddrinfo']);
/** Errors of Node.js itself about a file that was named: it is too large to be read at once, or a directory. */
const FILE_CODES = /^ERR_(?:FS_|STRING_TOO_LONG$)/;
/** Errors of OpenSSL about the contents of certificate and key files. */
const CERTIFICATE_CODES = /^ERR_OSSL_/;

/**
 * Translates whatever ends a command into an error of the catalogue. Errors of the operating system and of Node.js describe the user's
 * files and machine; only the rest is `internal`. `subject` names the file of an error that has no path, such as stdout.
 */
export function failureOf(error: unknown, subject?: string): KvorumError {
  if (isKvorumError(error) || !isError(error)) return toKvorumError(error);
  const { code, dest, errno, message, path, syscall } = error as NodeJS.ErrnoException & { readonly dest?: string };
  const options = { cause: error };
  if (typeof code !== 'string') return toKvorumError(error);
  if (FILE_CODES.test(code)) return new KvorumError('file_unusable', message, options);
  if (CERTIFICATE_CODES.test(code)) return new KvorumError('certificate_invalid', `OpenSSL: ${message}`, options);
  if (syscall === undefined) return toKvorumError(error);
  if (NETWORK_CALLS.has(syscall)) return new KvorumError('cannot_connect', message, options);
  const reason = getSystemErrorMap().get(errno ?? 0)?.[1] ?? message;
  const file = dest ?? path ?? subject;
  const detail = `${file === undefined ? '' : `${file}: `}${reason} (${code} in ${syscall})`;
  return new KvorumError(PATH_CODES.has(code) ? 'file_unusable' : 'system_failed', detail, options);
}

/** For `catch`: turns the error of a missing file into null. */
export function nullWhenMissing(error: unknown): null {
  if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
  throw error;
}
