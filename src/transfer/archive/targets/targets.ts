import { KvorumError } from '../../../base/errors/error.js';
import type { ArchiveTarget } from '../target.js';
import { DirectoryTarget } from './directory-target.js';
import { S3Target } from './s3-target.js';

const SCHEME = /^([a-z][a-z0-9+.-]*):\/\//i;

/** Whether the text is an `s3://` address. Any other archive is named by the path of its directory. */
export function isArchiveAddress(text: string): boolean {
  return /^s3:\/\//i.test(text);
}

/** Opens a directory or a bucket. Nothing is read or created until the first call of the target. */
export async function openTarget(address: string): Promise<ArchiveTarget> {
  if (isArchiveAddress(address)) return await S3Target.open(address);
  // A mistyped address must not become a local directory. Only its scheme is quoted, since the rest may hold a secret.
  const scheme = SCHEME.exec(address)?.[0] ?? /^s3:/i.exec(address)?.[0];
  if (scheme !== undefined || address === '') {
    const given = scheme === undefined ? 'is empty' : `begins with ${scheme}`;
    throw new KvorumError('usage', `An archive is a directory or s3://bucket/prefix, but the address ${given}`);
  }
  return new DirectoryTarget(address);
}
