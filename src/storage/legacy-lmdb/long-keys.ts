import { KvorumError } from '../../base/errors/error.js';

/** LMDB fails on a longer key, also in lookups and as a bound. */
export const LMDB_KEY_BYTES_MAX = 1978;

/** Ends a write or an install without effect. The checkpoint then migrates to runs, and takes the next attempt. */
export class LongKeyError extends KvorumError {
  constructor(path: string) {
    super('checkpoint_corrupt', `${path} cannot hold a long key, and is migrated first`);
  }
}

export function checkKeyFits(path: string, key: string): void {
  // A key of the full length would equal a bound that has been cut to it.
  if (key.length >= LMDB_KEY_BYTES_MAX) throw new LongKeyError(path);
}
