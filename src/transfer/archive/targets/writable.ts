import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { KvorumError } from '../../../base/errors/error.js';
import { IDENTITY_FILE } from '../../../storage/identity.js';
import type { ArchiveTarget } from '../target.js';
import { isArchiveAddress } from './targets.js';

/** Throws `file_unusable` for a directory that an archiver must not begin to fill. */
export function checkWritable({ address }: ArchiveTarget): void {
  if (isArchiveAddress(address)) return;
  if (existsSync(join(address, IDENTITY_FILE)))
    throw new KvorumError('file_unusable', `${address} is the data directory of a replica, and cannot hold an archive`);
  // A missing parent is more often a typo or a missing mount than a wish.
  if (!existsSync(dirname(address)))
    throw new KvorumError('file_unusable', `${dirname(address)} does not exist: create or mount it first`);
}
