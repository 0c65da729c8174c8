import { statfsSync } from 'node:fs';
import { getSystemErrorMap } from 'node:util';
import { isError } from '../../base/errors/is-error.js';

/** Converts LMDB's numeric errno to a named system error. LMDB reports a short write on a full disk as EIO. */
export function systemError(path: string, error: unknown): unknown {
  if (!isError(error) || !('code' in error) || typeof error.code !== 'number') return error;
  const name = getSystemErrorMap().get(-error.code)?.[0];
  if (name === undefined) return error;
  const code = name === 'EIO' && isFull(path) ? 'ENOSPC' : name;
  const message = code === name ? error.message : `no space left on device (LMDB says: ${error.message})`;
  return Object.assign(new Error(`${code}: ${message}`, { cause: error }), { code });
}

/** Free space below which a disk counts as full: the size of one LMDB write. */
const FULL_BYTES = 1024 * 1024;

function isFull(path: string): boolean {
  try {
    const { bavail, bsize } = statfsSync(path);
    return bavail * bsize < FULL_BYTES;
  } catch {
    return false;
  }
}
